"""The specialized engines report the right rule, operations and explanation."""

import re
from collections.abc import Iterator
from copy import copy
from importlib import import_module

import pytest
from msgspec import structs

from benchmarks.built_in_models.grid_histories import Cell, history_of
from gong.checker import Model, find_model
from gong.checker.budget import Budget, Meter
from gong.checker.errors import UnsupportedError
from gong.checker.limits import LimitReached
from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted, invalid_operation
from gong.checker.linearizability.per_key.one_key import try_engines
from gong.checker.linearizability.plan import key_engines
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.specialized.collections import exact_search as equal_items
from gong.checker.linearizability.specialized.collections.exact_search import ExactCollectionSearch
from gong.checker.linearizability.specialized.collections.fifo_queue import DistinctQueue
from gong.checker.linearizability.specialized.collections.greedy_matching import (
    GreedyDuplicateMatching,
)
from gong.checker.linearizability.specialized.contradiction import first_stuck
from gong.checker.linearizability.specialized.counters import rising_sums
from gong.checker.linearizability.specialized.lowered import ExactProblem
from gong.checker.linearizability.witness import validate_order
from gong.history import Operation
from tests.support.checker.generators import KINDS, histories
from tests.support.strategies import operation, timeline

REGISTER, CAS, KV = (find_model(name) for name in ("register", "cas-register", "kv"))
QUEUE, STACK, PRIORITY = (find_model(name) for name in ("fifo-queue", "stack", "priority-queue"))
SET, MUTEX, COUNTER = (find_model(name) for name in ("set", "mutex", "counter"))
LIST = find_model("append-list")


def judge(part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
    if (declined := invalid_operation(part, model)) is not None:
        return declined
    answer: Accepted | Refuted | Declined = Declined("no engine")
    for engine in key_engines(model):
        answer = engine.decide(part, model)
        if not isinstance(answer, Declined):
            break
    return answer


def refutation(part: list[Operation], model: Model) -> tuple[str, tuple[int, ...], str]:
    answer = judge(part, model)
    assert isinstance(answer, Refuted), answer
    return answer.rule, answer.counterexample.operations, answer.counterexample.explanation


def accepts(part: list[Operation], model: Model) -> bool:
    answer = judge(part, model)
    return isinstance(answer, Accepted) and validate_order(part, model, answer.order) is None


def reason(part: list[Operation], model: Model) -> str:
    return reason_of(judge(part, model))


def reason_of(answer: Accepted | Refuted | Declined) -> str:
    assert isinstance(answer, Declined), answer
    return answer.reason


def test_a_stale_read_is_reported_with_the_overwriting_operation() -> None:
    part = timeline(
        ("write", 7, None, 0, 1),
        ("write", 9, None, 2, 3),
        ("read", None, 7, 4, 5),
    )
    rule, operations, words = refutation(part, REGISTER)
    assert (rule, operations) == ("overlapping zones", (0, 1, 2))
    expected = (
        "Stale read: 7 was read after it had been overwritten.\n"
        "  1. write 7 completed (process 0, operation 0).\n"
        "  2. Then write 9 started and completed (process 1, operation 1).\n"
        "  3. Then a read started and returned 7 (process 2, operation 2).\n"
        "Nothing wrote 7 again."
    )
    assert words == expected


def test_a_stale_read_of_the_initial_value_is_reported_with_its_overwrite() -> None:
    part = timeline(("write", 1, None, 0, 1), ("read", None, 5, 2, 3))
    rule, operations, words = refutation(part, REGISTER.with_initial(5))
    assert (rule, operations) == ("overlapping zones", (0, 1))
    assert "The initial value was 5. Nothing wrote 5 again." in words


def test_a_cas_chain_out_of_order_is_reported_with_its_order() -> None:
    part = timeline(
        ("write", 1, None, 0, 1),
        ("cas", [1, 2], True, 2, 3),
        ("read", None, 1, 4, 5),
    )
    rule, operations, words = refutation(part, CAS)
    assert (rule, operations) == ("chain inversion", (0, 1, 2))
    assert "Step 1 replaced 1. Nothing wrote 1 again." in words


def test_a_value_consumed_by_two_cas_operations_is_reported() -> None:
    part = timeline(
        ("write", 1, None, 0, 1), ("cas", [1, 2], True, 2, 9), ("cas", [1, 3], True, 4, 5)
    )
    rule, operations, words = refutation(part, CAS)
    assert (rule, operations) == ("value used up twice", (0, 1, 2))
    assert words.endswith("Steps 1 and 2 both started from 1, but it was written only once.")


def test_cas_that_need_each_other_are_a_cycle() -> None:
    part = timeline(("cas", [1, 2], True, 0, 9), ("cas", [2, 1], True, 1, 8))
    rule, operations, _ = refutation(part, CAS)
    assert (rule, operations) == ("value cycle", (0, 1))


def test_a_crashed_write_took_effect_when_it_was_read() -> None:
    crashed = ("write", 1, None, 0, None)
    assert accepts(timeline(crashed, ("read", None, None, 1, 2), ("read", None, 1, 3, 4)), REGISTER)
    assert accepts(timeline(crashed, ("read", None, None, 1, 2)), REGISTER)
    part = timeline(crashed, ("read", None, 1, 1, 2), ("read", None, None, 3, 4))
    assert refutation(part, REGISTER)[1] == (0, 1, 2)


def test_a_failed_cas_is_put_where_its_value_was_not() -> None:
    part = timeline(
        ("write", 1, None, 0, 1), ("cas", [1, 2], False, 2, 9), ("write", 3, None, 4, 5)
    )
    assert accepts(part, CAS)
    assert "fits nowhere" in reason(part[:2], CAS)


def test_null_may_be_written_by_many_deletes() -> None:
    part = timeline(
        ("put", 1, None, 0, 1),
        ("delete", None, None, 2, 3),
        ("get", None, None, 4, 5),
        ("put", 2, None, 6, 7),
        ("get", None, None, 8, 11),
    )
    rule, operations, words = refutation(part, KV)
    assert (rule, operations) == ("no room between values", (3, 4))
    assert "these 2 operations contradict each other.\n  1. put 2 " in words
    assert accepts([*part, operation(5, "delete", None, None, call=9, return_=None)], KV)


def test_each_first_append_needs_a_delete_of_its_own() -> None:
    part = timeline(
        ("append", "a;", None, 0, 1),
        ("append", "b;", None, 2, 5),
        ("get", None, "b;", 6, 7),
        ("delete", None, None, 3, 4),
        ("delete", None, None, 8, 9),
    )
    assert accepts(part, KV)
    part[3] = operation(3, "delete", None, None, call=10, return_=11)
    assert refutation(part, KV)[:2] == ("no room between values", (0, 1, 2))


def test_equal_items_are_distinguished_by_the_removals_that_could_take_them() -> None:
    part = timeline(
        ("enqueue", 1, None, 0, 3),
        ("enqueue", 2, None, 1, 2),
        ("enqueue", 1, None, 4, 5),
        ("dequeue", None, 2, 6, 7),
        ("dequeue", None, 1, 8, 9),
        ("dequeue", None, 1, 10, 11),
        ("dequeue", None, None, 12, 13),
    )
    assert accepts(part, QUEUE)
    guess = GreedyDuplicateMatching(DistinctQueue())
    assert isinstance(guess.decide(part, QUEUE), Accepted)
    assert "no order was found" in reason_of(guess.decide(part[:3] + part[4:], QUEUE))


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_equal_items_are_refuted_at_the_first_operation_that_cannot_be_ordered() -> None:
    part = timeline(
        ("push", 1, None, 0, 3),
        ("push", 2, None, 1, 2),
        ("push", 1, None, 4, 5),
        ("pop", None, 1, 6, 7),
        ("pop", None, 2, 8, 9),
        ("pop", None, 2, 10, 11),
        ("pop", None, 1, 12, 13),
    )
    assert accepts([*part[:5], part[6]], STACK)
    rule, operations, words = refutation(part, STACK)
    assert (rule, operations) == ("search", (0, 1, 2, 3, 4, 5))
    assert "returned 2 (process 5, operation 5)" in words


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_a_violation_stands_if_time_runs_out_before_its_onset_is_found(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    part = timeline(
        ("insert", 1, None, 0, 1),
        ("insert", 1, None, 2, 3),
        ("poll", None, 2, 4, 5),
        ("poll", None, 1, 6, 7),
    )
    search = ExactProblem._search

    def only_the_whole(history: ExactProblem, *bounds: int, **others: int) -> object:
        if bounds:
            raise LimitReached
        return search(history, **others)

    assert refutation(part, PRIORITY)[:2] == ("search", (0, 1, 2))
    monkeypatch.setattr(ExactProblem, "_search", only_the_whole)
    assert refutation(part, PRIORITY)[:2] == ("search", (0, 1, 2, 3))


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_a_native_part_of_another_version_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(import_module("gong.checker._native"), "search_collection")
    equal_items._native_search.cache_clear()
    part = timeline(("push", 3, None, 0, 1), ("push", 3, None, 2, 3))
    with pytest.raises(UnsupportedError, match="reinstall gong"):
        ExactCollectionSearch().decide(part, STACK)


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_a_priority_queue_that_began_with_one_of_several_contents_is_left_to_the_search() -> None:
    model = copy(PRIORITY)
    model.initial = frozenset([(1,), (2,)])
    part = timeline(("insert", 3, None, 0, 1), ("insert", 3, None, 2, 3))
    assert "initial contents are not known" in reason_of(
        ExactCollectionSearch().decide(part, model)
    )


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
@pytest.mark.parametrize("found", ["x", True, ["p", 0], 9])
def test_an_item_that_was_never_inserted_needs_no_priority(found: object) -> None:
    inserted = timeline(("insert", 1, None, 0, 9), ("insert", 1, None, 1, 10))
    (taken,) = timeline(("poll", None, found, 20, 21))
    taken = structs.replace(taken, index=2)
    assert isinstance(ExactCollectionSearch().decide(inserted, PRIORITY), Accepted)
    assert isinstance(ExactCollectionSearch().decide([*inserted, taken], PRIORITY), Refuted)


def test_a_read_is_explained_by_a_combination_of_different_amounts(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    part = timeline(
        ("add", 5, None, 0, 9),
        ("add", 2, None, 1, 8),
        ("add", 1, None, 2, 7),
        ("read", None, 3, 3, 4),
        ("read", None, 8, 10, 11),
    )
    assert accepts(part, COUNTER)
    part[3] = operation(3, "read", None, 4, call=3, return_=4)
    if native_search() is not None:
        assert refutation(part, COUNTER)[:2] == ("search", (0, 1, 2, 3))
    with monkeypatch.context() as without_native:
        without_native.setattr(rising_sums, "_native_search", lambda: None)
        assert "no order was found" in reason(part, COUNTER)
    part[3] = operation(3, "read", None, 9, call=3, return_=4)
    assert refutation(part, COUNTER)[:2] == ("too few adds", (0, 1, 2, 3))
    part[3:] = [operation(3, "read", None, 7, call=10, return_=11)]
    rule, operations, words = refutation(part, COUNTER)
    assert (rule, operations) == ("too many adds", (0, 1, 2, 3))
    assert "3 adds had completed, so the counter was at least 8" in words


def test_a_read_of_a_set_may_stand_on_either_side_of_an_element() -> None:
    part = timeline(
        ("read", None, [1], 0, 9),
        ("add", 1, True, 1, 2),
        ("add", 2, True, 3, 4),
        ("remove", 2, True, 5, 6),
    )
    assert accepts(part, SET)


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_strings_are_split_if_no_piece_is_a_prefix_of_another() -> None:
    part = timeline(
        ("append", "a;", None, 0, 1), ("append", "b;", None, 2, 3), ("get", None, "a;b;", 4, 5)
    )
    assert accepts(part, KV)
    swapped = [*part[:2], structs.replace(part[2], output="b;a;")]
    assert refutation(swapped, KV)[0] == "chain inversion"
    doubled = [*part[:2], structs.replace(part[2], output="a;a;b;")]
    rule, operations, words = refutation(doubled, KV)
    assert (rule, operations) == ("appended twice", (2,))
    assert words.endswith('The history does not write "a;" twice.')
    prefix = [*part[:2], operation(3, "append", "a", None, call=6, return_=7)]
    assert "is a prefix of another" in reason(prefix, KV)


def test_a_list_that_misses_an_element_is_reported_with_the_append() -> None:
    part = timeline(("append", 1, None, 0, 1), ("append", 2, None, 2, 3), ("read", None, [1], 4, 5))
    rule, operations, words = refutation(part, LIST)
    assert (rule, operations) == ("element lost", (1, 2))
    assert words == (
        "Lost write: the append of 2 was acknowledged, but its effect is missing later.\n"
        "  1. append 2 completed (process 1, operation 1).\n"
        "  2. Then a read started and returned a result without 2 (process 2, operation 2).\n"
        "The list contained 2 after step 1, and elements are never removed."
    )


def test_items_out_of_order_are_reported_with_both_orders() -> None:
    part = timeline(
        ("enqueue", 1, None, 0, 1),
        ("enqueue", 2, None, 2, 3),
        ("dequeue", None, 2, 4, 5),
        ("dequeue", None, 1, 6, 7),
    )
    rule, operations, words = refutation(part, QUEUE)
    assert (rule, operations) == ("order cycle", (0, 1, 2, 3))
    assert "Item 1 was added before 2, because step 1 completed before step 2 started." in words
    assert words.startswith("Out-of-order delivery: ")


def test_three_items_can_contradict_each_other_where_no_two_do() -> None:
    """Without 2 in front from 4 to 8 all would be well (`checking.md`, PolyLin's second defect)."""
    part = timeline(
        ("enqueue", 2, None, 1, 2),
        ("peek", None, 2, 3, 4),
        ("dequeue", None, 1, 5, 7),
        ("enqueue", 1, None, 6, 9),
        ("dequeue", None, 2, 8, 10),
    )
    assert refutation(part, QUEUE)[0] == "order cycle"


def test_an_empty_result_after_an_insert_is_reported_with_the_present_item() -> None:
    """PolyLin's first defect: the end of time comes after empty answers too."""
    for model, insert, take in ((QUEUE, "enqueue", "dequeue"), (STACK, "push", "pop")):
        part = timeline((insert, 1, None, 1, 2), (take, None, None, 3, 4))
        rule, operations, words = refutation(part, model)
        assert (rule, operations) == ("covered by items", (0, 1))
        assert "item 1 was present from the end of step 1" in words


def test_a_history_that_polylin_accepts_is_refuted() -> None:
    rows = [
        ("push", 2, 1, 2), ("pop", 1, 5, 6), ("push", 4, 3, 8), ("pop", 2, 9, 10),
        ("push", 3, 7, 12), ("push", 1, 4, 13), ("pop", 3, 11, 14),
    ]  # fmt: skip
    part = timeline(
        *((f, v if f == "push" else None, None if f == "push" else v, s, e) for f, v, s, e in rows)
    )
    assert refutation(part, STACK)[0] == "items in each other's way"


def test_a_lower_priority_item_is_reported_with_the_higher_one_that_was_present() -> None:
    part = timeline(("insert", 1, None, 0, 1), ("insert", 2, None, 2, 3), ("poll", None, 1, 4, 5))
    rule, operations, words = refutation(part, PRIORITY)
    assert (rule, operations) == ("covered by greater items", (0, 1, 2))
    assert "item 2 was present from the end of step 1" in words


def test_items_of_the_initial_state_were_inserted_in_its_order() -> None:
    takes = timeline(("dequeue", None, 1, 0, 1), ("dequeue", None, 2, 2, 3))
    assert accepts(takes, QUEUE.with_initial([1, 2]))
    assert refutation(takes, QUEUE.with_initial([2, 1]))[0] == "order cycle"
    assert (
        "because it was in the queue at the start"
        in refutation(takes, QUEUE.with_initial([2, 1]))[2]
    )


def test_a_removal_with_unknown_outcome_may_have_taken_an_unobserved_item() -> None:
    unknown = ("dequeue", None, None, 2, None)
    part = timeline(("enqueue", 1, None, 0, 1), unknown, ("dequeue", None, None, 3, 4))
    assert accepts(part, QUEUE)
    late = timeline(
        ("enqueue", 1, None, 0, 1),
        ("dequeue", None, None, 3, 4),
        ("dequeue", None, None, 5, None),
    )
    assert refutation(late, QUEUE)[0] == "covered by items"


def test_thousands_of_removals_with_unknown_outcome_may_have_to_go_first() -> None:
    count = 1_200
    part = [
        operation(number, "enqueue", number % 3, call=2 * number, return_=2 * number + 1)
        for number in range(count)
    ]
    part += [
        operation(number, "dequeue", call=2 * number, return_=None)
        for number in range(count, 2 * count)
    ]
    part += [
        operation(2 * count, "enqueue", 9, call=4 * count, return_=4 * count + 1),
        operation(2 * count + 1, "dequeue", None, 9, call=4 * count + 2, return_=4 * count + 3),
    ]
    assert accepts(part, QUEUE)


@pytest.mark.slow
def test_a_sum_may_consist_of_thousands_of_different_amounts() -> None:
    amounts = range(2, 2_402, 2)
    part = [
        operation(number, "add", amount, call=number, return_=None)
        for number, amount in enumerate(amounts)
    ]
    part.append(operation(len(part), "read", None, 90_000, call=5_000, return_=5_001))
    assert accepts(part, COUNTER)


def test_two_holders_of_a_lock_are_reported() -> None:
    part = [
        structs.replace(o, session=session)
        for o, session in zip(
            timeline(
                ("acquire", None, None, 0, 1),
                ("acquire", None, None, 2, 3),
                ("release", None, None, 4, 5),
                ("release", None, None, 6, 7),
            ),
            (1, 2, 1, 2),
            strict=True,
        )
    ]
    rule, operations, words = refutation(part, MUTEX)
    assert (rule, operations) == ("overlapping zones", (0, 1, 2, 3))
    assert words.startswith("Lock held twice: two sessions held the lock at once.")
    without = [structs.replace(o, session=None) for o in part]
    assert refutation(without, MUTEX)[2].startswith("Lock held twice: the lock was acquired while")


def test_a_wrong_count_is_reported_with_its_bounds() -> None:
    adds = timeline(("add", 1, None, 0, 1), ("add", 1, None, 2, 9), ("read", None, 0, 3, 4))
    assert refutation(adds, COUNTER)[:2] == ("too many adds", (0, 2))
    more = [*adds[:2], operation(2, "read", None, 3, call=3, return_=4)]
    assert "only 2 adds had started, so the counter was at most 2" in (refutation(more, COUNTER)[2])
    back = [
        structs.replace(adds[1], index=0),
        operation(1, "read", None, 1, call=3, return_=4),
        operation(2, "read", None, 0, call=5, return_=6),
    ]
    assert refutation(back, COUNTER)[:2] == ("count went back", (1, 2))


def test_a_wrong_count_is_reported_with_the_last_read_that_saw_pending_adds() -> None:
    """The second read took one add of two, so the first read, of a lost add, bounds the third."""
    part = timeline(
        ("add", 1, None, 0, None),
        ("read", None, 1, 1, 2),
        ("add", 1, None, 3, 7),
        ("add", 1, None, 4, 8),
        ("read", None, 2, 5, 6),
        ("read", None, 2, 9, 10),
    )
    rule, operations, words = refutation(part, COUNTER)
    assert (rule, operations) == ("count went back", (1, 2, 3, 5))
    assert words.endswith(
        "Between steps 1 and 2, 2 adds started and completed, so the counter was at least 3."
    )


@pytest.mark.parametrize("looks", [[], [3, 4], [9], [0]])
def test_the_onset_of_a_violation_is_found_or_bounded_when_time_runs_out(looks: list[int]) -> None:
    assert first_stuck(10, list(looks), lambda at: at >= 4) == 4

    def only_late(at: int) -> bool:
        if at < 7:
            raise LimitReached
        return True

    assert first_stuck(10, [7], only_late) == 7


def test_a_wrong_sum_is_reported_with_the_highest_read_and_the_later_adds() -> None:
    part = timeline(
        ("add", 5, None, 0, None),
        ("read", None, 5, 1, 2),
        ("add", 1, None, 3, 4),
        ("add", 3, None, 5, 6),
        ("read", None, 6, 7, 8),
    )
    rule, operations, words = refutation(part, COUNTER)
    assert (rule, operations) == ("count went back", (1, 3, 4))
    assert words.endswith("1 add started and completed, so the counter was at least 8.")


@pytest.mark.medium
def test_an_unknown_add_has_no_effect_before_a_read_that_excludes_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Without that, what the first reads saw has far too many explanations that end in nothing later."""
    part = history_of(Cell("counter amounts", 20, 1_000, "distinct", 0.02, "valid"))
    assert accepts(part, COUNTER)
    monkeypatch.setattr(rising_sums, "_native_search", lambda: None)
    assert accepts(part, COUNTER)


@pytest.mark.slow
@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_sums_of_a_long_history_with_unknown_adds_are_explained() -> None:
    """Where a guess turns back again and again, and finds no order."""
    part = history_of(Cell("counter amounts", 20, 10_000, "distinct", 0.02, "valid"))
    assert accepts(part, COUNTER)


def test_sums_too_large_for_the_native_search_are_still_checked() -> None:
    great = 2**62
    part = timeline(
        ("add", great, None, 0, 1), ("add", 1, None, 2, 3), ("read", None, great + 1, 4, 5)
    )
    assert accepts(part, COUNTER)


def test_a_counter_that_goes_down_has_its_bounds_the_other_way_round() -> None:
    part = timeline(("add", -2, None, 0, 1), ("read", None, 0, 2, 3))
    assert "1 add had completed, so the counter was at most -2." in (refutation(part, COUNTER)[2])
    part = timeline(("add", -2, None, 0, 1), ("read", None, -4, 2, 3))
    assert (
        "only 1 add had started, so the counter was at least -2." in (refutation(part, COUNTER)[2])
    )


@pytest.mark.parametrize(
    ("model", "rows", "why"),
    [
        (REGISTER, [*[("write", 1), ("write", 2)] * 2, ("read", 1), ("read", 2)], "1 is written"),
        (COUNTER, [("add", 1), ("add", -2)], "some adds are positive, and some are not"),
        (LIST, [("append", 1), ("read", 1)], "read must return a list, not 1"),
        (MUTEX.with_initial("held"), [("acquire", None)], "initially held"),
        (QUEUE, [("push", 1)], "is not an operation of fifo-queue"),
    ],
    ids=range(5),
)
def test_an_engine_declines_histories_that_it_cannot_check(
    model: Model, rows: list[tuple[str, object]], why: str
) -> None:
    reads = ("read",)
    part = timeline(
        *(
            (f, None if f in reads else v, v if f in reads else None, 2 * i, 2 * i + 1)
            for i, (f, v) in enumerate(rows)
        )
    )
    if model.name == "mutex":
        part = [structs.replace(o, session=1) for o in part]
    assert why in reason(part, model)


def test_no_engine_gets_an_operation_that_the_model_rejects() -> None:
    part = timeline(("append", 1, None, 0, 1), ("read", None, 1, 2, 3))
    assert try_engines(part, LIST, Meter(Budget())) is None


def sentences() -> Iterator[tuple[str, list[Operation], str]]:
    for name, kind in KINDS.items():
        for part in histories(name, 300, seed=9):
            answer = judge(part, kind.model)
            if isinstance(answer, Refuted):
                yield name, part, answer.counterexample.explanation


@pytest.mark.slow
def test_every_precedence_that_a_sentence_states_holds() -> None:
    """The sentences are for people; what they say about time can be checked all the same."""
    count = 0
    for _, part, words in sentences():
        steps = [part[int(index)] for index in re.findall(r"operation (\d+)\)\.\n", words)]
        for earlier, later in re.findall(r"tep (\d+) completed before step (\d+) started", words):
            count += 1
            returned = steps[int(earlier) - 1].return_
            assert returned is not None
            assert returned < steps[int(later) - 1].call, words
    assert count > 50
