"""Cluster ids: two clusters with one name never mix, and directories without an id get one."""

import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import replace
from itertools import count, cycle, permutations
from pathlib import Path
from random import Random
from typing import Any, Final

import pytest
import trio
from trio.testing import MockClock

from gong.clients import KvClient, Rejected, open_client
from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.embedded.core import PARTS as LOG_PARTS
from gong.node.errors import CorruptRecord, StorageError, TurnedAway
from gong.node.runtime.bootstrap.founding import find_identity
from gong.node.runtime.bootstrap.recovery import check_may_rejoin
from gong.node.runtime.cluster_id import (
    client_refusal,
    is_same_cluster,
    may_link,
    name_of,
    new_cluster_id,
    preferred,
    refusal,
)
from gong.node.runtime.network import cluster_guard
from gong.node.runtime.persistence import cluster_file, snapshots
from gong.node.runtime.persistence.cluster_file import NAME, blank_affiliation
from gong.node.runtime.replica import Replica, open_replica
from gong.node.settings import Snapshots, Timing
from gong.node.types import Address, ReplicaId
from gong.node.wire.messages import (
    HANDSHAKE_CODEC,
    HELLO_BYTES_MAX,
    OTHER_CLUSTER,
    Affiliation,
    ClusterId,
    Goodbye,
    PeerHello,
)
from tests.support.node.codecs import PEER_CODEC
from tests.support.node.fake_disk import FakeDisk
from tests.support.node.streams import FakeNetwork, Talker, fake_network

ALL: Final = (1, 2, 3)
PROTOCOLS: Final = ("multipaxos", "mdl", "epaxos", "spaxos")


def an_id(*tokens: int, is_migrated: bool = False) -> ClusterId:
    return new_cluster_id(tokens, now_s=0, is_migrated=is_migrated)


def of(
    cluster_id: ClusterId | None, token: int = 99, shard: int = 0, expects: ClusterId | None = None
) -> Affiliation:
    return Affiliation("test", ReplicaId(1), shard, "/data", cluster_id, token, expects)


def test_ids_differ_only_by_a_disk_that_was_replaced_during_the_founding() -> None:
    one, other = an_id(1, 2, 3), an_id(1, 2, 4)
    assert an_id(3, 1, 2) == one
    assert is_same_cluster(one, other)
    assert preferred(one, other) == preferred(other, one)
    assert not is_same_cluster(one, an_id(1, 5, 6))


def test_a_directory_without_an_id_links_only_with_the_id_that_has_its_token() -> None:
    identified = of(an_id(1, 2, 3, is_migrated=True))
    for token, expected in ((2, True), (4, False)):
        assert may_link(identified, of(None, token), shard=0) is expected
        assert may_link(of(None, token), identified, shard=0) is expected


def test_shards_refuse_each_other_if_either_remembers_another_id() -> None:
    zero, one, stranger = an_id(1), an_id(2), an_id(3)
    assert may_link(of(zero, expects=one), of(one, shard=1), shard=1)
    assert not may_link(of(zero, expects=one), of(stranger, shard=1), shard=1)
    assert not may_link(of(zero), of(one, shard=1, expects=stranger), shard=1)
    assert not may_link(of(zero), of(None, shard=1), shard=1)
    # The shards of an old cluster finish their migrations at different times.
    assert may_link(of(an_id(1, is_migrated=True)), of(None, shard=1), shard=1)


def test_the_longest_affiliation_and_refusal_fit_a_first_frame() -> None:
    longest = an_id(*range(2**62 - 40, 2**62), is_migrated=True)
    blank = blank_affiliation(
        Path("/é" * 300), cluster="c" * 255, replica=ReplicaId(1023), shard=99
    )
    ours = replace(blank, cluster_id=longest, token=2**62, expects=longest)
    reasons = refusal(ours, ours), client_refusal(ours, ours)
    for message in (ours, *map(Goodbye, reasons)):
        data = HANDSHAKE_CODEC.encode(message)
        assert len(data) <= HELLO_BYTES_MAX
        assert HANDSHAKE_CODEC.decode(data) == message


def test_the_error_for_a_log_that_lost_its_directory_does_not_suggest_gong_admin() -> None:
    with pytest.raises(TurnedAway, match="propose them to a new log") as raised:
        check_may_rejoin(3, LOG_PARTS)
    assert "gong admin" not in str(raised.value)


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch) -> FakeNetwork:
    async def run_here(function: Callable[..., Any], *arguments: object, **_: object) -> Any:  # noqa: ANN401
        await trio.lowlevel.checkpoint()
        return function(*arguments)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_here)
    # No two replicas found the cluster in the same second.
    for module in (cluster_file, cluster_guard):
        monkeypatch.setattr(module, "date_s", count(1_800_000_000).__next__)
    return fake_network(monkeypatch)


class Machines:
    """Replicas that share one fake disk, and can be restarted with any `data_dir`."""

    def __init__(self, nursery: trio.Nursery, protocol: str, shards: int) -> None:
        self.disk = FakeDisk()
        self.running: dict[int, Replica] = {}
        self.numbers = tuple(range(1, 3 * shards + 1))
        self._nursery = nursery
        self._random = Random(1)
        self._protocol = protocol
        self._lives: dict[int, tuple[trio.CancelScope, trio.Event]] = {}

    def config(self, data_dir: str = "/data") -> ClusterConfig:
        return ClusterConfig(
            cluster="test",
            data_dir=Path(data_dir),
            protocol=self._protocol,
            timing=Timing(tick_ms=50, election_timeout_ticks=10, heartbeat_ticks=3),
            snapshots=Snapshots(slots=5, slots_kept=1),
            replicas=tuple(
                ReplicaConfig(
                    id=ReplicaId(number),
                    peer_address=Address("peer", number),
                    client_address=Address("client", number),
                    shard=(number - 1) // 3,
                )
                for number in self.numbers
            ),
        )

    async def start(self, *numbers: int, data_dir: str = "/data") -> None:
        """Start or restart these replicas, and give them time to connect."""
        await self.stop(*numbers)
        for number in numbers:
            self._lives[number] = life = trio.CancelScope(), trio.Event()
            self._nursery.start_soon(self._run, self.config(data_dir), ReplicaId(number), *life)
        await trio.sleep(3)

    async def stop(self, *numbers: int) -> None:
        lives = [self._lives.pop(number) for number in numbers if number in self._lives]
        for scope, _ in lives:
            scope.cancel()
        for _, ended in lives:
            await ended.wait()

    async def _run(
        self, config: ClusterConfig, number: ReplicaId, scope: trio.CancelScope, ended: trio.Event
    ) -> None:
        with scope:
            random = Random(number)
            identity = await find_identity(config, number, self.disk, random)
            async with open_replica(
                config, number, random=random, disk=self.disk, identity=identity
            ) as self.running[number]:
                await trio.sleep_forever()
        self.running.pop(number, None)
        ended.set()

    def ids(self) -> list[ClusterId | None]:
        return [self.running[n].guard.affiliation().cluster_id for n in sorted(self.running)]

    @asynccontextmanager
    async def store(self, *numbers: int) -> AsyncIterator[KvClient]:
        replicas = [Address("client", number) for number in numbers or ALL]
        async with open_client(
            replicas=replicas, protocol=self._protocol, random=self._random
        ) as client:
            yield KvClient(client)

    async def write(self, value: str, times: int = 1) -> None:
        async with self.store() as store:
            for _ in range(times):
                await store.put("key", value)

    async def read(self, number: int) -> str | None:
        async with self.store(number) as store:
            return await store.get("key")

    async def found_without_ids(self, data_dir: str = "/data") -> None:
        """Leave directories as a version without cluster ids did: a journal and nothing else."""
        await self.start(*self.numbers, data_dir=data_dir)
        await self.write("old")
        await self.stop(*self.numbers)
        for number in self.numbers:
            directory = Path(data_dir, f"replica-{number}")
            self.disk.remove(directory / NAME)
            self.disk.sync_directory(directory)
            assert self.disk.names(directory) == ["journal"]


@asynccontextmanager
async def open_machines(protocol: str = "multipaxos", shards: int = 1) -> AsyncIterator[Machines]:
    async with trio.open_nursery() as nursery:
        yield Machines(nursery, protocol, shards)
        nursery.cancel_scope.cancel()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("protocol", "order"), list(zip(cycle(PROTOCOLS), permutations(ALL))), ids=str
)
async def test_a_mistyped_data_dir_is_corrected_without_mixing_the_clusters(
    network: FakeNetwork,
    autojump_clock: MockClock,
    caplog: pytest.LogCaptureFixture,
    protocol: str,
    order: tuple[int, ...],
) -> None:
    async with open_machines(protocol) as machines:
        await machines.start(*ALL)
        await machines.write("first", times=6)
        (first,) = set(machines.ids())
        await machines.start(*ALL, data_dir="/dtaa")
        await machines.write("second", times=20)
        (second,) = set(machines.ids())
        assert caplog.text.count("FOUNDED A NEW, EMPTY CLUSTER 'test'") == 6
        await machines.start(order[0])
        reason = machines.running[order[0]].obstacle()
        for part in (
            name_of(first),
            name_of(second),
            f"/data/replica-{order[0]}",
            "/dtaa/replica-",
        ):
            assert part in reason
        assert await machines.read(order[2]) == "second"
        for number in order[1:]:
            await machines.start(number)
            assert await machines.read(number) == "first"
        assert machines.ids() == [first] * 3
        await machines.start(*ALL, data_dir="/dtaa")
        assert await machines.read(1) == "second"


@pytest.mark.slow
async def test_the_shards_of_two_clusters_do_not_coordinate(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    async with open_machines("mdl", shards=2) as machines:
        await machines.start(*machines.numbers)
        await machines.start(*machines.numbers, data_dir="/dtaa")
        await machines.start(*ALL)
        assert set(machines.running[1].peer_port.links) == {2, 3}
        await machines.start(4, 5, 6)
        assert set(machines.running[1].peer_port.links) == {2, 3, 4, 5, 6}


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["multipaxos", "epaxos"])
async def test_a_client_stays_with_its_first_cluster(
    network: FakeNetwork, autojump_clock: MockClock, protocol: str
) -> None:
    async with open_machines(protocol) as machines, machines.store() as store:
        await machines.start(*ALL)
        await store.put("key", "first")
        await machines.start(*ALL, data_dir="/dtaa")
        with pytest.raises(Rejected, match=f"{OTHER_CLUSTER}: .* /data/replica.* /dtaa/replica"):
            await store.put("key", "misplaced")
        assert await machines.read(1) is None
        await machines.start(*ALL)
        assert await store.get("key") == "first"


@pytest.mark.slow
async def test_an_ordered_session_stays_with_its_first_cluster(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    async with open_machines("mdl") as machines, machines.store() as store:
        await machines.start(*ALL)
        await store.put("key", "first")
        await machines.start(*ALL, data_dir="/dtaa")
        with pytest.raises(Rejected, match=OTHER_CLUSTER):
            await store.get("key")


@pytest.mark.slow
async def test_a_replica_with_a_new_disk_takes_the_id_of_its_cluster(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    async with open_machines() as machines:
        await machines.start(*ALL)
        await machines.write("kept", times=12)
        (before,) = set(machines.ids())
        await machines.start(2, data_dir="/new-disk")
        assert machines.ids() == [before] * 3
        assert machines.running[2].obstacle() == ""


@pytest.mark.slow
async def test_a_snapshot_of_another_cluster_is_refused(
    network: FakeNetwork, autojump_clock: MockClock
) -> None:
    async with open_machines() as machines:
        for data_dir, times in (("/data", 6), ("/dtaa", 20)):
            await machines.start(*ALL, data_dir=data_dir)
            await machines.write(data_dir, times)
        await machines.stop(*ALL)
    disk, ours, theirs = machines.disk, Path("/data/replica-1"), Path("/dtaa/replica-1")
    (slot,) = snapshots.slots_in(disk, theirs)
    disk.put(snapshots.path_of(ours, slot), disk.contents(snapshots.path_of(theirs, slot)))
    names = disk.names(ours)
    with pytest.raises(StorageError, match=f"{OTHER_CLUSTER}: the snapshot .* in /dtaa/replica-1"):
        async with open_replica(machines.config(), ReplicaId(1), random=Random(1), disk=disk):
            pass
    assert disk.names(ours) == names


@pytest.mark.slow
async def test_a_damaged_file_is_refused(network: FakeNetwork, autojump_clock: MockClock) -> None:
    async with open_machines() as machines:
        await machines.start(*ALL)
    machines.disk.flip_bit(Path("/data/replica-1", NAME), 40)
    with pytest.raises(CorruptRecord, match=NAME):
        async with open_replica(
            machines.config(), ReplicaId(1), random=Random(1), disk=machines.disk
        ):
            pass


@pytest.mark.slow
@pytest.mark.parametrize("protocol", PROTOCOLS)
async def test_old_directories_get_one_id_when_all_members_are_there(
    network: FakeNetwork, autojump_clock: MockClock, protocol: str
) -> None:
    async with open_machines(protocol) as machines:
        await machines.found_without_ids()
        await machines.start(1, 2)
        assert await machines.read(1) == "old"
        assert machines.ids() == [None, None]
        await machines.start(3)
        (migrated,) = set(machines.ids())
        assert migrated is not None
        assert migrated.is_migrated
        await machines.start(*ALL)
        assert machines.ids() == [migrated] * 3


@pytest.mark.slow
@pytest.mark.parametrize("unsaved", [(1,), (2, 3), ALL], ids=str)
async def test_replicas_that_crash_before_they_store_the_id_get_the_same_one(
    network: FakeNetwork, autojump_clock: MockClock, unsaved: tuple[int, ...]
) -> None:
    async with open_machines() as machines:
        await machines.found_without_ids()
        before = {}
        for number in ALL:
            await machines.start(number)
            await machines.stop(number)
            before[number] = machines.disk.contents(Path(f"/data/replica-{number}", NAME))
        await machines.start(*ALL)
        (first,) = set(machines.ids())
        await machines.stop(*ALL)
        for number in unsaved:
            machines.disk.put(Path(f"/data/replica-{number}", NAME), before[number])
        await machines.start(*ALL)
        (second,) = set(machines.ids())
        assert first is not None
        assert second is not None
        assert second.text == first.text


@pytest.mark.slow
@pytest.mark.parametrize("other", ["migrated", "new"])
async def test_an_old_directory_does_not_take_the_id_of_another_cluster(
    network: FakeNetwork, autojump_clock: MockClock, other: str
) -> None:
    async with open_machines() as machines:
        await machines.found_without_ids()
        if other == "migrated":
            await machines.found_without_ids("/dtaa")
        await machines.start(*ALL, data_dir="/dtaa")
        await machines.write("second", times=20)
        theirs = machines.ids()[0]
        await machines.start(1)
        assert machines.ids() == [None, theirs, theirs]
        await machines.start(2, 3)
        (ours,) = set(machines.ids())
        assert ours not in (None, theirs)
        assert await machines.read(1) == "old"


@pytest.mark.slow
@pytest.mark.parametrize("has_id", [False, True])
async def test_a_peer_without_cluster_ids_is_refused_with_the_upgrade_step(
    network: FakeNetwork, autojump_clock: MockClock, caplog: pytest.LogCaptureFixture, has_id: bool
) -> None:
    async def older_port(talker: Talker) -> None:
        assert isinstance(await talker.hear(), Affiliation)
        await talker.say(Goodbye("tag 112 is not one of [79, 93, 95, 96]"))

    caplog.set_level(logging.WARNING)
    async with open_machines() as machines:
        await machines.found_without_ids()
        await machines.start(*(ALL if has_id else ()))
        await machines.stop(*ALL)
        async with network.serve(Address("peer", 3), older_port, PEER_CODEC):
            await machines.start(1)
            async with await network.open_tcp_stream("peer", 1) as stream:
                hello = PeerHello("test", ReplicaId(3), ReplicaId(1), 5)
                await Talker(stream, PEER_CODEC).say(hello)
                await trio.sleep(1)
                assert 3 not in machines.running[1].peer_port.links
                assert "replica 3. Upgrade all members" in machines.running[1].obstacle()
    assert "to 0.10.0 first" in caplog.text
