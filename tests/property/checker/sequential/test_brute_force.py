"""The checks of sequential consistency and `mdl` agree with brute force on small histories.

`GONG_BUDGET` sets how many histories the large test looks at.
"""

import os
import random
from collections import Counter
from collections.abc import Iterator
from itertools import combinations, pairwise, permutations, product

import pytest

from gong.checker import Linearizable, Model, NotLinearizable, State, VerdictKind, find_model
from gong.checker.budget import Budget, Meter
from gong.checker.explain.findings import (
    Constraint,
    Cycle,
    EdgeKind,
    Finding,
    LongestPrefix,
    Mention,
    NoSource,
    NotInOrder,
    OverwritesNeededValue,
    SuffixRuleBroken,
)
from gong.checker.explain.wording import explanation_of
from gong.checker.formal import check
from gong.checker.linearizability.key_engine import Refuted
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.sequential import Consistency, validate_order
from gong.checker.sequential.decide import EXPLAIN_WORK, search_history
from gong.history import Operation, Outcome
from tests.support.checker.brute_force import is_legal, subsets
from tests.support.checker.brute_force_sequential import (
    has_order,
    is_issued_before,
    keeps_order,
    keeps_suffix_rule,
    precedes,
)
from tests.support.checker.sequential_histories import LETTERS, SHAPES, in_session, random_history
from tests.support.strategies import operation

pytestmark = pytest.mark.medium


def agrees(operations: list[Operation], model: Model, consistency: str) -> VerdictKind:
    verdict = check(operations, model, consistency=consistency)
    if not any(operation.outcome is Outcome.OK for operation in operations):
        assert verdict.kind is VerdictKind.UNDECIDED
        return verdict.kind
    expected = has_order(operations, model, consistency)
    assert (verdict.kind is VerdictKind.LINEARIZABLE) == expected, (consistency, operations)
    match verdict:
        case Linearizable(witness):
            assert (
                validate_order(operations, model, witness.order, Consistency(consistency)) is None
            )
        case NotLinearizable(counterexample):
            assert counterexample.operation in counterexample.operations
            assert counterexample.explanation
        case _:
            pytest.fail("undecided without a limit")
    return verdict.kind


@pytest.mark.parametrize("consistency", ["sequential", "mdl"])
@pytest.mark.parametrize("shape", SHAPES)
def test_order_verdicts_match_brute_force(consistency: str, shape: str) -> None:
    rng = random.Random(f"{consistency} {shape}")
    kinds = dict.fromkeys(VerdictKind, 0)
    for _ in range(60):
        name = rng.choice(list(LETTERS))
        operations = random_history(rng, LETTERS[name], shape)
        kinds[agrees(operations, find_model(name), consistency)] += 1
    assert kinds[VerdictKind.LINEARIZABLE] > 5
    assert kinds[VerdictKind.NOT_LINEARIZABLE] > 5


@pytest.mark.slow
@pytest.mark.parametrize("consistency", ["sequential", "mdl"])
def test_thousands_of_small_random_histories(consistency: str) -> None:
    rng = random.Random(int(os.environ.get("GONG_SEED", "7")))
    budget = int(os.environ.get("GONG_BUDGET", "1500"))
    kinds = dict.fromkeys(VerdictKind, 0)
    for _ in range(budget):
        name, shape = rng.choice(list(LETTERS)), rng.choice(SHAPES)
        operations = random_history(rng, LETTERS[name], shape)
        kinds[agrees(operations, find_model(name), consistency)] += 1
    print(consistency, {kind.value: count for kind, count in kinds.items()})  # noqa: T201
    assert kinds[VerdictKind.LINEARIZABLE] > budget / 8
    assert kinds[VerdictKind.NOT_LINEARIZABLE] > budget / 8


def test_linearizable_implies_sequential_and_mdl_is_linearizable_where_processes_wait() -> None:
    """Real time contains the order of a process that waits for each of its results."""
    rng = random.Random(3)
    linearizable = 0
    for _ in range(80):
        name = rng.choice(list(LETTERS))
        model = find_model(name)
        operations = random_history(rng, LETTERS[name], "processes")
        verdict = check(operations, model).kind
        assert check(operations, model, consistency="mdl").kind is verdict
        if verdict is VerdictKind.LINEARIZABLE:
            linearizable += 1
            assert check(operations, model, consistency="sequential").kind is verdict
    assert linearizable > 15


def why_there_is_none(
    operations: list[Operation], model: Model, order: Consistency
) -> Iterator[Finding]:
    """What each of the searches finds, where there is no order."""
    for engine, work in (("auto", 0), ("auto", EXPLAIN_WORK), ("reference", EXPLAIN_WORK)):
        meter = Meter(Budget())
        answer = search_history(operations, model, order, meter, engine=engine, explain_work=work)
        if isinstance(answer, Refuted):
            assert answer.finding is not None
            yield answer.finding


def hold(found: Finding, operations: list[Operation], model: Model, consistency: str) -> None:
    """Hold what was found to every order of the operations, or of some."""
    match found:
        case SuffixRuleBroken(_, Mention(completed), Mention(failed)):
            assert is_issued_before(failed, completed)
            assert (failed.outcome, completed.outcome) == (Outcome.FAILED, Outcome.OK)
        case NoSource():
            culprit = found.culprit.operation
            before = [o for o in operations if precedes(o, culprit, consistency)]
            assert not has_order([*before, culprit], model, consistency)
        case LongestPrefix():
            following = {one.operation.index for one, _ in found.following}
            others = [o for o in operations if o.index not in following]
            lost = [o for o in others if o.outcome is Outcome.UNKNOWN]
            completed_ones = [o for o in others if o.outcome is Outcome.OK]
            assert found.placed < found.total
            assert any(
                has_order([*placed, *lost], model, consistency)
                for placed in combinations(completed_ones, found.placed)
            )
        case NotInOrder():
            own = [o for o in operations if o.key == found.culprit.operation.key]
            assert set(found.possible) in (
                states_without(found.culprit.operation, operations, model),
                states_without(found.culprit.operation, own, model),
            )
        case Cycle():
            for reason, following_one in pairwise([*found.reasons, found.reasons[0]]):
                assert reason.after.operation == following_one.before.operation
                assert comes_before(reason, operations)
        case OverwritesNeededValue():
            assert found.placed < found.total
        case _:
            pytest.fail(f"nobody says when {found} is true")


def comes_before(reason: Constraint, operations: list[Operation]) -> bool:
    """As far as that is a matter of who issued what, and when."""
    before, after = reason.before.operation, reason.after.operation
    if reason.why is EdgeKind.ISSUED:
        return is_issued_before(before, after)
    if reason.why is not EdgeKind.RETURNED:
        return True
    assert before.return_ is not None
    issued = [o for o in operations if o == after or is_issued_before(o, after)]
    return any(before.return_ < o.call for o in issued)


def states_without(culprit: Operation, operations: list[Operation], model: Model) -> set[State]:
    """What the object of `culprit` can be when that returns, in all orders of what was called before."""
    end = culprit.return_
    assert end is not None
    happened = [o for o in operations if o.outcome is not Outcome.FAILED and o != culprit]
    called = [o for o in happened if o.call < end and not is_issued_before(culprit, o)]
    over = [o for o in called if o.return_ is not None and o.return_ < end]
    states = set()
    for others in subsets([o for o in called if o not in over]):
        chosen = [*over, *others]
        is_whole = keeps_suffix_rule(operations, chosen) and all(
            a in chosen or a.outcome is not Outcome.OK or not is_issued_before(a, b)
            for a in happened
            for b in chosen
        )
        for order in permutations(chosen) if is_whole else ():
            if keeps_order(order, "mdl") and is_legal(order, model):
                state = model.initial
                for one in order:
                    state = (
                        model.step(state, model.action(one)) if one.key == culprit.key else state
                    )
                states.add(state)
    return states


@pytest.mark.slow
def test_the_explanation_of_a_violation_is_true() -> None:
    kinds = Counter[type]()
    for shape, order in product(SHAPES, Consistency):
        rng = random.Random(f"{order} {shape} why")
        for _ in range(60):
            name = rng.choice(list(LETTERS))
            operations, model = random_history(rng, LETTERS[name], shape), find_model(name)
            for found in why_there_is_none(operations, model, order):
                hold(found, operations, model, order.value)
                kinds[type(found)] += 1
    assert set(kinds) == {
        SuffixRuleBroken,
        NoSource,
        LongestPrefix,
        NotInOrder,
        Cycle,
        OverwritesNeededValue,
    }


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_an_operation_is_not_said_to_return_before_itself() -> None:
    """The first of its session was called only after the second had returned."""
    second = in_session(operation(0, "write", 2, call=0, return_=1, key="x"), 0, 2)
    first = in_session(operation(1, "write", 2, call=2, return_=3, key="y"), 0, 1)
    (found, *_) = why_there_is_none([second, first], find_model("register"), Consistency.MDL)
    assert "completed before the start of an operation that session 0 issued before" in str(
        explanation_of(found)
    )
