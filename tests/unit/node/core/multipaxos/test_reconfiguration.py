"""What a leader proposes for a change of members, and for what it waits before."""

from gong.node.core.interface import Add, Remove
from gong.node.core.log import Members, Noop
from gong.node.core.multipaxos.clock import Clock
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
    it.record_lag(ReplicaId(4), 5)
    it.record_lag(ReplicaId(2), 0)
    assert it.next_value(plan, has_open=False, has_chosen=True) is None
    it.record_lag(ReplicaId(4), 4)
    assert it.next_value(plan, has_open=False, has_chosen=True) == Members(INFOS, ())


def test_a_newcomer_that_takes_too_long_is_given_up() -> None:
    clock = Clock()
    it, plan = planned(Add(INFOS[3]), clock)
    clock.now = 199
    assert it.next_value(plan, has_open=False, has_chosen=True) is None
    assert it.plan is plan
    clock.now = 200
    assert it.next_value(plan, has_open=False, has_chosen=True) is None
    assert not it.is_in_progress
    assert it.newcomers == ()


def test_a_proposed_change_is_in_progress_until_it_is_adopted() -> None:
    it = Reconfiguration(settings=SETTINGS, clock=Clock(), outbox=Outbox())
    it.note_proposal(7, Members(INFOS, ()))
    assert it.newcomers == INFOS
    assert it.describe() == "members 1, 2, 3, 4 are proposed in slot 7"
    it.end()
    assert not it.is_in_progress
    assert it.describe() == ""
