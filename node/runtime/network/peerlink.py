"""Maintain the links between replicas: one TCP connection in each direction for each pair.

   outbox ──▶ link (connect, greet, send; back off and retry) ──▶ the peer's port ──▶ inbox

Both ends first compare their cluster ids (`cluster_guard`). After that, a link only sends and a
peer port only receives. Messages that a broken connection loses are not retransmitted here; the
core repeats those that still matter.
"""

from collections.abc import Awaitable, Callable
from contextlib import AbstractAsyncContextManager, nullcontext
from functools import partial
from random import Random
from typing import Any, Final

import trio

from gong.node.core.interface import Received
from gong.node.errors import (
    ClusterMismatch,
    LinkReplaced,
    NotTrusted,
    OldCopy,
    Removed,
    SettingsDiffer,
    StorageError,
    TooSlow,
    WireError,
    WrongPeer,
)
from gong.node.marks import sometimes
from gong.node.nonblocking import send_now
from gong.node.protocols.parts import ReplicaParts
from gong.node.readers import Readers
from gong.node.runtime.comparison import Comparison
from gong.node.runtime.counters import Counters
from gong.node.runtime.descriptors import links_below
from gong.node.runtime.inbox import Inbox
from gong.node.runtime.logs import Sparingly, logger
from gong.node.runtime.network.cluster_guard import ClusterGuard
from gong.node.runtime.network.connection import Connection
from gong.node.runtime.network.dialing import BACK_OFF_MIN_S, dial, dial_beside, wait_unheard
from gong.node.runtime.network.handshake import HELLO_TIMEOUT_S, Kinds, expect_hello, keep_alive
from gong.node.runtime.network.heard_states import HeardStates
from gong.node.runtime.network.limits import Connections
from gong.node.runtime.network.outbox import PeerOutbox
from gong.node.runtime.network.settings_check import difference, misdirected
from gong.node.runtime.network.versions import VersionCheck
from gong.node.runtime.nursery import bare_errors
from gong.node.settings import Limits
from gong.node.tls.credentials import check_is
from gong.node.tls.names import replica_name
from gong.node.types import Address, ReplicaId
from gong.node.wire.framing import FrameDecoder, frame
from gong.node.wire.messages import (
    FRAME_BYTES_MAX,
    HANDSHAKE_CODEC,
    HELLO_BYTES_MAX,
    Affiliation,
    Dismissed,
    Goodbye,
    IdentityReply,
    IdentityRequest,
    Introduction,
    Outdone,
    PeerHello,
    RecentAffiliation,
    SharedSetting,
    StateDigest,
    Vouched,
    explain_goodbye,
    too_old,
)
from gong.node.wire.preface import Speaker, preface

_log = logger("peers")

_LINK_REPLACED = sometimes("a link that broke is replaced")
_UNHEARD = sometimes("a link on which nobody is heard is replaced")
_OUTDONE = sometimes("a replica hears that its directory is an old copy")
_DIFFERENT = sometimes("a link is refused because settings differ")
_DISMISSED = sometimes("a replica hears from another one that it was removed")
_LINK_SUPERSEDED = sometimes("a peer opens a link while its older one is still there")

REFUSED_PAUSE_S: Final = 0.5
"""The pause after a peer has refused the link. It may accept this replica later, as a member."""

_CHECK_TIMEOUT_MIN_S: Final = 1.0
_CHECK_TIMEOUT_MAX_S: Final = 8.0
"""The wait for a peer's cluster id doubles after each timeout, so that slow links also connect."""

LINKS_MAX: Final = 64
"""The limit on connections to a peer port: one link from each peer, plus unidentified connections,
which have five seconds to send a hello and displace one another.
"""


First = PeerHello | Introduction | IdentityRequest
_FIRST: Final[Kinds[First | Affiliation]] = {
    Speaker.PEER: (Affiliation, Introduction, PeerHello, IdentityRequest)
}
"""The messages that may open a peer connection. A version that sends no affiliation is refused."""

Secured = Callable[[trio.SocketStream], Awaitable[trio.abc.Stream]]
"""Wraps a connection in TLS, and closes the connection if that fails."""

Slowed = Callable[[trio.abc.Stream], AbstractAsyncContextManager[trio.abc.Stream]]
"""Makes a connection slower, for measurements; leaving the block closes it."""


async def _without_tls(stream: trio.SocketStream) -> trio.abc.Stream:
    return stream


def _without_delay(stream: trio.abc.Stream) -> AbstractAsyncContextManager[trio.abc.Stream]:
    return stream


class PeerLink:
    """Sends to one peer for as long as the replica lives, over one connection after another."""

    def __init__(
        self,
        *,
        hello: PeerHello,
        address: Address,
        outbox: PeerOutbox,
        random: Random,
        introduce: Callable[[PeerHello], Introduction] | None = None,
        way_back: str = "",
        guard: ClusterGuard | None = None,
        version: VersionCheck | None = None,
        secured: Secured | None = None,
        slowed: Slowed | None = None,
    ) -> None:
        """`introduce` builds the introduction. Without it, only the hello is sent.

        `way_back` tells an operator what to do if this replica's directory is an old copy. `guard`
        compares cluster ids; without it, none is sent.
        """
        self._guard = guard
        self._version = version
        self._check_timeout_s = _CHECK_TIMEOUT_MIN_S
        self._introduce = introduce
        self._way_back = way_back
        self._secured = secured or _without_tls
        """Applied to each new connection first."""
        self._slowed = slowed or _without_delay
        """Applied next, to add any artificial delay."""
        self._hello = hello
        self._peer = hello.to
        self._address = address
        self._outbox = outbox
        self._random = random
        self.is_connected = False
        """Whether there is a connection whose data is being acknowledged."""
        self._fresh: trio.SocketStream | None = None
        """A new connection that is about to replace the current, unresponsive one."""
        self._silences = Sparingly()
        self._refused_because = ""
        """The reason that the peer gave when it closed the last connection."""
        self._reported = ""
        """The refusal that was logged last; it is not logged again while it lasts."""

    async def run(self) -> None:
        """Connect, send until the connection breaks, back off, and repeat.

        Raises Removed if the peer reports that this replica is no longer needed, and OldCopy if it
        reports that this replica's directory is an old copy.
        """
        try:
            was_connected = False
            while True:
                stream, self._fresh = self._fresh, None
                if stream is None:
                    stream = await dial(self._address, self._random)
                _log.debug("connected to replica %s", self._peer)
                if was_connected:
                    _LINK_REPLACED.hit()
                was_connected = True
                await self._use(stream)
        finally:
            if self._fresh is not None:
                self._fresh.socket.close()

    async def _use(self, stream: trio.SocketStream) -> None:
        """Send until the connection breaks; then back off, unless there is another one."""
        try:
            await self._send(stream)
        except trio.BrokenResourceError, trio.ClosedResourceError, trio.TooSlowError:
            if self._fresh is None and not self._refused_because:
                _log.info("lost the connection to replica %s", self._peer)
        except (NotTrusted, ClusterMismatch, WrongPeer) as error:
            if self._reported != str(error):
                _log.warning("no link to replica %s: %s", self._peer, error)
            self._refused_because = self._reported = str(error)
        except WireError as error:
            _log.warning("replica %s sent invalid data from its peer port: %s", self._peer, error)
        if self._fresh is None:
            await trio.sleep(REFUSED_PAUSE_S if self._refused_because else BACK_OFF_MIN_S)

    async def _send(self, stream: trio.SocketStream) -> None:
        """Send until the connection breaks. The peer sends only affiliations and refusals."""
        self._outbox.clear()
        keep_alive(stream)
        secure = await self._secured(stream)
        try:
            await self._send_hello_and_frames(stream, secure)
        finally:
            self.is_connected = False

    async def _send_hello_and_frames(
        self, stream: trio.SocketStream, secure: trio.abc.Stream
    ) -> None:
        is_checked = trio.Event()
        with bare_errors(trio.BrokenResourceError, WireError, Removed, StorageError):
            async with (
                self._slowed(secure) as link,
                trio.open_nursery() as link_nursery,
            ):
                hello = self._greeting(is_checked)
                link_nursery.start_soon(self._watch, link, is_checked)
                link_nursery.start_soon(self._replace_when_unheard, stream)
                await link.send_all(hello)
                await self._wait_checked(is_checked)
                self.is_connected = True
                with self._outbox.direct(partial(send_now, link)):
                    while True:
                        data = await self._outbox.take_all()
                        with self._outbox.busy():
                            await link.send_all(data)

    async def _wait_checked(self, is_checked: trio.Event) -> None:
        """Wait for the peer's affiliation; raises BrokenResourceError if it does not come.

        Nothing is sent meanwhile, so TCP would not notice that the peer's host has lost power.
        """
        with trio.move_on_after(self._check_timeout_s):
            await is_checked.wait()
            self._check_timeout_s = _CHECK_TIMEOUT_MIN_S
            return
        self._check_timeout_s = min(2 * self._check_timeout_s, _CHECK_TIMEOUT_MAX_S)
        raise trio.BrokenResourceError("the peer did not send its cluster id in time")

    def _greeting(self, is_checked: trio.Event) -> bytes:
        """The first bytes of a connection. Sets `is_checked` if no affiliation will come back."""
        messages: list[object] = [self._hello]
        if self._introduce is not None:
            messages = [self._introduce(self._hello)]
        if self._guard is None:
            is_checked.set()
        else:
            messages.insert(0, self._guard.affiliation(self._peer))
        frames = (frame(HANDSHAKE_CODEC.encode(each), FRAME_BYTES_MAX) for each in messages)
        return preface(Speaker.PEER, reads_affiliations=self._guard is not None) + b"".join(frames)

    async def _replace_when_unheard(self, stream: trio.SocketStream) -> None:
        """End this connection once it is unacknowledged and a replacement has been opened."""
        began = trio.current_time()
        while self._fresh is None:
            await wait_unheard(stream, self._outbox.wait_used)
            began = trio.current_time()
            self._silences.log(_log, "replica %s does not acknowledge what was sent", self._peer)
            was_connected, self.is_connected = self.is_connected, False
            self._fresh = await dial_beside(stream, self._address, self._random)
            self.is_connected |= was_connected
        _UNHEARD.hit()
        _log.info(
            "replica %s was unreachable for %.1f s; switched to a new connection",
            self._peer,
            trio.current_time() - began,
        )
        raise trio.BrokenResourceError("replaced by a working connection")

    async def _watch(self, stream: trio.abc.Stream, is_checked: trio.Event) -> None:
        """Read from the peer, to detect a closed connection and its reason even while idle."""
        decoder = FrameDecoder(HELLO_BYTES_MAX)
        self._refused_because = ""
        while not self._refused_because and (
            data := bytes(await stream.receive_some(HELLO_BYTES_MAX))
        ):
            decoder.receive_data(data)
            while (payload := decoder.next_frame()) is not None:
                message = HANDSHAKE_CODEC.decode(payload)
                if isinstance(message, Affiliation) and self._guard is not None:
                    if self._version is not None and not isinstance(message, RecentAffiliation):
                        await self._version.require()
                    await self._guard.meet(self._peer, message)
                    is_checked.set()
                else:
                    self._on_message(message)
        reason = self._refused_because
        if reason not in ("", self._reported):
            _log.warning("replica %s closed the link: %s", self._peer, reason)
        self._reported = reason
        raise trio.BrokenResourceError("the peer closed the link")

    def _on_message(self, message: object) -> None:
        match message:
            case Goodbye(reason):
                self._refused_because = explain_goodbye(self._peer, reason)
            case Dismissed(replica) if replica == self._hello.sender:
                _DISMISSED.hit()
                raise Removed(
                    f"replica {replica} was removed from the cluster and is no longer needed,"
                    f" according to replica {self._peer}"
                )
            case Outdone(replica, reason) if replica == self._hello.sender:
                _OUTDONE.hit()
                raise OldCopy(
                    f"the data directory of replica {replica} is an old copy: {reason}. "
                    f"{self._way_back}"
                )
            case _:
                raise WireError(f"unexpected message from a peer port: {message!r}")

    @property
    def refused_because(self) -> str:
        """The peer's reason for closing the last connection; empty while it accepts the link."""
        return self._refused_because


class PeerPort:
    """Receives from peers until it is cancelled."""

    def __init__(
        self,
        *,
        cluster: str,
        replica: ReplicaId,
        admit: Callable[[PeerHello], str],
        is_dismissed: Callable[[ReplicaId], bool],
        limits: Limits,
        inbox: Inbox[Any],
        counters: Counters,
        readers: Readers,
        protocol: ReplicaParts,
        settings: tuple[SharedSetting, ...] = (),
        identify: Callable[[IdentityRequest], IdentityReply] | None = None,
        guard: ClusterGuard | None = None,
        comparison: Comparison | None = None,
        on_left: Callable[[ReplicaId], None] = lambda _replica: None,
        require_version: Callable[[ReplicaId], Awaitable[None]] | None = None,
    ) -> None:
        """`protocol` defines the messages of a link, and peers must agree on `settings`.

        `identify` answers replicas that have no journal. `admit` returns the reason for refusing a
        sender, or an empty string to accept it. `is_dismissed` returns whether a sender is a former
        member that is no longer needed.
        """
        self._readers = readers
        self._cluster = cluster
        self._replica = replica
        self._admit = admit
        self._is_dismissed = is_dismissed
        self._codec = protocol.peer_codec
        self._carries = tuple(protocol.messages.values())
        self._on_left = on_left
        """Called when the last connection from an admitted replica has closed."""
        self._require_version = require_version
        self._comparison = comparison
        self._limits = limits
        self._inbox = inbox
        self._counters = counters
        self._settings = settings
        self._identify = identify
        self._guard = guard
        self._heard_states = HeardStates(protocol.vouches)
        self._incarnations: dict[ReplicaId, int] = {}
        self.connections = Connections(limits, LINKS_MAX, links_below)
        self.links: dict[ReplicaId, Connection] = {}
        """Each peer's current link: the newest connection on which a message has arrived."""
        self._newcomers: dict[ReplicaId, Connection] = {}
        """Newer connections that have sent only a hello. They replace one another, but not a
        working link, because a hello alone proves little.
        """

    async def serve(self, stream: trio.abc.Stream) -> None:
        """Serve one incoming link; closes `stream`."""
        keep_alive(stream)
        connection = Connection(
            stream,
            self._codec,
            connections=self.connections,
            output_bytes_max=self._limits.output_bytes_max,
        )
        with self._counters.connection("peer", _log):
            async with connection.open():
                first, theirs = await self._expect_first(connection)
                sender = first.hello.sender if isinstance(first, Introduction) else first.sender
                check_is(stream, cluster=self._cluster, server=replica_name(sender))
                if isinstance(first, IdentityRequest):
                    await self._answer_identity_request(first, connection)
                    return
                hello = first.hello if isinstance(first, Introduction) else first
                if problem := misdirected(self._replica, hello.sender, hello.to):
                    raise WrongPeer(problem)
                with self._guard.announcing(connection, sender) if self._guard else nullcontext():
                    await self._check_cluster(sender, theirs, connection)
                    self._welcome(hello, connection, first)
                    try:
                        if self._require_version is not None and not connection.is_recent_peer:
                            await self._require_version(sender)
                        await self._receive(hello, connection)
                    finally:
                        self._forget(sender, connection)

    def _forget(self, sender: ReplicaId, connection: Connection) -> None:
        for links in (self.links, self._newcomers):
            if links.get(sender) is connection:
                del links[sender]
        if sender not in self.links and sender not in self._newcomers:
            self._on_left(sender)

    async def _expect_first(self, connection: Connection) -> tuple[First, Affiliation | None]:
        """Receive the opening message and any affiliation before it. Raises WireError."""
        first = await expect_hello(connection, _FIRST, self._cluster)
        if not isinstance(first, Affiliation):
            return first, None
        with trio.move_on_after(HELLO_TIMEOUT_S):
            second = await connection.receive()
            if not isinstance(second, Introduction) or second.cluster != self._cluster:
                raise WireError(f"expected an Introduction next, found {type(second).__name__}")
            return second, first
        raise TooSlow(f"no introduction within {HELLO_TIMEOUT_S} s")

    async def _check_cluster(
        self, sender: ReplicaId, theirs: Affiliation | None, connection: Connection
    ) -> None:
        """Refuse a replica of another cluster before any of its other messages is trusted."""
        if self._guard is None:
            return
        if theirs is None and connection.reads_affiliations:
            # The sender met an older version at this address a moment ago, and will try again.
            raise WrongPeer(f"replica {self._replica} was upgraded, and expects a cluster id")
        if theirs is None:
            raise WrongPeer(too_old(sender))
        await self._guard.meet(sender, theirs)

    async def _answer_identity_request(
        self, request: IdentityRequest, connection: Connection
    ) -> None:
        """Answer an identity request, and wait for the sender to close. Raises WrongPeer."""
        if request.to != self._replica or self._identify is None:
            raise WrongPeer(f"this is replica {self._replica}")
        self._compare(request.sender, request.settings)
        if self._guard is not None and connection.reads_affiliations:
            connection.post(self._guard.affiliation())
        connection.post(self._identify(request))
        with trio.move_on_after(HELLO_TIMEOUT_S):
            await connection.receive()

    def _compare(self, sender: ReplicaId, settings: tuple[SharedSetting, ...]) -> None:
        if problem := difference(self._settings, sender, settings):
            _DIFFERENT.hit()
            raise SettingsDiffer(sender, f"settings that must be equal differ: {problem}")

    def _check(self, introduction: Introduction, connection: Connection) -> None:
        """Raise WrongPeer if the sender has different settings or has forgotten its votes."""
        hello = introduction.hello
        self._compare(hello.sender, introduction.settings)
        is_new_incarnation = self._incarnations.get(hello.sender) != hello.incarnation
        if is_new_incarnation and (problem := self._heard_states.contradiction(introduction)):
            if self._is_dismissed(hello.sender):
                # A removed id can never return, so repairing the directory would not help.
                connection.queue(Dismissed(hello.sender))
                raise WrongPeer(f"replica {hello.sender} was removed from this cluster")
            connection.queue(Outdone(hello.sender, problem))
            raise WrongPeer(
                f"replica {hello.sender} runs on an old copy of its directory: {problem}"
            )

    def _welcome(
        self, hello: PeerHello, connection: Connection, first: PeerHello | Introduction
    ) -> None:
        """Accept a link, for now in addition to any older one. Raises WrongPeer."""
        # Compare settings before admission, or the sender would be added and dropped as a peer on
        # every attempt. A dismissed replica must learn of its removal, whatever its settings are.
        if isinstance(first, Introduction) and not self._is_dismissed(hello.sender):
            self._compare(hello.sender, first.settings)
        if problem := self._admit(hello):
            if self._is_dismissed(hello.sender):
                # The members no longer replicate to it, so it cannot learn this from the log.
                connection.queue(Dismissed(hello.sender))
            raise WrongPeer(problem)
        if isinstance(first, Introduction):
            try:
                self._check(first, connection)
            except WrongPeer:
                if hello.sender not in self.links and hello.sender not in self._newcomers:
                    self._on_left(hello.sender)
                raise
        known = self._incarnations.get(hello.sender, hello.incarnation)
        if known != hello.incarnation:
            _log.info("replica %s has restarted", hello.sender)
        self._incarnations[hello.sender] = hello.incarnation
        if hello.sender not in self.links:
            self.links[hello.sender] = connection
        else:
            self._replace(self._newcomers, hello.sender, connection)

    def part_from(self, replica: ReplicaId, why: WrongPeer) -> None:
        """Close the connections that `replica` has opened."""
        for links in (self.links, self._newcomers):
            if replica in links:
                links[replica].close_because(why)

    def _replace(
        self, links: dict[ReplicaId, Connection], sender: ReplicaId, connection: Connection
    ) -> None:
        older = links.get(sender)
        links[sender] = connection
        if older is not None:
            older.close_because(LinkReplaced(f"replica {sender} has opened a newer link"))

    def _promote(self, sender: ReplicaId, connection: Connection) -> None:
        """Switch to a newer link that has carried a message. The peer abandoned the old one."""
        if self._newcomers.get(sender) is not connection:
            raise LinkReplaced(f"replica {sender} has opened a newer link")
        _LINK_SUPERSEDED.hit()
        del self._newcomers[sender]
        self._replace(self.links, sender, connection)

    async def _receive(self, hello: PeerHello, connection: Connection) -> None:
        def handle() -> bool:
            return self._handle(hello, connection)

        is_open = True
        while is_open:
            if not self._inbox.has_room:
                await self._inbox.wait_room()
            if handle():
                is_open = await connection.read(self._readers, handle)

    def _handle(self, hello: PeerHello, connection: Connection) -> bool:
        """Post the buffered messages to the inbox. Return False if the inbox is full."""
        sender = hello.sender
        # Votes of an earlier incarnation may arrive late. Do not record them: the peer may since
        # have reported that it lost its disk.
        is_of_this_incarnation = self._incarnations[sender] == hello.incarnation
        for message in connection.received():
            if not isinstance(message, self._carries):
                if isinstance(message, StateDigest):
                    if self._comparison is not None:
                        self._comparison.on_told(sender, message)
                elif not isinstance(message, Vouched):
                    raise WireError(f"a peer may not send {type(message).__name__} on a link")
                elif is_of_this_incarnation:
                    self._heard_states.observe(sender, message)
                continue
            if self.links.get(sender) is not connection:
                self._promote(sender, connection)
            if is_of_this_incarnation:
                self._heard_states.observe(sender, message)
            self._inbox.post(Received(sender, message), connection.frame_bytes)
            if not self._inbox.has_room:
                return False
        return True
