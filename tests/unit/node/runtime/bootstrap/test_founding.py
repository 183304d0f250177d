"""A replica without a journal asks who it is."""

import logging
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import pytest
import trio
from msgspec import structs
from trio.testing import MockClock

from gong.clients.connection import ask_status
from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.core.records import BeginRecord, FoundedRecord
from gong.node.errors import ConfigError, StorageError, TurnedAway
from gong.node.runtime.bootstrap.founding import find_identity
from gong.node.runtime.bootstrap.recovery import begin
from gong.node.runtime.identity import Founder, LostItsDisk
from gong.node.runtime.network.peer_probe import check_runs_nowhere_else
from gong.node.runtime.persistence.journal import has_records, open_journal
from gong.node.runtime.replica import open_replica
from gong.node.settings import Timing
from gong.node.types import Address, ReplicaId, ReplicaInfo
from gong.node.wire.messages import (
    Affiliation,
    Goodbye,
    IdentityReply,
    IdentityRequest,
    PeerHello,
)
from tests.support.node.codecs import PEER_CODEC, RECORD_CODEC
from tests.support.node.fake_disk import FakeDisk
from tests.support.node.streams import FakeNetwork, Handler, Talker, fake_network

ONE, TWO, THREE = (ReplicaId(number) for number in (1, 2, 3))
Found = Founder | LostItsDisk | None


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch) -> FakeNetwork:
    async def run_here(function: Callable[..., Any], *arguments: object, **_: object) -> Any:  # noqa: ANN401
        await trio.lowlevel.checkpoint()
        return function(*arguments)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_here)
    return fake_network(monkeypatch)


def config(*replicas: int, protocol: str = "multipaxos", lease_ticks: int = 0) -> ClusterConfig:
    return ClusterConfig(
        cluster="test",
        data_dir=Path("/data"),
        protocol=protocol,
        timing=Timing(lease_ticks=lease_ticks),
        replicas=tuple(
            ReplicaConfig(
                id=ReplicaId(number),
                peer_address=Address("peer", number),
                client_address=Address("client", number),
            )
            for number in replicas
        ),
    )


async def find(settings: ClusterConfig, replica: ReplicaId, disk: FakeDisk | None = None) -> Found:
    return await find_identity(settings, replica, disk or FakeDisk(), Random(replica))


def who_has_begun(
    *members: ReplicaId, configured_in: int = 0, removed: tuple[ReplicaId, ...] = ()
) -> Handler:
    infos = tuple(ReplicaInfo(member, f"peer:{member}", "") for member in members)

    async def answer(talker: Talker) -> None:
        asked = await talker.hear()
        assert isinstance(asked, IdentityRequest)
        await talker.say(Affiliation(asked.cluster, asked.to, 0, "", None, 0, None))
        await talker.say(IdentityReply(asked.to, 0, infos, configured_in, removed, 0, False))

    return answer


@pytest.mark.slow
async def test_members_that_never_served_begin_together(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    found: dict[ReplicaId, Found] = {}

    async def start(replica: ReplicaId) -> None:
        found[replica] = await find(config(1, 2, 3), replica)

    async with trio.open_nursery() as replicas:
        replicas.start_soon(start, ONE)
        replicas.start_soon(start, TWO)
        await trio.sleep(60)
        assert found == {}
        status = await ask_status(Address("client", 1), "test", timeout_s=1)
        assert "no answer from replica 3" in status.change
        replicas.start_soon(start, THREE)
        with trio.fail_after(5):
            while len(found) < 1:  # noqa: ASYNC110 - the clock jumps
                await trio.sleep(0.1)
        # The others may still have to hear of one that has gone on; here nobody answers for it.
        replicas.cancel_scope.cancel()
    for identity in found.values():
        assert isinstance(identity, Founder)
        assert len(identity.directory_ids) == 2
    assert network.listeners == {}


async def test_a_member_of_a_cluster_that_has_served_lost_its_disk(network: FakeNetwork) -> None:
    async with network.serve(Address("peer", 1), who_has_begun(ONE, TWO, THREE), PEER_CODEC):
        found = await find(config(1, 2, 3, 4, 5), TWO)
    assert isinstance(found, LostItsDisk)
    assert [info.replica for info in found.members] == [ONE, TWO, THREE], "not those of its file"


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (who_has_begun(ONE), "replica 2 .* is not a member .* --join"),
        (who_has_begun(ONE, configured_in=9, removed=(TWO,)), "replica 2 was removed"),
        (who_has_begun(ONE, TWO), "a cluster of 2 cannot rejoin"),
    ],
)
async def test_a_replica_that_cannot_rejoin_reports_what_to_do(
    network: FakeNetwork, autojump_clock: MockClock, answer: Handler, reason: str
) -> None:
    async with network.serve(Address("peer", 1), answer, PEER_CODEC):
        with pytest.raises(ConfigError, match=reason):
            await find(config(1, 2, 3), TWO)


async def test_a_replica_that_runs_elsewhere_is_not_started_twice(network: FakeNetwork) -> None:
    """Somebody has copied the file to another machine, and changed the address."""
    addresses = ("peer:9", "peer:2")
    async with network.serve(Address("peer", 2), who_has_begun(ONE, TWO, THREE), PEER_CODEC):
        with pytest.raises(TurnedAway, match="replica 2 is already running at peer:2; stop it"):
            await check_runs_nowhere_else(config(1, 2, 3), TWO, addresses, None)
    await check_runs_nowhere_else(config(1, 2, 3), TWO, addresses, None)


@pytest.mark.slow
async def test_a_wrong_lost_disk_flag_in_a_new_cluster_does_not_affect_other_replicas(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    """Else the others would believe to have lost theirs, and nobody could ever vote."""
    settings, found = config(1, 2, 3), list[Found]()

    async def start(replica: ReplicaId) -> None:
        found.append(await find(settings, replica))

    async with trio.open_nursery() as replicas:
        replicas.start_soon(start, ONE)
        replicas.start_soon(start, TWO)
        async with open_replica(settings, THREE, random=Random(3), disk=FakeDisk(), lost_disk=True):
            await trio.sleep(10)
            status = await ask_status(Address("client", 1), "test", timeout_s=1)
            assert "still has its disk has answered (disk lost at replica 3)" in status.change
        assert found == []
        replicas.start_soon(start, THREE)  # in an empty directory, and without the flag
        with trio.fail_after(5):
            while not found:  # noqa: ASYNC110 - the clock jumps
                await trio.sleep(0.1)
        replicas.cancel_scope.cancel()
    assert all(isinstance(identity, Founder) for identity in found)


async def test_an_older_version_is_named_with_the_upgrade_step(
    network: FakeNetwork, autojump_clock: MockClock, caplog: pytest.LogCaptureFixture
) -> None:
    async def refuse(talker: Talker) -> None:
        await talker.hear()
        await talker.say(Goodbye("tag 98 is not one of [1, 2, 93]"))

    async with network.serve(Address("peer", 1), refuse, PEER_CODEC):
        with trio.move_on_after(9) as waiting:
            await find(config(1, 2, 3), TWO)
    assert waiting.cancelled_caught
    assert "replica 1. Upgrade all members and clients to 0.10.0 first" in caplog.text


async def test_an_outdated_config_that_lists_no_peers_is_detected(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    """The others want to speak with it."""

    async def meet() -> None:
        await trio.sleep(0.1)
        async with await network.open_tcp_stream("peer", 1) as stream:
            hello = PeerHello("test", TWO, ONE, 5, "peer:2", "client:2")
            await Talker(stream, PEER_CODEC).say(hello)
            await trio.sleep(1)

    async with (
        trio.open_nursery() as others,
        network.serve(Address("peer", 2), who_has_begun(ONE, TWO, THREE), PEER_CODEC),
    ):
        others.start_soon(meet)
        assert isinstance(await find(config(1), ONE), LostItsDisk)
        others.cancel_scope.cancel()


async def test_a_replica_of_another_shard_is_not_asked(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    """Shards that coordinate have links, and one may have begun: its members are others."""
    settings = config(1, 2, 3)
    *own, other = settings.replicas
    other = structs.replace(other, shard=1)
    settings = structs.replace(settings, replicas=(*own, other))
    async with (
        trio.open_nursery() as replicas,
        network.serve(Address("peer", 3), who_has_begun(THREE), PEER_CODEC),
    ):
        replicas.start_soon(find, settings, ONE)
        await trio.sleep(0.1)
        async with await network.open_tcp_stream("peer", 1) as stream:
            hello = PeerHello("test", THREE, ONE, 5, "peer:3", "client:3")
            await Talker(stream, PEER_CODEC).say(hello)
            await trio.sleep(10)
        status = await ask_status(Address("client", 1), "test", timeout_s=1)
        assert "no answer from replica 2" in status.change
        replicas.cancel_scope.cancel()


async def test_a_single_replica_bootstraps_at_once(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    assert await find(config(1), ONE) == Founder()


async def test_mismatched_settings_are_logged_during_bootstrap(
    network: FakeNetwork, autojump_clock: MockClock, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.WARNING)
    async with trio.open_nursery() as replicas:
        replicas.start_soon(find, config(1, 2), ONE)
        replicas.start_soon(find, config(1, 2, lease_ticks=20), TWO)
        await trio.sleep(10)
        replicas.cancel_scope.cancel()
    assert "leases: none at replica 1, of 200 ms by clocks that are off by 10 % at most here" in (
        caplog.text
    )


@pytest.mark.medium
async def test_the_log_says_once_what_differs(
    network: FakeNetwork, autojump_clock: MockClock, caplog: pytest.LogCaptureFixture
) -> None:
    """Each hears it twice, in the words of both."""
    caplog.set_level(logging.WARNING)
    async with trio.open_nursery() as replicas:
        replicas.start_soon(find, config(1, 2), ONE)
        replicas.start_soon(find, config(1, 2, protocol="epaxos"), TWO)
        await trio.sleep(30)
        replicas.cancel_scope.cancel()
    assert sum("replica 1 has no journal" in line for line in caplog.messages) <= 2


async def test_a_replica_with_a_journal_queries_no_peers(network: FakeNetwork) -> None:
    settings, disk = config(1, 2, 3), FakeDisk()
    path = settings.journal_path(ONE)
    journal, frames = open_journal(disk, path, "test", ONE)
    directory_ids = ((TWO, 5), (THREE, 6))
    notes = begin(journal, frames, settings.group(0), directory_ids)
    journal.close()
    assert has_records(disk, path)
    assert [RECORD_CODEC.decode(note) for note in notes] == [
        BeginRecord(settings.group(0)),
        FoundedRecord(directory_ids),
    ]
    assert await find(settings, ONE, disk) is None


async def test_a_single_replica_without_its_journal_is_refused(network: FakeNetwork) -> None:
    settings, disk = config(1), FakeDisk()
    path = settings.journal_path(ONE)
    disk.make_directory(path.parent)
    disk.open(path.with_name("snapshot-00000000000000000005")).close()
    with pytest.raises(StorageError, match="is lost although snapshots exist"):
        await find(settings, ONE, disk)
