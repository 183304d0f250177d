"""Serve the kernel's requests and gong's commands, one at a time."""

import errno
import os
import struct
import threading  # noqa: TID251 - blocking reads of the FUSE device are the fastest way to serve it
from dataclasses import asdict
from pathlib import Path
from random import Random
from typing import Any, Final

from gong.harness.cluster.disk.callers import is_killed, stop_after_fsync
from gong.harness.cluster.disk.failures import DiskFault, Failure
from gong.harness.cluster.disk.fuse import ROOT, Connection, Request
from gong.harness.cluster.disk.inodes import CallError, Inode
from gong.harness.cluster.disk.operations import Operations
from gong.harness.cluster.disk.syncs import Syncs
from gong.harness.cluster.disk.tripwire import BELL, Tripwire
from gong.harness.cluster.disk.usage import Usage
from gong.harness.cluster.disk.volume import Volume

_HOLD_MAX_S: Final = 20.0
"""A held call keeps its locks in the kernel, so an adapter that needs one could block gong."""
_CLOSE_MAX_S: Final = 2.0
"""The time for a dead server's files to be released. Another process may keep one open."""

_QUICK_BAD_READS: Final = 20
_BAD_READ_S: Final = 0.05
"""After so many failures, each read takes this long, as on a real disk. Linux retries without end
for `MAP_POPULATE`, which would otherwise cost many CPU seconds for each virtual second."""


class FileSystem:
    """A mounted volume. One thread calls `serve`, and another calls `obey`."""

    def __init__(self, volume: Volume, connection: Connection) -> None:
        self.mutex = threading.RLock()
        self._volume = volume
        self._connection = connection
        self._operations = Operations(volume)
        self._failures: dict[DiskFault, Failure] = {}
        self._healed = threading.Condition(self.mutex)
        self._released = threading.Condition(self.mutex)
        self._syncs = Syncs(volume)
        self._usage = Usage()
        self._tripwire = Tripwire()
        self._held: list[Request] = []
        """The requests that wait at a crash point. Each blocks a thread of the server."""

    def serve(self) -> None:
        """Serve requests until the file system is unmounted."""
        while (request := self._connection.receive()) is not None:
            with self.mutex:
                self._usage.note(request)
                match request.operation:
                    case "forget":
                        self._operations.forget(request.node, *request.arguments)
                    case "batch_forget":
                        for node, lookups in struct.iter_unpack("=QQ", *request.arguments):
                            self._operations.forget(node, lookups)
                    case "fsync" if (slow := self._failures.get("slow")) and slow.strikes():
                        # Each of these threads stands for a blocked thread of the server.
                        threading.Thread(target=self._delay, args=(request, slow.delay_s)).start()
                    case "read" if self._are_reads_slow():
                        self._healed.wait_for(lambda: not self._are_reads_slow(), _BAD_READ_S)
                        self._execute(request)
                    case _:
                        self._execute(request)

    def _are_reads_slow(self) -> bool:
        failure = self._failures.get("read-error")
        return failure is not None and failure.is_active and failure.hits >= _QUICK_BAD_READS

    def _delay(self, request: Request, delay_s: float) -> None:
        """Execute a slow sync. This needs a thread of its own, whose end releases the caller.

        Linux locks a FUSE file until its sync is answered, whereas ext4 allows writes meanwhile.
        So the sync is answered at once, and its caller is stopped before it can see the answer.
        """
        with self.mutex:
            inode = self._operations.nodes.get(request.node)
            is_fsync = bool(inode and inode.contents and not self._syncs.has_begun(request, inode))
        is_stopped = is_fsync and stop_after_fsync(request.thread)
        with self.mutex:
            if is_stopped:
                self._usage.overlapped_syncs += 1
            elif is_fsync:
                self._usage.exclusive_syncs += 1
            if is_stopped:
                # Another sync could fail and lose the data, and this one could no longer say so.
                self._execute(request, defers_sync=self._failures.keys() == {"slow"})
            self._healed.wait_for(lambda: "slow" not in self._failures, delay_s)
            is_abandoned = is_killed(request.thread)  # a power cut may yet interrupt the sync
            if not is_stopped:
                self._execute(request, defers_sync=is_abandoned)
            elif not is_abandoned:
                self._syncs.finish(request.thread)

    def _execute(
        self, request: Request, *, may_hold: bool = True, defers_sync: bool = False
    ) -> None:
        """Execute a request and respond. Every change that the server makes passes through here."""
        try:
            if may_hold and self._tripwire.holds(request, self._operations.inode):
                if not self._held:
                    os.write(1, BELL)
                self._held.append(request)
                threading.Timer(_HOLD_MAX_S, self._give_up, [request]).start()
                return
            inode = self._operations.inode(request.node)
            if request.operation == "fsync":
                result = self._sync(request, inode, is_deferred=defers_sync)
            else:
                result = self._operate(self._with_failures(request, inode), inode)
        except CallError as error:
            self._connection.respond(request, error=error.number)
        else:
            self._connection.respond(request, result)

    def _with_failures(self, request: Request, inode: Inode) -> Request:
        for failure in self._failures.values():
            request = failure.apply(request, inode)
        return request

    def _sync(self, request: Request, inode: Inode, *, is_deferred: bool) -> bytes:
        self._syncs.begin(request, inode)
        try:
            self._with_failures(request, inode)
        except CallError:
            self._syncs.fail(request.thread)
            raise
        if not is_deferred:
            self._syncs.finish(request.thread)
        return b""

    def _operate(self, request: Request, inode: Inode) -> bytes:
        is_full = "full" in self._failures and self._failures["full"].is_active
        result = self._operations.execute(request, inode, is_full=is_full)
        match request.operation:
            case "write":
                inode.is_mapped |= request.is_from_mapping
                self._syncs.note_write(request, inode)
            case "open" | "opendir":  # a restarted server is about to see the data
                self._syncs.finish_abandoned()
            case "release":
                self._released.notify_all()
            case _:
                pass
        return result

    def _give_up(self, request: Request) -> None:
        with self.mutex:
            if request in self._held:
                self._aim([], is_inverted=False)

    def _aim(self, points: list[str], *, is_inverted: bool, pattern: str = "") -> None:
        self._tripwire.aim(points, is_inverted=is_inverted, pattern=pattern)
        while self._held and self._tripwire.reached is None:
            self._execute(self._held.pop(0), may_hold=False)

    def obey(self, command: str, *arguments: Any) -> object:  # noqa: ANN401 - JSON values
        """Execute a command of `gong.harness.cluster.disk.mount.Disk`, and return its result."""
        stale_names: list[str] = []
        stale_nodes: list[int] = []
        with self.mutex:
            if command in ("flip-bit", "repair"):
                # Linux may still be writing back a dead server's mappings, before it releases them.
                self._released.wait_for(lambda: not self._operations.open_files, _CLOSE_MAX_S)
            if command in ("sync", "inject", "flip-bit", "repair"):
                self._syncs.finish_all()
            if command in ("cut-power", "flip-bit", "repair"):
                self._syncs.discard_all()
                self._usage.note_restart()
                stale_names, stale_nodes = list(self._volume.root.entries), [ROOT]
                self._operations.reboot()
            elif command == "load":
                stale_nodes = [ROOT]
            # A held read keeps its page locked, so that page cannot be dropped.
            elif command == "drop-cache" or (
                command == "inject" and arguments[0] == "read-error" and not self._held
            ):
                stale_nodes = list(self._operations.nodes)  # or no read would reach the disk
            result = self._obey(command, arguments)
        for name in stale_names:
            self._connection.invalidate_entry(ROOT, name)
        for node in stale_nodes:
            self._connection.invalidate_inode(node)
        return result

    def _obey(self, command: str, arguments: tuple[Any, ...]) -> object:
        match command, arguments:
            case "sync", ():
                self._volume.sync_all()
            case "load", (archive,):
                self._volume.load(Path(archive))
            case "cut-power", (seed, tears):
                return self._volume.cut_power(None if seed is None else Random(seed), tears=tears)
            case "inject", (fault, *settings):
                self._failures[fault] = Failure(fault, *settings)
            case "heal", (fault,):
                self._healed.notify_all()
                failure = self._failures.pop(fault, Failure(fault))
                return failure.hits, failure.calls
            case "flip-bit", (seed,):
                return self._volume.flip_bit(Random(seed))
            case "repair", ():
                self._volume.evict()
                self._volume.repair_bit()
            case "unsupported", ():
                return dict(self._operations.unsupported)
            case "usage", ():
                return asdict(self._usage) | {"replacements": self._volume.relied_on}
            case _:
                return self._obey_tripwire(command, arguments)
        return None

    def _obey_tripwire(self, command: str, arguments: tuple[Any, ...]) -> object:
        match command, arguments:
            case "crash-points", ():
                return dict(self._tripwire.seen)
            case "aim", (points, is_inverted, pattern, skip):
                self._tripwire.to_skip = skip
                self._aim(points, is_inverted=is_inverted, pattern=pattern)
            case "aim-at-long-sync", ():
                self._tripwire.awaits_long_sync = True
            case "drop-cache", ():
                self._tripwire.note_dropped_cache()
            case "reached", ():
                return self._tripwire.reached
            case "crashed", ():
                self._tripwire.note_crash()
                while self._held:
                    self._connection.respond(self._held.pop(), error=errno.EIO)
            case "installed", ():
                self._tripwire, self._usage = Tripwire(), Usage()
            case "recovered", ():
                self._tripwire.note_recovered()
            case _:
                raise ValueError(f"unknown command: {command} {arguments}")
        return None
