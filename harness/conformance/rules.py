"""Test an adapter against a real cluster, and report how to fix each rule that it violates.

    findings = await examine(system, directory=..., nodes=None, random=Random())

The rules run in order on one cluster. All nodes are up and healthy before each rule, and are
restored after it. Unless a network is named, nodes and clients connect directly, as in a run without
network faults. Only the rules that withhold a response send a client through a proxy.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from random import Random
from types import MappingProxyType
from typing import Any, Final, cast

import trio

from gong.harness.cluster.hooks import missing_hooks
from gong.harness.cluster.interface import DEFECTS, System, listens
from gong.harness.cluster.network.direct import Direct
from gong.harness.cluster.network.interface import CLIENTS, Ability, Network
from gong.harness.cluster.network.opening import Kind, open_network
from gong.harness.cluster.nodes import SystemCluster, open_system
from gong.harness.conformance.client import Asked, Caller
from gong.harness.conformance.processes import (
    living_in,
    output_of,
    written_by,
)
from gong.harness.errors import StartError
from gong.harness.user_code import with_place
from gong.node.runtime.nursery import bare_errors

NO_NODES: Final = "nodes do not start"
"""The reason given for the remaining rules once the nodes fail to start."""
LEADER_TIMEOUT_S: Final = 10.0
_QUIET_LOOKS: Final = 10
_QUIET_PAUSE_S: Final = 0.1
_SETTLE_S: Final = 0.3
"""The time allowed for the ports of a killed server to close."""
_LOOK_AGAIN_S: Final = 0.01
_STALE_S: Final = 2.0
"""The time allowed for a written value to become visible, and for processes to exit."""
_AGAIN_S: Final = 0.1


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """The result of checking one rule."""

    rule: str
    result: str
    """One of "ok", "wrong", "advice" and "not tried"."""
    says: str | None = None
    """What is wrong and how to fix it, or why the rule was not tried."""


class Wrong(Exception):
    """The adapter violates a rule. The message says what was observed and how to fix it."""


class Advice(Exception):
    """The adapter works, but could be improved."""


class NotTried(Exception):
    """The rule does not apply, or cannot be tried here."""


class Examination:
    """The checks of the conformance rules, which share one cluster."""

    def __init__(self, system: System, cluster: SystemCluster, random: Random) -> None:
        self._system = system
        self._cluster = cluster
        is_direct = isinstance(cluster.network, _ForClientsOnly)
        self._places = cluster.places if is_direct else cluster.client_places
        """The nodes as clients reach them in a run."""
        self._serving = 0
        """The index of the node that last served a request. Others may be secondaries."""
        self._numbers = count(random.randrange(10**6, 10**9))
        """Keys differ between runs, because a server that gong did not start may still hold those
        of an earlier run."""
        self._read = self._write = ""
        """The names of the client's read and write methods, if it is a key-value client."""
        self._kept: dict[str, str] = {}
        """The acknowledged value of each key that was written."""

    async def examine(self, rules: Mapping[str, Rule]) -> Sequence[Finding]:
        """Check the rules in order, and skip the remaining rules once nodes fail to start."""
        findings: list[Finding] = []
        broken = ""
        """Why the nodes no longer start."""
        for rule, method in rules.items():
            if not broken:
                known = self._bugs()
                result, said = await self._try(method)
                if method is Examination.start and result == "wrong":
                    broken = "it did not start"
                else:
                    broken = await self._tidy()
                if bugs := [bug for bug in self._bugs() if bug not in known]:
                    result, said = "wrong", "; ".join(bugs)
            elif method is Examination.restart and findings[0].result != "wrong":
                result, said = "wrong", broken
            else:
                result, said = "not tried", NO_NODES
            findings.append(Finding(rule=rule, result=result, says=said))
        return findings

    def _bugs(self) -> list[str]:
        return [*self._cluster.defects, *self._cluster.hook_errors]

    async def _try(self, method: Rule) -> tuple[str, str | None]:
        try:
            with bare_errors(Wrong):
                await method(self)
        except (Wrong, StartError) as why:
            return "wrong", str(why)
        except Advice as why:
            return "advice", str(why)
        except NotTried as why:
            return "not tried", str(why)
        except Exception as error:
            return "wrong", f"the adapter raised {with_place(error)}"
        return "ok", None

    async def _tidy(self) -> str:
        """Heal the links and restart or resume all nodes. Return the reason if that fails."""
        cluster = self._cluster
        cluster.network.heal()
        cluster.check_alive()
        try:
            for node in cluster.nodes:
                cluster.resume(node)
            await cluster.settle()
            await cluster.start(*(node for node in cluster.nodes if not cluster.is_up(node)))
        except StartError as why:
            return (
                f"after a kill, {why}\nThe server must be able to restart from whatever is left in "
                "node.data."
            )
        return ""

    # ---- servers

    async def start(self) -> None:
        """Check that all nodes become healthy."""
        try:
            await self._cluster.start_all()
        except StartError as why:
            place = self._cluster.places[0]
            if self._system.abilities or not self._has_command or listens(place.host, place.port()):
                raise
            raise Wrong(
                f"{why}\nNothing is listening at {place.address()}, which is node.address() for "
                f"{place.name}."
            ) from why

    async def ports(self) -> None:
        """Check that servers listen on the ports that gong allocated."""
        self._need_command()
        if self._system.abilities:
            raise NotTried("gong relays the messages of these nodes, so they need no ports")
        for place in self._cluster.places:
            given = [
                port for (node, _), port in self._cluster.ports.items() if node == place.number
            ]
            if not await self._cluster.open_ports(place.number):
                raise Wrong(
                    f"{place.name} is not listening on any of its ports "
                    f"({', '.join(map(str, given))}): start it with the ports from node.port(), or "
                    "concurrent runs will conflict"
                )

    async def files(self) -> None:
        """Check that servers write only to their own directories."""
        self._need_command()
        for place in self._cluster.places:
            for process in self._cluster.processes(place.number):
                for path in written_by(process):
                    inside = (place.data, self._cluster.logs)
                    if not any(path.is_relative_to(folder.resolve()) for folder in inside):
                        raise Wrong(
                            f"{place.name} writes to {path}: give it a path under node.data, or "
                            "nodes and runs will share the file"
                        )

    async def log(self) -> None:
        """Check that the output of servers reaches their logs."""
        self._need_command()
        for place in self._cluster.places:
            log = self._cluster.logs / f"{place.name}.log"
            if log.stat().st_size:
                continue
            for process in self._cluster.processes(place.number):
                target = output_of(process)
                if target is not None and target != log.resolve():
                    raise Wrong(
                        f"the output of {place.name} goes to {target}: make it write to standard "
                        "output and standard error, which gong saves in logs/"
                    )

    async def health(self) -> None:
        """Check that a paused or dead server is not reported as healthy."""
        cluster, place = self._cluster, self._cluster.places[0]
        is_own = self._system.implements("is_healthy")
        is_paused_healthy = False
        if is_own and not missing_hooks(self._system, "pause"):
            cluster.pause(place.number)
            await cluster.settle()
            is_paused_healthy = await cluster.is_healthy(place.number)
            cluster.resume(place.number)
            await cluster.settle()
            await self._wait(lambda: cluster.is_healthy(place.number), "is_healthy to return true")
        await self._kill(place.number)
        if await cluster.is_healthy(place.number):
            raise Wrong(
                f"is_healthy returned true for {place.name}, which was killed: query {place.name} "
                "itself"
            )
        if is_paused_healthy:
            raise Wrong(
                f"is_healthy returned true for {place.name} while it was paused: the kernel "
                "accepts connections for a paused server, so send a request and wait for the "
                "response"
            )
        if not is_own:
            raise NotTried("the adapter uses the default, which need not notice a pause")

    async def kill(self) -> None:
        """Check that no part of a server survives a kill."""
        self._need_command()
        place = self._cluster.places[0]
        await self._kill(place.number)
        listening = await self._cluster.open_ports(place.number)
        for (node, name), port in self._cluster.ports.items():
            if node == place.number and port in listening:
                raise Wrong(
                    f"{place.name} was killed, but something is still listening on its port "
                    f"{name!r}: `command` must run the server itself, not have another service "
                    "start it"
                )
        # Gong's keeper also runs in that directory, and needs a moment to exit.
        with trio.move_on_after(_STALE_S):
            while left := living_in(place.data):  # noqa: ASYNC110 - must be polled
                await trio.sleep(_AGAIN_S)
        if left:
            raise Wrong(
                f"{place.name} was killed, but process {left[0]} is still running in its data "
                "directory: `command` must start all of the server's processes"
            )

    async def leaders(self) -> None:
        """Check that at most one node is reported as the leader of a shard, and that it is up."""
        cluster = self._cluster
        if not cluster.has_leaders:
            raise NotTried(
                "the adapter does not implement leads(), so faults cannot target leaders"
            )
        with trio.move_on_after(LEADER_TIMEOUT_S) as waiting:
            leader = await cluster.wait_leader()
        if waiting.cancelled_caught:
            raise Wrong(f"leads returned false for every node for {LEADER_TIMEOUT_S:.0f} s")
        for _ in range(_QUIET_LOOKS):
            found, known = await cluster.leaders(), cluster.known_leaders
            # Without names, several leaders may be those of different shards, which have replicas.
            if known.is_contested or (known.is_numbered and len(found) == len(cluster.nodes)):
                names = " and ".join(f"n{node}" for node in found)
                raise Wrong(
                    f"leads returned true for {names} at the same time, without any fault: query "
                    "each node about its own role, and return its shards if there are any"
                )
            leader = found[0] if found else leader
            await trio.sleep(_QUIET_PAUSE_S)
        await self._kill(leader)
        place = cluster.places[leader - 1]
        if await cluster.claims_to_lead(leader):
            raise Wrong(
                f"leads returned true for {place.name}, which was killed: query {place.name} itself"
            )

    async def restart(self) -> None:
        """Check, twice, that the nodes restart with their data after all of them are killed."""
        cluster = self._cluster
        if self._write:
            await self._put(self._key(), self._value())
        for _ in range(2):
            await self._kill(*cluster.nodes)
            await cluster.start(*cluster.nodes)
            for key, value in self._kept.items():
                if (found := await self._find(key, value)) != value:
                    raise Wrong(
                        f"{value!r} was written, all nodes were killed and restarted, and "
                        f"{self._read} returned {found!r}: the server must store its data in "
                        "node.data and load it from there"
                    )
        if not self._write:
            raise NotTried("the nodes restart, but checking their data needs a key-value client")

    # ---- clients

    async def answers(self) -> None:
        """Check that the client's methods return the values that the model expects."""
        has = await self._methods()
        read = next((name for name in ("get", "read") if name in has), "")
        write = next((name for name in ("put", "write") if name in has), "")
        if not read or not write:
            raise NotTried("this check needs a client with get and put, or read and write")
        self._read, self._write = read, write
        key, value = self._key(), self._value()
        missing = await self._until_answered(read, key)
        if missing.answer is not None:
            raise Wrong(
                f"{read} of a key that was never written returned {missing.answer!r}: return None"
            )
        await self._put(key, value)
        if (found := await self._find(key, value)) != value:
            raise Wrong(
                f"after a {write} of {value!r}, {read} returned {found!r}: return the value that "
                "was written, with the same type"
            )
        if "cas" in has:
            await self._cas(key, value)

    async def _cas(self, key: str, value: str) -> None:
        new = self._value()
        for old, wanted in ((value, True), (value, False)):
            asked = await self._until_answered("cas", key, old, new)
            if asked.answer is not wanted:
                what = "took effect" if wanted else "found another value"
                raise Wrong(f"a cas that {what} returned {asked.answer!r}: return {wanted}")
        self._kept[key] = new

    async def refused(self) -> None:
        """Check that a request to a dead server is classified as a definite failure."""
        self._need_writes()
        # This address bypasses the link, which may be slow to notice the kill.
        place = self._cluster.places[self._serving]
        await self._kill(place.number)
        await trio.sleep(_SETTLE_S)
        caller = Caller(self._system, place)
        asked = await caller.call(self._write, self._key(), self._value())
        await caller.close()
        self._check_end(asked, f"when the server is down, {self._write}")
        if asked.error is None or not asked.was_made or self._system.is_definite(asked.error):
            return
        # A driver that looks for another node may raise errors that are rightly not definite.
        raise (Wrong if isinstance(asked.error, ConnectionRefusedError) else Advice)(
            f"when the server is down, {self._write} raises {asked.said}, which is recorded as an "
            f"unknown outcome: add {type(asked.error).__name__} to `definite` if it always means "
            "that the request was not sent"
        )

    async def silence(self) -> None:
        """Check that a request without a response ends, and is not classified as definite."""
        self._need_writes()
        what, key, value = "no response arrived", self._key(), self._value()
        asked = await self._write_over_cut_links(key, value, breaks=False)
        if asked is None or asked.has_returned:
            # A driver that finds the primary by itself does not use the link that was cut.
            key, value = self._key(), self._value()
            asked = await self._write_to_paused_nodes(key, value)
        if asked.has_returned:
            raise Wrong(
                f"{self._write} returned {asked.answer!r} although {what}: wait for the response"
            )
        await self._check_unknown(asked, what, key, value)

    async def reset(self) -> None:
        """Check the same for a connection that is reset before the response arrives."""
        self._need_writes()
        if Ability.BREAK not in self._cluster.network.abilities:
            raise NotTried("this network has no connections to reset")
        key, value = self._key(), self._value()
        asked = await self._write_over_cut_links(key, value, breaks=True)
        if asked is None:
            raise NotTried(
                "the client does not use the address that it is given, so gong cannot reset its "
                "connection: pass --network namespaces"
            )
        what = "the connection was reset before a response arrived"
        await self._check_unknown(asked, what, key, value)

    async def _write_over_cut_links(self, key: str, value: str, *, breaks: bool) -> Asked | None:
        """Write while responses are withheld. Return None if gong cannot withhold them."""
        network = self._cluster.network
        if not self._has_command or Ability.CUT not in network.abilities:
            return None
        await self._put(self._key(), self._value())  # finds the primary
        caller = await self._connect_over_links(key)
        if caller is None:
            return None
        try:
            hits = network.hits
            for node in self._cluster.nodes:  # a client may connect to any of them
                network.cut(node, CLIENTS)
            async with trio.open_nursery() as breaking:
                if breaks:
                    breaking.start_soon(self._break, hits)
                asked = await caller.call(self._write, key, value)
            return None if asked.has_returned and network.hits == hits else asked
        finally:
            network.heal()
            await caller.close()

    async def _connect_over_links(self, key: str) -> Caller | None:
        """Return a client that has read over links that gong can cut, if there can be one."""
        if isinstance(self._cluster.network, _ForClientsOnly):
            self._cluster.network.has_proxies = True
        deadline = trio.current_time() + _STALE_S
        while trio.current_time() < deadline:  # a new proxy needs a moment to open
            caller = Caller(self._system, self._cluster.client_places[self._serving])
            if (await caller.call(self._read, key)).has_returned:
                return caller
            await caller.close()
            await trio.sleep(_AGAIN_S)
        return None

    async def _write_to_paused_nodes(self, key: str, value: str) -> Asked:
        if problem := missing_hooks(self._system, "pause"):
            raise NotTried(problem)
        cluster = self._cluster
        await self._put(self._key(), self._value())  # finds the primary
        caller = Caller(self._system, self._places[self._serving])
        try:
            await caller.call(self._read, key)  # connects
            for node in cluster.nodes:
                cluster.pause(node)
            await cluster.settle()
            return await caller.call(self._write, key, value)
        finally:
            for node in cluster.nodes:
                cluster.resume(node)
            await caller.close()

    async def _check_unknown(self, asked: Asked, what: str, key: str, value: str) -> None:
        """Check that a write without a response has ended, and did not fail falsely."""
        self._check_end(asked, f"when {what}, {self._write}")
        if asked.error is None or not self._system.is_definite(asked.error):
            return
        if await self._find(key, value) == value:
            raise Wrong(
                f"{self._write} raised {asked.said} when {what}; that is recorded as a definite "
                f"failure, but {value!r} was written: remove {type(asked.error).__name__} from "
                "`definite`"
            )

    async def _break(self, hits: int) -> None:
        """Reset the connections once a response is held up, which shows the request arrived."""
        with trio.move_on_after(self._system.operation_timeout_s / 2):
            while self._cluster.network.hits == hits:  # noqa: ASYNC110 - must be polled
                await trio.sleep(_LOOK_AGAIN_S)
        for node in self._cluster.nodes:
            self._cluster.network.break_connections(CLIENTS, node)
        self._cluster.network.heal()

    async def closing(self) -> None:
        """Check that closing a client twice raises no error."""
        if not {"close", "aclose"} & await self._methods():
            raise NotTried("the client has no close()")
        caller = Caller(self._system, self._places[self._serving])
        await caller.methods()
        if error := await caller.close(times=2):
            # gong closes a client once, so an error from a driver does no harm.
            raise (Wrong if isinstance(error, DEFECTS) else Advice)(
                f"closing a client twice raised {with_place(error)}"
            )

    # ---- helpers

    @property
    def _has_command(self) -> bool:
        return self._system.implements("command")

    def _need_command(self) -> None:
        if not self._has_command:
            raise NotTried("the adapter has no `command`, so gong cannot see the processes")

    async def _kill(self, *nodes: int) -> None:
        if problem := missing_hooks(self._system, "kill"):
            raise NotTried(problem)
        for node in nodes:
            self._cluster.kill(node)
        await self._cluster.settle()

    async def _methods(self) -> set[str]:
        """Connect to each node in turn, because a secondary may refuse."""
        untried = len(self._places)
        while True:
            caller = Caller(self._system, self._places[self._serving])
            try:
                return await caller.methods()
            except Exception as error:
                untried -= 1
                if not untried or isinstance(error, DEFECTS):
                    raise
            finally:
                await caller.close()
            self._serving = (self._serving + 1) % len(self._places)

    def _need_writes(self) -> None:
        if not self._write:
            raise NotTried("this check needs a key-value client")

    def _check_end(self, asked: Asked, what: str) -> None:
        if not asked.is_stuck:
            return
        if self._system.interruptible:
            raise Wrong(
                f"{what} never returns, even after close() is called from another thread: give its "
                "connection a timeout, or shut down its socket in close()"
            )
        raise Advice(
            f"{what} keeps its thread and its connection after operation_timeout_s: give the "
            "connection a timeout, or set `interruptible` if another thread may call close()"
        )

    def _key(self) -> str:
        return f"k{next(self._numbers)}"

    def _value(self) -> str:
        return f"v{next(self._numbers)}"

    async def _put(self, key: str, value: str) -> None:
        await self._until_answered(self._write, key, value)
        self._kept[key] = value

    async def _find(self, key: str, value: str) -> object:
        """Read a key, retrying briefly until it has `value`. A stale read is not an adapter bug."""
        deadline = trio.current_time() + _STALE_S
        while True:
            asked = await self._until_answered(self._read, key)
            if asked.answer == value or trio.current_time() > deadline:
                return asked.answer
            await trio.sleep(_AGAIN_S)

    async def _until_answered(self, f: str, *arguments: object) -> Asked:
        """Retry an operation on each node in turn, because perhaps only the primary serves it."""
        deadline = trio.current_time() + self._system.start_timeout_s
        while True:
            caller = Caller(self._system, self._places[self._serving])
            asked = await caller.call(f, *arguments)
            await caller.close()
            if asked.has_returned:
                return asked
            if trio.current_time() > deadline or asked.is_defect:
                raise Wrong(f"{f}{arguments} never succeeds: {asked.said}")
            self._serving = (self._serving + 1) % len(self._places)
            await trio.sleep(_AGAIN_S)

    async def _wait(self, condition: Callable[[], Awaitable[bool]], what: str) -> None:
        with trio.move_on_after(self._system.start_timeout_s):
            while not await condition():  # noqa: ASYNC110 - must be polled
                await trio.sleep(_AGAIN_S)
            return
        raise Wrong(f"after a paused node was resumed, gong timed out waiting for {what}")


class _ForClientsOnly:
    """A network that has only the links of clients. The nodes connect to each other directly."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self.has_proxies = False
        """Whether clients get proxies. A proxy probes its port, which some peer protocols do not
        tolerate, so proxies are created only for the ports that a client asks for."""

    def way(self, source: int, target: int, port: int) -> str:
        is_proxied = self.has_proxies and source == CLIENTS
        return (self._network if is_proxied else Direct()).way(source, target, port)

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - the rest of Network
        return getattr(self._network, name)


type Rule = Callable[[Examination], Awaitable[None]]

RULES: Final[dict[str, Rule]] = {
    "the system starts": Examination.start,
    "servers listen at the ports they are given": Examination.ports,
    "servers write into the folders they are given": Examination.files,
    "what servers print is in the log": Examination.log,
    "methods return what the model says": Examination.answers,
    "closing a client twice is harmless": Examination.closing,
    "a refused connection is definite": Examination.refused,
    "a missing answer is not definite": Examination.silence,
    "a reset connection is not definite": Examination.reset,
    "is_healthy is false for a paused or dead node": Examination.health,
    "one node at most leads, and it is up": Examination.leaders,
    "a kill leaves nothing": Examination.kill,
    "killed nodes start again with their data": Examination.restart,
}
"""The rules by name, in the order in which they are checked."""


async def examine(
    system: System,
    *,
    directory: Path,
    nodes: int | None = None,
    network: Kind | None = None,
    random: Random,
    rules: Mapping[str, Rule] = MappingProxyType(RULES),
) -> Sequence[Finding]:
    """Check the rules and return one finding for each.

    No process remains afterwards. The data and logs of the nodes are kept under `directory`.
    """
    size = nodes or system.nodes
    own = system.network(size, random)
    kind = network or cast("Kind | None", system.recommended.get("network"))
    default: Kind = "proxies" if system.implements("command") else "direct"
    async with own or open_network(kind or default, nodes=size, random=random) as links:
        used = links if own or kind else cast("Network", _ForClientsOnly(links))
        async with open_system(
            system, directory=directory, nodes=size, random=random, network=used
        ) as cluster:
            return await Examination(system, cluster, random).examine(rules)
