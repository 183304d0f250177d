"""Determine the identity of a replica that has no journal, before it starts to serve.

   no journal ──▶ repeatedly ask every other configured replica ──▶ `identity.judge`
                  answer the same request from other replicas, on the peer port

The replica sends no protocol messages during this time. A replica that has a journal skips this
step, because the journal determines its identity.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from random import Random
from typing import Final

import trio

from gong.node.config import ClusterConfig
from gong.node.errors import NotTrusted, StorageError, TurnedAway, WireError
from gong.node.marks import sometimes
from gong.node.protocols.parts import parts_of
from gong.node.protocols.registry import OBJECT_PROTOCOL
from gong.node.runtime.bootstrap.recovery import check_may_rejoin
from gong.node.runtime.bootstrap.unready import say_why
from gong.node.runtime.counters import Counters
from gong.node.runtime.identity import (
    Founder,
    Identity,
    LostItsDisk,
    Stranger,
    Unknown,
    is_witness,
    judge,
    listed,
)
from gong.node.runtime.logs import Sparingly, logger
from gong.node.runtime.network.listening import listen
from gong.node.runtime.network.peer_probe import (
    ask_identity,
    receive,
    receive_some,
)
from gong.node.runtime.network.settings_check import difference, shared_settings
from gong.node.runtime.persistence.cluster_file import blank_affiliation
from gong.node.runtime.persistence.disk import Disk
from gong.node.runtime.persistence.journal import has_records, open_journal
from gong.node.runtime.persistence.snapshots import slots_in
from gong.node.tls.credentials import check_is
from gong.node.tls.names import replica_name
from gong.node.types import Address, ReplicaId, ReplicaInfo
from gong.node.wire.framing import FrameDecoder, frame
from gong.node.wire.messages import (
    FRAME_BYTES_MAX,
    HANDSHAKE_CODEC,
    HELLO_BYTES_MAX,
    Affiliation,
    Goodbye,
    IdentityReply,
    IdentityRequest,
    Introduction,
    PeerHello,
    explain_goodbye,
    too_old,
)
from gong.node.wire.preface import PREFACE_BYTES, Speaker, asks_for_affiliations, check_preface

_log = logger("founding")

_FOUNDS = sometimes("replicas that never served begin together")
_LOST = sometimes("a replica without a journal hears that it had one")
_REFUSED = sometimes("a replica without a journal hears that it is no member")
_BELATED = sometimes("a replica begins behind one that heard of it before")

ALONE_S: Final = 0.4
"""How long the only configured replica listens for unknown peers, which would try to connect
several times in this period. If one does, the configuration file is out of date.
"""

OTHERS_S: Final = 1.0
"""After being told that it is not a member, a replica waits this long for other responses, which
may show that it has been added.
"""

SAY_AFTER_S: Final = 1.5
"""When to log the reason for waiting. Replicas that are started together finish sooner."""

SAY_EVERY_S: Final = 60.0

_ANSWER_S: Final = 2.0
_ASK_MIN_S: Final = 0.02
_ASK_MAX_S: Final = 0.5
_HOLD_S: Final = 0.5
"""How long to hold a premature link open. An immediate refusal would delay the peer as much."""

OTHERS_MAX: Final = 32
"""The most replicas to ask, counting configured members and unknown peers that connect."""

OnAsking = Callable[[Callable[[], str]], None]
"""Called when the wait begins, with a function that returns the current reason for waiting."""


async def find_identity(
    config: ClusterConfig,
    replica: ReplicaId,
    disk: Disk,
    random: Random,
    *,
    serves_clients: bool = True,
    on_asking: OnAsking = lambda _: None,
) -> Founder | LostItsDisk | None:
    """Return the identity of a replica without a journal, or None if it has a journal.

    This waits until the responses are conclusive, and calls `on_asking` when the wait begins. If
    `serves_clients` is false, no client port is opened to report the reason for waiting.

    Raises TurnedAway if the replica cannot take part, another ConfigError if an address is
    unusable, and StorageError.
    """
    directory_id = await trio.to_thread.run_sync(_id_without_journal, config, replica, disk)
    if directory_id is None:
        return None
    founding = Founding(config, replica, directory_id, random)
    if not directory_id and not founding.others:
        raise StorageError(
            f"{config.journal_path(replica)}: the journal is lost although snapshots exist, and"
            " there is no other replica to recover it from; put the journal back, or move the"
            " directory aside to found a new, empty cluster"
        )
    identity = await founding.find_out(serves_clients=serves_clients, on_asking=on_asking)
    if isinstance(identity, Stranger):
        _REFUSED.hit()
        raise TurnedAway(identity.reason + founding.way_in(identity))
    if isinstance(identity, LostItsDisk):
        _LOST.hit()
        check_may_rejoin(len(identity.members), parts_of(config.rules))
        _log.warning(
            "replica %s has no journal but is a member of an existing cluster; it will recover"
            " its state from the other replicas before it votes again",
            replica,
        )
        return identity
    assert isinstance(identity, Founder), identity
    (_FOUNDS if identity.directory_ids else _BELATED).hit()
    return founding.with_cluster_id(identity)


def _id_without_journal(config: ClusterConfig, replica: ReplicaId, disk: Disk) -> int | None:
    """Return the directory id; None if the journal has records; 0 if it was lost. This blocks."""
    path = config.journal_path(replica)
    if has_records(disk, path):
        return None
    if slots_in(disk, path.parent):
        return 0
    journal, records = open_journal(disk, path, config.journal_owner(replica), replica)
    journal.close()
    return None if records else journal.directory_id


class Founding:
    """The exchange in which one replica without a journal asks the others about its identity."""

    def __init__(
        self, config: ClusterConfig, replica: ReplicaId, directory_id: int, random: Random
    ) -> None:
        self._config = config
        self._replica = replica
        self._directory_id = directory_id
        self._random = random
        self._own = config.replica(replica)
        self._members = config.group(self._own.shard)
        self._named = tuple(sorted(info.replica for info in self._members))
        self._settings = shared_settings(config)
        self._credentials = config.credentials(replica_name(replica))
        self.others = {
            info.replica: Address.parse(info.peer_address)
            for info in self._members
            if info.replica != replica
        }
        """The replicas to ask, and their peer addresses."""
        self._replies: dict[ReplicaId, IdentityReply] = {}
        self._affiliations: dict[ReplicaId, Affiliation] = {}
        """One for each reply."""
        self._blank = blank_affiliation(
            config.journal_path(replica).parent,
            cluster=config.cluster,
            replica=replica,
            shard=self._own.shard,
        )
        self._refusals: dict[ReplicaId, str] = {}
        """The reasons given by replicas that refused the request."""
        self._heard = trio.Event()
        self._mistakes = Sparingly()
        self._asking: trio.Nursery | None = None

    async def find_out(
        self, *, serves_clients: bool = True, on_asking: OnAsking = lambda _: None
    ) -> Identity:
        """Ask the other replicas until their responses are conclusive."""
        async with trio.open_nursery() as asking:
            self._asking = asking
            await self._listen(asking, serves_clients=serves_clients)
            on_asking(self._reason)
            for other, address in self.others.items():
                asking.start_soon(self._ask_until_told, other, address)
            asking.start_soon(self._say_why_it_waits)
            identity = await self._decide()
            asking.cancel_scope.cancel()
        return identity

    async def _listen(self, nursery: trio.Nursery, *, serves_clients: bool) -> None:
        """Open the ports on which other replicas and clients can ask. Raises ConfigError."""
        own = self._own
        if not (serves_clients and own.has_one_port):
            await listen(
                nursery,
                own.peer_address,
                self._serve,
                port="peer",
                counters=Counters(),
                at=own.peer_listen,
                credentials=self._credentials,
            )
        if serves_clients:
            await say_why(
                nursery,
                self._config,
                self._replica,
                self._reason,
                self._credentials,
                peers=self._serve,
            )

    def _reason(self) -> str:
        """Explain why the replica is waiting."""
        identity = self._judge()
        reason = identity.reason if isinstance(identity, Unknown | Stranger) else "it is starting"
        refused = (f"replica {other}: {why}" for other, why in self._refusals.items())
        return (
            f"replica {self._replica} has no journal, and waits until all other replicas"
            f" ({listed(self.others)}) have reported whether this cluster already exists:"
            f" {'; '.join((reason, *refused))}"
        )

    def way_in(self, stranger: Stranger) -> str:
        """Return instructions for making this replica a member, to be appended to the reason."""
        if stranger.knows is None:
            return ""
        config, own = self._config, self._own
        if parts_of(config.rules).obstacle is None or config.acquaintances(self._replica):
            advice = parts_of(config.rules).starting_over
            return f"; the members of this cluster are fixed: to use different members, {advice}"
        known = {info.replica: info.client_address for info in self._members}
        member = known.get(stranger.knows, "HOST:PORT")
        if config.protocol == OBJECT_PROTOCOL:
            return f"; to add it, start it with join={member!r}"
        return (
            f"; to add it, start it with --join and then run: gong admin --endpoints"
            f" {member} add {self._replica} {own.client_address}"
        )

    def with_cluster_id(self, founder: Founder) -> Founder:
        """`founder`, with the source of its cluster id."""
        ids = [
            each.cluster_id for each in self._affiliations.values() if each.cluster_id is not None
        ]
        creates_id = not any(map(is_witness, self._replies.values()))
        return replace(founder, creates_id=creates_id, cluster_id=next(iter(ids), None))

    def _judge(self) -> Identity:
        return judge(self._replica, self._directory_id, self._named, self._replies)

    async def _decide(self) -> Identity:
        if len(self._named) == 1:
            await trio.sleep(ALONE_S)
        until = None
        while True:
            identity = self._judge()
            if isinstance(identity, Founder | LostItsDisk):
                return identity
            if isinstance(identity, Stranger):
                until = until or trio.current_time() + OTHERS_S
                if trio.current_time() >= until or self.others.keys() <= self._replies.keys():
                    return identity
            with trio.move_on_at(until or float("inf")):
                await self._heard.wait()

    async def _say_why_it_waits(self) -> None:
        await trio.sleep(SAY_AFTER_S)
        said, said_at = "", 0.0
        while True:
            reason = self._reason()
            if reason != said or trio.current_time() >= said_at + SAY_EVERY_S:
                said, said_at = reason, trio.current_time()
                _log.warning("%s", reason)
            await trio.sleep(SAY_AFTER_S)

    def _note(self, reply: IdentityReply, affiliation: Affiliation) -> None:
        """Store a reply, unless that replica has already given its final reply as a witness."""
        before = self._replies.get(reply.replica)
        if before is None or not is_witness(before):
            self._replies[reply.replica] = reply
            self._affiliations[reply.replica] = affiliation
            self._refusals.pop(reply.replica, None)
            self._heard.set()
            self._heard = trio.Event()

    # ── Asking ───────────────────────────────────────────────────────────────────────────────

    async def _ask_until_told(self, other: ReplicaId, address: Address) -> None:
        pause_s = _ASK_MIN_S
        while not self._has_told(other):
            with trio.move_on_after(_ANSWER_S):
                try:
                    await self._ask(other, address)
                except NotTrusted as error:
                    self._refusals[other] = str(error)
                except (OSError, trio.BrokenResourceError, WireError) as error:
                    _log.debug("replica %s at %s does not answer: %s", other, address, error)
            await trio.sleep(pause_s * (0.5 + self._random.random()))
            pause_s = min(2 * pause_s, _ASK_MAX_S)

    def _has_told(self, other: ReplicaId) -> bool:
        """Return whether `other` has given its final reply."""
        reply = self._replies.get(other)
        return reply is not None and is_witness(reply)

    async def _ask(self, other: ReplicaId, address: Address) -> None:
        reply, affiliation = await ask_identity(
            self._config,
            self._replica,
            other,
            address,
            directory_id=self._directory_id,
            credentials=self._credentials,
        )
        match reply:
            case IdentityReply() if affiliation is not None:
                self._note(reply, affiliation)
            case IdentityReply():
                self._refusals[other] = too_old(other)
            case Goodbye(reason):
                self._refusals[other] = explain_goodbye(other, reason)
            case _:
                raise WireError(f"unexpected response from a peer port: {reply!r}")

    # ── Being asked ──────────────────────────────────────────────────────────────────────────

    async def _serve(self, stream: trio.abc.Stream) -> None:
        async with stream:
            with suppress(trio.BrokenResourceError, trio.ClosedResourceError, WireError):
                try:
                    answers = await self._answer(stream)
                except NotTrusted as error:
                    self._mistakes.log(_log, "closed a peer connection: %s", error)
                    answers = [Goodbye(str(error))]
                frames = (frame(HANDSHAKE_CODEC.encode(each), FRAME_BYTES_MAX) for each in answers)
                await stream.send_all(b"".join(frames))

    async def _answer(self, stream: trio.abc.Stream) -> list[Affiliation | IdentityReply | Goodbye]:
        decoder = FrameDecoder(HELLO_BYTES_MAX)
        message: object = None
        with trio.move_on_after(_ANSWER_S):
            data = b""
            while len(data) < PREFACE_BYTES:
                data += await receive_some(stream)
            check_preface(data[:PREFACE_BYTES], Speaker.PEER)
            decoder.receive_data(data[PREFACE_BYTES:])
            message = await receive(stream, decoder)
            if isinstance(message, Affiliation):
                message = await receive(stream, decoder)
        match message:
            case IdentityRequest():
                self._check(stream, message.sender)
                if not asks_for_affiliations(data):
                    return [Goodbye(too_old(message.sender))]
                return [self._blank, self._reply(message)]
            case Introduction(hello) | (PeerHello() as hello):
                self._check(stream, hello.sender)
                self._meet(hello)
                await trio.sleep(_HOLD_S)
            case _:
                pass  # no message, or one that cannot begin a connection
        return [
            Goodbye(f"replica {self._replica} has no journal, and is still checking its membership")
        ]

    def _check(self, stream: trio.abc.Stream, sender: ReplicaId) -> None:
        check_is(stream, cluster=self._config.cluster, server=replica_name(sender))

    def _reply(self, request: IdentityRequest) -> IdentityReply | Goodbye:
        if (request.cluster, request.to) != (self._config.cluster, self._replica):
            return Goodbye(f"this is replica {self._replica} of cluster {self._config.cluster!r}")
        if problem := difference(self._settings, request.sender, request.settings):
            # The sender may have given the same reason from its side already. Log only one.
            self._refusals.setdefault(request.sender, problem)
            return Goodbye(problem)
        sender = request.sender
        named = tuple(ReplicaInfo(member, "", "") for member in request.members)
        self._note(
            IdentityReply(
                sender, request.directory_id, named if request.directory_id else (), 0, (), 0, False
            ),
            self._blank,
        )
        members = self._members if self._directory_id else ()
        return IdentityReply(self._replica, self._directory_id, members, 0, (), 0, False)

    def _meet(self, hello: PeerHello) -> None:
        """Also ask an unconfigured replica that opens a link, because it knows this replica."""
        if hello.cluster != self._config.cluster or hello.sender in self.others:
            return
        if any(hello.sender == member.id for member in self._config.replicas):
            return  # it belongs to a coordinating shard, which has different members
        with suppress(ValueError):
            address = Address.parse(hello.peer_address)
            if self._asking is not None and len(self.others) < OTHERS_MAX:
                self.others[hello.sender] = address
                self._asking.start_soon(self._ask_until_told, hello.sender, address)
