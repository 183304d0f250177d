"""Mount a disk on each node's data directory, and send it commands."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from ctypes.util import find_library
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

import trio

from gong.harness.cluster.disk.file_system import DiskFault
from gong.harness.cluster.disk.process import KERNEL_CACHE_S, UNMOUNT, backing_directory
from gong.harness.cluster.disk.volume import Loss

_PROGRAM: Final = (sys.executable, "-P", "-m", "gong.harness.cluster.disk.process")
_DEVICE: Final = Path("/dev/fuse")
_TIMEOUT_S: Final = 60.0
"""The time allowed for a command, for mounting and for unmounting, on a busy machine."""


class DiskError(Exception):
    """A disk could not be mounted, or its process has stopped responding."""


@cache
def why_not() -> str:
    """Return what must be installed or allowed before disks can be mounted, or ""."""
    if sys.platform != "linux":
        return "disk faults need Linux"
    if find_spec("mfusepy") is None:
        return "disk faults need the Python package mfusepy: install gong with the extra [disk]"
    if not shutil.which("fusermount3") or not find_library("fuse3"):
        return "disk faults need FUSE: install the package fuse3"
    if not _DEVICE.exists():
        return (
            f"disk faults need {_DEVICE}: run `modprobe fuse`, or start the container with "
            f"`--device {_DEVICE} --cap-add SYS_ADMIN`"
        )
    if not os.access(_DEVICE, os.R_OK | os.W_OK):
        return f"disk faults need access to {_DEVICE}: run `chmod 666 {_DEVICE}` as root"
    return _why_mount_fails()


def _why_mount_fails() -> str:
    with tempfile.TemporaryDirectory(prefix="gong-") as scratch:
        (directory := Path(scratch, "disk")).mkdir()
        tried = subprocess.run(  # noqa: S603
            [*_PROGRAM, directory], input="", capture_output=True, text=True, check=False
        )
    if tried.stdout:
        return ""
    return (
        f"disk faults need permission to mount FUSE ({_reason(tried.stderr)}): in a container, "
        "pass `--cap-add SYS_ADMIN`, and `--security-opt apparmor=unconfined` if it has AppArmor"
    )


def _reason(log: str) -> str:
    """Return libfuse's message from the output of a disk's process, or else the last line."""
    lines = log.splitlines() or ["its process has ended or does not respond"]
    return next((line for line in lines if line.startswith("fuse")), lines[-1])


class Disk:
    """A mounted disk. Created by `open_disks`."""

    def __init__(self, directory: Path, process: trio.Process, log: Path) -> None:
        self._directory = directory
        self._process = process
        self._log = log
        self._in_use = trio.Lock()

    async def sync(self) -> None:
        """Make everything durable."""
        await self._ask("sync")

    async def cut_power(self, seed: int) -> Loss:
        """Discard what is not durable. The server must have been killed."""
        return Loss(*await self._change("cut-power", seed))

    async def inject(self, fault: DiskFault, delay_s: float = 0.0) -> None:
        """Make operations fail, or delay each sync by `delay_s`, until `heal`."""
        await self._ask("inject", fault, delay_s)

    async def heal(self, fault: DiskFault) -> int:
        """End the fault, and return the number of operations that it affected."""
        return int(await self._ask("heal", fault))

    async def flip_bit(self, seed: int) -> tuple[str, int] | None:
        """Flip a bit, and return its file and offset, or None if the disk has no data."""
        place = await self._change("flip-bit", seed)
        return None if place is None else (place[0], place[1])

    async def repair(self) -> None:
        """Undo `flip_bit`, and drop the cached data of failed syncs. The server must be down."""
        await self._change("repair")

    async def _change(self, *command: object) -> Any:  # noqa: ANN401 - JSON
        """Send a command that changes files, and wait until the kernel has forgotten the old ones."""
        result = await self._ask(*command)
        await trio.sleep(1.5 * KERNEL_CACHE_S)
        return result

    async def _ask(self, *command: object) -> Any:  # noqa: ANN401 - JSON
        """Send a command, if there is one, and return the next response."""
        requests, responses = self._process.stdin, self._process.stdout
        assert requests is not None
        assert responses is not None
        line = b""
        async with self._in_use:
            # The shield keeps a response from being left for the next command.
            with trio.move_on_after(_TIMEOUT_S, shield=True):
                try:
                    if command:
                        await requests.send_all(json.dumps(command).encode() + b"\n")
                except trio.BrokenResourceError as error:
                    raise self._failure() from error
                while not line.endswith(b"\n") and (data := await responses.receive_some()):
                    line += data
        if not line.endswith(b"\n"):
            raise self._failure()
        return json.loads(line)

    def _failure(self) -> DiskError:
        reason = _reason(self._log.read_text(errors="replace"))
        return DiskError(f"gong's disk at {self._directory} failed: {reason}")


@asynccontextmanager
async def open_disks(directories: Mapping[int, Path], log: Path) -> AsyncIterator[dict[int, Disk]]:
    """Create each node's directory, which must not exist, and mount a disk on it.

    Leaving the block unmounts the disks and leaves their files in the directories.

    Raises:
        DiskError: a disk could not be mounted, or its process ended within the block.
    """
    async with AsyncExitStack() as stack:
        disks = {
            node: await stack.enter_async_context(_open_disk(directory, log))
            for node, directory in directories.items()
        }
        for disk in disks.values():
            await disk._ask()  # noqa: SLF001 - the first response says that it is mounted
        yield disks


@asynccontextmanager
async def _open_disk(directory: Path, log: Path) -> AsyncIterator[Disk]:
    await trio.Path(directory).mkdir(parents=True)
    with log.open("ab") as output:
        process = await trio.lowlevel.open_process(
            [*_PROGRAM, directory],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=output,
            start_new_session=True,  # Ctrl-C in the terminal is for gong to handle
        )
    assert process.stdin is not None
    assert process.stdout is not None
    try:
        disk = Disk(directory, process, log)
        yield disk
        if process.poll() is not None:  # otherwise the server would be blamed for failing
            raise disk._failure()  # noqa: SLF001
    finally:
        with trio.CancelScope(shield=True):
            await process.stdin.aclose()
            with trio.move_on_after(_TIMEOUT_S):
                await process.wait()
            process.kill()
            if await process.wait():
                # `auto_unmount` can miss a killed process. This fails harmlessly if it did not.
                await trio.run_process([*UNMOUNT, directory], capture_stderr=True, check=False)
                if (backing := backing_directory(directory, process.pid)).exists():
                    await trio.to_thread.run_sync(shutil.rmtree, backing)
            await process.stdout.aclose()
