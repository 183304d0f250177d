"""The skeleton of a reader, which follows the refusal of a file in another layout.

It guesses nothing. The file's own text appears only in comments, with all line breaks escaped.
"""

import re
from collections.abc import Iterable, Sequence
from itertools import islice
from pathlib import Path
from typing import Final

from gong.harness.formatting.text import visible
from gong.history import HistoryError
from gong.history.files.opening import opened
from gong.history.formats import recognise
from gong.history.formats.extra_fields import is_known_field
from gong.history.formats.own_records import records_in
from gong.history.formats.reader import FIELDS
from gong.history.schema.fields import IGNORED, Record, plain

_SAMPLE: Final = 50
_EXAMPLES_MAX: Final = 3
_SHOWN_MAX: Final = 400
_HEAD_BYTES: Final = 1 << 16

_OF_RECORDS: Final = ("gong", "operations", "json", "csv", "porcupine")
"""The formats in which a file may have its author's own fields."""

_NO_HISTORY: Final = re.compile(r"<!doctype html|<html|:valid\?|\{\\rtf", re.IGNORECASE)

_SKELETON: Final = """\
Save this as reader.py, fill it in, and pass --reader reader.py.

{beginning}
{comments}
        yield {{"line": line, "process": ..., "f": ..., "key": ..., "value": ..., "output": ...,
               "call": ..., "return": ...}}  # None after a timeout; "not found" is a result

If calls and returns are separate records, yield "type" ("invoke", and then "ok", "fail" or "info")
and, if there is one, "time", in place of "call" and "return"."""

_FOR_RECORDS: Final = "import gong\ndef read(path):\n    for line, r in gong.records(path):"
_FOR_TEXT: Final = "def read(path):\n    for line, text in enumerate(open(path), 1):"
_RENAMING: Final = (
    "\nIf the fields of JSON or CSV only have other names, --field NAME=PATH is enough."
)


def skeleton_for(file: str, *, was_loaded: bool) -> str | None:
    """Return the advice, if the layout of this file may be the reason why gong has refused it."""
    if not Path(file).is_file():  # a pipe cannot be read again
        return None
    try:
        with opened(file, []) as content:
            head = content.read(_HEAD_BYTES).decode(errors="replace")
    except HistoryError:  # it is not text, and the refusal says what it is
        return None
    name = recognise(head)
    if name not in (None, *_OF_RECORDS) or (name is None and _NO_HISTORY.search(head)):
        return None
    try:
        sample = [record for _, record in islice(records_in(file, []), _SAMPLE)]
    except HistoryError:
        sample = []
    if sample and all(isinstance(record, dict) for record in sample):
        if name is not None and not _is_own_layout(sample, was_loaded=was_loaded):
            return None
        shapes = {tuple(record): record for record in reversed(sample)}
        examples = [record for record in sample if shapes[tuple(record)] is record]
        return _skeleton(_FOR_RECORDS, "r", examples) + _RENAMING
    is_list = re.match(r"\s*\[\s*\[|\[[^{\s]", head) is not None
    if name is not None and not is_list:  # a damaged file
        return None
    lines = [line for line in head.split("\n") if line.strip()]
    return _skeleton(_FOR_TEXT, "text", [f"{line}\n" for line in lines[:_EXAMPLES_MAX]])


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


def _skeleton(beginning: str, variable: str, examples: Iterable[object]) -> str:
    comments = []
    for example in islice(examples, _EXAMPLES_MAX):
        shown = repr(example)
        shown = shown if len(shown) <= _SHOWN_MAX else f"{shown[:_SHOWN_MAX]} …"
        comments.append(f"        # {variable} = {visible(shown)}")
    return _SKELETON.format(beginning=beginning, comments="\n".join(comments))
