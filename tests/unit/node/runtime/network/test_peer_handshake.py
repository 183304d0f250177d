"""What replicas compare when one opens a link to another."""

from collections.abc import Callable, Sequence
from random import Random
from typing import Any

import pytest
import trio
from trio.testing import MockClock, memory_stream_pair, wait_all_tasks_blocked

from gong.node.core.ballot import Ballot
from gong.node.core.interface import Received
from gong.node.core.multipaxos.messages import Accepted, Fetch
from gong.node.errors import StorageError
from gong.node.protocols.multipaxos import MULTIPAXOS
from gong.node.readers import Readers
from gong.node.runtime.counters import Counters
from gong.node.runtime.inbox import Inbox
from gong.node.runtime.network.outbox import PeerOutbox
from gong.node.runtime.network.peerlink import PeerLink, PeerPort
from gong.node.settings import Limits
from gong.node.types import Address, ReplicaId
from gong.node.wire.messages import (
    Dismissed,
    Goodbye,
    HardState,
    Introduction,
    Outdone,
    PeerHello,
    SharedSetting,
)
from tests.support.node.codecs import PEER_CODEC
from tests.support.node.inboxes import take_all
from tests.support.node.streams import FakeNetwork, Talker, fake_network

ONE, TWO = ReplicaId(1), ReplicaId(2)
SETTINGS = (SharedSetting("leases", "none"), SharedSetting("protocol", "multipaxos"))
OTHERS = (SharedSetting("leases", "of 200 ms"), SharedSetting("of another version", "x"))
NOTHING = HardState(0, ReplicaId(0), (0,))


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch) -> FakeNetwork:
    return fake_network(monkeypatch)


def introduction(*, settings: tuple[SharedSetting, ...] = SETTINGS, life: int = 5) -> Introduction:
    return Introduction(PeerHello("test", TWO, ONE, life), settings, NOTHING)


def port_of_one(
    *, admit: Callable[[PeerHello], str] = lambda _: "", removed: Sequence[ReplicaId] = ()
) -> tuple[PeerPort, Inbox[Any]]:
    inbox: Inbox[Any] = Inbox()
    port = PeerPort(
        cluster="test",
        protocol=MULTIPAXOS,
        replica=ONE,
        admit=admit,
        is_dismissed=lambda replica: replica in removed,
        limits=Limits(),
        inbox=inbox,
        counters=Counters(),
        readers=Readers(),
        settings=SETTINGS,
    )
    return port, inbox


async def answers(port: PeerPort, *messages: object) -> list[object]:
    """What a peer port says to these, up to the end of the link."""
    near, far = memory_stream_pair()
    talker = Talker(near, PEER_CODEC)
    heard: list[object] = []
    async with trio.open_nursery() as nursery:
        nursery.start_soon(port.serve, far)
        for message in messages:
            await talker.say(message)
        await wait_all_tasks_blocked()
        await near.send_eof()
        while (message := await talker.hear()) is not None:
            heard.append(message)
    return heard


async def test_a_replica_with_different_settings_is_rejected_with_both_values() -> None:
    port, inbox = port_of_one()
    (goodbye,) = await answers(port, introduction(settings=OTHERS), Fetch(1))
    assert isinstance(goodbye, Goodbye)
    assert goodbye.reason.endswith("leases: of 200 ms at replica 2, none here")
    assert not inbox.take_all()


async def test_an_unknown_replica_with_different_settings_is_rejected_before_admission() -> None:
    met: list[ReplicaId] = []

    def admit(hello: PeerHello) -> str:
        met.append(hello.sender)
        return ""

    port, _inbox = port_of_one(admit=admit)
    (goodbye,) = await answers(port, introduction(settings=OTHERS))
    assert isinstance(goodbye, Goodbye)
    assert "leases: of 200 ms at replica 2" in goodbye.reason
    assert met == []


async def test_a_removed_replica_learns_of_its_removal_regardless_of_its_settings() -> None:
    port, _inbox = port_of_one(admit=lambda _: "it was removed", removed=(TWO,))
    dismissed, _goodbye = await answers(port, introduction(settings=OTHERS))
    assert dismissed == Dismissed(TWO)


async def test_a_setting_that_only_one_side_names_is_not_a_mismatch() -> None:
    port, inbox = port_of_one()
    newer = (*SETTINGS, SharedSetting("of another version", "x"))
    assert await answers(port, introduction(settings=newer), Fetch(1)) == []
    assert await take_all(inbox) == [Received(TWO, Fetch(1))]


async def test_a_replica_that_returns_with_rolled_back_state_is_notified() -> None:
    port, _inbox = port_of_one()
    vote = Accepted(Ballot(1, ONE), 7)
    assert await answers(port, introduction(), vote) == []
    assert await answers(port, introduction(), vote) == [], "the same life goes on"
    outdone, goodbye = await answers(port, introduction(life=6), vote)
    assert isinstance(outdone, Outdone)
    assert isinstance(goodbye, Goodbye)
    assert "old copy" in goodbye.reason


async def test_a_removed_replica_gets_a_removal_notice_rather_than_repair_advice() -> None:
    """It is let in for as long as it may have to learn of that."""
    removed: list[ReplicaId] = []
    port, _inbox = port_of_one(removed=removed)
    assert await answers(port, introduction(), Accepted(Ballot(1, ONE), 7)) == []
    removed.append(TWO)
    dismissed, _goodbye = await answers(port, introduction(life=6))
    assert dismissed == Dismissed(TWO)


async def test_a_link_ends_a_replica_that_runs_on_an_old_copy(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    async def refuse(talker: Talker) -> None:
        await talker.say(Outdone(TWO, "it has voted"))

    async with network.serve(Address("peer", 1), refuse, PEER_CODEC):
        with pytest.raises(StorageError, match="replica 2 is an old copy: it has voted"):
            await link_to_one().run()


def link_to_one() -> PeerLink:
    return PeerLink(
        hello=introduction().hello,
        address=Address("peer", 1),
        outbox=PeerOutbox(),
        random=Random(1),
        introduce=lambda hello: Introduction(hello, SETTINGS, NOTHING),
    )
