"""What a leader proposes for a change of members, and for what it waits before."""

from gong.node.core.interface import Add, Remove
from gong.node.core.log import Members, Noop
from gong.node.core.multipaxos.clock import Clock
from gong.node.core.multipaxos.messages import Chunk
from gong.node.core.multipaxos.reconfiguration import Plan, Reconfiguration
from gong.node.core.outbox import Outbox
from gong.node.core.settings import Settings
from gong.node.types import Configuration, ReplicaId, ReplicaInfo

SETTINGS = Settings(election_timeout_ticks=10, slots_in_flight_max=4)
INFOS = tuple(ReplicaInfo(ReplicaId(n), f"peer:{n}", f"client:{n}") for n in (1, 2, 3, 4))
NOW = Configuration(0, INFOS[:3])


def planned(change: Add | Remove, clock: Clock) -> tuple[Reconfiguration, Plan]:
    it = Reconfiguration(settings=SETTINGS, clock=clock, outbox=Outbox())
    it.begin(change, NOW)
    assert it.plan is not None
    return it, it.plan


def test_a_removal_waits_for_open_slots_and_for_one_of_this_leader() -> None:
    it, plan = planned(Remove(ReplicaId(3)), Clock())
    assert it.next_value(plan, has_open=True, has_chosen=False) is None
    assert it.next_value(plan, has_open=False, has_chosen=False) == Noop()
    assert it.is_in_progress
    assert it.next_value(plan, has_open=False, has_chosen=True) == Members(
        INFOS[:2], (ReplicaId(3),)
    )
    assert it.plan is None, "it is proposed once"


def test_a_newcomer_must_be_nearly_caught_up_first() -> None:
    it, plan = planned(Add(INFOS[3]), Clock())
    assert it.newcomers == (INFOS[3],)
    it.record_slot(ReplicaId(4), 95, of=100)
    it.record_slot(ReplicaId(2), 100, of=100)
    assert it.next_value(plan, has_open=False, has_chosen=True) is None
    it.record_slot(ReplicaId(4), 96, of=100)
    assert it.next_value(plan, has_open=False, has_chosen=True) == Members(INFOS, ())


def test_a_newcomer_that_makes_no_progress_is_given_up() -> None:
    clock = Clock()
    it, plan = planned(Add(INFOS[3]), clock)
    clock.now = 199
    assert it.next_value(plan, has_open=False, has_chosen=True) is None
    assert it.plan is plan
    clock.now = 200
    assert it.next_value(plan, has_open=False, has_chosen=True) is None
    assert not it.is_in_progress
    assert it.newcomers == ()


def is_awaited(it: Reconfiguration, plan: Plan) -> bool:
    assert it.next_value(plan, has_open=False, has_chosen=True) is None
    return it.is_in_progress


def test_a_newcomer_is_awaited_while_it_downloads_installs_and_learns() -> None:
    clock, newcomer, size = Clock(), ReplicaId(4), 50 << 20
    it, plan = planned(Add(INFOS[3]), clock)
    for offset in (1, 2, 3, size - 1):
        clock.now += 199
        assert is_awaited(it, plan)
        it.record_chunk(newcomer, Chunk(500, size, 0, offset, b"x"))
    clock.now += 500
    for slot in (500, 600, 700):
        clock.now += 199
        assert is_awaited(it, plan)
        it.record_slot(newcomer, slot, of=1000)
    clock.now += 200
    it.record_slot(newcomer, 700, of=1000)
    it.record_chunk(newcomer, Chunk(500, size, 0, 2, b"x"))
    assert not is_awaited(it, plan), "repeating itself is no progress"


def test_a_distant_newcomer_that_keeps_up_with_a_busy_leader_is_added() -> None:
    clock, newcomer = Clock(), ReplicaId(4)
    it, plan = planned(Add(INFOS[3]), clock)
    it.record_slot(newcomer, 0, of=1000)
    clock.now = 50
    it.record_slot(newcomer, 1400, of=1500)
    assert is_awaited(it, plan)
    clock.now = 58
    it.record_slot(newcomer, 1500, of=1600)
    assert it.next_value(plan, has_open=False, has_chosen=True) == Members(INFOS, ())


def test_a_proposed_change_is_in_progress_until_it_is_adopted() -> None:
    it = Reconfiguration(settings=SETTINGS, clock=Clock(), outbox=Outbox())
    it.note_proposal(7, Members(INFOS, ()))
    assert it.newcomers == INFOS
    assert it.describe() == "members 1, 2, 3, 4 are proposed in slot 7"
    it.end()
    assert not it.is_in_progress
    assert it.describe() == ""
