"""The general search explains why a history is not linearizable."""

import pytest

from gong.checker import Counterexample, Model, NotLinearizable, find_model
from gong.checker.formal import check
from gong.checker.linearizability.search.causes import explain
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.search.wing_gong import SearchStuck
from gong.history import Operation
from tests.support.strategies import operation, timeline

REGISTER = find_model("register").with_initial(0)


ENGINES_HERE = ("reference",) if native_search() is None else ("reference", "native")


def explanation(operations: list[Operation], model: Model = REGISTER) -> Counterexample:
    """What the general search says, whichever engine searched; others have words of their own."""
    said = []
    for engine in ENGINES_HERE:
        verdict = check(operations, model, engine=engine, shrink=False)
        assert isinstance(verdict, NotLinearizable)
        said.append(verdict.counterexample)
    assert said == said[:1] * len(said)
    return said[0]


def test_a_stale_read_is_reported_with_the_write_that_it_missed() -> None:
    found = explanation(
        [
            operation(0, "write", 7, call=0, return_=1, key="x", line=2),
            operation(1, "write", 8, call=2, return_=3, key="x", line=4),
            operation(2, "write", 9, call=4, return_=5, key="x", line=6),
            operation(3, "read", None, 7, call=6, return_=7, key="x", line=8),
            operation(4, "read", None, 9, call=8, return_=9, key="x", line=10),
        ]
    )
    assert found.explanation == (
        'Stale read on key "x": 7 was read after it had been overwritten.\n'
        "  1. write 7 completed (process 0, line 2).\n"
        "  2. Then write 8 started and completed (process 1, line 4).\n"
        "  3. Then a read started and returned 7 (process 3, line 8).\n"
        "When step 3 completed, the value could only be 9. The last operation that could "
        "make the result possible is step 1, and its effect had been undone by the end of step 2."
    )
    assert found.operation == 3
    assert found.operations == (0, 1, 3)
    assert found.key == "x"


def test_a_value_that_was_never_written_is_reported_as_such() -> None:
    found = explanation(timeline(("write", 1, None, 0, 1), ("read", None, 5, 2, 3)))
    assert "the value could only be 1." in found.explanation
    assert "No earlier state allows this result either." in found.explanation
    assert 1 in found.operations


def test_a_value_that_was_written_only_later_is_reported_as_such() -> None:
    found = explanation(timeline(("read", None, 5, 0, 1), ("write", 5, None, 2, 3)))
    assert "No earlier state allows this result either." in found.explanation
    assert found.operations == (0,)


def test_a_stale_read_of_the_initial_value_is_reported_with_its_overwrite() -> None:
    found = explanation(timeline(("write", 1, None, 0, 1), ("read", None, 0, 2, 3)))
    assert "at the start, when the value was 0, but no longer after step 1" in (found.explanation)
    assert found.operations == (0, 1)


def test_a_value_observed_to_be_overwritten_is_reported_with_the_observer() -> None:
    """No completed write ended the 7: the write of 8 is of unknown outcome, but was read."""
    found = explanation(
        timeline(
            ("write", 7, None, 0, 1),
            ("write", 8, None, 2, None),
            ("read", None, 8, 3, 4),
            ("read", None, 7, 5, 6),
        )
    )
    assert "is step 1, and its effect was already gone in step 2" in (found.explanation)
    assert found.operations == (0, 2, 3)


def test_contradictory_results_are_reported_with_the_nearby_operations() -> None:
    """Both writes overlap both reads, and the reads disagree on their order."""
    found = explanation(
        timeline(
            ("write", 1, None, 0, 20),
            ("write", 2, None, 1, 21),
            ("read", None, 1, 2, 3),
            ("read", None, 2, 4, 5),
            ("read", None, 1, 6, 7),
        )
    )
    assert found.operation == 4
    assert "the value could only be 2." in found.explanation
    assert "but the other results rule that out" in found.explanation
    assert set(found.operations) == {0, 1, 2, 3, 4}


@pytest.mark.slow
def test_many_possible_states_are_cut_short() -> None:
    writes = [("write", number, None, number, 100 + number) for number in range(12)]
    found = explanation(timeline(*writes, ("read", None, 77, 50, 60)))
    assert "and 4 more" in found.explanation


def test_a_cas_that_cannot_have_succeeded_is_explained_like_a_read() -> None:
    found = explanation(
        timeline(("write", 1, None, 0, 1), ("cas", [5, 6], True, 2, 3)), find_model("cas-register")
    )
    assert "cas from 5 to 6 completed (process 1, operation 1).\nWhen step 1" in found.explanation


def test_where_not_all_states_are_known_none_is_called_the_only_one() -> None:
    """A search that runs out of time knows some states, or none, and not what led elsewhere."""
    history = timeline(("write", 1, None, 0, 1), ("read", None, 5, 2, 3))
    problem = prepare(history, REGISTER)
    after_write = problem.table.number(1)
    some = explain(problem, SearchStuck(1, [after_write], are_all=False)).counterexample.explanation
    assert some.endswith("When step 1 completed, the value could be 1, for example.")
    none = explain(problem, SearchStuck(1, [], are_all=False)).counterexample.explanation
    assert none.endswith("but step 1 fits into none.")
    unexplored = explain(
        problem, SearchStuck(1, [after_write], is_explored=False)
    ).counterexample.explanation
    assert unexplored.endswith("When step 1 completed, the value could only be 1.")
    late = explain(
        problem, SearchStuck(1, [], is_first=False, are_all=False)
    ).counterexample.explanation
    assert late.startswith(
        "No valid order: no order explains all the results that had arrived when step 1 completed."
    )
