"""The table of events guides a storm to those that are rare and have met few faults."""

from collections import Counter
from random import Random

import msgspec

from gong.harness.faults.coverage.causes import Causes
from gong.harness.faults.coverage.events import EventCoverage
from gong.harness.faults.coverage.handover import Handover
from gong.harness.faults.drills.drill import handover_of, take_over
from gong.harness.faults.interface import FaultStats
from gong.harness.faults.plan import Step

KILL, PAUSE = (Step(kind=kind, options={"aim": "follower"}) for kind in ("kill", "pause"))


def choices(causes, coverage):
    random = Random(1)
    return Counter(causes.choose(coverage, "log", bool, random)[0] for _ in range(200))


def test_a_rare_event_is_preferred_until_it_has_met_faults():
    causes, coverage = Causes(), EventCoverage()
    causes.add([KILL], 1, ["log:snapshot", "log:request", "file:write"])
    for _ in range(99):
        causes.add([KILL], 1, ["log:request"])
    assert choices(causes, coverage)["log:snapshot"] > 160
    for _ in range(9):
        coverage.note_fault("kill", "log:snapshot")
    assert choices(causes, coverage)["log:snapshot"] < 40


def test_a_cause_is_kept_until_its_event_fails_to_follow():
    causes = Causes()

    def steps():
        return causes.choose(EventCoverage(), "log", bool, Random())[1].steps

    causes.add([KILL], 1, {"log:snapshot": 1})
    causes.add([PAUSE], 1, {"log:snapshot": 1})
    assert steps() == (KILL,)
    causes.note_miss("log:snapshot")
    causes.add([PAUSE], 1, {"log:snapshot": 1})
    assert steps() == (PAUSE,)
    assert len(causes.distinct()) == 1


def test_a_cause_with_a_fault_that_the_run_leaves_out_is_not_repeated():
    causes = Causes()
    causes.add([KILL, PAUSE], 1, {"log:snapshot": 1})
    assert causes.choose(EventCoverage(), "log", PAUSE.__eq__, Random()) is None


def test_the_next_run_knows_the_causes_and_the_faults_at_each_event():
    first, second = FaultStats(styles=["kill"]), FaultStats()
    first.causes.add([KILL, PAUSE], 1, {"log:a: b": 2, "log:c": 1})
    first.events.note_fault("kill of the peer", "log:a: b")
    take_over(msgspec.json.decode(msgspec.json.encode(handover_of(first)), type=Handover), second)
    second.events.remember(first.events.tried_names())
    assert second.causes.distinct() == first.causes.distinct()
    assert second.events.tries("log:a: b") == 1
    assert second.events.met_earlier == {("kill of the peer", "log:a: b"): 1}


def test_an_event_of_every_request_is_no_target():
    causes = Causes(routine=frozenset({"log:request"}))
    causes.add([KILL], 1, {"log:request": 1, "log:snapshot": 1})
    assert [*choices(causes, EventCoverage())] == ["log:snapshot"]


def test_the_lines_of_a_start_share_their_rarity():
    causes, start = Causes(), [f"log:starting {word}" for word in "abcde"]
    for _ in range(10):
        causes.add([PAUSE], 1, ["log:vote"])
    for _ in range(2):
        causes.add([KILL], 1, start)
        causes.add([KILL, PAUSE], 1, ["log:snapshot"])
    assert causes.rarities() == {"log:vote": 1, "log:snapshot": 5, **dict.fromkeys(start, 1)}
