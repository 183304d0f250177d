"""The live search finds only valid orders, and finds those of everyday histories with linear work."""

from collections import Counter
from random import Random

import pytest

import gong
from benchmarks.custom_models import crash_histories, plain_histories
from benchmarks.everyday import steps
from benchmarks.everyday.histories import CASES, history_of
from gong.checker.budget import Budget, Meter
from gong.checker.formal import check
from gong.checker.limits import LimitReached, limited
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.user_models import searches
from gong.checker.linearizability.user_models.finders.live.search import LiveSearch
from gong.checker.linearizability.witness import validate_order
from tests.support.checker.generated_classes import (
    BuggyClassError,
    generated_class,
    has_order,
    small_history,
)

pytestmark = pytest.mark.slow

each_case = pytest.mark.parametrize("case", CASES[1:], ids=lambda case: case.kind.__name__)


def work_of_order(history, model):
    """Return the work with which the search finds an order, or None. The order must be valid."""
    problem = prepare(history, model)
    with limited(meter := Meter(Budget())):
        found = LiveSearch(problem).run()
    if found is None:
        return None
    order = [problem.operations[number].index for number in found.order]
    assert validate_order(history, model, order) is None
    return meter.spent


def models_of(case):
    twin = getattr(steps, case.kind.__name__, None)
    return [gong.model_of(kind) for kind in (case.kind, twin) if kind is not None]


def test_it_finds_nearly_all_orders_that_brute_force_finds_and_no_others():
    counts = Counter()
    for seed in range(100):
        kind, _ = generated_class(rng := Random(seed))
        try:
            truth = has_order(kind, history := small_history(kind, rng, 9))
        except BuggyClassError:
            continue
        counts[truth, work_of_order(history, gong.model_of(kind)) is not None] += 1
    assert counts[False, True] == 0 < counts[False, False]
    assert counts[True, True] > 20 * counts[True, False]


@each_case
def test_it_orders_most_everyday_histories_with_little_work(case):
    case = case._replace(operations=2_000, clients=5, keys=1)
    histories = [history_of(case, "none", seed) for seed in range(3)]
    for model in models_of(case):
        works = [work_of_order(history, model) for history in histories]
        assert sum(work is not None and work < 300 * case.operations for work in works) >= 2


@pytest.mark.parametrize("case", CASES[-3:], ids=lambda case: case.kind.__name__)
def test_ten_times_the_length_takes_about_ten_times_the_work(case):
    def work(operations):
        history = history_of(case._replace(operations=operations, clients=5, keys=1), "none", 0)
        return work_of_order(history, gong.model_of(case.kind))

    assert work(20_000) < 15 * work(2_000)


@pytest.mark.parametrize("name", ["text", "versions"])
def test_other_searches_order_the_concurrent_appends_on_which_it_gives_up(name):
    workload = plain_histories.WORKLOADS[name]
    history = crash_histories.with_crashes(workload, Random(1), operations=1000, clients=5)
    assert work_of_order(history.operations, workload.model) is None
    assert check(history.operations, workload.model)


@each_case
def test_it_changes_no_verdict_on_lost_writes(case):
    history = history_of(case._replace(operations=300, clients=3, keys=1), "lost", 0)
    for model in models_of(case):
        assert check(history, model, shrink=False).kind == "not-linearizable"
        assert check(history, model, shrink=False, engine="native").kind == "not-linearizable"


def test_the_other_searches_guess_from_the_same_states_after_it_has_given_up(monkeypatch):
    workload, samples = crash_histories.WORKLOADS["members"], []

    def guesser(table, _lowered):
        samples.append(list(table.states))
        raise LimitReached("the test has its sample")

    monkeypatch.setattr(searches, "Guesser", guesser)
    history = crash_histories.with_crashes(workload, Random("members, seed 0"), operations=1000)
    for engine in ("native", "auto"):
        check(history.operations, workload.model, engine=engine)
    assert samples[0] == samples[1]
