"""In generated clusters, the errors of a dead node are no outage, and they hide none."""

from itertools import cycle
from random import Random

import pytest

from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.history import History, Operation, Outcome

MS = 10**6
DEAD, ELECTED, RESTARTED, END = 5_000, 7_000, 15_000, 20_000


def generated(seed, *, routing, pause_ms, symptom, has_election):
    """Node 0 of three dies. If it led, no node serves until the election is over."""
    random, rows = Random(seed), []
    for client in range(6):
        now, process, node = random.uniform(0, pause_ms), client, 0
        while now < END:
            node = {"pinned": client % 3, "random": random.randrange(3), "leader": node}[routing]
            is_down = DEAD <= now < (RESTARTED if node == 0 else ELECTED * has_election)
            took = 1_000 if is_down and symptom == "timeout" else random.uniform(2, 10)
            outcome = Outcome.FAILED if symptom == "refused" else Outcome.UNKNOWN
            named = None if routing == "pinned" else f"n{node}"
            rows.append((now, now + took, process, outcome if is_down else Outcome.OK, named))
            process += 6 * (is_down and outcome is Outcome.UNKNOWN)
            node = (node + is_down) % 3
            now += took + random.uniform(0.5, 1.5) * pause_ms
    operations = [
        Operation(
            index=index, process=process, f="write", outcome=outcome, call=0, return_=None,
            call_time=int(call * MS), return_time=int(end * MS), node=node,
        )
        for index, (call, end, process, outcome, node) in enumerate(sorted(rows))
    ]  # fmt: skip
    return Figures(Timeline(History(operations=operations))).outages


@pytest.mark.parametrize("symptom", ["refused", "unknown", "timeout"])
@pytest.mark.parametrize("routing", ["pinned", "random"])
def test_a_dead_follower_is_no_outage_although_requests_are_rare(routing, symptom):
    cases = {"routing": routing, "symptom": symptom, "has_election": False}
    assert [generated(seed, pause_ms=1_000, **cases).total_s for seed in range(10)] == [0] * 10


@pytest.mark.medium
@pytest.mark.parametrize("symptom", ["refused", "unknown", "timeout"])
@pytest.mark.parametrize("routing", ["pinned", "random", "leader"])
@pytest.mark.parametrize("pause_ms", [100, 1_000])
def test_an_election_remains_an_outage(routing, symptom, pause_ms):
    for seed in range(5):
        cases = {"routing": routing, "symptom": symptom, "has_election": True}
        outages = generated(seed, pause_ms=pause_ms, **cases)
        assert outages.longest_s > (ELECTED - DEAD - pause_ms) / 1000, seed


def service_of(rows):
    """Each row has a node's number, a name, a call, a response and an outcome."""
    operations = [
        Operation(
            index=index, process=index, f=f, outcome=outcome, call=0, return_=None,
            call_time=call * MS, return_time=end * MS, node=f"n{node}",
        )
        for index, (node, f, call, end, outcome) in enumerate(rows)
    ]  # fmt: skip
    return Figures(Timeline(History(operations=operations))).service


def in_turn(start, end, *, nodes, outcome=Outcome.OK):
    calls = range(start, end, 50)
    return [(node, "write", call, call + 5, outcome) for node, call in zip(cycle(nodes), calls)]


@pytest.mark.parametrize("write_returns", [7_000, 7_006, 9_000])
def test_a_write_that_waits_with_all_reads_is_an_outage_even_if_it_is_overtaken(write_returns):
    rows = [
        (0, "write", 4_000, write_returns),
        (1, "read", 4_020, 7_001),
        (2, "read", 4_040, 7_002),
    ]
    rows = [(1, "write", 3_980, 3_982), *rows, (1, "write", 7_003, 7_005)]
    rows = [(node, f, call, end, Outcome.OK) for node, f, call, end in rows]
    assert service_of(rows).by_kind["writes"].outages.longest_s == pytest.approx(3, abs=0.01)


def test_failures_that_were_overtaken_count_if_their_node_fails_again():
    rows = [
        *in_turn(0, 2_000, nodes=(0, 1, 2)),
        (2, "write", 2_010, 4_000, Outcome.UNKNOWN),
        (1, "write", 2_130, 2_640, Outcome.UNKNOWN),
        (0, "write", 2_180, 2_690, Outcome.UNKNOWN),
        (1, "write", 2_182, 2_220, Outcome.OK),
        (2, "write", 2_340, 4_340, Outcome.UNKNOWN),
        (1, "write", 2_720, 3_230, Outcome.UNKNOWN),
        *in_turn(2_825, 5_000, nodes=(0, 1)),
    ]
    service = service_of(rows)
    assert service.outages.longest_s == pytest.approx(0.61)
    assert service.possibly_overlong(0.5)


def test_nodes_that_fail_and_recover_one_after_another_are_an_outage():
    rows = [
        *in_turn(0, 2_000, nodes=(0, 1)),
        (0, "write", 2_000, 2_005, Outcome.FAILED),
        (1, "write", 2_010, 2_015, Outcome.OK),
        *in_turn(2_020, 4_000, nodes=(0, 1), outcome=Outcome.FAILED),
        (0, "write", 4_020, 4_025, Outcome.OK),
        *in_turn(4_030, 5_000, nodes=(1,), outcome=Outcome.FAILED),
    ]
    assert [each.outage.seconds for each in service_of(rows).overlong(1.5)][:1] == [
        pytest.approx(2, abs=0.01)
    ]


@pytest.mark.parametrize(("before", "outage_s"), [((0,), 3), ((0, 1, 2), 0)])
def test_the_failures_of_one_node_count_if_it_had_served_alone(before, outage_s):
    rows = [
        *in_turn(0, 2_000, nodes=before),
        *in_turn(2_000, 5_000, nodes=(0,), outcome=Outcome.FAILED),
        *in_turn(5_000, 7_000, nodes=(1,)),
        (0, "write", 6_010, 6_015, Outcome.FAILED),
    ]
    service = service_of(rows)
    assert service.outages.longest_s == pytest.approx(outage_s, abs=0.01)
    assert bool(service.possibly_overlong(2)) == (not outage_s)


def test_a_node_that_succeeds_slowly_is_not_down():
    slow = [(0, "write", call, call + 500, Outcome.OK) for call in range(0, 2_000, 500)]
    rows = [*slow, (1, "write", 100, 105, Outcome.OK), (0, "write", 2_000, 5_000, Outcome.OK)]
    assert service_of(rows).outages.longest_s == 3
