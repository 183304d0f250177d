"""The native search for orders: histories at which a wrong reduction would show, and its limits.

That all of it together agrees with the reference is in `tests/property/checker/sequential/test_native.py`.
"""

import random
import sys
import time
from collections.abc import Sequence

import pytest
from msgspec import structs

from gong.checker import (
    Budget,
    Linearizable,
    Model,
    NotLinearizable,
    Undecided,
    VerdictKind,
    find_model,
    peak_resident_mb,
)
from gong.checker.budget import Meter
from gong.checker.formal import check
from gong.checker.linearizability.key_engine import Accepted, Refuted
from gong.checker.sequential import Consistency, validate_order
from gong.checker.sequential.decide import search_history
from gong.checker.sequential.native import native_orders
from gong.history import Operation, load
from tests.support.checker.memory import output_in_new_process
from tests.support.checker.session_histories import (
    ask_register,
    lagging_history,
    pipelined_history,
    with_another_read,
)
from tests.support.paths import TESTS
from tests.support.strategies import operation
from tests.support.time_limits import PLENTY, SLACK_S

pytestmark = pytest.mark.skipif(native_orders() is None, reason="no native engine in this build")

REGISTER = find_model("register")
CAS = find_model("cas-register")
KV = find_model("kv")

SIXTY = TESTS / "data/histories/bad/register-sixty-writers.operations.jsonl"


def processes(*issued: Sequence[tuple[str, str, object]]) -> list[Operation]:
    """What each process did, one after the other: (f, key, value); all at the same time."""
    rows = [(process, *one) for process, ones in enumerate(issued) for one in ones]
    found = []
    for index, (process, f, key, value) in enumerate(rows):
        output = None if f == "write" else value
        argument = value if f == "write" else None
        if f == "cas":
            argument, output = value, True
        found.append(
            operation(
                index,
                f,
                argument,
                output,
                call=2 * index,
                return_=2 * index + 1,
                key=key,
                process=process,
            )
        )
    return found


def decided(operations: list[Operation], model: Model = REGISTER) -> bool:
    """Whether it is sequential, for both searches."""
    verdicts = []
    for engine in ("auto", "reference"):
        found = search_history(
            operations, model, Consistency.SEQUENTIAL, Meter(Budget()), engine=engine
        )
        if isinstance(found, Accepted):
            assert validate_order(operations, model, found.order, Consistency.SEQUENTIAL) is None
        verdicts.append(isinstance(found, Accepted))
    assert verdicts[0] == verdicts[1]
    return verdicts[0]


def test_a_write_that_could_be_hidden_is_deferred_if_a_later_read_needs_it() -> None:
    """The write of 1 may hide behind that of 2 when it comes, but then nobody reads 1."""
    assert decided(
        processes(
            [("write", "x", 1), ("read", "y", None), ("write", "y", 1)],
            [("write", "x", 2), ("read", "x", 2), ("read", "x", 1)],
        )
    )
    assert not decided(
        processes(
            [("write", "x", 1), ("read", "y", None), ("write", "y", 1)],
            [("read", "y", 1), ("write", "x", 2), ("read", "x", 2), ("read", "x", 1)],
        )
    )


def test_a_write_of_the_present_value_may_still_be_needed_later() -> None:
    """The second write of 1 changes nothing at first, and must come after the write of 2."""
    assert decided(
        processes(
            [("write", "x", 1), ("read", "x", 1), ("read", "x", 2), ("read", "x", 1)],
            [("write", "x", 1)],
            [("write", "x", 2)],
        )
    )


def test_overwritten_writes_cannot_be_observed_in_opposite_orders() -> None:
    """Two that see the writes of two others in opposite orders, before both are overwritten."""
    opposite = processes(
        [("write", "x", 1)],
        [("write", "x", 2)],
        [("read", "x", 1), ("read", "x", 2), ("write", "x", 3)],
        [("read", "x", 2), ("read", "x", 1), ("write", "x", 3)],
    )
    assert not decided(opposite)


def test_equal_issuers_are_distinguished_by_their_remaining_operations() -> None:
    alike = [("write", "x", 1), ("read", "y", 0), ("write", "x", 2)]
    assert decided(processes(alike, alike, alike, [("write", "y", 0), ("read", "x", 2)]))
    assert not decided(processes(alike, alike, [("read", "x", 2), ("write", "y", 0)]))


def test_a_cas_of_unknown_outcome_is_possible_where_nothing_else_is() -> None:
    """Required by the suffix rule, and the value that it would have to find never was."""
    lost = operation(0, "cas", [2, 3], call=0, return_=None, process=0)
    read = operation(1, "read", None, None, call=1, return_=2, process=0)
    session = [structs.replace(o, session=1, seq=o.index) for o in (lost, read)]
    found = search_history(session, CAS, Consistency.MDL, Meter(Budget()))
    assert isinstance(found, Accepted)
    assert found.order == [0, 1]


def test_a_cycle_of_distinct_values_is_refuted_with_the_cycle() -> None:
    operations = processes(
        [("write", "x", 1), ("read", "y", None)],
        [("write", "y", 1), ("read", "x", None)],
    )
    found = search_history(operations, REGISTER, Consistency.SEQUENTIAL, Meter(Budget()))
    assert isinstance(found, Refuted)
    words = found.counterexample.explanation
    assert words.startswith("Ordering cycle: ")
    assert "must come before step 2, because process 0 issued them in that order." in words
    assert found.counterexample.operations == (0, 1, 2, 3)
    quick = search_history(
        operations, REGISTER, Consistency.SEQUENTIAL, Meter(Budget()), explain_work=0
    )
    assert isinstance(quick, Refuted)
    assert quick.counterexample.explanation == words


@pytest.mark.slow
def test_sixty_writers_are_checked_quickly() -> None:
    verdict = check(load(SIXTY), REGISTER, consistency="sequential", budget=PLENTY)
    assert isinstance(verdict, NotLinearizable)


@pytest.mark.medium
@pytest.mark.parametrize("values", [2, 3, 0])
def test_twenty_sessions_and_few_values_are_decided(values: int) -> None:
    rng = random.Random(values)
    sequential = lagging_history(
        rng, REGISTER, ask_register(values), operations=300, sessions=20, keys=6
    )
    pipelined = pipelined_history(
        rng, REGISTER, ask_register(values), operations=300, sessions=20, keys=6
    )
    for operations, consistency in ((sequential, "sequential"), (pipelined, "mdl")):
        verdict = check(
            operations, REGISTER, consistency=consistency, budget=Budget(time_limit_s=20)
        )
        assert isinstance(verdict, Linearizable)


@pytest.mark.slow
def test_a_late_change_in_a_long_history_is_refuted() -> None:
    rng = random.Random(4)
    operations = lagging_history(
        rng, REGISTER, ask_register(0), operations=1000, sessions=20, keys=6
    )
    changed = with_another_read(rng, operations)
    verdict = check(changed, REGISTER, consistency="sequential", budget=Budget(time_limit_s=20))
    assert verdict.kind is VerdictKind.NOT_LINEARIZABLE


def appends(count: int) -> list[Operation]:
    """Appends that nobody can order so that the last read is right; far too many to try."""
    letters = "abcdefghijklmnopqrstuvwxyz"
    found = [
        operation(i, "append", letters[i % 26], call=2 * i, return_=2 * i + 1, process=i)
        for i in range(count)
    ]
    found.append(operation(count, "read", None, "aa", call=9000, return_=9001, process=count))
    return found


@pytest.mark.slow
def test_the_time_limit_is_honoured() -> None:
    started = time.process_time()
    verdict = check(appends(26), KV, consistency="sequential", budget=Budget(time_limit_s=0.5))
    assert isinstance(verdict, Undecided)
    assert time.process_time() - started < 0.5 + SLACK_S


def print_peak_over_limit() -> None:
    limit = peak_resident_mb() + 60
    verdict = check(
        appends(26),
        KV,
        consistency="sequential",
        budget=Budget(time_limit_s=60, memory_limit_mb=limit),
    )
    assert isinstance(verdict, Undecided)
    assert "memory limit" in verdict.reason
    sys.stdout.write(f"{peak_resident_mb() / limit}\n")


@pytest.mark.slow
def test_the_memory_limit_is_honoured() -> None:
    assert float(output_in_new_process(print_peak_over_limit)) < 1.1
