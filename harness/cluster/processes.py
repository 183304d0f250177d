"""Start, signal and stop the servers of a cluster, and notice those that exit by themselves.

The supervisor knows which nodes are up or paused. A `gong.harness.cluster.servers.Server` carries
out its requests for one node. The subclasses, for adapters and for gong's own store, decide when a
node is ready.
"""

import shutil
import time
from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from math import inf
from pathlib import Path
from signal import Signals
from typing import Final

import trio

from gong.harness.cluster.assertions import VARIABLE
from gong.harness.cluster.child_crashes import ChildWatcher, keeps_exit_status
from gong.harness.cluster.clocks.offsets import Clock
from gong.harness.cluster.fatal_signals import CRASHES
from gong.harness.cluster.lifetimes import Lifetimes, OwnExit
from gong.harness.cluster.log_excerpt import Exit, LastWords
from gong.harness.cluster.polling import polling
from gong.harness.cluster.servers import LocalServer, Server
from gong.harness.concurrency.own_pauses import extended_by_pauses
from gong.harness.concurrency.waiting import note_disturbance, until
from gong.harness.errors import NeverHealthy, StartError
from gong.harness.formatting.plurals import count_of, times
from gong.harness.formatting.text import quoting
from gong.harness.virtual.supervisor import is_supervised
from gong.node.runtime.nursery import bare_errors

_VIRTUAL_STOP_S: Final = 0.5
"""How long servers get to stop at the end of a run in virtual time. Computation takes no time there,
so a server that needs longer is only waiting, usually for peers that have already gone."""
_RESTART_S: Final = (0.5, 10.0)
"""The bounds on the delay before a restart, which doubles while a server keeps exiting at once."""
_START_DELAYS_S: Final = (0.5, 1.0, 2.0, 4.0, 8.0)
"""The delays before the further tries to start a container, while others are still starting."""
_SIGNALS: Final = {-each: f" ({each.name})" for each in Signals}
_CRASHES: Final = {-Signals[name] for name in CRASHES}
"""Exit statuses that a removal does not excuse."""


_AS_PROCESS_1: Final = (
    " As under Docker, process 1 ignores a signal for which it has no handler, and a script passes "
    "one on only if it starts its server with `exec`."
)


class ChangeRefused(Exception):
    """A membership change was not confirmed. It may have taken effect, and may be tried again."""


@dataclass(slots=True, eq=False)
class Member:
    """A server, and the state that gong has put it in."""

    name: str
    server: Server
    is_up: bool = False
    is_paused: bool = False
    is_starting: bool = False
    """Whether gong is waiting for an adapter to call the node healthy."""
    was_launched: bool = False
    ends: int = 0
    """The number of times that gong has ended the server."""
    may_exit: bool = False
    is_restarted: bool = False
    """Whether `restart_after_exits` runs for the node, so that an exit is no failure."""
    restarts_left: float = inf
    restarts_max: float = inf
    """How often it may be restarted. As under Docker, a start from outside resets the count."""
    may_finish: bool = False
    """Whether an exit with status 0 is the end of the server's work."""
    has_finished: bool = False
    """Whether that has happened. The node then counts as healthy, and is never launched again."""
    is_removed: bool = False
    """Whether the cluster was asked to remove the node, which allows its server to exit."""
    is_joining: bool = False
    """Whether the node was erased, and has not finished rejoining the cluster."""
    lifetimes: Lifetimes = field(default_factory=Lifetimes)


class Supervisor(ABC):
    """The servers of a cluster, by node number. Its owner must call `stop`."""

    def __init__(self, members: Mapping[int, Member], *, start_timeout_s: float) -> None:
        """Nodes that run in one process share a member."""
        self._members = members
        self._start_timeout_s = start_timeout_s
        self._launching = trio.Lock()
        self._children = ChildWatcher(self._keepers)
        self.unexpected_ends: list[str] = []
        """Descriptions of servers that exited without being told to."""
        self.forced_stops: dict[str, str] = {}
        """A hint for each node that `terminate` had to kill."""
        self.reported = LastWords()
        self.launches: list[tuple[str, int]] = []
        """The name of the node and the time on the history's clock for each call of `launch`."""

    def is_up(self, node: int) -> bool:
        """Return whether the node's server is running. It may still be starting, or be paused."""
        return self._members[node].is_up

    def is_alive(self, node: int) -> bool:
        """Like `is_up`, but also notice an exit that `check_alive` has not yet reported."""
        return self.is_up(node) and self._members[node].server.exit_status() is None

    def has_finished(self, node: int) -> bool:
        """Return whether the node has exited by itself because its work is done."""
        return self._has_finished(self._members[node])

    @staticmethod
    def _has_finished(member: Member) -> bool:
        if member.may_finish and member.is_up and member.server.exit_status() == 0:
            member.has_finished = True
        return member.has_finished

    def processes(self, node: int) -> Sequence[int]:
        """Return the process IDs of the node's server and then of all its descendants."""
        return self._members[node].server.processes() if self.is_up(node) else ()

    async def start(self, *nodes: int, grace_s: float = 0.0) -> None:
        """Start nodes that are down, and wait until each is ready; raises StartError.

        `grace_s` extends the time limit. A fault that waits for an event may kill or start one of
        the nodes meanwhile, which is no error.
        """
        with bare_errors(StartError):
            ends = {node: self._members[node].ends for node in nodes}
            async with self._launching:
                await self._launch_all([node for node in nodes if not self.is_up(node)])
            async with trio.open_nursery() as waiting:
                for node in nodes:
                    waiting.start_soon(self._wait_unless_ended, node, grace_s, ends[node])

    async def _wait_unless_ended(self, node: int, grace_s: float, ends: int) -> None:
        try:
            await self._wait_ready(node, grace_s)
        except StartError:
            if self._members[node].ends == ends:
                raise

    async def _launch_all(self, nodes: Sequence[int]) -> None:
        for node in {self._members[node]: node for node in nodes}.values():
            await self.launch(node)

    async def launch(self, node: int) -> None:
        """Start a node that is down, without waiting until it is ready; raises StartError."""
        member = self._members[node]
        assert not member.is_up, f"{member.name} is already running"
        self.launches.append((member.name, time.monotonic_ns()))
        if not member.has_finished:
            await member.server.launch(is_first=not member.was_launched)
            if isinstance(member.server, LocalServer) and not is_supervised():
                self._children.start()
        member.is_up = member.was_launched = True
        member.restarts_left = member.restarts_max
        member.lifetimes.launched = time.monotonic_ns()
        note_disturbance()

    async def _poll_until_ready(self, node: int) -> None:
        member = self._members[node]
        with polling(self.log_of(node).parent, 0.02, share=0.05, quiet_s=0.1) as pauses:
            while member.is_up and (member.is_restarted or member.server.exit_status() is None):
                if await self._is_ready(node):
                    note_disturbance()
                    return
                await pauses.pause()
            if not self._has_finished(member):
                raise StartError(f"{member.name} did not start{quoting(self._quote(member))}")

    async def _wait_ready(self, node: int, grace_s: float = 0.0) -> None:
        member, limit_s = self._members[node], self._start_timeout_s + grace_s
        for left_s in extended_by_pauses(limit_s):
            with trio.move_on_after(left_s):
                await self._poll_until_ready(node)
                return
        if member.is_restarted:
            return  # another fault may keep it from starting, so only healing sets a limit
        why = f" ({reason})" if (reason := await self._why_not_ready(node)) else ""
        raise NeverHealthy(
            f"{member.name} was not healthy within {limit_s:.0f} s{why}"
            f"{quoting(self._quote(member))}"
        )

    @abstractmethod
    def log_of(self, node: int) -> Path:
        """Return the node's log file."""

    @abstractmethod
    async def _is_ready(self, node: int) -> bool:
        """Return whether a starting node serves. Raise StartError if it never will."""

    async def _why_not_ready(self, node: int) -> str:
        return ""

    async def restart_after_exits(self, node: int) -> None:
        """Start the node again whenever it exits by itself, as a process manager does."""
        member, delay_s = self._members[node], 0.0
        assert isinstance(member.server, LocalServer), "gong did not start it"
        while True:
            started = trio.current_time()
            await member.server.wait_exit()
            if self._has_finished(member):
                return
            if not member.is_up or (status := member.server.exit_status()) is None:
                await until(lambda: member.is_up)  # a fault has ended it, and will start it
                await self._wait_launches()
                continue
            if member.restarts_left <= 0:
                member.is_restarted = False  # `check_alive` reports the exit
                return
            lifetimes = member.lifetimes
            # A fault kills a server that its disk holds before it marks the node as down.
            if not (member.may_exit and status == -Signals.SIGKILL):
                lifetimes.exits.append(OwnExit(status, lifetimes.launched, time.monotonic_ns()))
            is_loop, ends = trio.current_time() - started < _RESTART_S[1], member.ends
            delay_s = max(2 * delay_s, _RESTART_S[0]) if is_loop else _RESTART_S[0]
            delay_s = min(delay_s, _RESTART_S[1])
            await trio.sleep(delay_s)
            async with self._launching:
                if self.is_up(node) and member.ends == ends:
                    await self._relaunch(member)

    async def wait_first_start(self, node: int) -> None:
        """Wait until a node is ready, and start it again if it exits before. Raises StartError."""
        member = self._members[node]
        for delay_s in _START_DELAYS_S:
            try:
                return await self._wait_ready(node)
            except StartError:
                if (status := member.server.exit_status()) is None or member.restarts_left <= 0:
                    raise
            member.lifetimes.exits.append(
                OwnExit(status, member.lifetimes.launched, time.monotonic_ns())
            )
            await trio.sleep(delay_s)
            await self._relaunch(member)
        return await self._wait_ready(node)

    async def _relaunch(self, member: Member) -> None:
        member.restarts_left -= 1
        try:
            await member.server.launch(is_first=False)
            member.lifetimes.launched = time.monotonic_ns()
        except StartError as error:
            member.is_up = False
            self.unexpected_ends.append(str(error))
        if not member.is_up:  # a fault may have hit the node meanwhile
            member.server.kill()
        elif member.is_paused:
            member.server.pause()
        note_disturbance()

    async def _wait_launches(self) -> None:
        """Wait until no server is being launched."""
        async with self._launching:
            pass

    def restart_notes(self) -> list[str]:
        """Describe the exits after which gong has restarted a node, or has left it finished."""
        finished = [
            f"{member.name} exited with status 0, and its restart policy left it stopped."
            for member in dict.fromkeys(self._members.values())
            if self._has_finished(member)
        ]
        return finished + [
            f"{member.name} exited by itself {times(len(exits))}, first with status "
            f"{exits[0].status}{_SIGNALS.get(exits[0].status, '')}. gong restarted it, as a "
            "process manager would."
            for member in dict.fromkeys(self._members.values())
            if (exits := member.lifetimes.exits)
        ]

    def unread_assertions(self) -> list[str]:
        """Return a hint if the assertions of some nodes cannot fail the run."""
        names = ", ".join(
            member.name
            for member in dict.fromkeys(self._members.values())
            if isinstance(member.server, LocalServer) and member.server.has_own_sdk_output
        )
        hint = f"gong reads no assertions of {names}, because the test sets {VARIABLE} itself"
        return [hint] if names else []

    def with_unwatched_processes(self) -> list[str]:
        """Return the nodes that have further processes, whose crashes only their parents would see."""
        if is_supervised() or (keeps_exit_status() and not self._children.has_gaps):
            return []
        members = dict.fromkeys(self._members.values())
        return [each.name for each in members if each.is_up and len(each.server.processes()) > 1]

    def _keepers(self) -> dict[int, Path]:
        servers = [each.server for each in [*self._members.values()]]
        local = (each for each in servers if isinstance(each, LocalServer))
        return {process: log for each in local for process, log in each.keepers().items()}

    def lifetimes_of(self, node: int) -> Lifetimes:
        """Return how long the node's processes have run so far."""
        member = self._members[node]
        self._note_running(member)
        return member.lifetimes

    def _note_running(self, member: Member) -> None:
        if member.is_up and member.server.exit_status() is None:
            member.lifetimes.note_running(time.monotonic_ns())

    def last_words(self, node: int) -> str:
        """Return what the node has logged about its problems since it was last launched."""
        return self._quote(self._members[node])

    def _quote(self, member: Member) -> str:
        return self.reported.quote(member.name, member.server.last_words())

    def kill(self, node: int) -> None:
        """End all processes of the node, as a crash would."""
        self._mark_down(node).kill()

    async def terminate(self, node: int, timeout_s: float | None = None) -> None:
        """Shut the node down if it is running. `timeout_s` replaces its grace period."""
        if not self.is_up(node):
            return
        # The wait is bounded. Cutting it short would kill a server that is still saving its data.
        with trio.CancelScope(shield=True):
            server = self._mark_down(node)
            if not isinstance(server, LocalServer):
                await server.close()
                return
            shutdown = server.shutdown
            grace_s = timeout_s or shutdown.grace_s
            if not await server.shut_down(grace_s):
                self.forced_stops[self._members[node].name] = (
                    f"{self._members[node].name} was still running {grace_s:g} s after "
                    f"{shutdown.signal_name}, so gong killed it. If it needs longer to "
                    f"shut down, raise {shutdown.setting}."
                ) + (_AS_PROCESS_1 if server.container and server.container.runs_as_init else "")

    def _mark_down(self, node: int) -> Server:
        """Return the server of a node that is about to be ended, after noting an earlier crash."""
        member = self._members[node]
        assert member.is_up, f"{member.name} is not running"
        self._check_alive(member)
        self._note_running(member)
        member.is_up = member.is_paused = False
        member.ends += 1
        note_disturbance()
        return member.server

    def pause(self, node: int) -> None:
        """Freeze all processes of the node."""
        member = self._members[node]
        assert member.is_up, f"{member.name} is not running"
        member.server.pause()
        member.is_paused = True
        note_disturbance()

    def resume(self, node: int) -> None:
        """Let the node continue, if it is paused."""
        member = self._members[node]
        if member.is_paused:
            member.server.resume()
            member.is_paused = False
            note_disturbance()

    def use_clock(self, node: int, clock: Clock) -> None:
        """Start the node's server with this wall clock from now on."""
        server = self._members[node].server
        assert isinstance(server, LocalServer), "the server does not run on this machine"
        server.clock = clock

    def advance_clocks(self, seconds: float) -> None:
        """Advance the wall clocks of all nodes, each of which must have been given one."""
        for server in (member.server for member in self._members.values()):
            assert isinstance(server, LocalServer), "the server does not run on this machine"
            assert server.clock is not None, "the server uses the machine's clock"
            server.clock.advance(seconds)

    def allow_exit(self, node: int, *, is_allowed: bool) -> None:
        """Say whether a fault, such as a failing disk, may make the node's server exit."""
        member = self._members[node]
        self._check_alive(member)  # an earlier exit falls under the earlier setting
        member.may_exit = is_allowed

    def note_joined(self, node: int) -> None:
        """Start the node like any other member from now on."""
        self._members[node].is_joining = False

    def expect_removal(self, node: int) -> None:
        """Allow the node's server to exit, because it is about to be removed from the cluster."""
        self.check_alive()  # an earlier exit is a crash
        self._members[node].is_removed = True

    async def _erase(self, node: int, data: Path) -> None:
        """End a removed node, and empty its data directory, which may be a mount point."""
        member = self._members[node]
        if member.is_up:
            self.kill(node)
        await member.server.close()
        member.is_removed = False
        try:
            await trio.to_thread.run_sync(_empty, data)
        except OSError as error:  # for example, during a disk fault
            raise ChangeRefused(f"the data of {member.name} was not erased: {error}") from error

    def check_alive(self) -> None:
        """Detect servers that exited unexpectedly."""
        for member in self._members.values():
            self._check_alive(member)

    def has_unexpected_end(self) -> bool:
        """Return whether `check_alive` would report a server, without disturbing the faults."""
        return bool(self.unexpected_ends) or any(
            member.is_up and member.server.exit_status() is not None
            for member in self._members.values()
            if not (member.is_restarted or member.may_exit or member.is_removed)
            and not self._has_finished(member)
        )

    def _check_alive(self, member: Member) -> None:
        if self._has_finished(member) or member.is_restarted:
            return
        if member.is_up and (status := member.server.exit_status()) is not None:
            member.is_up = member.is_paused = False
            if member.is_removed and status not in _CRASHES:
                return
            if member.may_exit:
                words = member.server.last_words()
                self.reported.allowed_exits.append(
                    Exit(status, words, member.name, time.monotonic_ns())
                )
            else:
                limit = (
                    f", after the {count_of(int(member.restarts_max), 'restart')} that its "
                    "policy allows"
                    if member.restarts_left <= 0
                    else ""
                )
                self.unexpected_ends.append(
                    f"{member.name} exited unexpectedly with status {status}"
                    f"{_SIGNALS.get(status, '')}{limit}{quoting(self._quote(member))}"
                )
                self.reported.exits.append(
                    Exit(status, self.unexpected_ends[-1], member.name, time.monotonic_ns())
                )

    async def stop(self) -> None:
        """End the servers that gong started, and undo the faults on those that it did not."""
        self.check_alive()
        try:
            await self._close(self._members)
        finally:
            self._children.stop()

    async def _close(self, nodes: Iterable[int]) -> None:
        async with trio.open_nursery() as closing:
            for member in dict.fromkeys(self._members[node] for node in nodes):
                member.is_up = member.is_paused = False
                if is_supervised() and isinstance(member.server, LocalServer):
                    closing.start_soon(member.server.close, _VIRTUAL_STOP_S)
                else:
                    closing.start_soon(member.server.close)


def _empty(directory: Path) -> None:
    for entry in directory.iterdir():
        if entry.is_dir() and not entry.is_symlink():
            shutil.rmtree(entry)
        else:
            entry.unlink()
