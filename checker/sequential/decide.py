"""Check a history against a consistency model under which objects cannot be checked separately.

Linearizability is local: a history is linearizable if each object's subhistory is. Process order is
not local (Herlihy & Wing 1990, section 3.3, show this for sequential consistency), and neither is
the issue order of sessions. Suppose that one session writes x and then y, and another reads the new
y and then the old x. Each object has a valid order, but the whole history has none. The whole
history must therefore be searched at once.

One direction of locality still holds. Restricting a valid order to one object gives a valid order
of that object's subhistory. A subhistory without a valid order therefore refutes the whole history,
and it is cheaper to search and easier to read. A subhistory with a valid order proves nothing.

The linearizability check, which is fast because it is local, helps in two ways. A history that is
not linearizable does not satisfy `mdl` either. And a linearization that happens to preserve issue
order is already a witness, which is always the case when processes wait for their responses. An
`mdl` order is also a `sequential` order and is easier to find, so it is tried first.
"""

from collections.abc import Callable
from contextlib import nullcontext, suppress
from dataclasses import replace
from functools import partial
from typing import Final

from msgspec import Struct

lazy from gong.checker.budget import Budget, Meter
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.explain.wording import name_issued
lazy from gong.checker.limits import LimitReached, check_limits, limited, watched
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted, with_evidence
lazy from gong.checker.linearizability.search import REFERENCE
lazy from gong.checker.linearizability.search.general import OutOfBudget
lazy from gong.checker.linearizability.search.partition import effort, listed_parts
lazy from gong.checker.linearizability.search.wing_gong import SearchAccepted
lazy from gong.checker.model import Model
lazy from gong.checker.sequential.chains import Chain, chains
lazy from gong.checker.sequential.cycles import explain_answer, first_waiting, with_cycle
lazy from gong.checker.sequential.dead_ends import (
    explain,
    explain_failed_predecessor,
    mention,
    with_diagnosis,
)
lazy from gong.checker.sequential.native import (
    SequentialResult,
    SequentialStopped,
    lower_problem,
    native_orders,
    run,
)
lazy from gong.checker.sequential.problem import (
    Consistency,
    SequentialProblem,
    failed_predecessor,
    prepare,
)
lazy from gong.checker.sequential.search import DeadEnd, SequentialSearch
lazy from gong.checker.sequential.tails import without_unseen_tails
lazy from gong.checker.sequential.witness import validate_order
lazy from gong.checker.support.progress import showing_suspicions
lazy from gong.checker.verdict import (
    Linearizable,
    NotLinearizable,
    Statistics,
    Undecided,
    Verdict,
    Witness,
)
lazy from gong.findings import Kind
lazy from gong.history import Operation, Outcome

ENGINE: Final = "positions"
"""The engine label in the verdict's statistics."""

_LINEARIZE_WORK: Final = 30_000_000
"""The work for the linearizability check if no limit is set. That check may be the harder one."""

_STRICTER_WORK: Final = 10_000_000
"""The most work for a shortcut that looks for a stricter order than the one requested."""

EXPLAIN_WORK: Final = 1_000_000
"""The work for locating a violation once it is known to exist."""

_ALONE_MAX: Final = 5_000_000
"""Objects are first searched separately if objects times operations is at most this number.

Preparing the searches takes a few seconds at this size.
"""


def check(
    operations: list[Operation],
    model: Model,
    order: Consistency,
    meter: Meter,
    *,
    linearize: Callable[[Budget], Verdict],
    engine: str = "auto",
) -> Verdict:
    """Return the verdict of `gong.check` for `sequential` or `mdl`, replaying any witness.

    `engine` is as for `gong.check`. `linearize` checks the same operations for linearizability
    within the budget that it is given.

    Raises:
        LimitReached: there is no time left to start the search or to replay the witness.
    """
    if order is Consistency.MDL:
        at_once = _without_tails(operations, model, meter, engine)
        if at_once is not None:
            return at_once
    in_time = _in_real_time(linearize, order, meter)
    match in_time:
        case Linearizable(witness):
            if validate_order(operations, model, witness.order, order) is None:
                return in_time
        case NotLinearizable() if order is Consistency.MDL:
            return replace(in_time, also={"linearizable": False})
        case _:
            pass
    statistics = replace(in_time.statistics, partitions=1, engines={ENGINE: 1})
    is_in_time = isinstance(in_time, Linearizable)
    match search_history(operations, model, order, meter, is_in_time=is_in_time, engine=engine):
        case Accepted(found):
            meter.share(1)
            wrong = validate_order(operations, model, found, order)
            assert wrong is None, f"the search produced an invalid witness: {wrong}"
            return Linearizable(Witness(tuple(found)), statistics)
        case Refuted(counterexample):
            linear = None if isinstance(in_time, Undecided) else isinstance(in_time, Linearizable)
            also = {"linearizable": linear} if order is Consistency.MDL else {}
            return NotLinearizable(counterexample, statistics, also)
        case OutOfBudget(reason):
            return Undecided(reason, replace(statistics, engines={}), doubt=Kind.NOT_CHECKED)


def _in_real_time(
    linearize: Callable[[Budget], Verdict], order: Consistency, meter: Meter
) -> Verdict:
    """Check linearizability with a part of the budget."""
    is_limited = meter.left_s() is not None
    share = meter.part(2) if is_limited else meter.allowing(_LINEARIZE_WORK, is_excerpt=False)
    # A violation of linearizability is no reason to doubt sequential consistency.
    with nullcontext() if order is Consistency.MDL else showing_suspicions(lambda _: None):
        return linearize(share.as_budget())


def _without_tails(
    operations: list[Operation], model: Model, meter: Meter, engine: str
) -> Verdict | None:
    """Try to find a witness without unobserved session tails (`gong.checker.sequential.tails`).

    Return None if no witness is found quickly, which proves nothing about the whole history.
    """
    with limited(meter):
        rest = without_unseen_tails(operations)
    if len(rest) == len(operations):
        return None
    found = search_history(
        rest, model, Consistency.MDL, _part_of(meter), engine=engine, explain_work=0
    )
    if (
        not isinstance(found, Accepted)
        or validate_order(operations, model, found.order, Consistency.MDL) is not None
    ):
        return None
    crashed = sum(operation.outcome is Outcome.UNKNOWN for operation in operations)
    statistics = Statistics(
        operations=len(operations), crashed=crashed, partitions=1, engines={ENGINE: 1}
    )
    return Linearizable(Witness(tuple(found.order)), statistics)


def search_history(
    operations: list[Operation],
    model: Model,
    order: Consistency,
    meter: Meter,
    *,
    is_in_time: bool = False,
    engine: str = "auto",
    explain_work: int = EXPLAIN_WORK,
) -> Accepted | Refuted | OutOfBudget:
    """Decide whether the operations have a total order that satisfies `order`.

    Args:
        operations: the operations of all objects.
        model: the sequential specification.
        order: the consistency model.
        meter: enforces the time and memory limits.
        is_in_time: whether the history is known to be linearizable.
        engine: "reference" disables the native search.
        explain_work: the work for explaining a violation once it is known to exist.

    Raises:
        OperationError: an operation does not fit the model.
        ModelError: the model broke its contract.
    """
    try:
        with limited(meter):
            issued = chains(operations)
            violation = failed_predecessor(issued)
            if order is Consistency.MDL and violation is not None:
                return explain_failed_predecessor(violation, model)
            parts = sorted(listed_parts(operations, model).values(), key=effort)
            search = _Searcher(issued, model, engine, explain_work)
            is_stricter_likely = (
                is_in_time and order is Consistency.SEQUENTIAL and violation is None
            )
            found = _in_turn(search, parts, order, meter, is_stricter_likely=is_stricter_likely)
    except LimitReached as why:
        return OutOfBudget(f"{why} before the search ended")
    if isinstance(found, Refuted):
        # If time runs out, the verdict stands with the explanation that the search gave.
        with suppress(LimitReached), limited(meter), optional("explain the verdict"):
            return with_diagnosis(found, parts, model, order)
    return found


def _in_turn(
    search: _Searcher,
    parts: list[list[Operation]],
    order: Consistency,
    meter: Meter,
    *,
    is_stricter_likely: bool,
) -> Accepted | Refuted | OutOfBudget:
    """Run the cheaper searches that may decide the history, then search all objects together.

    A cheaper search may use up its share even while it is prepared. Only the last search reports a limit.
    """
    if is_stricter_likely:
        if not search.is_native:  # the native search already tries real-time orders first
            with suppress(LimitReached):
                found = search(parts, Consistency.MDL, _part_of(meter))
                if isinstance(found, Accepted):
                    return found
    elif 1 < len(parts) <= _ALONE_MAX / sum(map(len, parts)):
        for position, part in enumerate(parts):
            meter.share(len(parts) + 1 - position)
            with suppress(LimitReached):
                found = search([part], order, meter)
                if isinstance(found, Refuted):
                    return found
    meter.share(1)
    return search(parts, order, meter)


def _part_of(meter: Meter) -> Meter:
    """Return a meter with part of the remaining time, for trying a stricter order."""
    return meter.part(2).allowing(_STRICTER_WORK)


class _Searcher(Struct, frozen=True):
    """The settings for searching subsets of the objects of one history."""

    issued: list[Chain]
    model: Model
    engine: str
    explain_work: int

    @property
    def is_native(self) -> bool:
        """Whether the native search is available and enabled."""
        return self.engine != REFERENCE and native_orders() is not None

    def __call__(
        self, parts: list[list[Operation]], order: Consistency, meter: Meter
    ) -> Accepted | Refuted | OutOfBudget:
        """Search for an order of the operations in `parts`."""
        with limited(meter):
            problem = prepare(parts, self.issued, self.model, order)
            native = native_orders() if self.is_native else None
            lowered = None if native is None else lower_problem(problem, meter)
            check_limits()
        if native is None or lowered is None:
            return self._by_reference(problem, meter)
        answer = run(native, problem, lowered, meter)
        if isinstance(answer, SequentialStopped):
            if not answer.fronts:
                return OutOfBudget(f"{answer.why} before the search ended")
            return _out_of_budget(problem, answer.why, first_waiting(problem, answer.fronts))
        match answer.status:
            case "found":
                return self._accepted(problem, answer.order)
            case "stuck":
                evidence = partial(self._explained, problem, answer, meter)
                return with_evidence(problem.operations, self.model, evidence)

    def _by_reference(
        self, problem: SequentialProblem, meter: Meter
    ) -> Accepted | Refuted | OutOfBudget:
        search = SequentialSearch(problem)
        with limited(meter):
            found = search.run(meter.exhausted)
        if isinstance(found, SearchAccepted):
            return self._accepted(problem, found.order)
        if isinstance(found, DeadEnd):
            evidence = partial(self._at_dead_end, search, found, meter)
            return with_evidence(problem.operations, self.model, evidence)
        return _out_of_budget(problem, found.why, problem.returns[found.event])

    def _at_dead_end(self, search: SequentialSearch, found: DeadEnd, meter: Meter) -> Refuted:
        if search.has_looked_ahead:
            plain = self._without_looking_ahead(search.problem, meter, self.explain_work)
            search, found = plain or (search, found)
        return explain(search, found)

    def _accepted(self, problem: SequentialProblem, numbers: list[int]) -> Accepted:
        placed = [problem.operations[number].index for number in watched(numbers)]
        if problem.order is Consistency.MDL:
            placed = _with_crashed_observers(placed, self.issued)
        return Accepted(placed)

    def _explained(
        self, problem: SequentialProblem, answer: SequentialResult, meter: Meter
    ) -> Refuted:
        # The native evidence may be short already. Then spend less time on the usual explanation.
        is_short = bool(answer.cycle) or answer.without_source >= 0
        work = self.explain_work // 4 if is_short else self.explain_work
        plain = self._without_looking_ahead(problem, meter, work)
        if plain is None:
            return explain_answer(problem, answer)
        return with_cycle(explain(*plain), problem, answer)

    def _without_looking_ahead(
        self, problem: SequentialProblem, meter: Meter, work: int
    ) -> tuple[SequentialSearch, DeadEnd] | None:
        """Run the reference search without lookahead for at most this much work.

        It gets stuck at a point that is easier to explain. Return None if it does not finish.
        """
        if work <= 0:
            return None
        short = meter.allowing(work)
        plain = SequentialSearch(problem, looks_ahead=False)
        with limited(short):
            found = plain.run(short.exhausted)
        return (plain, found) if isinstance(found, DeadEnd) else None


def _out_of_budget(problem: SequentialProblem, why: str, waiting: int) -> OutOfBudget:
    name = name_issued(mention(problem, waiting))
    return OutOfBudget(f"{why}; every operation that completed before {name} could be ordered")


def _with_crashed_observers(placed: list[int], issued: list[Chain]) -> list[int]:
    """Reinsert the observers with unknown outcome that the suffix rule requires.

    `prepare` omits them. Each is inserted immediately before the next operation of its session, so
    everything that must precede it does. It may return any result, and it changes no state.
    """
    inside = set(placed)
    before: dict[int, list[int]] = {}
    for chain in issued:
        violation: list[int] = []
        for operation in chain.operations if chain.is_session else ():
            if operation.index not in inside:
                violation.append(operation.index)
            elif violation:
                before[operation.index] = violation
                violation = []
    return [one for index in placed for one in (*before.get(index, ()), index)]
