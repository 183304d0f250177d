"""Add to the refusal of a JSON or CSV file which fields it has, and a command that maps them."""

import re
import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import click

from gong.harness.cli import ARGUMENTS
from gong.harness.formatting.text import name_text, visible
from gong.history import HistoryError
from gong.history.formats.detect import first_records
from gong.history.schema.proposal import proposed_rules, words_by_path

_LISTED_MAX: Final = 30
_PARTS_MIN: Final = 3
"""Records with fewer fields cannot be a history."""


def field_advice(files: Sequence[str], *, is_mapped: bool) -> str | None:
    """Return the advice, if `--field` may help. `is_mapped` says that it was passed."""
    try:
        # A pipe cannot be read again.
        records = [r for file in files if Path(file).is_file() for r in first_records(file)]
    except HistoryError:  # the trouble is not with the fields, and the refusal describes it
        return None
    paths = list(words_by_path(records))
    rules = [] if is_mapped else proposed_rules(records)
    if len(paths) < _PARTS_MIN or not (rules or is_mapped):
        return None
    listed = ", ".join(map(name_text, paths[:_LISTED_MAX]))
    advice = f"The file has the fields {listed}{', …' if paths[_LISTED_MAX:] else ''}"
    if rules:
        context = click.get_current_context(silent=True)
        typed = context.meta.get(ARGUMENTS) if context else None
        command = ["gong", *(typed or ["check", *files])]
        for rule in rules:
            command += ["--field", rule]
        advice += ". To say what they mean, start from this guess"
        if blanks := dict.fromkeys(re.findall(r"[=,](PATH|NAME|MEANING)\b", " ".join(rules))):
            advice += f", and fill in {' and '.join(blanks)}"
        advice += f": `{shlex.join(command)}`"
    return visible(advice)
