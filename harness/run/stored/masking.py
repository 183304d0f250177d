"""Mask secrets in the files of a run, which services and clients have written without knowing them.

This happens after the checks and after the fingerprint, so it changes neither a verdict nor a replay.
"""

import json
import mmap
import os
import re
import stat
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from gong.harness.formatting.secret_values import MARKED, Secrets, secrets_among
from gong.harness.run.stored import secret_settings
from gong.harness.stack.stand_ins.recording import RECEIVED

_WITH_OPTIONS: Final = ("run.json", "inputs.json")
_READ_BY_REPLAYS: Final = ("plan.json", "changes.json", "shell.json", "fingerprint.json")
"""A replay reads these. The names of events in them were masked when the events occurred."""
_JSON_STRING: Final = re.compile(rb'("[^"\\\n]*(?:\\.[^"\\\n]*)*")(\s*:)?')
_PROBED_BYTES: Final = 4096


def mask_files(run: Path, secrets: Secrets) -> None:
    """Mask the logs and all other text files of a run directory whose processes have ended.

    Binary files stay as they are, because a database could no longer open them.
    """
    for path in _own_files(run):
        is_data = path.is_relative_to(run / "data")
        if path.name in _WITH_OPTIONS and not is_data:
            with suppress(msgspec.DecodeError):  # a full disk may have cut it short
                _overwrite(path, secret_settings.masked_in(path.read_bytes()))
            continue
        if path.name in _READ_BY_REPLAYS and not is_data:
            continue
        with suppress(PermissionError):  # a service may have run as another user
            if path.name == RECEIVED:
                _mask_fields(path)
            if _has_secret(path, secrets):
                _mask(path, secrets)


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
            is_known = any(text.find(each) >= 0 for each in secrets.spellings)
            return is_known or any(pattern.search(text) for pattern in MARKED)


def _mask(path: Path, secrets: Secrets) -> None:
    def masked_string(found: re.Match[bytes]) -> bytes:
        string, colon = found.groups(b"")
        try:
            text = json.loads(string)
        except ValueError:  # a service's file need not be what its name says
            return secrets.masked(found[0])
        is_key = bool(colon)
        masked = text if is_key else secrets.masked_text(text)
        return found[0] if masked == text else json.dumps(masked).encode()

    data = path.read_bytes()
    if path.suffix in {".json", ".jsonl"}:  # only strings may change, so that the file still parses
        _overwrite(path, _JSON_STRING.sub(masked_string, data))
    else:
        _overwrite(path, secrets.masked(data))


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
