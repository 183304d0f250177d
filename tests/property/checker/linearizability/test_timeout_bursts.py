"""The engines for bursts of timeouts, against trying every order and on histories of real size.

`GONG_BUDGET=40 pytest tests/property/checker/linearizability/test_timeout_bursts.py` takes 40 times as many histories.
"""

import os
import random
from collections import Counter
from collections.abc import Callable, Iterator

import pytest

from benchmarks.built_in_models import shapes
from benchmarks.built_in_models.grid_histories import Cell
from gong.checker import UNKNOWN, Action, Budget, Model, find_model
from gong.checker.formal import check
from gong.checker.linearizability.key_engine import Accepted, Declined
from gong.checker.linearizability.search.guided import AdditiveSearch, guide_of
from gong.checker.linearizability.search.lowering import lower, native_search
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.search.wing_gong import SearchAccepted
from gong.checker.linearizability.specialized.collections.exact_search import ExactCollectionSearch
from gong.checker.linearizability.specialized.collections.retries import RetriedQueue
from gong.checker.linearizability.specialized.counters.rising_sums import CounterProblem
from gong.checker.linearizability.variants.silent_set import SilentElements
from gong.checker.linearizability.witness import validate_order
from gong.checker.models.set import SilentSet
from gong.checker.values import Value
from gong.history import Operation
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.engine_agreement import assert_right_answer
from tests.support.strategies import operation

pytestmark = pytest.mark.medium

BUDGET = int(os.environ.get("GONG_BUDGET", "1"))
QUEUE = find_model("fifo-queue")

needs_native = pytest.mark.skipif(native_search() is None, reason="no native engine in this build")

Ask = Callable[[random.Random, object], tuple[str, Value, Value]]
"""Given a state, choose an operation with its argument and its correct result."""


def small_histories(model: Model, ask: Ask, count: int) -> Iterator[list[Operation]]:
    """Yield histories with many unknown outcomes. In some, results come from an earlier state."""
    rng = random.Random(1)
    for _ in range(count * BUDGET):
        states, rows, spread = [model.initial], [], rng.choice((1, 2, 5))
        for point in range(rng.randint(3, 9)):
            f, value, output = ask(rng, rng.choice(states) if rng.random() < 0.2 else states[-1])
            is_unknown = rng.random() < 0.3
            if not is_unknown or rng.random() < 0.5:
                states.append(model.step(states[-1], Action(f, value, UNKNOWN)))
            end = None if is_unknown else point + spread * rng.random()
            rows.append((point - spread * rng.random(), end, f, value, output))
        times = sorted(time for row in rows for time in row[:2] if time is not None)
        yield [
            operation(
                index, f, value, None if end is None else output,
                call=times.index(call), return_=None if end is None else times.index(end),
            )
            for index, (call, end, f, value, output) in enumerate(rows)
        ]  # fmt: skip


def ask_queue(rng, state):
    f = rng.choices(("enqueue", "dequeue", "peek"), (5, 5, 1))[0]
    return (f, rng.randrange(4), None) if f == "enqueue" else (f, None, next(iter(state), None))


def ask_set(rng, state):
    f, element = rng.choice(("add", "remove", "contains", "read")), rng.randrange(2)
    if f == "read":
        return f, None, sorted(state)
    is_silent = f != "contains" and rng.random() < 0.8
    return f, element, None if is_silent else (element in state) is (f != "add")


@pytest.mark.parametrize(
    "engine", [RetriedQueue(), pytest.param(ExactCollectionSearch(), marks=needs_native)]
)
def test_verdicts_on_queues_with_resent_items_match_brute_force(engine) -> None:
    answers = Counter(
        assert_right_answer(part, QUEUE, engine.decide(part, QUEUE))
        for part in small_histories(QUEUE, ask_queue, 400)
    )
    assert answers["accepted"] > 100 * BUDGET
    assert answers["refuted"] > 2 * BUDGET


def test_verdicts_on_sets_whose_updates_return_nothing_match_brute_force() -> None:
    model, answers = SilentSet(frozenset({1})), Counter()
    for part in small_histories(model, ask_set, 200):
        answer = SilentElements().decide(part, model)
        answers[type(answer).__name__] += 1
        if isinstance(answer, Accepted | Declined):
            assert_right_answer(part, model, answer)
        else:  # the operations that a search lists only illustrate the violation
            assert not exhaustive(part, model), part
    assert answers["Accepted"] > 100 * BUDGET
    assert answers["Refuted"] > 2 * BUDGET


class SmallBank(shapes.BankModel):
    initial = (3, 1, 0)


def ask_bank(rng, state):
    if rng.random() < 0.4:
        return "read", None, list(state)
    move = [*rng.sample(range(3), 2), rng.randint(1, 2)]
    return "move", move, state[move[0]] >= move[2]


@needs_native
def test_the_guided_search_finds_nearly_all_orders_and_only_valid_ones() -> None:
    model, found, missed = SmallBank(), 0, 0
    for part in small_histories(model, ask_bank, 300):
        problem = prepare(part, model)
        lowered = lower(problem)
        guide = guide_of(problem.table, lowered)
        if guide is None:  # nothing was read
            continue
        search = AdditiveSearch(problem, lowered)
        answer = next(filter(None, search.slices()), None)
        if isinstance(answer, SearchAccepted):
            order = [problem.operations[number].index for number in answer.order]
            assert validate_order(part, model, order) is None, part
            found += 1
            continue
        missed += exhaustive(part, model)
        # An undecided verdict says that the operations before this response have an order.
        assert exhaustive(cut_at(part, problem.operations[search.reached].return_), model), part
    assert found > 100 * BUDGET
    assert missed < found / 5


def cut_at(part: list[Operation], rank: int) -> list[Operation]:
    """The history as it was just before `rank`."""
    return [
        o
        if o.return_ is not None and o.return_ < rank
        else operation(o.index, o.f, o.value, call=o.call, return_=None)
        for o in part
        if o.call < rank
    ]


def test_a_model_that_is_not_additive_gets_no_guide() -> None:
    rows = [("write", 1, None), ("read", None, 1), ("write", 2, None), ("read", None, 2)] * 2
    part = [operation(n, *row, call=2 * n, return_=2 * n + 1) for n, row in enumerate(rows)]
    problem = prepare(part, find_model("register").with_initial(0))
    assert guide_of(problem.table, lower(problem)) is None


def ask_counter(rng, state):
    return ("read", None, state) if rng.random() < 0.4 else ("add", rng.randint(1, 4), None)


@needs_native
def test_the_local_search_for_sums_finds_nearly_all_orders_and_only_valid_ones() -> None:
    model, found, missed = find_model("counter"), 0, 0
    for part in small_histories(model, ask_counter, 200):
        answer = CounterProblem(part, model, 1).repaired()
        if answer is None:
            missed += exhaustive(part, model)
        else:
            assert validate_order(part, model, answer.order) is None, part
            found += 1
    assert found > 100 * BUDGET
    assert missed < found / 20


@needs_native
@pytest.mark.slow
@pytest.mark.parametrize(
    "cell",
    [
        Cell("fifo-queue", 20, 2_000, "distinct", 0, "valid", "retries"),
        Cell("fifo-queue", 300, 3_000, "distinct", 0, "valid", "retries"),
        Cell("fifo-queue", 20, 2_000, "distinct", 0, "anomaly", "retries"),
        Cell("set silent", 10, 10_000, "distinct", 0, "valid", "steady"),
        Cell("set silent", 10, 10_000, "distinct", 0, "altered", "steady"),
        Cell("counter money", 200, 5_000, "distinct", 0.001, "valid", "heavy-tailed"),
        Cell("bank", 20, 3_000, "distinct", 0, "valid", "bursts"),
        Cell("bank plain", 20, 5_000, "distinct", 0, "valid", "bursts"),
    ],
    ids=str,
)
def test_realistic_shapes_are_decided(cell: Cell) -> None:
    budget = Budget(time_limit_s=120)
    verdict = check(shapes.history_of(cell), shapes.model_of(cell), budget=budget, shrink=False)
    assert verdict.kind == ("linearizable" if cell.flaw == "valid" else "not-linearizable")
