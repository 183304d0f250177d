"""The storage stage: one fsync for a group, and nothing leaves before what it rests on."""

import errno
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from gong.node.core.ballot import Ballot
from gong.node.core.interface import Envelope
from gong.node.core.multipaxos.messages import Accepted, ChosenRecord, PromiseRecord
from gong.node.errors import CorruptRecord, NoSpace, StorageError
from gong.node.failpoints import listen
from gong.node.runtime.counters import SYNC_BOUNDS_S, Durations
from gong.node.runtime.persistence import storage
from gong.node.runtime.persistence.disk import KEPT_BYTES
from gong.node.runtime.persistence.journal import Journal, open_journal
from gong.node.runtime.persistence.storage import GROUP_MAX, StorageStage, Work
from gong.node.types import ReplicaId
from tests.support.node.codecs import RECORD_CODEC
from tests.support.node.fake_disk import FakeDisk, Operation
from tests.support.node.threads import all_taken

PATH = Path("/disk/journal")
ME = ReplicaId(1)


def promise(round_: int) -> PromiseRecord:
    return PromiseRecord(Ballot(round_, ME))


def envelope(slot: int) -> Envelope[Any]:
    return Envelope(ReplicaId(2), Accepted(Ballot(1, ME), slot))


def work(number: int) -> Work:
    """One record and the message that rests on it."""
    return Work((promise(number),), (envelope(number),))


class Stage:
    """A storage stage on a fake disk, and what it let go of."""

    def __init__(self, *, gives_way: bool = False) -> None:
        self.disk = FakeDisk()
        self.journal, _ = open_journal(self.disk, PATH, "test", ME)
        self.stage = StorageStage(
            self.journal, RECORD_CODEC, Durations(SYNC_BOUNDS_S), self.release, gives_way=gives_way
        )
        self.submit, self.run = self.stage.submit, self.stage.run
        self.syncs_before = self.disk.sync_count
        self.released: list[Envelope[Any]] = []
        self.durable_at_release: list[int] = []
        self.arrived = trio.Event()

    @property
    def syncs(self) -> int:
        return self.disk.sync_count - self.syncs_before

    def release(self, envelopes: Sequence[Envelope[Any]]) -> None:
        self.released += envelopes
        self.durable_at_release.append(self.disk.durable_length(PATH))
        assert self.journal.is_durable
        self.arrived.set()

    async def wait_released(self, count: int) -> None:
        with trio.fail_after(10):
            while len(self.released) < count:
                self.arrived = trio.Event()
                await self.arrived.wait()

    def survivors(self) -> list[Any]:
        """What a replica would find after the power went now."""
        self.disk.crash()
        _, records = open_journal(self.disk, PATH, "test", ME)
        return [RECORD_CODEC.decode(record) for record in records]


@asynccontextmanager
async def running(*, gives_way: bool = False) -> AsyncIterator[Stage]:
    stage = Stage(gives_way=gives_way)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(stage.run)
        yield stage
        stage.stage.close()


async def test_a_message_leaves_once_its_record_is_durable() -> None:
    async with running() as stage:
        stage.submit(work(1))
        await stage.wait_released(1)
        assert stage.released == [envelope(1)]
        assert stage.survivors() == [promise(1)]


@pytest.mark.parametrize("gives_way", [False, True])
async def test_a_replica_that_shares_its_process_yields_before_a_blocking_sync(
    monkeypatch: pytest.MonkeyPatch, *, gives_way: bool
) -> None:
    monkeypatch.setattr(storage._Pace, "is_quick", True)
    async with running(gives_way=gives_way) as stage:
        with monkeypatch.context() as without_threads:
            without_threads.delattr(trio.to_thread, "run_sync")
            stage.submit(work(1))
            assert stage.syncs == (0 if gives_way else 1)
            await stage.wait_released(1)
        assert stage.survivors() == [promise(1)]


async def test_a_disk_has_a_thread_also_when_all_others_wait_for_something_else() -> None:
    with all_taken(), trio.fail_after(5):
        async with running() as stage:
            stage.submit(work(1))
            await stage.wait_released(1)


async def test_queued_work_shares_one_sync_and_is_released_in_order() -> None:
    stage = Stage()
    for number in range(1, 51):
        stage.submit(work(number))
    stage.stage.close()
    await stage.run()
    assert stage.syncs == 1
    assert stage.released == [envelope(number) for number in range(1, 51)]
    assert stage.survivors() == [promise(number) for number in range(1, 51)]


async def test_a_group_is_bounded() -> None:
    stage = Stage()
    for number in range(1, GROUP_MAX + 2):
        stage.submit(work(number))
    stage.stage.close()
    await stage.run()
    assert stage.syncs == 2


async def test_records_that_nothing_rests_on_cost_no_sync_of_their_own() -> None:
    async with running() as stage:
        stage.submit(Work((ChosenRecord(7),), ()))
        stage.submit(work(1))
        await stage.wait_released(1)
        assert stage.syncs <= 1
    assert stage.survivors() == [ChosenRecord(7), promise(1)]


async def test_the_end_of_the_channel_makes_everything_durable() -> None:
    stage = Stage()
    stage.submit(Work((ChosenRecord(7),), ()))
    stage.stage.close()
    await stage.run()
    assert stage.survivors() == [ChosenRecord(7)]


async def test_a_message_without_records_still_waits_for_earlier_ones() -> None:
    """`messages_after_persist` rest on these records and on all earlier ones."""
    stage = Stage()
    stage.submit(Work((promise(1),), ()))
    stage.submit(Work((), (envelope(1),)))
    stage.stage.close()
    await stage.run()
    assert stage.released == [envelope(1)]
    assert stage.syncs == 1


async def test_a_write_waits_for_disk_space_and_is_not_overtaken(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(storage, "LOOK_AGAIN_S", 0.05)  # of real time, which threads take
    async with running() as stage:
        stage.disk.fail_next("append", errno.ENOSPC, written_bytes=3)
        stage.submit(work(1))
        while stage.stage.has_space:  # noqa: ASYNC110 - a thread finds out
            await trio.sleep(0.001)
        stage.submit(work(2))
        assert stage.released == []
        await stage.wait_released(2)
        assert (stage.stage.has_space, stage.released) == (True, [envelope(1), envelope(2)])
        assert stage.survivors() == [promise(1), promise(2)]


async def test_stopping_while_the_disk_is_full_releases_no_messages() -> None:
    stage = Stage()
    stage.disk.fail_next("append", errno.ENOSPC, written_bytes=3)
    stage.submit(work(1))
    stage.stage.close()
    with pytest.raises(NoSpace):
        await stage.run()
    assert stage.released == stage.survivors() == []


@pytest.mark.parametrize("operation", ["append", "sync"])
async def test_a_disk_failure_ends_the_stage_and_releases_no_messages(
    operation: Operation,
) -> None:
    stage = Stage()
    stage.disk.fail_next(operation)
    stage.submit(work(1))
    stage.submit(work(2))
    with pytest.raises(StorageError, match=f"{PATH}"):
        await stage.run()
    assert stage.released == []


async def test_work_released_before_the_disk_failed_survives() -> None:
    stage = Stage()
    with pytest.RaisesGroup(StorageError):
        await first_good_then_bad(stage)
    assert stage.released == [envelope(1)]
    assert stage.survivors() == [promise(1)]


async def first_good_then_bad(stage: Stage) -> None:
    async with trio.open_nursery() as nursery:
        nursery.start_soon(stage.run)
        stage.submit(work(1))
        await stage.wait_released(1)
        stage.disk.fail_next("sync")
        stage.submit(work(2))


def test_a_journal_that_failed_once_is_unusable() -> None:
    disk = FakeDisk()
    journal, _ = open_journal(disk, PATH, "test", ME)
    assert isinstance(journal, Journal)
    disk.fail_next("sync")
    journal.append([b"x"])
    for _ in range(2):
        with pytest.raises(StorageError):
            journal.sync()


async def test_a_crash_before_persisting_stores_nothing_and_a_crash_after_sends_nothing() -> None:
    kept: dict[str, list[Any]] = {}
    for place in ("before-save", "after-save"):

        def die(passed: str, place: str = place) -> None:
            if passed == place:
                raise _Died

        stage = Stage()
        stage.submit(work(1))
        listen(die)
        try:
            with pytest.raises(_Died):
                await stage.run()
        finally:
            listen(None)
        assert stage.released == []
        kept[place] = stage.survivors()
    assert kept == {"before-save": [], "after-save": [promise(1)]}


class _Died(Exception):
    """In the place of SIGKILL."""


async def test_a_cancellation_does_not_hide_a_disk_error() -> None:
    """The driver notices that the stage has ended, fails too, and the stage is cancelled."""
    stage = Stage()
    stage.submit(work(1))
    stage.disk.fail_next("sync")
    listen(lambda name: trio.from_thread.run_sync(scope.cancel) if name == "before-sync" else None)
    try:
        with pytest.raises(StorageError), trio.CancelScope() as scope:
            await stage.run()
    finally:
        listen(None)
    assert scope.cancel_called


@pytest.mark.parametrize("way_to_thread_s", [0.0001, 0.01])
async def test_a_disk_that_is_quick_needs_no_thread_and_one_that_stalls_gets_it_back(
    autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch, way_to_thread_s: float
) -> None:
    threads: list[int] = []
    sync_takes_s = 0.0001
    sync = Journal.sync

    async def run_sync(call: Callable[..., None], *arguments: object, **_: object) -> None:
        threads.append(1)
        await trio.sleep(way_to_thread_s)
        call(*arguments)

    def slow_sync(journal: Journal) -> None:
        autojump_clock.jump(sync_takes_s)
        sync(journal)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_sync)
    monkeypatch.setattr(Journal, "sync", slow_sync)
    monkeypatch.setattr(storage, "time", SimpleNamespace(perf_counter=autojump_clock.current_time))
    async with running() as stage:

        async def save(count: int) -> int:
            before, saved = len(threads), len(stage.released)
            for number in range(count):
                stage.submit(work(saved + number + 1))
                await stage.wait_released(saved + number + 1)
            return len(threads) - before

        assert 1 < await save(100) < 100
        assert await save(100) == 0
        assert stage.syncs == 200
        sync_takes_s = 0.5
        assert await save(1) == 0, "the replica stands still"
        sync_takes_s = 0.01
        assert await save(100) == 100, "and has to prove itself again"


# ── Switching the journal in the background ──────────────────────────────────────────────────

TAIL = (ChosenRecord(7), promise(2))


@asynccontextmanager
async def compacting(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Stage]:
    """A stage whose new journal is not written before the block ends."""
    async with running() as stage:
        may_write, write = trio.Event(), stage.journal.successor

        def write_late(records: Sequence[bytes]) -> object:
            trio.from_thread.run(may_write.wait)
            return write(records)

        monkeypatch.setattr(stage.journal, "successor", write_late)
        stage.submit(work(1))
        await stage.wait_released(1)
        stage.stage.compact(Work((promise(3),), (envelope(3),), TAIL), (promise(2),))
        try:
            await stage.wait_released(2)
            assert stage.stage.is_switching
            yield stage
        finally:
            may_write.set()


@pytest.mark.parametrize("meanwhile", [0, 3, 100])
async def test_votes_go_on_while_a_journal_is_rewritten_and_are_in_both_journals(
    meanwhile: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    rounds = range(4, 4 + meanwhile)
    async with compacting(monkeypatch) as stage:
        for number in rounds:
            stage.submit(work(number))
        await stage.wait_released(2 + meanwhile)
        after_crash = FakeDisk()
        after_crash.put(PATH, stage.disk.contents(PATH)[: stage.disk.durable_length(PATH)])
        _, records = open_journal(after_crash, PATH, "test", ME)
        assert [*map(RECORD_CODEC.decode, records)] == [*map(promise, (1, 2, 3, *rounds))]
    assert not stage.stage.is_switching
    assert stage.survivors() == [*TAIL, *map(promise, (3, *rounds))]


async def test_a_compaction_after_a_cancellation_acknowledges_nothing() -> None:
    stage = Stage()
    with trio.move_on_after(0):
        await stage.run()
    stage.stage.compact(Work((promise(3),), (envelope(3),), TAIL), (promise(2),))
    assert stage.released == stage.survivors() == []


async def test_damage_to_what_was_carried_over_is_not_taken_for_a_torn_tail(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with compacting(monkeypatch) as stage:
        stage.submit(work(4))
    stage.disk.flip_bit(PATH, stage.disk.contents(PATH).rindex(RECORD_CODEC.encode(promise(4))))
    with pytest.raises(CorruptRecord):
        stage.survivors()


async def test_a_switch_that_cannot_wait_replaces_one_in_the_background(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with compacting(monkeypatch) as stage:
        stage.submit(Work((promise(9),), (), (ChosenRecord(50),)))
    assert stage.disk.names(PATH.parent) == [PATH.name]
    assert stage.survivors() == [ChosenRecord(50), promise(9)]


async def test_a_new_journal_that_did_not_fit_is_written_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with compacting(monkeypatch) as stage:
        stage.disk.fail_next("append", errno.ENOSPC)
    assert stage.survivors() == [*TAIL, promise(3)]


def test_a_full_disk_spends_a_quarter_of_its_reserve_at_a_time_but_never_the_last() -> None:
    journal: Any = SimpleNamespace(length=1000, has_space=lambda: False)
    stage = StorageStage(journal, RECORD_CODEC, Durations(SYNC_BOUNDS_S), print)
    for _ in range(3):
        assert stage.may_grow
        journal.length += KEPT_BYTES // 4
        assert not stage.may_grow
        stage.grant_reserve()
    assert not stage.may_grow
