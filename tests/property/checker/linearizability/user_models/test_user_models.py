"""Guesses, proven declarations and windows agree with trying every order, on models that users write."""

import random
from itertools import product

import pytest
from msgspec import structs

from benchmarks.custom_models import plain_models
from benchmarks.custom_models.plain_histories import WORKLOADS, Workload, history_of, stalls
from gong.checker import ILLEGAL, Budget, Linearizable, Model, NotLinearizable
from gong.checker.budget import Meter
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import NativeRun, lower, native_search, run
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.shrink import shrinker
from gong.checker.linearizability.shrink.recheck import find_violation
from gong.checker.linearizability.user_models.finders.as_collection import AsCollection
from gong.checker.linearizability.user_models.finders.greedy.search import GreedySearch
from gong.checker.linearizability.user_models.finders.guessed import GuessedSearch
from gong.checker.linearizability.user_models.guessed_declarations import Guesser
from gong.checker.linearizability.user_models.provers.few_states import with_proven_effects
from gong.checker.linearizability.user_models.provers.windows import search_windows
from gong.checker.linearizability.witness import validate_order
from gong.checker.support.shrink_steps import Rule
from gong.history import Outcome
from tests.support.checker.brute_force import brute_force
from tests.support.checker.generated_models import generate
from tests.support.checker.styled_models import TRACEABLE
from tests.support.checker.turns import hold_back_exhaustive_search
from tests.support.strategies import operation

NATIVE = native_search()
pytestmark = pytest.mark.skipif(NATIVE is None, reason="no native engine in this build")

SEEDS = [range(12), pytest.param(range(12, 150), marks=pytest.mark.slow)]


class Capped(plain_models.Text):
    """Every guess fits the short strings, but a long one starts again, and a get of it empties it."""

    def step(self, state, action):
        after = super().step(state, action)
        if after is ILLEGAL or len(after) < 7:
            return after
        return "" if action.f == "get" else after[::-1]


DECLARED = Workload(plain_models.DeclaredVersions(), WORKLOADS["versions"].draw)
ALL = WORKLOADS | {"capped": Workload(Capped(), WORKLOADS["text"].draw), "declared": DECLARED}


def small_history(workload, seed, *, operations=8, clients=4):
    """In half of the histories, an operation has the result of another."""
    rng = random.Random(seed)
    history = history_of(workload, rng, operations=operations, clients=clients, unknown=0.15)
    completed = [o for o in history if o.outcome is Outcome.OK]
    pairs = [
        (a, b)
        for a in completed
        for b in completed
        if a.f == b.f and a.output != b.output and (a.value is None or a.f != "read")
    ]
    if pairs and seed % 2:
        one, other = rng.choice(pairs)
        history[one.index] = structs.replace(one, output=other.output)
    return history


def result_of(slices):
    return next(filter(None, slices), None)


def indices(problem, order):
    return [problem.operations[number].index for number in order]


@pytest.mark.medium
@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("name", ALL)
def test_an_order_from_guesses_is_a_linearization(name, seeds):
    model, found_count = ALL[name].model, 0
    for seed in seeds:
        history = small_history(ALL[name], seed)
        problem = prepare(history, model)
        lowered = lower(problem)
        NativeRun(NATIVE, problem.table, lowered).advance(10 * (seed % 12))
        guesser = Guesser(problem.table, lowered)
        results = (
            result_of(GuessedSearch(NATIVE, problem, guesser).slices()),
            result_of(AsCollection(problem, guesser.observers()).slices()),
            result_of(GreedySearch(problem, guesser.observers()).slices()),
        )
        for found in filter(None, results):
            assert validate_order(history, model, indices(problem, found.order)) is None, seed
            found_count += 1
    assert found_count > len(seeds) / 2


@pytest.fixture
def without_exhaustive_turns(monkeypatch):
    hold_back_exhaustive_search(monkeypatch, turns=30)


def has_part(verdict):
    steps = () if verdict else verdict.counterexample.steps
    return any(step.rule is Rule.PART for step in steps)


@pytest.mark.usefixtures("without_exhaustive_turns")
@pytest.mark.slow
def test_no_verdict_changes_if_every_attempt_runs():
    proved, seeds = 0, range(1, 6)
    for seed, workload in product(seeds, (ALL | TRACEABLE).values()):
        history = small_history(workload, seed)
        verdict = check(history, workload.model)
        assert verdict.kind is brute_force(history, workload.model), (workload.model.name, seed)
        assert verdict or verdict.is_confirmed
        proved += has_part(verdict)
    assert proved > 2 * len(seeds)


@pytest.mark.usefixtures("without_exhaustive_turns")
@pytest.mark.slow
def test_no_verdict_of_a_generated_model_changes_if_every_attempt_runs():
    proved = 0
    for seed in range(80):
        generated, rng = generate(seed), random.Random(seed)
        correct = generated.history(rng, operations=9, clients=4, unknown=0.2)
        for history in correct, generated.with_other_result(correct, rng):
            verdict = check(history, generated.model())
            assert bool(verdict) is generated.is_linearizable(history), seed
            proved += has_part(verdict)
    assert proved > 0


@pytest.mark.slow
@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("name", ["reentrant-lock", "fenced-lock", "registers", "cas-register"])
def test_proven_declarations_change_no_verdict(name, seeds):
    model = ALL[name].model
    for seed in seeds:
        history = small_history(ALL[name], seed)
        problem = prepare(history, model)
        proven = with_proven_effects(problem.table, lower(problem), 10**9)
        answer = run(NATIVE, problem.table, proven, Meter(Budget()))
        if answer.status == "found":
            assert validate_order(history, model, indices(problem, answer.order)) is None, seed
        else:
            assert brute_force(history, model) is NotLinearizable.kind, seed


@pytest.mark.slow
@pytest.mark.parametrize("seeds", SEEDS)
def test_a_violation_in_a_window_is_one_in_the_history_up_to_its_culprit(seeds):
    def draw(rng, state, number):
        return ("read", None, list(state)) if rng.random() < 0.6 else ("add", number, None)

    model, proved = DECLARED.model, 0
    for seed in seeds:
        history = small_history(Workload(model, draw), seed, operations=8, clients=2)
        problem = prepare(history, model)
        for event in range(problem.live_count):
            stuck = result_of(search_windows(NATIVE, problem, lower(problem), event))
            if stuck is not None:
                end = problem.operations[stuck[1]].return_
                until = [
                    o
                    if o.return_ is None or o.return_ <= end
                    else structs.replace(o, outcome=Outcome.UNKNOWN, return_=None)
                    for o in history
                    if o.call < end
                ]
                assert brute_force(until, model) is NotLinearizable.kind, seed
                proved += 1
    assert proved


@pytest.mark.medium
def test_a_window_keeps_the_results_of_the_operations_that_overlap_its_anchor():
    class Strict(plain_models.DeclaredVersions):
        def step(self, state, action):
            is_done = action.f == "read" or action.output == "done"
            return super().step(state, action) if is_done else ILLEGAL

    history = [
        operation(0, "read", None, [], call=0, return_=2),
        operation(1, "add", "a", "done", call=1, return_=3),
        operation(2, "read", None, ["a"], call=4, return_=5),
    ]
    problem = prepare(history, Strict())
    assert result_of(search_windows(NATIVE, problem, lower(problem), 2)) is None


class Log(Model):
    """The state is not what a read returns."""

    name, initial = "log", (0, ())

    def step(self, state, action):
        length, entries = state
        if action.f == "add":
            return length + 1, (*entries, action.value)
        return state if action.output == list(entries[::-1]) else ILLEGAL


BUDGET = Budget(time_limit_s=60, memory_limit_mb=2_000)


@pytest.mark.medium
@pytest.mark.parametrize("model", [plain_models.Versions(), Log()])
def test_a_read_shows_the_order_of_a_burst(model):
    assert isinstance(
        check(stalls(60, every=30), model, budget=BUDGET, engine="native"), Linearizable
    )


@pytest.mark.medium
@pytest.mark.parametrize("name", ["text", "versions", "queue", "cas-register"])
def test_twenty_clients_need_no_declarations(name):
    history = history_of(WORKLOADS[name], random.Random(1), operations=200, clients=20)
    assert isinstance(
        check(history, WORKLOADS[name].model, budget=BUDGET, engine="native"), Linearizable
    )


@pytest.mark.slow
def test_a_stale_read_after_bursts_is_proved_with_or_without_declarations():
    history = stalls(150, every=30, is_stale=True)
    for model in plain_models.Versions(), plain_models.DeclaredVersions():
        assert check(history, model, budget=BUDGET, shrink=False).counterexample.operation == 119


@pytest.mark.slow
def test_a_stale_read_shrinks_to_one_burst_even_if_each_recheck_uses_up_its_time(monkeypatch):
    def slow_recheck(work, facts, meter):
        found = find_violation(work, facts, meter)
        meter.share(10**12)
        return found

    monkeypatch.setattr(shrinker, "find_violation", slow_recheck)
    verdict = check(stalls(420, every=30, is_stale=True), plain_models.DeclaredVersions())
    assert verdict.counterexample.core == tuple(range(360, 390))


@pytest.mark.medium
def test_without_guesses_the_advice_names_what_is_undeclared_and_may_hold():
    class Observing(plain_models.Versions):
        is_observer = plain_models.DeclaredVersions.is_observer

    history = [operation(n, "add", n, None, call=n, return_=50 + n) for n in range(20)]
    history.append(operation(20, "read", None, [], call=80, return_=81))
    verdict = check(history, Observing(), engine="reference", budget=Budget(time_limit_s=0.2))
    advice = "Check which of these hold for it: `only_in`; `grows` with `may_become`."
    assert advice in verdict.explanation


@pytest.mark.medium
@pytest.mark.parametrize(
    ("update", "is_advised"),
    [
        pytest.param(lambda state, value: (*state, value), False, id="list"),
        pytest.param(lambda state, value: tuple(sorted({*state, value})), False, id="set"),
        pytest.param(lambda state, value: (value,), True, id="register"),
    ],
)
def test_without_guesses_overwrites_is_advised_only_if_an_update_replaced_states(
    update, is_advised
):
    class Updated(Model):
        name, initial = "updated", ()

        def step(self, state, action):
            return update(state, action.value) if action.f == "update" else ILLEGAL

    history = [operation(n, "update", n, None, call=n, return_=50 + n) for n in range(24)]
    history.append(operation(24, "read", None, [], call=80, return_=81))
    verdict = check(history, Updated(), engine="reference", budget=Budget(time_limit_s=0.2))
    assert "Check which of these hold" in verdict.explanation
    assert ("`overwrites`" in verdict.explanation) == is_advised
