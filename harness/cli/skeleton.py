"""The skeleton of a reader, which follows the refusal of a file in another layout.

The user reads and completes it, so no verdict rests on it alone. The file's own text appears only in
comments and in string literals, with all line breaks escaped.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from io import BytesIO
from itertools import islice
from pathlib import Path
from typing import Final

lazy from gong.checker.models.by_name import ALIASES, BUILT_IN_NAMES, find_model
lazy from gong.harness.cli.skeleton_fields import Layout
lazy from gong.harness.formatting.text import visible
lazy from gong.history.errors import HistoryError, NeedsRest
lazy from gong.history.files.opening import Source, head_of, opened
lazy from gong.history.formats import recognise
lazy from gong.history.formats.beginnings import is_large_copy
lazy from gong.history.formats.extra_fields import is_known_field
lazy from gong.history.formats.own_records import records_in
lazy from gong.history.formats.reader import FIELDS
lazy from gong.history.schema.fields import IGNORED, Record, plain

_SAMPLE: Final = 5000
"""Enough records to show the rare operations too, in a fraction of a second."""
_TEXT_BYTES: Final = 1 << 21
"""The part of the file from which they are taken, because most text is read in one piece."""
_LINES_MAX: Final = 3
_SHOWN_MAX: Final = 400

_OF_RECORDS: Final = ("gong", "operations", "json", "csv", "porcupine")
"""The formats in which a file may have its author's own fields."""

_NO_HISTORY: Final = re.compile(r"<!doctype html|<html|:valid\?|\{\\rtf", re.IGNORECASE)

_SAVE: Final = "Save this as reader.py, check it, replace any `...`, and pass --reader reader.py.\n"

_FOR_RECORDS: Final = "import gong\ndef read(path):\n    for line, r in gong.records(path):"
_FOR_TEXT: Final = "def read(path):\n    for line, text in enumerate(open(path), 1):"


def skeleton_for(file: str, *, was_loaded: bool, model: str | None) -> str | None:
    """Return the advice, if the layout of this file may be the reason why gong has refused it."""
    if not Path(file).is_file():  # a pipe cannot be read again
        return None
    try:
        with opened(file, []) as content:
            head = head_of(content).decode(errors="replace")
            beginning = content.read(_TEXT_BYTES) + content.readline(_TEXT_BYTES)
            is_large = is_large_copy(content)
    except HistoryError:  # it is not text, and the refusal says what it is
        return None
    name = recognise(head)
    if name not in (None, *_OF_RECORDS) or (name is None and _NO_HISTORY.search(head)):
        return None
    sample: list[Record] = []
    try:
        sample += _first_records(BytesIO(beginning))
    except NeedsRest:
        # An outer object may hold the records.
        if not (sample or is_large) and name not in (None, "csv"):
            with suppress(HistoryError):
                sample += _first_records(file)
    except HistoryError:  # the refusal names a damaged record
        pass
    if sample and all(isinstance(record, dict) for record in sample):
        if name is not None and not _is_own_layout(sample, was_loaded=was_loaded):
            return None
        layout = Layout(sample, _operations_of(model))
        return _skeleton(_FOR_RECORDS, "r", layout.examples(), layout)
    is_list = re.match(r"\s*\[\s*\[|\[[^{\s]", head) is not None
    if name is not None and not is_list:  # a damaged file
        return None
    lines = [line for line in head.split("\n") if line.strip()]
    return _skeleton(
        _FOR_TEXT,
        "text",
        [f"{line}\n" for line in lines[:_LINES_MAX]],
        Layout([], _operations_of(model)),
    )


def _first_records(source: Source) -> Iterator[Record]:
    return (record for _, record in islice(records_in(source, []), _SAMPLE))


def _operations_of(model: str | None) -> Sequence[str]:
    """A user's model is not loaded for this, because that runs its code."""
    name = ALIASES.get(model or "kv", model or "kv")
    return find_model(name).operations if name in BUILT_IN_NAMES else ()


def _is_own_layout(sample: Sequence[Record], *, was_loaded: bool) -> bool:
    """Whether any field is not gong's, or has parts, as the result `{"found": true, "value": 5}` has.

    If the file was loaded, gong has understood the other names.
    """
    names = {name for record in sample for name in record} - {"pycall"}
    if not was_loaded:
        return not names <= FIELDS
    is_nested = any(
        isinstance(value, dict) and name != "error"
        for record in sample
        if "pycall" not in record
        for name, value in record.items()
    )
    return is_nested or not all(is_known_field(name) or plain(name) in IGNORED for name in names)


def _skeleton(beginning: str, variable: str, examples: Iterable[object], layout: Layout) -> str:
    comments = [f"# {variable} = {_shortened(repr(example))}" for example in examples]
    body = (f"        {visible(line)}" for line in (*comments, *layout.statement()))
    return "\n".join((_SAVE, beginning, *body))


def _shortened(text: str) -> str:
    return text if len(text) <= _SHOWN_MAX else f"{text[:_SHOWN_MAX]} …"
