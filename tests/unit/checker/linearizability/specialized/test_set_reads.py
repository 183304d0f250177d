"""Sets that are read as a whole: which element is named, and the evidence for it."""

import random
from typing import Any

import pytest

from gong.checker import Linearizable, NotLinearizable, find_model
from gong.checker.formal import check
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Operation
from tests.support.strategies import operation, timeline

SET = find_model("set")


def told(part: list[Operation], initial: object = None) -> tuple[str, tuple[int, ...], str]:
    """The rule, the core and the sentence; the certificate verifies."""
    model = SET.with_initial(initial)
    verdict = check(part, model)
    assert isinstance(verdict, NotLinearizable)
    assert verdict.statistics.engines == {"set": 1}
    certificate = certify(part, verdict, model="set", initial=initial)
    assert verify(part, certificate, model) is None
    found = verdict.counterexample
    return found.rule, found.core, found.explanation


def load(count: int, *, lost: float, reads: int, missing: int | None = None) -> list[Operation]:
    """Jepsen's set test: five clients add elements, some answers are lost, and all is read."""
    rng = random.Random(count)
    there: set[int] = set()
    part: list[Operation] = []
    for element in range(count):
        call = 10 * element
        if element % (count // reads) == 0:
            seen = sorted(there, key=str)
            part.append(operation(len(part), "read", None, seen, call=call, return_=call + 1))
        is_lost = element != missing and rng.random() < lost
        if not is_lost or rng.random() < 0.5:
            there.add(element)
        end = None if is_lost else call + 2 + 10 * rng.randrange(5)
        part.append(
            operation(len(part), "add", element, True, call=call + 3, return_=end and end + 2)
        )
    there.discard(-1 if missing is None else missing)
    last = 10 * count + 100
    part.append(operation(len(part), "read", None, sorted(there), call=last, return_=last + 1))
    return part


def test_the_element_that_was_lost_is_named_among_a_thousand() -> None:
    part = load(1000, lost=0.02, reads=1, missing=500)
    rule, core, words = told(part)
    assert rule == "element lost"
    assert len(core) == 2
    assert words == (
        "Lost write: the add of 500 was acknowledged, but its effect is missing later.\n"
        "  1. add 500 completed (process 501, operation 501).\n"
        "  2. Then a read started and returned a result without 500 (process 1001, operation "
        "1001).\n"
        "After step 1, element 500 was present, and nothing removed it between step 1 and step 2."
    )


def test_a_history_with_only_correct_reads_is_linearizable() -> None:
    verdict = check(load(1000, lost=0.02, reads=1), SET)
    assert isinstance(verdict, Linearizable)
    assert verdict.statistics.engines == {"set": 1}


def test_an_element_that_reappears_is_reported_with_its_removal() -> None:
    part = timeline(
        ("add", 7, True, 0, 1),
        ("add", 8, True, 2, 3),
        ("remove", 7, True, 4, 5),
        ("read", None, [7, 8], 6, 7),
    )
    rule, core, words = told(part)
    assert (rule, core) == ("element back", (0, 2, 3))
    assert words == (
        "Lost write: the remove of 7 was acknowledged, but its effect is missing later.\n"
        "  1. remove 7 completed (process 2, operation 2).\n"
        "  2. Then a read started and returned a result that contains 7 (process 3, operation 3).\n"
        "After step 1, element 7 was absent, and nothing added it between step 1 and step 2."
    )


@pytest.mark.parametrize(
    ("initial", "seen", "expected"),
    [
        ([], [1, 3], "Read of a value never written: 3 was found, but it was never added."),
        (
            [5],
            [1],
            "No valid order: the result of step 1 contradicts the other operations on element 5.",
        ),
        ([], [1, 1], "Duplicate write: a read returned 1 more than once."),
    ],
    ids=["nobody added it", "nobody removed it", "twice"],
)
def test_a_read_that_no_operation_can_explain_is_reported(
    initial: list[int], seen: list[int], expected: str
) -> None:
    part = timeline(("add", 1, True, 0, 1), ("read", None, seen, 2, 3))
    _, core, words = told(part, initial)
    assert 1 in core
    assert words.startswith(expected)


def test_an_observed_element_stays_present_although_its_add_has_an_unknown_outcome() -> None:
    part = timeline(
        ("add", 1, None, 0, None),
        ("read", None, [1], 1, 2),
        ("read", None, [], 3, 4),
    )
    _, core, words = told(part)
    assert core == (0, 1, 2)
    assert words == (
        "Stale read: an operation missed the add of 1, which an earlier operation had seen.\n"
        "  1. A read returned a result that contains 1 (process 1, operation 1).\n"
        "  2. Then a read started and returned a result without 1 (process 2, operation 2).\n"
        "After step 1, element 1 was present, and nothing removed it between step 1 and step 2."
    )


def test_elements_of_every_kind_are_told_apart() -> None:
    """As JSON has them: true is not 1, and 1.0 is. What is not a number is equal to itself."""
    values: list[object] = [1, True, 2.0, [1], {"a": None}, None, float("nan"), "1"]
    part = [
        operation(i, "add", v, True, call=2 * i, return_=2 * i + 1) for i, v in enumerate(values)
    ]
    seen = [1.0, True, 2, [1], {"a": None}, None, float("nan"), "1"]
    read = operation(8, "read", None, seen, call=20, return_=21)
    assert isinstance(check([*part, read], SET), Linearizable)
    _, core, words = told(
        [*part, operation(8, "read", None, seen[:1] + seen[2:], call=20, return_=21)]
    )
    assert core == (1, 8)
    assert words.startswith("Lost write: the add of true was acknowledged")


def test_a_read_may_last_while_an_element_comes_and_goes_and_another_read_saw_it() -> None:
    """It took place before 1 came or after it had gone; 2 says which."""
    part = timeline(
        ("read", None, [2], 0, 20),
        ("add", 1, True, 1, 2),
        ("read", None, [1], 3, 4),
        ("remove", 1, True, 5, 6),
        ("add", 2, True, 7, 8),
    )
    verdict = check(part, SET)
    assert isinstance(verdict, Linearizable)
    assert verdict.statistics.engines == {"set": 1}
    assert list(verdict.witness.order) == [1, 2, 3, 4, 0]


def test_reads_that_disagree_on_the_order_of_two_adds_are_reported_with_both_elements() -> None:
    """Nothing is wrong with any one element."""
    part = timeline(
        ("add", 1, True, 0, 10),
        ("add", 2, True, 1, 11),
        ("read", None, [1], 2, 12),
        ("read", None, [2], 3, 13),
        ("add", 3, True, 14, 15),
    )
    rule, core, words = told(part)
    assert (rule, core) == ("precedence cycle", (0, 1, 2, 3))
    assert "a result with 1 but without 2" in words
    assert "a result with 2 but without 1" in words


@pytest.mark.slow
def test_hundreds_of_reads_that_linearize_in_reverse_order_are_accepted() -> None:
    """Whoever asked last saw least. Another element comes and goes twice, so that an order has to be tried."""
    count = 600
    added = [2 * count - place for place in range(count)]
    part = [
        operation(place, "add", element, True, call=place, return_=10 * count + place)
        for place, element in enumerate(added)
    ]
    for place in range(count):
        seen = sorted(added[: count - place])
        part.append(
            operation(
                count + place, "read", None, seen, call=count + place, return_=4 * count + place
            )
        )
    rows: list[tuple[str, Any, Any]] = [("add", 0, True), ("remove", 0, True)] * 2
    for place, (f, value, output) in enumerate(rows):
        call = 20 * count + 2 * place + 1
        part.append(operation(len(part), f, value, output, call=call, return_=call + 1))
    seen = [0, *sorted(added)]
    part.append(operation(len(part), "read", None, seen, call=20 * count, return_=20 * count + 20))
    verdict = check(part, SET)
    assert isinstance(verdict, Linearizable)
    assert verdict.statistics.engines == {"set": 1}
