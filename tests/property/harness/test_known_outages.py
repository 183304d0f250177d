"""The reported outages agree with a simulation that knows when its service was down."""

from dataclasses import replace
from itertools import pairwise

import pytest

from gong.harness.timeline.availability import Service
from gong.harness.timeline.timeline import Timeline
from gong.history import Outcome
from gong.history.analysis import NS_PER_S, UNAVAILABLE_S
from tests.support.harness.known_outages import DOWN_AT_S, drawn, history_of

pytestmark = pytest.mark.slow

LATENCY_S = 0.01
FOLLOWER = {"outage_s": (0,), "is_restarted_late": (True,)}


def reported(scenario):
    """Yield the operations and the outages of all requests, of the reads and of the writes."""
    history = history_of(scenario)
    service, origin_s = Service(Timeline(history)), history.operations[0].call_time / NS_PER_S
    kinds = {kind[:-1]: each.outages for kind, each in service.by_kind.items()}
    for f, outages in {None: service.outages, **kinds}.items():
        windows = [(origin_s + each.begin_s, origin_s + each.end_s) for each in outages.windows]
        yield [each for each in history.operations if f in (None, each.f)], windows


def interval_s(operations, begin_s, end_s):
    """Return the longest time without a new request in a period, plus the time of a response."""
    calls = (each.call_time / NS_PER_S for each in operations)
    times = [begin_s, *(call for call in calls if begin_s < call < end_s), end_s]
    return max(right - left for left, right in pairwise(times)) + LATENCY_S


def test_both_ends_of_an_outage_are_within_a_request_interval():
    measured = 0
    for seed in range(600):
        scenario = drawn(seed)
        begin_s, end_s = DOWN_AT_S, DOWN_AT_S + scenario.outage_s
        for operations, windows in reported(scenario):
            interval = interval_s(operations, begin_s, end_s)
            successes = (o.return_time / NS_PER_S for o in operations if o.outcome is Outcome.OK)
            served_s = min((time for time in successes if time > end_s), default=float("inf"))
            assert all(begin >= begin_s for begin, _ in windows), scenario
            if scenario.outage_s > 2 * interval + UNAVAILABLE_S:
                measured += 1
                begin, end = windows[0]
                assert begin <= begin_s + interval, scenario
                assert end_s - interval <= end <= served_s + LATENCY_S, scenario
            if not scenario.is_restarted_late:
                assert all(end <= served_s + LATENCY_S for _, end in windows), scenario
    assert measured > 500


@pytest.mark.parametrize("symptom", ["lost", "delayed"])
def test_clients_that_all_wait_show_an_outage_of_each_kind_that_they_wait_for(symptom):
    for seed in range(100):
        choices = {"clients": (2, 3, 6), "rate": (50,), "timeout_s": (5,), "outage_s": (1.05, 3)}
        scenario = drawn(seed, symptom=(symptom,), **choices)
        history = history_of(scenario)
        service = Service(Timeline(history))
        early = [e for e in history.operations if 0 <= e.call_time / NS_PER_S - DOWN_AT_S < 0.5]
        # If they all happen to wait for one of several serving nodes, it may be a follower.
        is_unclear = scenario.routing == "random" and len({each.node for each in early}) == 1
        for each in (service, *{e.f: service.by_kind[f"{e.f}s"] for e in early}.values()):
            longest_s = each.longest_possible_s if is_unclear else each.outages.longest_s
            assert longest_s > scenario.outage_s - 0.15, scenario


@pytest.mark.parametrize("routing", ["pinned", "random"])
def test_a_dead_follower_is_no_outage_of_any_kind_and_breaks_no_limit(routing):
    for seed in range(300):
        scenario = drawn(seed, routing=(routing,), clients=(2, 3, 6, 30), **FOLLOWER)
        service = Service(Timeline(history_of(scenario)))
        sets = (service, *service.by_kind.values())
        assert not any(each.outages.windows for each in sets), scenario
        assert [*service.overlong(UNAVAILABLE_S)] == [], scenario


def test_a_history_that_fits_a_follower_and_a_leader_neither_breaks_nor_passes_a_limit():
    """If no request goes to another node for some time, an election may have taken that long."""
    undecided = 0
    for seed in range(200):
        follower = drawn(seed, routing=("random",), clients=(3, 6), rate=(2, 10), **FOLLOWER)
        history = history_of(follower)
        later = [each for each in history.operations if each.call_time / NS_PER_S > DOWN_AT_S]
        elected_s = next(each.call_time for each in later if each.node != "n0") / NS_PER_S
        leader = replace(follower, outage_s=elected_s - DOWN_AT_S - 1e-6)
        assert history_of(leader).operations == history.operations
        if elected_s - later[0].call_time / NS_PER_S > 0.3:
            service = Service(Timeline(history))
            has_failed = any(each.kind is None for each in service.overlong(0.3))
            assert has_failed or service.possibly_overlong(0.3), leader
            undecided += not has_failed
    assert undecided > 20
