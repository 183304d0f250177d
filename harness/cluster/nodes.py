"""The nodes of a system, each with its own server, ports, directory, log and links.

    async with open_system(system, directory=..., nodes=3, random=...) as cluster:
        await cluster.start_all()
        cluster.kill(2)                       ends the node's server, as a crash would
        await cluster.start(2)                restarts it with its data directory unchanged

The cluster is a `Supervisor` that asks an adapter how to start each node, and about its state.
"""

import os
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from math import inf
from pathlib import Path
from random import Random
from typing import Any, Final

import trio

from gong.harness.cluster import initial_data, keeper
from gong.harness.cluster.after_start import AfterStart
from gong.harness.cluster.calling import ask
from gong.harness.cluster.disk.mount import Disk
from gong.harness.cluster.hooks import HookedNetwork, HookedServer, Hooks, missing_hooks
from gong.harness.cluster.hosts.network import HostNetwork
from gong.harness.cluster.hosts.server import RemoteServer
from gong.harness.cluster.in_image import Containers, ServerContainer, open_containers
from gong.harness.cluster.interface import DEFECTS, MAIN, Node, System, listens
from gong.harness.cluster.leaders import Claims, Leaders, claims_in
from gong.harness.cluster.leadership import Leadership, wait_leaders
from gong.harness.cluster.listening import wrong_address
from gong.harness.cluster.network.direct import Direct
from gong.harness.cluster.network.hub import fixed_ports_of
from gong.harness.cluster.network.interface import CLIENTS, Network
from gong.harness.cluster.network.namespaces import Namespaces
from gong.harness.cluster.network.ports import free_ports
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.network.routed import READ_TIMEOUTS_S, RoutedProxies
from gong.harness.cluster.network.socket_tables import ports_seen_by
from gong.harness.cluster.network.traffic import traffic_of
from gong.harness.cluster.node_log import NodeLog
from gong.harness.cluster.polling import polling
from gong.harness.cluster.processes import ChangeRefused, Member, Supervisor
from gong.harness.cluster.project_files import Project
from gong.harness.cluster.rivals import Rivalries
from gong.harness.cluster.roles import layout_of
from gong.harness.cluster.run_keys import new_run_id
from gong.harness.cluster.servers import (
    Launch,
    LocalServer,
    OnEnvironment,
    Server,
    launch_of,
    prepare,
)
from gong.harness.cluster.session import Session
from gong.harness.cluster.sole_writer import SoleWriter
from gong.harness.cluster.start_advice import describe_launch
from gong.harness.cluster.terms import terms_of
from gong.harness.concurrency.waiting import note_disturbance, notify
from gong.harness.errors import NeverHealthy, StartError
from gong.harness.user_code import raised_by
from gong.harness.virtual.supervisor import is_supervised
from gong.node.runtime.nursery import bare_errors

_SHARDING: Final = ("shard_of", "replicated_shards")
_ANSWER_TIMEOUT_S: Final = 3.0
"""The time limit for one call of `is_healthy` or `leads`."""
_PAUSE_S: Final = 0.05
"""The least time between two such calls."""
_LINKS_OPEN_S: Final = 0.15
"""How long a proxy may take to find out that its port is open."""
_WORKER_START_S: Final = 1.5
"""A node without a port counts as started when it has run for this long."""
_WORKER_BUSY_S: Final = 30.0
"""The further time for its imports, if it keeps computing and connects to nothing."""


class SystemCluster(Supervisor):
    """Nodes 1 to n of a system, as a target for faults. Created by `open_system`."""

    disks: Mapping[int, Disk] = {}
    """gong's disks, for the nodes that have their data on one."""
    sole_writer: SoleWriter | None = None
    """It takes the place of `leads` in a run that needs a leader."""

    def __init__(
        self,
        system: System,
        nodes: Sequence[Node],
        logs: Path,
        network: Network,
        nursery: trio.Nursery,
    ) -> None:
        self.system, self.logs = system, logs
        self.layout = layout_of(system, len(nodes))
        self.ports: Mapping[tuple[int, str], int] = {}
        """The ports allocated so far, by node number and port name."""
        self.containers: Containers | None = None
        """The containers of an adapter that has an image."""
        self.on_environment: OnEnvironment = lambda _: None
        """It is called with the adapter's variables for a server, before that server starts."""
        self._nursery, self._restarting = nursery, trio.CancelScope()
        self._upgraded: set[int] = set()
        self._hooks: list[Hooks] = []
        servers: list[Server]
        if isinstance(network, HostNetwork):
            servers = [
                RemoteServer(
                    system,
                    n,
                    logs / f"{n.name}.log",
                    network.hosts[n.number],
                    self._note_environment,
                )
                for n in nodes
            ]
        elif system.implements("command"):
            servers = [
                LocalServer(
                    partial(self._describe, n), logs / f"{n.name}.log", network.inside(n.number)
                )
                for n in nodes
            ]
        else:
            self._hooks = [Hooks(system, node, nursery) for node in nodes]
            servers = [HookedServer(hooks) for hooks in self._hooks]
            if not missing_hooks(system, "partition"):
                network = HookedNetwork(self._hooks)
        self.network, self.places = network, tuple(nodes)
        self.client_places: tuple[Node, ...] = tuple(
            replace(
                _as_seen(node, CLIENTS, network) if self.layout.has_port(node.number) else node,
                group=lambda: self.client_places,
            )
            for node in nodes
        )
        """The nodes as clients reach them, over links that faults can cut. Their `others` use these
        links too."""
        self.known_leaders = Leaders(may_be_several=traffic_of(network) is None)
        """What the nodes have said about their lead. For Maelstrom nodes, gong guesses only one leader."""
        self.rivalries = Rivalries(has_unnamed_shards=any(map(system.implements, _SHARDING)))
        self.asked_at = -inf
        """When gong last asked for the leaders and received the answer."""
        self.defects: list[str] = []
        """Adapter bugs that `is_healthy`, `leads` or `after_start` raised."""
        self._after_start = AfterStart(system, nursery, self.defects)
        self.start_hints: list[str] = []
        """They name the health checks that gong has ignored, and the restarts that needed more time."""
        self._last_errors: dict[int, str] = {}
        """The error that the adapter raised when it was last asked about each node, if any."""
        self._with_orphans: set[int] = set()
        """The nodes on which children of an earlier main process may still be running."""
        members = {n.number: Member(n.name, each) for n, each in zip(nodes, servers, strict=True)}
        super().__init__(members, start_timeout_s=system.start_timeout_s)

    @property
    def nodes(self) -> Sequence[int]:
        """The numbers of all nodes."""
        return tuple(self._members)

    @property
    def program(self) -> str:
        """The path of the server program, or "" if a shell or an interpreter starts the server."""
        return self._members[1].server.program

    @property
    def hook_errors(self) -> list[str]:
        """Descriptions of the hooks that failed, and of faults that could not be undone."""
        return list(dict.fromkeys(error for hooks in self._hooks for error in hooks.errors))

    @property
    def has_leaders(self) -> bool:
        """Whether gong can tell which node leads. Maelstrom nodes must have shown a leader first."""
        if self.sole_writer is not None:
            return not self.sole_writer.is_withdrawn
        traffic = traffic_of(self.network)
        return self.system.implements("leads") and (traffic is None or traffic.has_leaders)

    @property
    def leads_by_log(self) -> bool:
        """Whether the adapter's `leads` only reads logs. A subclass that overrides it must say so again."""
        if not self.system.leads_by_log or self.sole_writer is not None:
            return False
        classes = map(vars, type(self.system).__mro__)
        return "leads_by_log" in next(c for c in classes if "leads" in c or "leads_by_log" in c)

    @property
    def leader(self) -> int | None:
        """A running node that led when gong last asked. Of rivals, it is the most recent one."""
        return next(iter(self.known_leaders.claimants), None)

    def log_of(self, node: int) -> Path:
        """Return the node's log file."""
        return self.logs / f"{self._members[node].name}.log"

    def named(self, node: int) -> Mapping[str, object]:
        """Return the fields that identify a node in annotations."""
        return {"node": self._members[node].name}

    def data(self, node: Node) -> str:
        """Return where a user finds the node's data, which may be on another host."""
        server = self._members[node.number].server
        return server.data if isinstance(server, RemoteServer) else str(node.data)

    async def start_all(self, note_wait: Callable[[str], object] = lambda _: None) -> None:
        """Prepare and start all nodes, and wait until each is healthy; raises StartError.

        `note_wait` gets a description of each thing for which this waits.
        """
        system, layout = self.system, self.layout
        for role, limit in layout.restart_limits.items():
            for number in layout.roles[role]:
                self._members[number].restarts_max = limit
        for number in layout.nodes_in(sorted(layout.finishing)):
            self._members[number].may_finish = True
        for index, stage in enumerate(layout.stages):
            nodes = layout.nodes_in(stage)
            for node in (self.places[number - 1] for number in nodes):
                node.data.mkdir(parents=True, exist_ok=True)
                note_wait(_preparation_of(system, node) or f"the set-up of {node.name}")
                await initial_data.install(system, node, self.disks.get(node.number))
                await prepare(system, system.set_up, node)
            with bare_errors(StartError):
                async with self._launching:
                    await self._launch_all([node for node in nodes if not self.is_up(node)])
            awaited = dict.fromkeys(stage, index) | dict(layout.awaited_after)
            due = layout.nodes_in(r for r in awaited if awaited[r] == index)
            await self._wait_started(due, note_wait)
            if layout.calls and not isinstance(self.network, RoutedProxies):
                await trio.sleep(_LINKS_OPEN_S)
        if workers := [node for node in self.nodes if not self.layout.has_port(node)]:
            note_wait(f"the start of {', '.join(self._members[each].name for each in workers)}")
            await trio.sleep(_WORKER_START_S)
            if not is_supervised():  # in virtual time, computing takes no time
                await self._wait_loaded(workers)
            await self._wait_started(workers, note_wait)  # this reports those that have exited
        terms = terms_of(system)
        note_wait(_preparation_of(system, None) or f"the {terms.system}'s {terms.begin}")
        await prepare(system, system.begin, self.places)
        if restarted := sorted(layout.nodes_in(layout.restarted)):
            await self._nursery.start(self._restart_during_run, restarted)

    async def _wait_started(self, nodes: Sequence[int], note_wait: Callable[[str], object]) -> None:
        pending = {node: self._sign_of_start(node) for node in nodes}

        async def wait(node: int) -> None:
            try:
                await self._wait_first_health(node)
            except StartError as error:
                error.args = (f"{error}{self._describe_launch(node)}",)
                raise
            del pending[node]
            note_wait(", ".join(pending.values()))

        note_wait(", ".join(pending.values()))
        with bare_errors(StartError):
            async with trio.open_nursery() as waiting:
                for node in nodes:
                    waiting.start_soon(wait, node)

    def _describe_launch(self, node: int) -> str:
        """Return the lines about a command that the user has written, after it has failed."""
        server = self._members[node].server
        project = Project.of(self.system, self.places[node - 1])
        launch = server.last_launch if isinstance(server, LocalServer) else None
        if launch is None or launch.container or not project.directories:
            return ""
        return describe_launch(
            launch, project, logged=server.last_words(), status=server.exit_status()
        )

    def _container(self, node: int) -> ServerContainer | None:
        server = self._members[node].server
        return server.container if isinstance(server, LocalServer) else None

    def _sign_of_start(self, node: int) -> str:
        name, container = self._members[node].name, self._container(node)
        if container and container.health_check:
            return f"the health check of {name}"
        if container and container.has_image and self.layout.has_port(node):
            return f"port {self.places[node - 1].port()} of {name}"
        return f"{name} to be healthy"

    async def _wait_first_health(self, node: int) -> None:
        """Wait for a node. As under Compose, it may stay unhealthy if no service depends on that."""
        # A failed start is repeated whatever the restart policy, because the order is gong's.
        is_retried = self.layout.role_of(node) in self.layout.awaited_after
        try:
            await (self.wait_first_start if is_retried else self.start)(node)
        except NeverHealthy:
            container = self._container(node)
            if not (container and container.health_problem) or container.must_be_healthy:
                raise
            self.start_hints.append(
                f"{self._members[node].name} was not healthy within "
                f"{self.system.start_timeout_s:.0f} s ({container.health_problem}). No service "
                "waits for its health, so gong went on without that check, as Compose does."
            )
            container.ignore_health_check()
            await self.start(node)

    async def _wait_loaded(self, workers: Sequence[int]) -> None:
        """Wait until each worker has made a connection, has had nothing to compute, or has exited."""
        with trio.move_on_after(min(_WORKER_BUSY_S, self.system.start_timeout_s)):
            for node in workers:
                idle_looks = 0
                # A process that has exited may wait for its keeper, so one look is not enough.
                while idle_looks < 2 and not self.has_connected(node):
                    processes = self.processes(node)
                    states = keeper.children_of({os.getpid()})
                    is_busy = any(states.get(each) in {"R", "D"} for each in processes)
                    idle_looks = 0 if is_busy else idle_looks + 1
                    await trio.sleep(_PAUSE_S)

    def has_connected(self, node: int) -> bool | None:
        """Return whether the node has connected to another, or None if the network does not show it."""
        if not isinstance(self.network, Proxies):
            return None
        return any(source == node for source, _ in self.network.connected)

    async def _restart_during_run(
        self, nodes: Sequence[int], task_status: trio.TaskStatus[None]
    ) -> None:
        with self._restarting:
            async with trio.open_nursery() as restarting:
                for node in nodes:
                    self._members[node].is_restarted = True
                    restarting.start_soon(self.restart_after_exits, node)
                task_status.started()

    async def _describe(self, node: Node, *, is_first: bool) -> Launch:
        joins = self._members[node.number].is_joining
        return await launch_of(
            self.system,
            node,
            is_first=is_first,
            joins=joins,
            containers=self.containers,
            on_environment=self._note_environment,
        )

    def _note_environment(self, variables: Mapping[str, str]) -> None:
        self.on_environment(variables)

    async def _launch_all(self, nodes: Sequence[int]) -> None:
        async with trio.open_nursery() as starting:
            for node in nodes:
                if self._hooks:  # a hook may return only when its node has found the others
                    starting.start_soon(self.launch, node)
                else:
                    await self.launch(node)

    async def launch(self, node: int) -> None:
        """Start a node that is down, once its earlier processes no longer hold its ports."""
        if node in self._with_orphans and await self.open_ports(node):
            self._end_orphans(node)  # the main process was only a wrapper around the server
        if isinstance(self.network, Namespaces):  # a stale relay would pass the health check
            self.network.update_relays(node)
        is_running = bool(self._hooks) and not self._members[node].was_launched
        self._forget_role(node)
        await super().launch(node)
        if not is_running:
            self._after_start.call_soon(self.places[node - 1])
        if isinstance(server := self._members[node].server, LocalServer):
            self._nursery.start_soon(_note_exit, server)

    async def _relaunch(self, member: Member) -> None:
        await super()._relaunch(member)
        for node in self.places:
            if self._members[node.number] is member and member.is_up:
                self._after_start.call_soon(node)

    def _mark_down(self, node: int) -> Server:
        self._after_start.cancel(node)
        self._forget_role(node)
        return super()._mark_down(node)

    def _forget_role(self, node: int) -> None:
        place = self.places[node - 1]
        place.output.forget()
        if self.sole_writer is not None:
            self.sole_writer.forget(place.name)

    def kill(self, node: int) -> None:
        """End all processes of the node, as a crash would. See `settle`."""
        super().kill(node)
        self._with_orphans.discard(node)

    def kill_main(self, node: int) -> None:
        """Kill only the process that the adapter's command started, and leave its children.

        They live on until the node is killed again, unless they keep it from restarting.
        """
        server = self._mark_down(node)
        assert isinstance(server, LocalServer | RemoteServer), "gong did not start it"
        server.kill_main()
        self._with_orphans.add(node)

    async def remove_node(self, node: int) -> None:
        """Have the node removed from the cluster, and let it exit; raises ChangeRefused."""
        self.expect_removal(node)
        await self._change(self.system.remove_node, node)

    async def add_node(self, node: int) -> None:
        """Erase a removed node, have it added, and wait until it is healthy; raises StartError.

        After ChangeRefused or a cancellation, another call continues the change.
        """
        system, member, place = self.system, self._members[node], self.places[node - 1]
        assert isinstance(member.server, LocalServer), "the server does not run on this machine"
        if not member.is_joining:
            await self._erase(node, place.data)
            await initial_data.install(system, place)
            await prepare(system, system.set_up, place)
            member.is_joining = True
        if system.start_before_add and not member.is_up:
            await self.launch(node)
        await self._change(system.add_node, node)
        if not member.is_up:
            await self.launch(node)
        await self._wait_ready(node)
        self.note_joined(node)

    async def _change(self, method: Callable[..., Any], node: int) -> None:
        place = self.places[node - 1]
        try:
            await prepare(self.system, method, place, place.others)
        except StartError as error:
            if isinstance(error.__cause__, DEFECTS) and str(error) not in self.defects:
                self.defects.append(str(error))
            raise ChangeRefused(str(error)) from error

    def version(self, node: int) -> str:
        """Return the entry of the adapter's `versions` that the node runs, or "" if it has none."""
        versions = self.system.versions
        return str(versions[-1 if node in self._upgraded else 0]) if versions else ""

    async def upgrade(self, node: int) -> None:
        """Stop the node with SIGTERM, and start its new version; raises StartError."""
        await self.terminate(node)
        self._upgraded.add(node)
        await self.start(node)

    def _ports_of(self, node: Node) -> list[int]:
        return [port for (number, _), port in self.ports.items() if number == node.number]

    async def open_ports(self, node: int) -> list[int]:
        """Return those of the node's ports on which a process listens, without connecting to them."""
        place, server = self.places[node - 1], self._members[node].server
        ports = self._ports_of(place)
        if isinstance(server, RemoteServer):
            found = await server.open_ports()
        elif isinstance(self.network, Namespaces):
            found = self.network.update_relays(node)
        elif sys.platform == "linux":
            found = ports_seen_by(next(iter(server.processes()), os.getpid()), place.host)
        else:  # only Linux has a list
            found = {port for port in ports if await ask(listens, place.host, port)}
        return [port for port in ports if port in found]

    def _end_orphans(self, node: int) -> None:
        self._members[node].is_up = False
        self._members[node].server.kill()
        self._with_orphans.remove(node)

    def note_fault(self) -> None:
        """Note that faults have begun, after which a deposed leader may still claim to lead."""
        self.known_leaders.stop_counting()
        self.rivalries.note_fault()

    async def settle(self) -> None:
        """Wait until the kills, pauses, resumes, cuts and heals so far have taken effect.

        For local processes and gong's own networks they already have, and this returns at once.
        """
        self.note_fault()
        if isinstance(self.network, HookedNetwork):
            self.network.apply()
        elif isinstance(self.network, HostNetwork):
            self.network.renew()
        for member in self._members.values():
            await member.server.settle()
        if isinstance(self.network, Namespaces):  # a dead node must refuse connections
            for node in self.nodes:
                self.network.update_relays(node)
        note_disturbance()

    async def healthy(self) -> list[int]:
        """Return the nodes that are up and that the adapter reports as healthy."""
        up = [node for node in self.nodes if self.is_up(node)]
        answers = await _ask_each(up, self.is_healthy)
        return [node for node in up if answers[node]]

    async def leaders(self) -> list[int]:
        """Return the running, unpaused nodes that the adapter reports as leaders."""
        return await self.update_leaders(self.nodes)

    async def update_leaders(self, asked: Collection[int]) -> list[int]:
        """Like `leaders`, but rely on the last answers of the nodes that are not `asked`."""
        members = self._members.items()
        down = [n for n, m in members if not (m.is_up and self.has_leaders)]
        paused = [n for n, m in members if m.is_paused]
        running = [n for n in self.nodes if n not in down and n not in paused]
        starting = [n for n, m in members if m.is_starting]
        asked_at = trio.current_time()
        if self.leads_by_log:  # no answer waits for a server, so tasks would only cost time
            await trio.lowlevel.checkpoint()
            answers = {n: await self._led_by(n) for n in running if n in asked}
        else:
            answers = await _ask_each([n for n in running if n in asked], self._led_by)
        if asked_at >= self.asked_at:  # otherwise a later question has overtaken this one
            down += [n for n in running if not self.is_up(n)]  # it was killed while gong asked
            self.known_leaders.update(answers, down=down, starting=starting, paused=paused)
            if traffic_of(self.network) is None:  # the claims of Maelstrom nodes are gong's guesses
                claims = answers | dict.fromkeys([*paused, *down])
                named = {self._members[node].name: each for node, each in claims.items()}
                self.rivalries.update(named, asked=asked_at, now=trio.current_time())
            self.asked_at = asked_at
            notify()
        return [n for n in running if (answers[n] if n in answers else self.leads(n))]

    async def is_healthy(self, node: int) -> bool:
        """Ask the adapter whether the node is healthy, whatever gong has done to it."""
        if node in self._after_start.pending:
            return False
        if self._hooks and not self.system.implements("is_healthy"):
            return bool(await self._probe(self._can_connect, node))
        if self.has_finished(node):
            return True
        may_exit = self._members[node].is_restarted or not self.layout.has_port(node)
        if may_exit and self._members[node].server.exit_status() is not None:
            return False  # it is about to be restarted
        return bool(await self._probe(self.system.is_healthy, node))

    async def claims_to_lead(self, node: int) -> bool:
        """Ask the adapter whether the node leads, whatever gong has done to it."""
        return bool(await self._led_by(node))

    async def _led_by(self, node: int) -> Claims | None:
        if self.sole_writer is not None:
            return claims_in(self.sole_writer.leader == self._members[node].name)
        return await self._probe(self.system.leads, node, claims_in, is_quick=self.leads_by_log)

    async def _can_connect(self, node: Node) -> bool:
        session = Session(self.system, node)
        try:
            await session.open()
        finally:
            await session.close()
        return True

    def _is_in_reach(self, node: Node) -> bool:
        """Return whether clients can reach the node too: a link opens shortly after its port."""
        if isinstance(self.network, RoutedProxies) or not self.layout.has_port(node.number):
            return True
        seen = self.client_places[node.number - 1]
        there, here = (node.host, node.port()), (seen.host, seen.port())
        return there == here or not listens(*there) or listens(*here)

    async def _probe[T](
        self,
        question: Callable[[Node], Any],
        node: int,
        interpret: Callable[[object], T] = bool,  # type: ignore[assignment]
        *,
        is_quick: bool = False,
    ) -> T | None:
        """Call `is_healthy` or `leads`. Return None after a timeout or an error."""
        with trio.move_on_after(_ANSWER_TIMEOUT_S):
            try:
                answer = interpret(await ask(question, self.places[node - 1], is_quick=is_quick))
            except Exception as error:  # for example, the node exited during the request
                name = "client" if question == self._can_connect else question.__name__
                owner = terms_of(self.system).system
                said = f"the {owner}'s {name}() raised {raised_by(question, error)}"
                self._last_errors[node] = said
                if isinstance(error, DEFECTS) and said not in self.defects:
                    self.defects.append(said)
            else:
                self._last_errors[node] = ""
                return answer
        return None

    async def wait_leader(self) -> int:
        """Wait for a node that appears to lead. Of rivals, return the most recent one."""
        await wait_leaders(self, lambda _: self.leader, pause_s=_PAUSE_S)
        assert self.leader is not None
        return self.leader

    def leads(self, node: int) -> bool:
        """Return whether the node appeared to lead at the last poll."""
        known = self.known_leaders
        return node in known.claimants or (self._members[node].is_paused and known.has_claim(node))

    def leadership(self, *nodes: int) -> Leadership:
        """Return a `Leadership` that waits for a new leader of each shard that the nodes lead.

        Without leaders, or if `nodes` are all nodes, it waits until every running node is healthy.
        """
        known = self.known_leaders
        has_successors = known.succession(nodes)

        def is_over(_: object) -> bool:
            return has_successors() or (self.sole_writer is not None and not self.has_leaders)

        async def wait_successors() -> None:
            with polling(self.logs, _PAUSE_S) as pauses:
                while not self.has_leaders or len(nodes) == len(self.nodes):
                    if len(await self.healthy()) == sum(map(self.is_up, self.nodes)):
                        return
                    await pauses.pause()
            await wait_leaders(self, is_over, pause_s=_PAUSE_S)

        shards = known.shards_of(nodes) if len(known.shards) > 1 else ()
        return Leadership(
            shards=shards, has_successors=has_successors, wait_successors=wait_successors
        )

    async def _wait_ready(self, node: int, grace_s: float = 0.0) -> None:
        self._members[node].is_starting = True
        try:
            await self._wait_ready_and_noticed(node, grace_s)
        except StartError:
            if node not in self._with_orphans or self._members[node].server.exit_status() is None:
                raise
            self._end_orphans(node)  # they may hold a lock that the server needs
            await self.start(node, grace_s=grace_s)
        finally:
            self._members[node].is_starting = False

    async def _wait_ready_and_noticed(self, node: int, grace_s: float) -> None:
        """Wait once more if a peer did not know of the node's power cut when the node started.

        etcd's leader, for example, sends no new snapshot until a keepalive probe has ended the last one.
        """
        network = self.network
        if not (isinstance(network, RoutedProxies) and network.half_open_calls_to(node)):
            await super()._wait_ready(node, grace_s)
            return
        began = trio.current_time()
        try:
            await super()._wait_ready(node, grace_s)
        except NeverHealthy:
            if any(end.left_s == inf for end in network.half_open_calls_to(node)):
                grace_s += READ_TIMEOUTS_S
            network.probe_half_open()  # by default, Linux would wait for two hours
            await super()._wait_ready(node, grace_s)
            # gong cannot know whether the peer was the cause.
            self.start_hints.append(
                f"{self._members[node].name} took {trio.current_time() - began:.0f} s to restart, "
                "which exceeds `start_timeout_s`. gong waited, because a peer had not yet noticed "
                "that its connection to that node was dead"
            )

    async def _is_ready(self, node: int) -> bool:
        if await self.is_healthy(node) and await ask(self._is_in_reach, self.places[node - 1]):
            return True
        if complaints := (*self.defects, *self.system.complaints()):
            raise StartError("; ".join(complaints))
        return False

    async def _why_not_ready(self, node: int) -> str:
        place, server = self.places[node - 1], self._members[node].server
        ports, advice = self._ports_of(place), terms_of(self.system).address_advice
        why = wrong_address(server.processes(), place.host, ports, advice)
        if isinstance(server, RemoteServer) and not await ask(listens, place.host, place.port()):
            why = await server.why_unreachable()
        if isinstance(server, LocalServer) and server.container and server.container.health_problem:
            return server.container.health_problem
        if node in self._after_start.pending:
            self._after_start.blame(node)
            return "; ".join(filter(None, (why, self._after_start.pending[node])))
        is_probed = self.layout.is_called(node) or not self.system.implements("is_healthy")
        if not why and not self._hooks and is_probed and not self._last_errors.get(node):
            why = f"gong cannot connect to {place.address()}"
        return "; ".join(filter(None, (why, self._last_errors.get(node))))

    async def stop(self) -> None:
        """End the servers that gong started, and undo the faults on those that it did not."""
        if isinstance(self.network, HookedNetwork):
            self.network.forget()  # closing a server heals its partitions
        self._restarting.cancel()
        for node in self.nodes:
            self._after_start.cancel(node)
        try:
            if (layout := self.layout).restarted or layout.dependencies:
                await self._wait_launches()
                self.check_alive()
                # A service would log errors if its database stopped first.
                await self._close(
                    node
                    for node in self._members
                    if layout.role_of(node) not in layout.dependencies
                )
        finally:
            await super().stop()


class _AddressBook:
    """Allocates the ports and the links of the nodes, and remembers whose each address is."""

    def __init__(self, network: Network, random: Random) -> None:
        self._network, self._random = network, random
        self.ports: dict[tuple[int, str], int] = {}
        self.nodes: dict[str, int] = {}

    def port(self, number: int, name: str) -> int:
        network = self._network
        if (number, name) not in self.ports:
            used = network.hosts[number].used_ports if isinstance(network, HostNetwork) else ()
            while (free := free_ports(1, self._random)[0]) in used:
                pass
            port = self.ports[number, name] = fixed_ports_of(network).get((number, name), free)
            self.nodes[f"{network.host(number)}:{port}"] = number
            # Health checks run in this process, and may use ports that no client uses.
            self._way(CLIENTS, number, port)
        return self.ports[number, name]

    def link(self, source: Node, target: Node, name: str) -> str:
        return self._way(source.number, target.number, target.port(name))

    def _way(self, source: int, target: int, port: int) -> str:
        address = self._network.way(source, target, port)
        self.nodes[address] = target
        return address


@asynccontextmanager
async def open_system(
    system: System,
    *,
    directory: Path,
    nodes: int | None = None,
    random: Random,
    network: Network | None = None,
    names: Sequence[str] | None = None,
    images: Mapping[str, object] = {},
) -> AsyncIterator[SystemCluster]:
    """Create a cluster whose `data` and `logs` are under `directory`, without starting it.

    The nodes are called `n1`, `n2` and so on, unless `names` is given. Leaving the block calls
    `stop`, even after an error or a cancellation. The data directories are kept.
    """
    directory = directory.absolute()  # noqa: ASYNC240 - servers run in directories of their own
    logs = directory / "logs"
    logs.mkdir(parents=True, exist_ok=True)
    network = network or Direct()
    places: list[Node] = []
    book = _AddressBook(network, random)

    def version(number: int) -> str:
        return cluster.version(number)

    run_id = new_run_id()
    names = names or layout_of(system, nodes or system.nodes).names
    for number in range(1, (nodes or system.nodes) + 1):
        node_name = names[number - 1]
        places.append(
            Node(
                number=number,
                host=network.host(number),
                data=directory / "data" / node_name,
                name=node_name,
                output=NodeLog(logs / f"{node_name}.log"),
                run_id=run_id,
                ports=partial(book.port, number),
                links=book.link,
                addresses=book.nodes,
                versions=partial(version, number),
                group=lambda: places,
            )
        )
    with bare_errors(), open_containers(system, images, places, directory) as containers:
        async with trio.open_nursery() as nursery:
            cluster = SystemCluster(system, places, logs, network, nursery)
            cluster.ports, cluster.containers = book.ports, containers
            try:
                yield cluster
            finally:
                with trio.CancelScope(shield=True):  # each server's close is bounded
                    await cluster.stop()
                initial_data.remove_archives(directory)


async def _ask_each[T](
    nodes: Sequence[int], question: Callable[[int], Awaitable[T]]
) -> dict[int, T]:
    """Ask the nodes concurrently, and return their answers in the order of the nodes."""
    found: dict[int, T] = {}

    async def look(number: int) -> None:
        found[number] = await question(number)

    async with trio.open_nursery() as asking:
        for number in nodes:
            asking.start_soon(look, number)
    return {number: found[number] for number in nodes}


def _preparation_of(system: System, node: Node | None) -> str:
    """Return the commands that a system runs before a node's start, or with None after all starts."""
    declared = getattr(type(system), "_gong_preparation", None)
    return str(declared(system, node)) if declared else ""


async def _note_exit(server: LocalServer) -> None:
    await server.wait_exit()
    note_disturbance()


def _as_seen(node: Node, source: int, network: Network) -> Node:
    """Return a copy of the node with the addresses at which `source` reaches it."""

    def way(name: str) -> tuple[str, int]:
        host, _, port = network.way(source, node.number, node.port(name)).rpartition(":")
        return host, int(port)

    return replace(node, host=way(MAIN)[0], ports=lambda name: way(name)[1])
