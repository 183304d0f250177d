"""Counterexamples of lists name one element or two, however long the list is."""

import pytest

from gong.checker import NotLinearizable, check, find_model
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Operation
from tests.support.strategies import operation

LIST = find_model("append-list")

WHOLE = list(range(200))


def appended(seen: list[object]) -> list[Operation]:
    """200 elements, one after the other; a read of all halfway and one, of `seen`, at the end."""
    part = [operation(i, "append", i, call=10 * i, return_=10 * i + 1) for i in range(200)]
    part.append(operation(200, "read", None, WHOLE[:100], call=995, return_=996))
    part.append(operation(201, "read", None, seen, call=3000, return_=3001))
    return part


@pytest.mark.parametrize(
    ("seen", "core", "words"),
    [
        (
            [*WHOLE[:50], *WHOLE[51:]],
            (50, 201),
            "Lost write: the append of 50 was acknowledged, but its effect is missing later.",
        ),
        (
            [*WHOLE[:150], 151, 150, *WHOLE[152:]],
            (150, 151, 201),
            (
                "Reordered writes: 150 was appended before 151, but a read returned them in the "
                "opposite order."
            ),
        ),
        (
            [*WHOLE, 7],
            (7, 201),
            "Duplicate write: 7 was appended once, but a read returned it twice.",
        ),
        (
            [*WHOLE[:90], "x", *WHOLE[90:]],
            (201,),
            'Read of a value never written: "x" was found, but it was never appended.',
        ),
    ],
    ids=["lost", "swapped", "twice", "from nowhere"],
)
def test_the_element_is_named_and_the_certificate_holds(
    seen: list[object], core: tuple[int, ...], words: str
) -> None:
    part = appended(seen)
    verdict = check(part, LIST)
    assert isinstance(verdict, NotLinearizable)
    assert verdict.counterexample.explanation.splitlines()[0] == words
    assert tuple(step.operation for step in verdict.counterexample.timeline) == core
    assert verdict.counterexample.core == core
    assert verify(part, certify(part, verdict, model="append-list"), LIST) is None


def test_reads_that_disagree_are_reported_with_the_two_elements() -> None:
    part = [
        operation(0, "append", 1, call=0, return_=10),
        operation(1, "append", 2, call=1, return_=11),
        operation(2, "read", None, [1, 2], call=12, return_=14),
        operation(3, "read", None, [2, 1], call=13, return_=15),
    ]
    verdict = check(part, LIST)
    assert isinstance(verdict, NotLinearizable)
    assert verdict.counterexample.explanation == (
        "Reordered writes: two reads disagree about the order of 2 and 1.\n"
        "  1. A read started and later returned [1, 2] (process 2, operation 2).\n"
        "  2. While step 1 was in flight, a read started and returned [2, 1] (process 3, "
        "operation 3).\n"
        "The result of step 2 lists 2 before 1, and that of step 1 lists 1 before 2. Each was "
        "appended only once."
    )


def test_an_element_appended_too_late_or_seen_earlier_is_reported_as_such() -> None:
    late = [
        operation(0, "read", None, [1], call=0, return_=1),
        operation(1, "append", 1, call=2, return_=3),
    ]
    verdict = check(late, LIST)
    assert isinstance(verdict, NotLinearizable)
    assert "Read from the future: 1 was found before it was appended." in (
        verdict.counterexample.explanation
    )
    gone = [
        operation(0, "append", 1, call=0, return_=None),
        operation(1, "read", None, [1], call=1, return_=2),
        operation(2, "read", None, [], call=3, return_=4),
    ]
    verdict = check(gone, LIST)
    assert isinstance(verdict, NotLinearizable)
    assert verdict.counterexample.explanation == (
        "Stale read: an operation missed the append of 1, which an earlier operation had seen.\n"
        "  1. A read returned a result that contains 1 (process 1, operation 1).\n"
        "  2. Then a read started and returned a result without 1 (process 2, operation 2).\n"
        "The list contained 1 after step 1, and elements are never removed."
    )
