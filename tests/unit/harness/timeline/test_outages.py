"""In generated clusters, the errors of a dead node are no outage, and they hide none."""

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
    total_s = sum(generated(seed, pause_ms=1_000, **cases).total_s for seed in range(10))
    # Next to the first and the last error of a node, the history cannot show that the others served.
    assert total_s / 10 < 0.5


@pytest.mark.medium
@pytest.mark.parametrize("symptom", ["refused", "unknown", "timeout"])
@pytest.mark.parametrize("routing", ["pinned", "random", "leader"])
@pytest.mark.parametrize("pause_ms", [100, 1_000])
def test_an_election_remains_an_outage(routing, symptom, pause_ms):
    for seed in range(5):
        cases = {"routing": routing, "symptom": symptom, "has_election": True}
        outages = generated(seed, pause_ms=pause_ms, **cases)
        assert outages.longest_s > (ELECTED - DEAD - pause_ms) / 1000, seed


@pytest.mark.parametrize("write_returns", [7_000, 7_006, 9_000])
def test_a_write_that_waits_with_all_reads_is_an_outage_even_if_it_is_overtaken(write_returns):
    rows = [
        (0, "write", 4_000, write_returns),
        (1, "read", 4_020, 7_001),
        (2, "read", 4_040, 7_002),
    ]
    rows = [(1, "write", 3_980, 3_982), *rows, (1, "write", 7_003, 7_005)]
    operations = [
        Operation(
            index=index, process=client, f=f, outcome=Outcome.OK, call=0, return_=None,
            call_time=call * MS, return_time=end * MS, node=f"n{client}",
        )
        for index, (client, f, call, end) in enumerate(rows)
    ]  # fmt: skip
    writes = Figures(Timeline(History(operations=operations))).by_kind["writes"]
    assert writes.outages.longest_s == pytest.approx(3, abs=0.01)
