"""Mount a disk on each node's data directory, and send it commands."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections import ChainMap, Counter
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import ExitStack, asynccontextmanager, closing
from functools import cache
from pathlib import Path
from typing import Any, Final, NamedTuple

import trio

from gong.findings import Finding
from gong.harness.cluster.disk.failures import DiskFault
from gong.harness.cluster.disk.fuse import UNMOUNT
from gong.harness.cluster.disk.notes import (
    describe_failure,
    describe_loss,
    describe_losses,
    describe_unsupported,
    findings_about,
)
from gong.harness.cluster.disk.process import backing_directory
from gong.harness.cluster.disk.tripwire import BELL
from gong.harness.cluster.disk.usage import Usage
from gong.harness.cluster.disk.volume import Loss
from gong.harness.concurrency.shared_cache import shared
from gong.harness.concurrency.waiting import move_on_when, notify

_PROGRAM: Final = (sys.executable, "-P", "-m", "gong.harness.cluster.disk.process")
_DEVICE: Final = Path("/dev/fuse")
_TIMEOUT_S: Final = 60.0
"""The time allowed for a command, for mounting and for unmounting, on a busy machine."""
_DETAILS_MAX: Final = 10
"""The number of losses to remember for each power cut. The log has all of them."""


class DiskError(Exception):
    """A disk could not be mounted, or its process has stopped responding."""


def why_not(out: Path | None = None) -> str:
    """Return what must be installed or allowed before disks can be mounted, or "".

    A machine may allow mounts only in some places. `out` is the directory that will hold the run,
    which need not exist yet. It defaults to the temporary directory.
    """
    if sys.platform != "linux":
        return "disk faults need Linux"
    if not shutil.which("fusermount3"):
        return "disk faults need FUSE: install the package fuse3"
    if not _DEVICE.exists():
        return (
            f"disk faults need {_DEVICE}: run `modprobe fuse`, or start the container with "
            f"`--device {_DEVICE} --cap-add SYS_ADMIN`"
        )
    if not os.access(_DEVICE, os.R_OK | os.W_OK):
        return f"disk faults need access to {_DEVICE}: run `chmod 666 {_DEVICE}` as root"
    temporary = Path(tempfile.gettempdir())
    place = temporary if out is None else _existing_ancestor(out)
    if not os.access(place, os.W_OK | os.X_OK):  # creating the run's directory will report this
        place = temporary
    if not (reason := _why_mount_fails(place)):
        return ""
    if not _why_mount_fails(temporary):
        return (
            f"disk faults need permission to mount FUSE under {out} ({reason}): AppArmor may allow "
            f"that only in some directories; pass --out with a directory under {temporary}"
        )
    return (
        f"disk faults need permission to mount FUSE ({reason}): in a container, pass "
        "`--cap-add SYS_ADMIN`, and `--security-opt apparmor=unconfined` if it has AppArmor; "
        "on Ubuntu, pass --out with a directory under /tmp or your home directory"
    )


def _existing_ancestor(path: Path) -> Path:
    path = Path(os.path.realpath(path))
    return next(each for each in (path, *path.parents) if os.path.isdir(each))  # noqa: PTH112


@cache
@shared
def _why_mount_fails(place: Path) -> str:
    try:
        scratch = tempfile.TemporaryDirectory(prefix=".gong-", dir=place)
    except OSError as error:
        return f"cannot create a directory in {place}: {error.strerror}"
    with scratch:
        (directory := Path(scratch.name, "disk")).mkdir()
        tried = subprocess.run(  # noqa: S603
            [*_PROGRAM, "ext4", directory, "0", "1"],
            input="",
            capture_output=True,
            text=True,
            check=False,
        )
    return "" if tried.stdout else _reason(tried.stderr.splitlines())


def _reason(lines: Sequence[str]) -> str:
    """Return fusermount3's message from the output of a disk's process, or else the last line."""
    lines = lines or ["its process has ended or does not respond"]
    return next((line for line in lines if line.startswith("fuse")), lines[-1])


class _Log:
    """The log of all disks, which has both gong's notes and the output of their process."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._notes: set[str] = set()

    def add_note(self, line: str) -> None:
        self._notes.add(line)
        with self._path.open("a", encoding="utf-8") as log:
            log.write(line + "\n")

    def process_output(self) -> list[str]:
        text = self._path.read_text(encoding="utf-8", errors="replace")
        return [line for line in text.splitlines() if line not in self._notes]


class _Pipes(NamedTuple):
    """The input and output of one disk's process."""

    stdin: trio.lowlevel.FdStream
    stdout: trio.lowlevel.FdStream


class Disk:
    """A mounted disk. Created by `open_disks`."""

    def __init__(self, directory: Path, process: _Pipes, log: _Log) -> None:
        self._directory = directory
        self._process = process
        self._log = log
        self._in_use = trio.Lock()
        self.losses: list[Loss] = []
        """What each power cut has discarded."""
        self._faults: set[str] = set()
        """The kinds of fault that the disk has been given."""
        self.aiming = trio.Lock()
        """A disk has one aim, so a step holds this lock while it waits for a crash point."""
        self.is_aimed = self.is_recovering = False
        self._has_rung = False
        self._commands = 0
        """The number of commands that have no response yet."""

    async def load(self, archive: Path) -> None:
        """Unpack an archive on a disk that has not been used yet."""
        await self._ask("load", str(archive))

    async def sync(self) -> None:
        """Make everything durable."""
        await self._ask("sync")

    async def cut_power(self, seed: int | None = None, *, tears: bool = False) -> Loss:
        """Discard what is not durable, or the part that `seed` chooses. The server must be down.

        With `tears`, only the last unsynced block of each file is discarded.
        """
        self._faults.add("power-cut")
        loss = Loss(*await self._ask("cut-power", seed, tears))
        self.losses.append(loss._replace(details=loss.details[:_DETAILS_MAX]))
        self._log.add_note(describe_loss(len(self.losses), self._directory.name, loss))
        return loss

    async def inject(
        self,
        fault: DiskFault,
        delay_s: float = 0.0,
        *,
        times: int | None = None,
        after: int = 0,
        is_short: bool = False,
    ) -> None:
        """Make operations fail or stall until `heal`.

        Args:
            fault: which operations are affected, and how.
            delay_s: the delay of each sync on a slow disk.
            times: the number of operations to affect, if the fault is transient.
            after: the number of operations to spare first.
            is_short: whether the first affected write stores a part of its data.
        """
        self._faults.add(fault)
        await self._ask("inject", fault, delay_s, times, after, is_short)

    async def heal(self, fault: DiskFault) -> int:
        """End the fault, and return the number of operations that it affected."""
        hits, calls = await self._ask("heal", fault)
        if calls:
            self._log.add_note(describe_failure(fault, self._directory.name, calls, hits))
        return int(hits)

    async def drop_cache(self) -> None:
        """Evict the files from the page cache. From now on, there is a crash point before each read."""
        await self._ask("drop-cache")

    async def flip_bit(self, seed: int) -> tuple[str, int] | None:
        """Flip a bit, and return its file and offset, or None if the disk has no data."""
        self._faults.add("corrupt")
        place = await self._ask("flip-bit", seed)
        return None if place is None else (place[0], place[1])

    async def repair(self) -> None:
        """Undo `flip_bit`, and drop the cached data of failed syncs. The server must be down."""
        await self._ask("repair")

    async def unsupported(self) -> dict[str, str]:
        """Return the features that the server was denied, each with a file that it asked about."""
        return dict(await self._ask("unsupported"))

    async def usage(self) -> Usage:
        """Return what the server has done with the disk since `note_installed`."""
        return Usage(**await self._ask("usage") | {"faults": sorted(self._faults)})

    async def crash_points(self) -> Counter[str]:
        """Return how often the server has come to each crash point."""
        return Counter(await self._ask("crash-points"))

    async def aim(
        self, points: Sequence[str], *, is_inverted: bool = False, pattern: str = "", skip: int = 0
    ) -> None:
        """Hold the server at these crash points, or at all others. Elsewhere, let it go on.

        The regular expression `pattern` must match a point too. The next `skip` points are passed.
        """
        self._faults.add("crash-points")
        self.is_aimed = True
        await self._ask("aim", points, is_inverted, pattern, skip)
        self.is_aimed = is_inverted or bool(points)

    async def aim_at_long_sync(self) -> None:
        """Hold the server before its next sync of several blocks, until it crashes or `aim` is called."""
        self.is_aimed = True
        await self._ask("aim-at-long-sync")

    async def wait_reached(self) -> None:
        """Wait until the server has been stopped at a crash point since the last call of `reached`."""
        while not self._has_rung:
            async with self._in_use:
                with move_on_when(lambda: self._commands or self._has_rung):
                    await self._receive()

    async def reached(self) -> str | None:
        """Return the crash point at which the server is being held, if any."""
        self._has_rung = False
        point: str | None = await self._ask("reached")
        return point

    async def note_installed(self) -> None:
        """Forget the crash points of the installation, which will not come up again."""
        await self._ask("installed")

    async def note_crash(self) -> None:
        """Discard the held operations of a server that has been sent SIGKILL, and stop aiming."""
        await self._ask("crashed")
        self.is_aimed, self.is_recovering = False, True

    async def note_recovered(self) -> None:
        """End the recovery that began with `note_crash`, which has its own crash points."""
        await self._ask("recovered")
        self.is_recovering = False

    async def _ask(self, *command: object) -> Any:  # noqa: ANN401 - JSON
        """Send a command, if there is one, and return the next response."""
        assert self._process.stdin is not None
        line = b""
        self._commands += 1
        notify()
        try:
            async with self._in_use:
                # The shield keeps a response from being left for the next command.
                with trio.move_on_after(_TIMEOUT_S, shield=True):
                    if command:
                        await self._process.stdin.send_all(json.dumps(command).encode() + b"\n")
                    while not line.endswith(b"\n"):
                        line += await self._receive()
                    return json.loads(line)
        except trio.BrokenResourceError as error:
            raise self._failure() from error
        finally:
            self._commands -= 1
        raise self._failure()

    async def _receive(self) -> bytes:
        assert self._process.stdout is not None
        if not (data := await self._process.stdout.receive_some()):
            raise self._failure()
        self._has_rung |= BELL in data
        return bytes(data).replace(BELL, b"")

    def _failure(self) -> DiskError:
        reason = _reason(self._log.process_output())
        return DiskError(f"gong's disk at {self._directory} failed: {reason}")


@asynccontextmanager
async def open_disks(
    directories: Mapping[int, Path],
    log: Path,
    model: str = "ext4",
    findings: list[Finding] | None = None,
) -> AsyncIterator[dict[int, Disk]]:
    """Create each node's directory, which must not exist, and mount a disk on it.

    Leaving the block unmounts the disks and leaves their files in the directories. It also adds to
    `findings` what power cuts lost under the crash `model`, what was unsupported, and what a pass does
    not show.

    Raises:
        DiskError: a disk could not be mounted, or its process ended within the block.
    """
    async with _serving([*directories.values()], log, model) as pipes:
        common = _Log(log)
        disks = {node: Disk(place, pipes[place], common) for node, place in directories.items()}
        for disk in disks.values():
            await disk._ask()  # noqa: SLF001 - the first response says that it is mounted
        try:
            yield disks
            with trio.CancelScope(shield=True):
                for disk in disks.values():
                    await disk.unsupported()  # or a server would be blamed for a disk that has died
        finally:
            if findings is not None:
                named = {directories[node].name: disk for node, disk in disks.items()}
                with trio.CancelScope(shield=True):
                    usages = {name: await disk.usage() for name, disk in named.items()}
                    denied = [await disk.unsupported() for disk in named.values()]
                losses = {name: disk.losses for name, disk in named.items()}
                findings += map(Finding.note, describe_losses(model, losses, log.name))
                findings += map(Finding.note, describe_unsupported(ChainMap(*denied)))
                findings += findings_about(usages)


@asynccontextmanager
async def _serving(
    directories: Sequence[Path], log: Path, model: str
) -> AsyncIterator[dict[Path, _Pipes]]:
    if not directories:
        yield {}
        return
    pipes, arguments, passed = dict[Path, _Pipes](), list[str](), list[int]()
    with ExitStack() as ours, ExitStack() as theirs:
        for directory in directories:
            directory.mkdir(parents=True)
            (commands, stdin), (stdout, responses) = os.pipe(), os.pipe()
            streams = (closing(trio.lowlevel.FdStream(each)) for each in (stdin, stdout))
            pipes[directory] = _Pipes(*map(ours.enter_context, streams))
            theirs.callback(os.close, commands)
            theirs.callback(os.close, responses)
            passed += commands, responses
            arguments += str(directory), str(commands), str(responses)
        process = await trio.lowlevel.open_process(
            [*_PROGRAM, model, *arguments],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=theirs.enter_context(log.open("ab")),
            pass_fds=passed,
            start_new_session=True,  # Ctrl-C in the terminal is for gong to handle
        )
        theirs.close()
        try:
            yield pipes
        finally:
            for each in pipes.values():
                each.stdin.close()
            with trio.CancelScope(shield=True):
                await _wait_unmounted(process, directories)


async def _wait_unmounted(process: trio.Process, directories: Sequence[Path]) -> None:
    with trio.move_on_after(_TIMEOUT_S):
        await process.wait()
    if process.poll() is None:
        os.killpg(process.pid, signal.SIGKILL)
    for directory in directories if await process.wait() else ():
        # `auto_unmount` can miss a killed process. This fails harmlessly if it did not.
        await trio.run_process([*UNMOUNT, directory], capture_stderr=True, check=False)
        if (backing := backing_directory(directory, process.pid)).exists():
            await trio.to_thread.run_sync(shutil.rmtree, backing)
