"""`observations.json`, which has what the checks need to know apart from the history and the logs.

A part of `Observed` may get a new field with a default. Any other change needs a new `VERSION`.
"""

import json
import shlex
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from gong.harness.errors import InputError, as_input_error
from gong.harness.faults.obstacle import Obstacle
from gong.harness.files.stored_json import read_json
from gong.harness.files.upgrade import EXPECTED, upgraded_observations
from gong.harness.formatting.secret_values import Secrets
from gong.harness.run.observations import Observed
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.masking import masked_observations
from gong.history import History, Outcome
from gong.history.files.atomic_file import written_whole

VERSION: Final = 2


class _Lengths(msgspec.Struct):
    history_lines: int = 0
    """gong 0.10 did not store it."""


def as_json(observed: Observed) -> dict[str, Any]:
    """Return the observations as JSON values."""
    fields: dict[str, Any] = msgspec.to_builtins(observed, enc_hook=_encoded, str_keys=True)
    return fields


def from_json(fields: dict[str, Any]) -> Observed:
    """Undo `as_json`. Raises msgspec.ValidationError."""
    return msgspec.convert(fields, Observed, dec_hook=_decoded, str_keys=True)


def _encoded(value: object) -> object:
    return {"text": str(value), **vars(value)} if isinstance(value, Obstacle) else str(value)


def _decoded(kind: type, fields: dict[str, Any]) -> object:
    return kind(**fields)


def store(directory: RunDirectory, observed: Observed, secrets: Secrets) -> Observed:
    """Write the file, and return its contents without the masks, which must not affect a verdict."""
    fields = as_json(observed)
    stored = {
        "observations": VERSION,
        "history_lines": _lines_in(directory.history) if directory.history.exists() else 0,
        **masked_observations(fields, secrets),
    }
    with written_whole(directory.observations) as file:
        file.write(json.dumps(stored, ensure_ascii=False).encode(errors="replace") + b"\n")
    return from_json(fields)


def _lines_in(path: Path) -> int:
    with path.open("rb") as file:
        return sum(piece.count(b"\n") for piece in iter(partial(file.read, 1 << 20), b""))


def require_whole(history: History, directory: RunDirectory) -> None:
    """Raise InputError if the history has lost lines since the run."""
    lines = _lines_in(directory.history)
    written = read_json(directory.observations, _Lengths, expected=EXPECTED).history_lines
    problem = ""
    if not lines:
        problem = "it is empty"
    elif lines < written:
        problem = f"it has {lines:,} of the {written:,} lines that the run wrote"
    elif not written and (directory.path / "result.json").exists():
        result = directory.read_result()
        unknown = sum(each.outcome is Outcome.UNKNOWN for each in history.operations)
        if len(history.operations) < result.operations or unknown > result.info:
            problem = f"it lacks some of the {result.operations:,} operations in result.json"
    if problem:
        raise InputError(
            f"{directory.history}: {problem}. A part of a history may pass although the run has "
            "failed, so copy the whole file again"
        )


def read(directory: RunDirectory) -> Observed:
    """Return the stored observations. Raises InputError."""
    path = directory.observations
    if not path.exists():
        command = shlex.join(["gong", "check", str(directory.path)])
        raise InputError(
            f"{directory.path} has no {path.name}, because gong 0.9 or earlier made the run, or "
            f"was killed during it; `{command}` checks its history against a built-in model, and "
            "`gong replay` repeats the run with the checks of its test"
        )
    fields = upgraded_observations(read_json(path, dict[str, Any], expected=EXPECTED))
    if (version := fields.get("observations")) != VERSION:
        raise InputError(f"{path}: its format is {version!r:.40}; this gong reads format {VERSION}")
    # The defaults of a lost part would describe a run in which nothing went wrong.
    if missing := [name for name in Observed.__annotations__ if name not in fields]:
        raise InputError(f"{path}: the field {missing[0]} is missing; expected {EXPECTED}")
    with as_input_error(msgspec.ValidationError, where=str(path)):
        return from_json(fields)
