"""A cluster of simulated cores: its replicas, clients, links and virtual time."""

from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any, Final
from zlib import crc32

from gong.harness.simulation.programs.clocks import HostClock
from gong.harness.simulation.programs.draws import Draws, StreamRandom
from gong.harness.simulation.programs.durability import SimulatedDisk
from gong.harness.simulation.programs.trace import Trace
from gong.harness.store.simulation.cluster import RESTART_AFTER_STOP, SimulatedCluster
from gong.harness.store.simulation.cores.client import Client
from gong.harness.store.simulation.cores.founding import Founding
from gong.harness.store.simulation.cores.holds import Hold, Kept, Stops
from gong.harness.store.simulation.cores.introductions import Introductions
from gong.harness.store.simulation.cores.loop import Loop
from gong.harness.store.simulation.cores.parts import Parts
from gong.harness.store.simulation.cores.reader import Reader
from gong.harness.store.simulation.cores.replica import Died, Replica
from gong.harness.store.simulation.cores.session_clients import SessionClients
from gong.harness.store.simulation.cores.sessions import SessionClient
from gong.harness.store.simulation.cores.simulated_clients import SimulatedClient, SimulatedClients
from gong.harness.store.simulation.faults.links import Links
from gong.harness.store.simulation.group import groups_of, orders_of
from gong.harness.store.simulation.judging.outcome import FailureKind
from gong.harness.store.simulation.judging.watching import COMPARED, Violation
from gong.harness.store.simulation.worlds.world import TICK, Fault, Host, World
from gong.node.core.interface import Core, Propose, Read, Received, Tick, Transfer
from gong.node.core.multipaxos.messages import Chunk
from gong.node.errors import Diverged, NodeError
from gong.node.runtime.identity import Founder, LostItsDisk
from gong.node.runtime.network.heard_states import hard_state_of
from gong.node.types import Command, Query, ReplicaId
from gong.node.wire.messages import CLIENT_CODEC, Answer, Request, StateDigest


class Cluster(SimulatedCluster):
    """Owns the state of a run. `faults` and `liveness` act on it, and `run` checks the result."""

    on_outdone: Callable[[Replica, bool], None]
    """Called when a replica learns that its directory is an old copy, with whether it voted since.
    """
    elsewhere: Callable[[ReplicaId, ReplicaId, object], None] | None = None
    """Receives sender, addressee and message if the addressee is down. Another cluster may run
    there.
    """

    def __init__(self, world: World, trace: Trace, *, loop: Loop | None = None) -> None:
        self.loop: Final = loop or Loop()
        groups, orders = groups_of(world, self.status), orders_of(world)
        super().__init__(world, groups, orders, agenda=self.loop, trace=trace, effects=Counter())
        self.draws: Final = Draws(world.seed)
        self.messages = 0
        self.links: Final = Links(self.draws, world.rates, self.effects)
        parts = Parts(self)
        self._codec: Final = parts.replica.peer_codec
        self.replicas: Final = {
            member: Replica(
                member,
                self,
                loop=self.loop,
                parts=parts,
                send=self._send_to_peer,
                answer=self._send_answer,
                send_digest=self._send_digest,
                guard=self._guarded,
            )
            for member in self.members
        }
        self.founding: Final = Founding(
            self.replicas, self.loop, self.links, parts.mutant,
            on_known=self._on_known, on_turned_away=self._on_turned_away,
        )  # fmt: skip
        # In other scenarios, there are no settings or old copies to compare.
        self._introductions: Final = (
            Introductions(parts, self._on_outdone) if world.is_founded else None
        )
        self.simulated_clients: Final = (
            SimulatedClients(self, self.loop, self._send_request, parts.mutant.client or Client)
            if self.orders is None
            else SessionClients(
                self, self.loop, self._send_request, parts.mutant.client or SessionClient, Reader
            )
        )
        self.current: Replica | None = None
        """The replica whose code is running, which is the one that a failpoint crashes."""
        self.transfer_time = 0
        """How long the largest snapshot that has been sent occupies a slow link."""
        self._free_at: dict[tuple[ReplicaId, ReplicaId], int] = {}
        """When the last chunk on each slow link will have been sent."""
        self.holds: Final[list[Hold]] = []
        """Messages between replicas that are held back."""
        self._random: list[StreamRandom] = []

    def begin(self) -> None:
        """Start all replicas and clients."""
        for member in self.members:
            self.loop.after(0, self.start, member)  # after any faults at time 0
        self.simulated_clients.begin()
        if self.world.reseed:
            self.loop.at(self.world.reseed_at, self._reseed)

    # ── Replicas ─────────────────────────────────────────────────────────────────────────────

    def replica(self, member: Host) -> Replica:
        """Return the replica with this number."""
        return self.replicas[ReplicaId(member)]

    def core(self, member: Host) -> Core[Any, Any] | None:
        """Return a replica's core, if the replica is serving."""
        return self.replica(member).core

    def clock(self, member: Host) -> HostClock:
        """Return the clock of a replica's machine, on which some clients run too."""
        return self.replica(member).clock

    def disk(self, member: Host) -> SimulatedDisk:
        """Return a replica's disk."""
        return self.replica(member).disk

    def is_up(self, member: Host) -> bool:
        """Whether the replica's process is running."""
        return self.replica(member).is_up

    def pause(self, fault: Fault, member: Host) -> None:
        """Pause a replica until the fault ends."""
        replica = self.replica(member)
        replica.paused_until = max(replica.paused_until, fault.until)

    def transfer(self, leader: Host, to: Host) -> None:
        """Ask a leader to transfer leadership."""
        self.replica(leader).post(Transfer(ReplicaId(to)))

    def start(self, member: Host) -> None:
        """Start a replica, unless it is up, frozen or absent."""
        replica, atlas = self.replica(member), self.group_of(member).atlas
        if replica.is_up or replica.is_frozen or member in self.absent:
            return
        random = StreamRandom(self.draws.stream("core", replica.number, replica.incarnation + 1))
        self._random.append(random)
        errors = _errors(replica)
        self._guarded(replica, partial(replica.start, random))
        if self.is_up(member):
            atlas.restarted(member)
            self.note(f"replica {replica.number}", "start", f"incarnation {replica.incarnation}")
            self._tick(replica, replica.incarnation)
            if replica.is_asking:
                self.founding.begin(replica)
        elif replica.refuses:  # otherwise it crashed at a failpoint in its first step
            self.effects["refused-start"] += 1
            failed_now = _errors(replica) > errors
            is_excused = failed_now or replica.is_mistyped
            if not is_excused and not atlas.is_gone(member):
                self.fail(
                    FailureKind.INVARIANT,
                    "starts from an intact disk",
                    f"replica {replica.number} refuses to start: {replica.refuses}",
                )
            self.note(f"replica {replica.number}", "refuse", replica.refuses)
            self.loop.after(RESTART_AFTER_STOP, self.start, replica.number)

    def _on_known(self, replica: Replica, identity: Founder | LostItsDisk) -> None:
        self._guarded(replica, partial(replica.become, identity))
        if replica.core is not None:
            self.begun[replica.number] = None
            self.note(f"replica {replica.number}", "serve", type(identity).__name__)

    def _on_turned_away(self, replica: Replica, why: str) -> None:
        """Stop a replica that its peers rejected, and restart it after a delay."""
        self.effects["turned-away"] += 1
        self.note(f"replica {replica.number}", "refuse", why)
        replica.end()
        if replica.number in self.group_of(replica.number).members:
            self.fail(FailureKind.INVARIANT, "turns members away", why)
        self.loop.after(RESTART_AFTER_STOP, self.start, replica.number)

    def _on_outdone(self, replica: Replica, why: str) -> None:
        self.effects["old-copy-noticed"] += 1
        if not self.group_of(replica.number).atlas.may_refuse(replica.number):
            self.fail(
                FailureKind.INVARIANT,
                "refuses a good disk",
                f"replica {replica.number} stopped although its disk was intact: {why}",
            )
        has_voted = (
            replica.core is not None and hard_state_of(replica.core.status()) != replica.hard_state
        )
        self.crash(replica.number, why)
        self.on_outdone(replica, has_voted)

    def crash(self, member: Host, why: str) -> None:
        """Discard a replica's volatile state, and break its clients' connections.

        A replica that stopped because its disk failed leaves the page cache intact, as an exiting
        process does.
        """
        replica = self.replica(member)
        if not replica.is_up:
            return
        self.crashes += 1
        waiting = dict.fromkeys(replica.waiting.values())
        if replica.stopped_by:
            replica.end()
        else:
            replica.crash(tear=self.world.rates.tear, survive=self.world.rates.survive)
        self.note(f"replica {replica.number}", "crash", why)
        for client in waiting:
            self.simulated_clients.on_broken(client, replica.number, is_certain=False)

    def lose_disk(self, replica: Replica, *, leaves_snapshots: bool = False) -> None:
        """Crash a replica and destroy its disk, or only its journal."""
        self.crashes += 1
        waiting = dict.fromkeys(replica.waiting.values())
        replica.lose_disk(leaves_snapshots=leaves_snapshots)
        self.note(f"replica {replica.number}", "crash", "its disk is lost")
        for client in waiting:
            self.simulated_clients.on_broken(client, replica.number, is_certain=False)

    def _tick(self, replica: Replica, incarnation: int) -> None:
        """Send a tick. As in `gong.node.runtime.ticker`, ticks missed in a pause are skipped."""
        if incarnation != replica.incarnation or not replica.is_up:
            return
        if replica.paused_until > self.loop.now:
            self.loop.at(replica.paused_until, self._tick, replica, incarnation)
            return
        replica.post(Tick(replica.clock.monotonic(self.loop.now)))
        self.loop.after(replica.clock.span(TICK), self._tick, replica, incarnation)

    def _guarded(self, replica: Replica, call: Callable[[], None]) -> None:
        """Run a replica's code. `Died` crashes the replica, and a violation ends the run."""
        before, self.current = self.current, replica
        try:
            call()
        except Died:
            self.crash(replica.number, replica.stopped_by or "at a failpoint")
            if replica.stopped_by:
                self.effects["stopped-by-disk"] += 1
                self.loop.after(RESTART_AFTER_STOP, self.start, replica.number)
        except Violation as why:
            self.fail(FailureKind.INVARIANT, why.rule, why.what)
        except Diverged as why:
            self.fail(FailureKind.INVARIANT, COMPARED, str(why))
        except (AssertionError, NodeError) as why:
            rule = f"{type(why).__name__} in the code"
            self.fail(FailureKind.INVARIANT, rule, f"replica {replica.number}: {why}")
        finally:
            self.current = before

    def _reseed(self) -> None:
        self.links.rekey(self.world.reseed)
        for random in self._random:
            random.stream.rekey(self.world.reseed)

    # ── Messages between replicas ────────────────────────────────────────────────────────────

    def _send_to_peer(self, sender: ReplicaId, to: ReplicaId, message: Any) -> None:  # noqa: ANN401
        data = self._codec.encode(message)
        number = self._sent(f"replica {sender}", f"replica {to}", message, data)
        incarnation = self.replicas[sender].incarnation
        for hold in self.holds:
            if hold.stops(sender, to, message):
                self.effects["held-back"] += 1
                hold.kept.append(Kept(sender, incarnation, to, data, number))
                return
        arrivals = self.links.delays(sender, to, type(message).__name__)
        if not arrivals:
            self.trace.add(self.loop.now, f"replica {to}", "lose", message=number)
        elif self.world.chunk_time:
            wait = self._occupy(sender, to, message)
            arrivals = [wait + delay for delay in arrivals]
        for delay in arrivals:
            self.loop.after(delay, self._arrive, sender, incarnation, to, data, number)

    def _occupy(self, sender: ReplicaId, to: ReplicaId, message: object) -> int:
        """Queue a message behind the chunks on a slow link, and return how long it waits."""
        now = self.loop.now
        free_at = max(now, self._free_at.get((sender, to), 0))
        if isinstance(message, Chunk):
            self.effects["slow-chunk"] += 1
            chunks = message.size // self.world.chunk_bytes + 1
            self.transfer_time = max(self.transfer_time, chunks * self.world.chunk_time)
            free_at = self._free_at[sender, to] = free_at + self.world.chunk_time
        return free_at - now

    def _send_digest(self, sender: ReplicaId, digest: StateDigest) -> None:
        """Send a digest without random draws, so that comparing states does not alter the run."""
        for to in self.group_of(sender).hosts:
            if to != sender and self.links.is_cut(sender, to) is None:
                self.loop.after(
                    self.world.rates.delay_mean, self._deliver_digest, sender, to, digest
                )

    def _deliver_digest(self, sender: ReplicaId, to: ReplicaId, digest: StateDigest) -> None:
        """Deliver a digest, unless the replica is down or paused."""
        replica = self.replicas[to]
        if replica.is_up and self.loop.now >= replica.paused_until:
            replica.receive_digest(sender, digest)

    def cut(self, fault: Fault, links: list[tuple[Host, Host]]) -> None:
        """Cut these links until `mend`."""
        self.links.cut(fault.number, fault.kind.value, links)

    def mend(self, fault: Fault) -> None:
        """Heal all cuts of a fault."""
        self.links.mend(fault.number)

    def hold(self, stops: Stops) -> Hold:
        """Hold messages between replicas back."""
        hold = Hold(stops)
        self.holds.append(hold)
        return hold

    def release(self, hold: Hold) -> None:
        """Send the messages that were held back, unless they have been released already."""
        if hold in self.holds:
            self.holds.remove(hold)
            for kept in hold.kept:
                for delay in self.links.delays(kept.sender, kept.to):
                    self.loop.after(delay, self._arrive, *kept)

    def _arrive(
        self, sender: ReplicaId, incarnation: int, to: ReplicaId, data: bytes, number: int
    ) -> None:
        replica, message = self.replicas[to], self._codec.decode(data)
        if replica.core is None and self.elsewhere is not None:
            self.elsewhere(sender, to, message)
        if replica.core is None or not self._is_let_in(sender, incarnation, replica, message):
            self.trace.add(self.loop.now, f"replica {to}", "lose", message=number)
            return
        if incarnation != self.replicas[sender].incarnation:
            self.effects["after-restart"] += 1
        self.trace.add(
            self.loop.now, f"replica {to}", "deliver", message=number, peer=f"replica {sender}"
        )
        replica.post(Received(sender, message))

    def _is_let_in(self, sender: ReplicaId, incarnation: int, to: Replica, message: object) -> bool:
        if self._introductions is None:
            return True
        try:
            return self._introductions.lets_in(self.replicas[sender], incarnation, to, message)
        except Violation as why:
            self.fail(FailureKind.INVARIANT, why.rule, why.what)
            return False

    def _sent(self, host: str, peer: str, message: object, data: bytes) -> int:
        """Record that a message was sent, and return its number."""
        self.messages += 1
        self.trace.add(
            self.loop.now, host, "send", f"{type(message).__name__} {crc32(data):08x}",
            message=self.messages, peer=peer, detail=message.__repr__,
        )  # fmt: skip
        return self.messages

    # ── Messages of clients ──────────────────────────────────────────────────────────────────

    def _send_request(
        self, client: SimulatedClient, to: ReplicaId, request: Request | Query
    ) -> None:
        """Send a request as over a connection, which breaks if a message is lost."""
        data = CLIENT_CODEC.encode(request)
        number = self._sent(f"client {client.number}", f"replica {to}", request, data)
        replica = self.replicas[to]
        if replica.core is None:
            self.simulated_clients.on_broken(client.number, to, is_certain=True)
            return
        arrivals = self.links.delays(client.number, to)
        if not arrivals and self.links.is_cut(client.number, to) is None:
            self.simulated_clients.on_broken(client.number, to, is_certain=False)
        for delay in arrivals:
            self.loop.after(
                delay, self._request_arrives, client.number, replica.incarnation, to, data, number
            )

    def _request_arrives(
        self, client: int, incarnation: int, to: ReplicaId, data: bytes, number: int
    ) -> None:
        replica = self.replicas[to]
        if replica.core is None or replica.incarnation != incarnation:
            self.simulated_clients.on_broken(client, to, is_certain=False)
            return
        self.trace.add(
            self.loop.now, f"replica {to}", "deliver", message=number, peer=f"client {client}"
        )
        request = CLIENT_CODEC.decode(data)
        assert isinstance(request, Request | Query)
        replica.waiting[request.client, request.number] = client
        if isinstance(request, Query):
            self.group_of(to).invariants.on_asked(replica, request)
            replica.post(Read(request, replica.clock.monotonic(self.loop.now)))
            return
        replica.post(
            Propose(
                Command(
                    client=request.client,
                    number=request.number,
                    answered=request.answered,
                    body=request.body,
                )
            )
        )

    def _send_answer(self, sender: ReplicaId, client: int, answer: Answer) -> None:
        data = CLIENT_CODEC.encode(answer)
        number = self._sent(f"replica {sender}", f"client {client}", answer, data)
        arrivals = self.links.delays(sender, client)
        if not arrivals and self.links.is_cut(sender, client) is None:
            self.simulated_clients.on_broken(client, sender, is_certain=False)
        for delay in arrivals:
            self.loop.after(delay, self._answer_arrives, sender, client, data, number)

    def _answer_arrives(self, sender: ReplicaId, client: int, data: bytes, number: int) -> None:
        self.trace.add(
            self.loop.now, f"client {client}", "deliver", message=number, peer=f"replica {sender}"
        )
        self.simulated_clients.on_answer(client, sender, CLIENT_CODEC.decode(data))


def _errors(replica: Replica) -> int:
    """Return the number of I/O errors that the disk has reported to the replica."""
    return replica.disk.effects["fail-read"] + replica.disk.effects["fail-fsync"]
