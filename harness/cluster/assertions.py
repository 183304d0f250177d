"""Collect the assertions that servers report through the Antithesis SDKs.

An SDK writes JSON lines to the file that `ANTITHESIS_SDK_LOCAL_OUTPUT` names. Those for Go, Rust
and C++ truncate it when they start, so each launch of a server gets a file of its own, next to its
log or in the output directory of its container. gong copies what is new to `assertions.jsonl` in the
run directory, and discards the rest: some assertions write a line of guidance for Antithesis at every
call.
"""

import ctypes
import json
import os
import re
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any, Final, Literal

import msgspec
import trio
from msgspec.structs import replace

from gong.harness.cluster import client_assertions
from gong.harness.cluster.in_image import OUTPUT_SUFFIX
from gong.harness.files.watching import watching_files
from gong.node.runtime.nursery import bare_errors

VARIABLE: Final = client_assertions.VARIABLE

_COLLECTED: Final = "assertions.jsonl"
_SET_UP: Final = "setup-complete"
"""This empty file shows that a program has reported `setup_complete`."""
_INFIX: Final = ".sdk-output-"
_ASSERTION: Final = "antithesis_assert"
_SETUP: Final = re.compile(rb'"antithesis_setup"\s*:(.*"status"\s*:)?\s*"complete"')
"""The SDK for JavaScript sends the status itself, and the others send an object."""
_EVENT: Final = re.compile(r'\{\s*"antithesis_')
_GUIDANCE: Final = b'{"antithesis_guidance"'
_BATCH_S: Final = 0.1
"""The least time between two reads, because the logs in the same directory may change all the time."""
DELAY_MAX_S: Final = 1.0
"""How late gong may see an assertion on a busy machine."""
_REREAD_BYTES: Final = 1 << 18
"""A smaller file is read again after each change, because a second process may overwrite it."""
_LINE_BYTES_MAX: Final = 1 << 24
_DETAILS_MAX: Final = 10_000
_PUNCH_HOLE: Final = 3
"""FALLOC_FL_PUNCH_HOLE with FALLOC_FL_KEEP_SIZE, which does not disturb the writer."""


class Assertion(msgspec.Struct, frozen=True, kw_only=True):
    """The first time that an assertion had one result on one node, or was broken in one launch."""

    node: str
    launch: str
    time: int
    """When gong saw it, on the clock of the history."""
    result: Literal["held", "broken", "satisfied", "unsatisfied", "unreadable"]
    """The first two are for `always` and `unreachable`, and the next two for `sometimes` and
    `reachable`. The last is for a line that gong does not understand."""
    kind: str = ""
    """The SDK's name for the kind of assertion, such as `AlwaysOrUnreachable`."""
    message: str = ""
    place: str = ""
    details: str = ""
    """The details as JSON, or the start of an unreadable line."""
    is_evaluated: bool = False
    """Whether the program has evaluated an `always`. Other kinds need not be reached after a fix."""


class _Location(msgspec.Struct):
    file: str = ""
    function: str = ""
    begin_line: int = 0


class _Reported(msgspec.Struct):
    """An assertion in the SDKs' format. One that was not `hit` is an entry of the catalog."""

    assert_type: Literal["always", "sometimes", "reachability"]
    message: str
    hit: bool
    must_hit: bool
    condition: Any
    """The SDK for Python passes on any value, and counts it by its truth."""
    display_type: str = ""
    location: _Location | None = None
    details: Any = None


def output_file(log: Path, launch: int | str) -> Path:
    """Return the file for the SDK in one launch of the server that has this log."""
    return log.with_name(f"{log.stem}{_INFIX}{launch}")


def open_to_all_users(output: Path) -> None:
    """Create a file for the SDK in advance, if the processes that share it can change their user."""
    if os.geteuid() == 0:
        output.touch()
        output.chmod(0o666)


def is_set_up(run: Path) -> bool:
    """Return whether `collecting_assertions` has seen a program report `setup_complete`."""
    return (run / _SET_UP).exists()


@asynccontextmanager
async def collecting_assertions(run: Path) -> AsyncIterator[None]:
    """Collect the assertions of a run's clients and servers, which must end within the block."""
    collector, logs = _Collector(run), run / "logs"
    logs.mkdir(parents=True, exist_ok=True)

    async def keep_collecting() -> None:
        with watching_files(logs, only_new=True) as watch:
            while True:
                watch.include(collector.of_containers())
                watch.include(outputs := collector.outputs(), for_writes=True)
                if any(each.stat().st_size for each in outputs):
                    break
                await watch.wait()
        with watching_files(logs) as watch:
            while True:
                watch.include(collector.of_containers())
                collector.store_new()
                await trio.sleep(_BATCH_S)
                await watch.wait()

    try:
        with (
            bare_errors(),
            client_assertions.reporting_assertions(output_file(logs / "clients.log", 0)),
        ):
            async with trio.open_nursery() as collecting:
                collecting.start_soon(keep_collecting)
                yield
                collecting.cancel_scope.cancel()
    finally:
        collector.store_new()
        for path in collector.outputs():
            path.unlink()
        for directory in collector.of_containers():
            with suppress(OSError):  # the container has left other files
                directory.rmdir()


def read_assertions(run: Path, now: int | None = None) -> list[Assertion]:
    """Return the assertions of a run, whose servers may still be running.

    Those that the run has not collected yet get the time `now`.
    """
    stored: list[Assertion] = []
    # A run that was killed may leave a torn last line.
    with suppress(FileNotFoundError, msgspec.DecodeError), (run / _COLLECTED).open("rb") as file:
        stored.extend(msgspec.json.decode(line, type=Assertion) for line in file)
    collector = _Collector(run, frees_space=False)
    return [each for each in (*stored, *collector.read(now)) if collector.is_new(each)]


class _Collector:
    """Follows the files of all SDKs in one run."""

    def __init__(self, run: Path, *, frees_space: bool = True) -> None:
        self._run = run
        self._frees_space = frees_space
        self._seen: set[tuple[str, ...]] = set()
        self._versions: dict[Path, tuple[int, int]] = {}
        self._offsets: dict[Path, int] = {}

    def outputs(self) -> list[Path]:
        """Return the files. A wrapper may add a suffix to give each of its processes its own."""
        directories = (self._run / "logs", *self.of_containers())
        files = (path for directory in directories for path in directory.glob(f"*{_INFIX}*"))
        return sorted(path for path in files if path.is_file() and not path.is_symlink())

    def of_containers(self) -> list[Path]:
        """Return the directories in which containers have their files."""
        return sorted(self._run.glob(f"logs/*{OUTPUT_SUFFIX}"))

    def is_new(self, assertion: Assertion) -> bool:
        """Return whether the collector has not yet seen an equivalent assertion."""
        count = len(self._seen)
        launch = assertion.launch if assertion.result == "broken" else str(assertion.is_evaluated)
        self._seen.add(
            (assertion.node, launch, assertion.result, assertion.kind, assertion.message)
        )
        return len(self._seen) > count

    def store_new(self) -> None:
        """Append what is new to the run's file."""
        if new := list(filter(self.is_new, self.read())):
            with (self._run / _COLLECTED).open("ab") as file:
                file.write(msgspec.json.Encoder().encode_lines(new))

    def read(self, now: int | None = None) -> Iterator[Assertion]:
        """Yield the assertions that were written since the last call, and perhaps earlier ones."""
        now = now or time.monotonic_ns()
        for path in self.outputs():
            node, _, launch = path.name.rpartition(_INFIX)
            source = Assertion(node=node, launch=launch, time=now, result="unreadable")
            for line in _joined(self._lines(path)):
                if _SETUP.search(line) and not is_set_up(self._run):
                    (self._run / _SET_UP).touch()
                if _ASSERTION.encode() in line or not line.startswith(_GUIDANCE):
                    yield from _parse(line, source)

    def _lines(self, path: Path) -> Iterator[bytes]:
        status = path.stat()
        version = (status.st_size, status.st_mtime_ns)
        if version == self._versions.get(path):
            return
        self._versions[path] = version
        start = self._offsets.get(path, 0)
        start = end = start if start <= status.st_size else 0
        with path.open("r+b" if os.access(path, os.W_OK) else "rb") as file:
            with suppress(OSError):  # there may be nothing but a hole
                end = file.seek(os.lseek(file.fileno(), start, os.SEEK_DATA))
            while end < status.st_size and (line := file.readline(_LINE_BYTES_MAX)):
                yield line.lstrip(b"\0")
                if not line.endswith(b"\n") and len(line) < _LINE_BYTES_MAX:
                    break
                end += len(line)
            if end - start > _REREAD_BYTES and self._frees_space:
                # Where the file system cannot punch holes, the space is freed after the run.
                span = ctypes.c_int64(0), ctypes.c_int64(end)
                ctypes.CDLL(None).fallocate(file.fileno(), _PUNCH_HOLE, *span)
                start = end
        self._offsets[path] = start


def _joined(lines: Iterator[bytes]) -> Iterator[bytes]:
    """Put each indented event on one line. A script may write its events with `jq`, which indents."""
    event = bytearray()
    for line in lines:
        if not event and line.rstrip() != b"{":
            yield line
        elif event and (not line.startswith((b" ", b"\t")) or len(event) > _LINE_BYTES_MAX):
            yield bytes(event + line)
            event.clear()
        else:
            event += line.rstrip()
    if event:  # it lacks a line end, as does any event that is still being written
        yield bytes(event)


def _parse(line: bytes, source: Assertion) -> Iterator[Assertion]:
    """Yield the assertions of a line.

    Two threads may both write before either ends its line, and a process that was killed may have
    left the first part of an event, to which another appends its own.
    """
    text = line.decode(errors="replace").strip()
    decoder = json.JSONDecoder(strict=False)  # unlike msgspec, it accepts NaN, which Python writes
    while text:
        try:
            event, end = decoder.raw_decode(text)
            if _ASSERTION in msgspec.convert(event, dict[str, Any]):
                yield _convert(msgspec.convert(event[_ASSERTION], _Reported), source)
        except ValueError, RecursionError, msgspec.ValidationError:
            following = _EVENT.search(text, 1)
            end = following.start() if following else len(text)
            if line.endswith(b"\n"):  # otherwise the server is still writing, or was killed
                yield replace(source, details=text[: min(end, _DETAILS_MAX)])
        text = text[end:].lstrip()


def _convert(reported: _Reported, source: Assertion) -> Assertion:
    is_reachability = reported.assert_type == "reachability"
    result: Literal["held", "broken", "satisfied", "unsatisfied"]
    if reported.assert_type == "sometimes" or (is_reachability and reported.must_hit):
        is_satisfied = reported.hit and (reported.condition or is_reachability)
        result = "satisfied" if is_satisfied else "unsatisfied"
    else:
        is_broken = reported.hit and (not reported.condition or is_reachability)
        result = "broken" if is_broken else "held"
    at = reported.location or _Location()
    place = f"{at.file}:{at.begin_line}"
    if at.function:
        place += f" in {at.function}"
    details = json.dumps(reported.details, ensure_ascii=False) if reported.details else ""
    return replace(
        source,
        result=result,
        is_evaluated=reported.assert_type == "always" and reported.must_hit and reported.hit,
        kind=_encodable(reported.display_type or reported.assert_type),
        message=_encodable(reported.message),
        place=_encodable(place) if at.file else "",
        details=_encodable(details[:_DETAILS_MAX]),
    )


def _encodable(text: str) -> str:
    """Replace lone surrogates, which JSON can express and UTF-8 cannot."""
    return text.encode(errors="replace").decode()
