"""Mask secrets in the files of a run, which services and clients have written without knowing them.

This happens after the checks and after the fingerprint, so it changes neither a verdict nor a replay.
gong reads its own files again for a report or a check, and a password may be any word. The fields of
those files that hold gong's own words are therefore never masked.
"""

import json
import mmap
import os
import re
import shutil
import stat
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from itertools import chain, count
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

import msgspec

from gong.harness.cluster.roles import RECEIVED
from gong.harness.formatting.secret_values import MARKED, NumberedMasks, Secrets, secrets_among
from gong.harness.run.result import RunResult
from gong.harness.run.rows import Due
from gong.harness.run.stored import secret_settings

_WITH_OPTIONS: Final = ("run.json", "inputs.json")
_READ_BY_REPLAYS: Final = ("plan.json", "changes.json", "shell.json", "fingerprint.json")
"""A replay reads these. The names of events in them were masked when the events occurred."""
_ALREADY_MASKED: Final = "observations.json"
_JSON_STRING: Final = re.compile(rb'"[^"\\\n]*(?:\\.[^"\\\n]*)*"')
_PROBED_BYTES: Final = 4096
_PIECE_BYTES: Final = 1 << 20
_PART_BYTES: Final = 6
"""A text that was shortened may have only the beginning or the end of a secret."""
_COLOUR_STARTS: Final = (b"\x1b[", b"\\u001b[")
"""Colour codes may split a secret into parts of any size. The second spelling is that of JSON."""
_NAME_MAX: Final = 60
"""So many characters leave room for a number in the name of a file, however they are encoded."""
_HISTORY: Final = "history.jsonl"
_OWN_FIELDS: Final = frozenset(
    {
        *("outcome", "verdict", "consistency", "violated", "level", "kind", "anomaly", "name"),
        *("run", "replay", "replay_command", "tracebacks", "digest", "images", "result", "checks"),
        *("clock", "boot", "workload", "model", "protocol", "coordination", "reads", "roles"),
        *("type", "f", "nemesis", "fault", "action", "declares", "read", "dependencies"),
        *("node", "nodes", "caller", "callee", "log", "launch", "kept"),
    }
)
_OWN_IN_OBSERVATIONS: Final = frozenset(
    {
        *("problem_kind", "state", "ending", "replay", "digest", "reused", "cached", "needs"),
        *("f", "asked", "client", "node", "role", "fault", "partitions", "on_leaders"),
        *("caller", "callee"),
    }
)
_OWN_IN_FINDINGS: Final = frozenset({"level", "kind", "subject", "outcomes"})
"""The findings among the observations have only gong's own words as their subjects."""
_DATA_FIELDS: Final = ("key", "value")
"""The fields of an operation that a model reads."""


def masked_result(result: RunResult, secrets: Secrets) -> RunResult:
    """Return a result whose messages have no secrets."""
    fields = result.as_json()
    masked = secrets.masked_json(fields, _OWN_FIELDS)
    # The name of a check may have the message of an assertion.
    masked["checks"] = {secrets.masked_text(name): state for name, state in result.checks.items()}
    for row, stored in zip(result.rows, masked["rows"], strict=True):
        if row.kind is Due.ESSENTIAL:  # the search looks for these words
            stored["subject"] = row.subject
    for found in filter(None, (masked["counterexample"], *masked.get("anomalies", ()))):
        if isinstance(found, dict) and "key" in found:  # its fields may have the names of gong's
            found["key"] = secrets.masked_data(found["key"])
    return result if masked == fields else RunResult.of(masked)


def masked_observations(fields: dict[str, Any], secrets: Secrets) -> dict[str, Any]:
    """Return the JSON form of a run's observations without secrets."""
    masked: dict[str, Any] = secrets.masked_json(fields, _OWN_IN_OBSERVATIONS)
    findings = fields["remarks"]["findings"]
    masked["remarks"]["findings"] = [
        secrets.masked_json(each, _OWN_IN_FINDINGS) for each in findings
    ]
    probed = masked["healing"]["probed"] or {"writes": ()}
    unserved = (request for each in masked["healing"]["unserved"] for request in each["requests"])
    for request in (*probed["writes"], *unserved):  # its fields may have the names of gong's
        request |= {name: secrets.masked_data(request[name]) for name in _DATA_FIELDS}
    return masked


def mask_files(run: Path, secrets: Secrets) -> None:
    """Mask the logs, all other text files and the names of files of a run whose processes have ended.

    Binary files stay as they are, because a database could no longer open them.
    """
    for path in _own_files(run):
        is_data = path.is_relative_to(run / "data")
        if path.name in _WITH_OPTIONS and not is_data:
            with suppress(msgspec.DecodeError):  # a full disk may have cut it short
                _overwrite(path, secret_settings.masked_in(path.read_bytes()))
            continue
        if path.name in (*_READ_BY_REPLAYS, _ALREADY_MASKED) and not is_data:
            continue
        with suppress(PermissionError):  # a service may have run as another user
            if path.name == RECEIVED:
                _mask_fields(path)
            if not _has_secret(path, secrets):
                continue
            if path == run / _HISTORY:
                _overwrite(path, _masked_history(path.read_bytes(), secrets))
            elif path.suffix not in {".json", ".jsonl"}:
                _mask_text(path, secrets)
            else:
                is_own = path.parent in (run, run / "virtual-time")
                _overwrite(path, _masked_json_file(path, secrets, is_own=is_own))
    _mask_names(run, secrets)


def _mask_names(run: Path, secrets: Secrets) -> None:
    """Rename what the nodes have created in their directories, and mask the targets of their links."""
    places = (each for each in (*run.glob("data/*"), *run.glob("logs/*")) if not each.is_symlink())
    for place in places:
        for directory, folders, names in os.walk(place, topdown=False):
            for path in (Path(directory, name) for name in (*folders, *names)):
                with suppress(FileNotFoundError, PermissionError):
                    _mask_name(path, secrets)


def _mask_name(path: Path, secrets: Secrets) -> None:
    if path.is_symlink() and (target := _masked_path(path.readlink(), secrets)):
        path.unlink()
        path.symlink_to(target)
    if name := _masked_path(Path(path.name), secrets):
        # Two secrets of one length have the same mask.
        names = chain([name], (f"{name[:_NAME_MAX]}-{number}" for number in count(2)))
        path.rename(next(n for n in map(path.with_name, names) if not os.path.lexists(n)))


def _masked_path(path: Path, secrets: Secrets) -> str | None:
    """Return None if the path has no secret."""
    masked = os.fsdecode(secrets.masked(os.fsencode(path)))
    return None if masked == str(path) else masked


@contextmanager
def masked_copies(run: Path, names: Iterable[str], secrets: Secrets) -> Iterator[Path]:
    """Yield a temporary directory that has masked copies of these files of a run, if they exist."""
    with TemporaryDirectory(prefix=".masked-", dir=run) as copies:
        for name in names:
            Path(copies, name).parent.mkdir(parents=True, exist_ok=True)
            with suppress(FileNotFoundError):
                shutil.copyfile(run / name, Path(copies, name))
        mask_files(Path(copies), secrets)
        yield Path(copies)


def _own_files(run: Path) -> Iterator[Path]:
    """Yield the files that are not links. A link may lead to a user's file, which must not change."""
    for directory, _, names in os.walk(run):
        for path in (Path(directory, name) for name in names):
            with suppress(FileNotFoundError, PermissionError):
                status = path.lstat()
                if stat.S_ISREG(status.st_mode) and status.st_nlink == 1 and status.st_size:
                    yield path


def _has_secret(path: Path, secrets: Secrets) -> bool:
    with path.open("rb") as file:
        is_binary = b"\0" in file.read(_PROBED_BYTES)
        if is_binary and path.parent.name != "logs":
            return False
        with mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as text:
            parts = {p for s in secrets.spellings for p in (s[:_PART_BYTES], s[-_PART_BYTES:])}
            is_known = any(text.find(each) >= 0 for each in (*parts, *_COLOUR_STARTS))
            return is_known or any(pattern.search(text) for pattern in MARKED)


def _mask_text(path: Path, secrets: Secrets) -> None:
    """Mask a file piece by piece, because a log may exceed the memory. Masks keep its length."""
    # A secret with line breaks may lie in two pieces, and may have colour codes between its lines.
    overlap = 2 * max(map(len, secrets.spellings), default=0)
    with path.open("r+b") as file:
        before = b""
        while lines := file.read(_PIECE_BYTES) + file.readline():
            piece = before + lines
            masked = secrets.masked(piece)
            if masked != piece:
                file.seek(-len(piece), os.SEEK_CUR)
                file.write(masked)
            before = masked[-overlap:] if overlap else b""


def _masked_json_file(path: Path, secrets: Secrets, *, is_own: bool) -> bytes:
    data = path.read_bytes()
    if not is_own:
        return _with_masked_strings(data, secrets)
    texts = data.split(b"\n") if path.suffix == ".jsonl" else [data]
    mask = partial(secrets.masked_json, own=_OWN_FIELDS)
    return b"\n".join(_rewritten(text, mask, secrets) for text in texts)


def _masked_history(data: bytes, secrets: Secrets) -> bytes:
    """Give different secrets different masks. A model that only compares values then sees no change.

    The header counts them under "masked", so that `gong check` can allow for the other models.
    """
    masks = NumberedMasks()

    def masked_event(event: dict[str, Any]) -> dict[str, Any]:
        masked: dict[str, Any] = secrets.masked_json(event, {*_OWN_FIELDS, "process"})
        if event.get("process") != "nemesis":
            names = (name for name in _DATA_FIELDS if name in event)
            masked |= {name: secrets.masked_data(event[name], masks) for name in names}
        return masked

    header, *events = (_rewritten(line, masked_event, secrets) for line in data.split(b"\n"))
    if masks.numbers:
        header = _rewritten(header, lambda fields: fields | {"masked": len(masks.numbers)}, secrets)
    return b"\n".join((header, *events))


def _rewritten(text: bytes, mask: Callable[[Any], Any], secrets: Secrets) -> bytes:
    try:
        value = json.loads(text)
    except ValueError:  # the last line may be torn
        return secrets.masked(text)
    masked = mask(value)
    return text if masked == value else json.dumps(masked, separators=(",", ":")).encode()


def _with_masked_strings(data: bytes, secrets: Secrets) -> bytes:
    """Change only the strings in the JSON of a service, so that it still parses."""
    return _JSON_STRING.sub(lambda found: _rewritten(found[0], secrets.masked_text, secrets), data)


def _mask_fields(path: Path) -> None:
    """Mask fields such as OAuth's `client_secret` in the calls that a stand-in has recorded."""
    lines = path.read_bytes().split(b"\n")
    for number, line in enumerate(lines):
        with suppress(ValueError, KeyError):  # a line may be torn, and a mail has no fields
            call = json.loads(line)
            fields = [
                (name, text) for name, text in call["fields"].items() if isinstance(text, str)
            ]
            lines[number] = json.dumps(Secrets(secrets_among(fields)).masked_json(call)).encode()
    _overwrite(path, b"\n".join(lines))


def _overwrite(path: Path, data: bytes) -> None:
    """Reuse the file's blocks, so that this also works on a full disk."""
    with path.open("r+b") as file:
        file.write(data)
        file.truncate()
