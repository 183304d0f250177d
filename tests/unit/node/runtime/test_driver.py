"""The driver carries a `Ready` out in field order, and owns the core alone."""

from collections.abc import Callable
from typing import Any

import pytest
import trio
from msgspec.structs import replace
from trio.testing import MockClock, wait_all_tasks_blocked

from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.core.interface import (
    Chosen,
    Envelope,
    LeaderHint,
    Propose,
    Ready,
    Received,
    Refusal,
    Refused,
    Snapshot,
    SnapshotSaved,
    Status,
    Tick,
)
from gong.node.core.log import Batch
from gong.node.core.multipaxos.messages import Accept, Accepted, Fetch, Learn, PromiseRecord
from gong.node.failpoints import listen
from gong.node.protocols.multipaxos import MULTIPAXOS
from gong.node.runtime.counters import Counters
from gong.node.runtime.driver import STRAGGLERS_S, WAITING_BYTES_MAX, Driver, Stop
from gong.node.runtime.inbox import Inbox
from gong.node.runtime.network.outbox import PeerOutbox
from gong.node.runtime.network.replies import Replies
from gong.node.runtime.persistence.snapshotter import Snapshotter
from gong.node.runtime.persistence.storage import StorageStage, Work
from gong.node.runtime.ticker import Ticker
from gong.node.settings import Limits
from gong.node.state_machine.kv import KeyValueStore
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import (
    OPEN_SESSION,
    ClientId,
    Command,
    Query,
    ReplicaId,
    ReplicaInfo,
    RequestNumber,
    Role,
)
from gong.node.wire.framing import FrameDecoder
from gong.node.wire.messages import FRAME_BYTES_MAX, Answer, Executed, Opened
from tests.support.node.codecs import PEER_CODEC
from tests.support.node.inboxes import take_all

ONE, TWO, THREE = ReplicaId(1), ReplicaId(2), ReplicaId(3)
BALLOT = Ballot(1, ONE)


def command(number: int, client: int = 7) -> Command:
    return Command(
        client=ClientId(client),
        number=RequestNumber(number),
        answered=RequestNumber(0),
        body=b"body",
    )


def ready(**fields: Any) -> Ready[Any, Any]:  # noqa: ANN401 - whatever a Ready has
    return Ready(**fields)


class ScriptedCore:
    """Hands out what a test prepared, one `Ready` after each batch of events."""

    def __init__(self, *readies: Ready[Any, Any] | None) -> None:
        self._readies = list(readies)
        self.stepped: list[object] = []
        self.asked = 0
        self.more_comes: list[bool] = []
        self.waits_for_batch = False
        self.on_asked: Callable[[], None] = lambda: None

    def step(self, event: object, /) -> None:
        self.stepped.append(event)

    def take_ready(self, *, more_comes: bool = False) -> Ready[Any, Any] | None:
        self.asked += 1
        self.more_comes.append(more_comes)
        self.on_asked()
        return self._readies.pop(0) if self._readies else None

    def status(self) -> Status:
        return Status(
            replica=ONE,
            role=Role.FOLLOWER,
            ballot=NO_BALLOT,
            leader=None,
            chosen_upto=0,
            accepted_upto=0,
        )


class Echo(KeyValueStore):
    """Executes by saying what it executed, on the diary."""

    def __init__(self, diary: list[str]) -> None:
        super().__init__()
        self._diary = diary

    def execute(self, body: bytes) -> bytes:
        self._diary.append("execute")
        return body

    def query(self, body: bytes) -> bytes:
        self._diary.append("read")
        return body


class NoSnapshots(Snapshotter):
    """Is never due."""

    def __init__(self) -> None:
        self._outstanding = 1

    def stop(self) -> None:
        pass


class DiaryReplies(Replies):
    def __init__(self, diary: list[str]) -> None:
        super().__init__({TWO: "two:2"}, Limits())
        self._diary = diary
        self.answers: list[Answer] = []

    def answer(self, answer: Answer) -> None:
        self._diary.append(f"answer {type(answer).__name__}")
        self.answers.append(answer)

    def interrupt_all(self, leader: ReplicaId | None) -> None:
        self._diary.append(f"interrupt, leader {leader}")


class DiaryOutbox(PeerOutbox):
    def __init__(self, note: Callable[[str], None]) -> None:
        super().__init__()
        self._note = note
        self.messages: list[object] = []

    def put(self, frame: bytes) -> None:
        decoder = FrameDecoder(FRAME_BYTES_MAX)
        decoder.receive_data(frame)
        payload = decoder.next_frame()
        assert payload is not None
        self.messages.append(PEER_CODEC.decode(payload))
        self._note(f"send {type(self.messages[-1]).__name__}")


class Works(StorageStage):
    """Keeps what is submitted, and has room for so much."""

    def __init__(self, room: int) -> None:
        self.works: list[Work] = []
        self.is_closed = False
        self._room = room
        self._taken = trio.Event()

    has_space = may_grow = True
    is_switching = False

    def grant_reserve(self) -> None:
        self.may_grow = True

    @property
    def has_room(self) -> bool:
        return len(self.works) < self._room

    async def wait_room(self) -> None:
        while not self.has_room:
            await self._taken.wait()

    def take(self) -> None:
        """The disk has caught up."""
        self.works.clear()
        self._taken.set()

    def submit(self, work: Work) -> None:
        self.works.append(work)

    def close(self) -> None:
        self.is_closed = True


class Stage:
    """A driver between fakes, and a diary of what it did."""

    def __init__(self, *readies: Ready[Any, Any] | None, room: int = 10) -> None:
        self.diary: list[str] = []
        self.core = ScriptedCore(*readies)
        self.inbox: Inbox[Any] = Inbox()
        self.storage = Works(room)
        self.replies = DiaryReplies(self.diary)
        self.turned_to: list[tuple[ReplicaInfo, ...]] = []
        self.ticks: list[Tick] = []
        self.counters = Counters()
        self.outboxes = {TWO: DiaryOutbox(self.diary.append), THREE: DiaryOutbox(lambda _: None)}
        ticker = Ticker(0.01)
        ticker.due = lambda: self.ticks.pop(0) if self.ticks else None
        self.driver = Driver(
            replica=ONE,
            core=self.core,
            codec=PEER_CODEC,
            machine=SessionedStateMachine(Echo(self.diary)),
            inbox=self.inbox,
            storage=lambda _: self.storage,
            turn_to=self.turned_to.append,
            outboxes=self.outboxes,
            replies=self.replies,
            counters=self.counters,
            snapshots=NoSnapshots(),
            ticker=ticker,
            filling=MULTIPAXOS.filling,
            comparison=None,
            on_own=lambda _: None,
            on_said=None,
        )

    async def run(self, *events: object) -> None:
        """Run until `Stop`, which comes right after `events`."""
        for event in (*events, Stop()):
            self.inbox.post(event)
        await self.driver.run()


async def test_events_are_stepped_in_order_before_the_core_is_asked_once() -> None:
    stage = Stage()
    events = [Tick(), Propose(command(1)), Received(TWO, Fetch(3))]
    await stage.run(*events)
    assert stage.core.stepped == events
    assert stage.core.asked == 1


async def test_a_full_disk_drops_and_stops_requesting_messages_that_would_fill_it() -> None:
    asks = ready(messages=(Envelope(TWO, Fetch(4)), Envelope(TWO, Accepted(BALLOT, 2))))
    for has_space in (False, True):
        stage = Stage(asks)
        stage.storage.may_grow = has_space
        learn = Received(TWO, Learn((), 3))
        events = [Tick(), learn, Received(TWO, Fetch(3)), Received(TWO, Accepted(BALLOT, 1))]
        await stage.run(*events)
        if not has_space:
            events.remove(learn)
        assert stage.core.stepped == events
        assert (Fetch(4) in stage.outboxes[TWO].messages) is has_space
        assert Accepted(BALLOT, 2) in stage.outboxes[TWO].messages


@pytest.mark.parametrize("cause", ["tick", "stop", "another message", "its size"])
async def test_a_deferred_message_is_sent_in_order_when_a_flush_is_triggered(cause: str) -> None:
    large = Accept(BALLOT, 1, Batch((replace(command(1), body=bytes(WAITING_BYTES_MAX)),)), 0, 0)
    second = {"another message": Envelope(TWO, Fetch(2)), "its size": Envelope(TWO, large, True)}
    stage = Stage(
        ready(messages=(Envelope(TWO, Fetch(1), may_wait=True),)),
        ready(messages=(second.get(cause, Envelope(THREE, Fetch(2))),)),
    )
    outbox, sent = PeerOutbox(), FrameDecoder(FRAME_BYTES_MAX)
    stage.outboxes[TWO] = outbox  # type: ignore[assignment]
    with outbox.direct(sent.receive_data):
        stage.inbox.post(Propose(command(1)))
        stage.driver.turn()
        assert sent.next_frame() is None
        stage.inbox.post({"tick": Tick(), "stop": Stop()}.get(cause, Propose(command(2))))
        stage.driver.turn()
    assert sent.next_frame() == PEER_CODEC.encode(Fetch(1))
    assert not outbox.queued_bytes


async def test_a_message_that_may_wait_stays_for_as_long_as_each_tick_sees_something_chosen() -> (
    None
):
    waits = (Envelope(TWO, Fetch(1), may_wait=True),)
    stage = Stage(ready(messages=waits, chosen=(Chosen(1, ()),)), ready(chosen=(Chosen(2, ()),)))
    outbox, sent = PeerOutbox(), FrameDecoder(FRAME_BYTES_MAX)
    stage.outboxes[TWO] = outbox  # type: ignore[assignment]
    with outbox.direct(sent.receive_data):
        for event in (Propose(command(1)), Tick(), Tick(), Tick()):
            assert sent.next_frame() is None
            stage.inbox.post(event)
            stage.driver.turn()
    assert sent.next_frame() == PEER_CODEC.encode(Fetch(1))


async def test_a_due_tick_is_stepped_after_the_events_that_have_arrived() -> None:
    stage = Stage()
    stage.ticks = [Tick(5)]
    stage.inbox.post(Received(TWO, Fetch(3)))
    stage.driver.turn()
    assert stage.core.stepped == [Received(TWO, Fetch(3)), Tick(5)]
    assert stage.core.asked == 1


async def test_waiting_requests_are_interrupted_by_a_snapshot_that_may_have_executed_them() -> None:
    machine = SessionedStateMachine(KeyValueStore())
    machine.execute_slot(1, ())
    image = b"".join(machine.encode(machine.capture()))
    *_, state = machine.decode(image)
    restored = SnapshotSaved(Snapshot(1, image), state)
    stage = Stage(ready(restored=restored, chosen=(Chosen(2, (command(1),)),)))
    await stage.run(Tick())
    assert stage.diary == ["interrupt, leader None", "answer Expired"]


async def test_a_ready_is_carried_out_field_by_field() -> None:
    full = ready(
        records=(PromiseRecord(BALLOT),),
        messages=(Envelope(TWO, Fetch(1)),),
        messages_after_persist=(Envelope(TWO, Accepted(BALLOT, 1)),),
        chosen=(Chosen(1, (command(OPEN_SESSION),)), Chosen(2, (command(1, client=1 << 20),))),
        reads=(Query(ClientId(7), RequestNumber(5), b"body"),),
        refused=(Refused(ClientId(7), RequestNumber(9), Refusal.NOT_LEADER),),
        leader_hint=LeaderHint(Role.FOLLOWER, BALLOT, TWO),
        notes=("something happened",),
    )
    stage = Stage(full)
    await stage.run(Tick())
    assert stage.diary == [
        "send Fetch",
        "answer Opened",
        "execute",
        "answer Executed",
        "read",
        "answer Executed",
        "answer NotExecuted",
    ]
    assert stage.storage.works == [Work(full.records, full.messages_after_persist)]
    assert stage.storage.is_closed
    assert stage.outboxes[TWO].messages == [Fetch(1)], "what rests on records waits for the disk"
    opened, executed, read, refused = stage.replies.answers
    assert opened == Opened(ClientId(7), ClientId(1 << 20))
    assert executed == Executed(ClientId(1 << 20), RequestNumber(1), b"body")
    assert read == Executed(ClientId(7), RequestNumber(5), b"body")
    assert getattr(refused, "leader_address", None) == "two:2", "the hint of the same Ready counts"


async def test_a_ready_with_nothing_to_save_does_not_touch_the_disk() -> None:
    stage = Stage(ready(messages=(Envelope(TWO, Fetch(1)),)))
    await stage.run(Tick())
    assert stage.storage.works == []


async def test_messages_for_itself_come_back_through_the_inbox() -> None:
    stage = Stage()
    stage.driver.deliver([Envelope(ONE, Accepted(BALLOT, 1)), Envelope(THREE, Fetch(1))])
    assert await take_all(stage.inbox) == [Received(ONE, Accepted(BALLOT, 1))]
    assert stage.outboxes[THREE].messages == [Fetch(1)]


async def test_only_losing_leadership_interrupts_waiting_requests() -> None:
    follows = ready(leader_hint=LeaderHint(Role.FOLLOWER, BALLOT, TWO))
    leads = ready(leader_hint=LeaderHint(Role.LEADER, Ballot(2, ONE), ONE))
    lost = ready(leader_hint=LeaderHint(Role.FOLLOWER, Ballot(3, TWO), TWO))
    stage = Stage(follows, leads, ready(), lost, follows)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(stage.driver.run)
        for expected in ([], [], [], ["interrupt, leader 2"], ["interrupt, leader 2"]):
            stage.inbox.post(Tick())
            await wait_all_tasks_blocked()
            assert stage.diary == expected
        stage.inbox.post(Stop())


async def test_a_full_storage_stage_holds_the_driver_up() -> None:
    saves = ready(records=(PromiseRecord(BALLOT),))
    stage = Stage(saves, saves, saves, room=2)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(stage.driver.run)
        for _ in range(3):
            stage.inbox.post(Tick())
            await wait_all_tasks_blocked()
        assert stage.core.asked == 2, "the third waits for the disk"
        stage.storage.take()
        await wait_all_tasks_blocked()
        assert stage.core.asked == 3
        stage.inbox.post(Stop())


async def test_a_replica_can_stop_while_its_disk_is_full_and_else_saves_what_has_come(
    autojump_clock: MockClock,
) -> None:
    saves = ready(records=(PromiseRecord(BALLOT),))
    for has_space in (False, True):
        stage = Stage(saves, saves, room=1)
        stage.storage.has_space = has_space
        async with trio.open_nursery() as nursery:
            nursery.start_soon(stage.driver.run)
            await wait_all_tasks_blocked()
            stage.inbox.post(Tick())
            await wait_all_tasks_blocked()
            stage.inbox.post(Tick())
            stage.inbox.post(Stop())
            await trio.sleep(5)
            assert stage.storage.is_closed is not has_space
            stage.storage.take()
        assert stage.storage.is_closed
        assert len(stage.core.stepped) == 1 + has_space


async def test_a_turn_goes_on_until_nothing_has_come_back() -> None:
    """Its own vote, say, when the disk is quick."""
    stage = Stage(ready(messages=(Envelope(ONE, Accepted(BALLOT, 1)),)), ready())
    stage.inbox.hold()
    stage.inbox.post(Tick())
    stage.driver.take_batch(False)
    assert stage.core.stepped == [Tick(), Received(ONE, Accepted(BALLOT, 1))]
    assert stage.core.asked == 2
    assert len(stage.inbox) == 0


@pytest.mark.usefixtures("mock_clock")
async def test_a_batch_that_waits_for_more_is_taken_again_at_last_without_waiting() -> None:
    stage = Stage()
    stage.core.waits_for_batch = True
    stage.inbox.hold()
    stage.inbox.post(Propose(command(1)))
    assert stage.driver.take_batch(True)
    stage.inbox.hold()
    assert stage.driver.take_batch(True), "nobody came"
    assert stage.core.more_comes == [True]
    stage.core.waits_for_batch = False
    assert not stage.driver.take_batch(True)
    assert stage.core.more_comes == [True]


async def test_a_batch_that_has_waited_long_waits_on_only_while_it_grows(
    mock_clock: MockClock,
) -> None:
    stage = Stage()
    stage.core.on_asked = lambda: setattr(stage.core, "waits_for_batch", stage.core.more_comes[-1])

    def read(event: object) -> bool:
        stage.counters.proposals += isinstance(event, Propose)
        stage.inbox.post(event)
        return stage.driver.take_batch(True)

    for _ in range(2):  # the next batch has all the time again
        assert read(Propose(command(1)))
        assert read(Tick())
        mock_clock.jump(2 * STRAGGLERS_S)
        assert read(Propose(command(2)))
        assert not read(Tick())
        assert stage.core.more_comes[-4:] == [True, True, True, False]


async def test_taking_a_batch_without_waiting_polls_the_core_even_without_events() -> None:
    stage = Stage()
    stage.core.waits_for_batch = True
    stage.core.on_asked = lambda: setattr(stage.core, "waits_for_batch", False)
    assert not stage.driver.take_batch(False)
    assert stage.core.more_comes == [False]


async def test_events_that_arrive_with_the_stop_are_still_processed() -> None:
    stage = Stage(ready(records=(PromiseRecord(BALLOT),)))
    stage.inbox.post(Tick())
    await stage.run()
    assert [work.records for work in stage.storage.works] == [(PromiseRecord(BALLOT),)]


async def test_failpoints_stand_around_sending_and_around_each_slot() -> None:
    chosen = (Chosen(1, (command(0),)), Chosen(2, ()))
    stage = Stage(ready(messages=(Envelope(TWO, Fetch(1)),), chosen=chosen), ready())
    listen(stage.diary.append)
    try:
        await stage.run()
    finally:
        listen(None)
    assert stage.diary == [
        "before-send",
        "send Fetch",
        "after-send",
        "before-execute",
        "answer Opened",
        "after-execute",
        "before-execute",
        "after-execute",
    ]


async def test_a_core_that_sets_looks_again_is_polled_after_its_work_is_done() -> None:
    known = Executed(ClientId(7), RequestNumber(3), b"known")
    stage = Stage(
        ready(chosen=(Chosen(1, (command(0),)),), looks_again=True),
        ready(answers=(known,), messages=(Envelope(TWO, Fetch(1)),)),
    )
    await stage.run(Tick())
    assert stage.diary == ["answer Opened", "send Fetch", "answer Executed"]
    assert stage.core.asked == 2
    assert stage.replies.answers[-1] == known
