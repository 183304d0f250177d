"""Read the small files of runs and suites within fixed limits, because they may be damaged."""

import stat
from hashlib import sha256
from pathlib import Path
from typing import Final

import msgspec

from gong.harness.errors import InputError
from gong.history.nesting import TOO_DEEP, is_too_deep

MEGABYTES_MAX: Final = 64
DELIMITERS_MAX: Final = 3_000_000
"""A decoded value can need 30 times the memory of its text, so a limit on bytes is not enough."""
_PROBLEM_MAX: Final = 300


def checksum_of(value: object) -> str:
    """Return a checksum that the layout of the JSON and the order of its keys do not change."""
    return sha256(msgspec.json.encode(value, order="sorted")).hexdigest()[:16]


def read_json[T](path: Path, kind: type[T], *, expected: str) -> T:
    """Decode a file as `kind`. Raises InputError, which names the file and what was `expected`."""

    def refusal(problem: object) -> InputError:
        return InputError(f"{path}: {problem}; expected {expected}")

    try:
        status = path.stat()
        if not stat.S_ISREG(status.st_mode):  # a pipe or a device might never end
            raise refusal("it is not a regular file")
        if status.st_size > MEGABYTES_MAX << 20:
            raise refusal(f"it is larger than the limit of {MEGABYTES_MAX} MB")
        with path.open("rb") as file:
            text = file.read(MEGABYTES_MAX << 20).removeprefix(b"\xef\xbb\xbf")
    except OSError as error:
        raise refusal(error.strerror) from error
    if sum(map(text.count, (b",", b"[", b"{", b"]", b"}"))) > DELIMITERS_MAX:
        raise refusal(f"it has more than {DELIMITERS_MAX:,} commas and brackets")
    if is_too_deep(text):
        raise refusal(TOO_DEEP)
    try:
        return msgspec.json.decode(text, type=kind, dec_hook=_constructed)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise refusal(str(error)[:_PROBLEM_MAX]) from error


def converted[T](content: object, kind: type[T], *, path: Path, expected: str) -> T:
    """Convert the JSON values from a file to `kind`. Raises InputError, as `read_json` does."""
    try:
        return msgspec.convert(content, kind, dec_hook=_constructed)
    except msgspec.ValidationError as error:
        raise InputError(f"{path}: {str(error)[:_PROBLEM_MAX]}; expected {expected}") from error


def _constructed(kind: type, value: object) -> object:
    return kind(value)
