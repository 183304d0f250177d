"""Decide a history under declared facts, or use the facts that it carries as hints."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

lazy from gong.checker.assumptions import Assumptions
lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import OperationError, StepError
lazy from gong.checker.explain.hard_keys import Suspicion
lazy from gong.checker.limits import LimitReached, watched
lazy from gong.checker.linearizability.facts.objects import FactCheck
lazy from gong.checker.linearizability.search.prepare import validate_against_model
lazy from gong.checker.linearizability.witness import replay
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.verdict import Linearizable, NotLinearizable, Undecided, Verdict, Witness
lazy from gong.checker.verifier.facts import TooLarge, flaw_under_facts, has_order_under_facts
lazy from gong.findings import Kind
lazy from gong.history import History, Operation
lazy from gong.history.formats.extra_fields import odd_stamp

_TURN: Final = 40
"""The work for each operation in the first turn. With stamps, it decides most of `benchmarks/custom_models/facts.py`."""

_WITH_STAMPS: Final = 0.25
"""The share of the other engines if stamps are trusted. They do not use them, and so rarely finish first."""

_CONFIRMING: Final = 2_000
"""The configurations that the verifier may try beyond the work of the search itself."""


def reject_missing_facts(
    operations: Sequence[Operation], facts: Assumptions, *, history: History
) -> None:
    """Refuse a declaration that could have no effect on this history.

    Raises:
        OperationError: the history lacks the stamps or the times.
    """
    if facts.trust_stamps and all(o.stamp is None for o in watched(operations)):
        odd = odd_stamp(history)
        raise OperationError(
            "--trust-stamps: no response has a stamp; expected a field such as "
            '"stamp": [0, 17], with the shard and the number' + (f", but {odd}" if odd else "")
        )
    if facts.effect_within_s is None:
        return
    if not history.has_times:
        raise OperationError("--effect-within: the history has no times, only an order of events")
    if any(isinstance(o.call_time, float) for o in watched(operations)):
        raise OperationError(
            "--effect-within: the times are not whole nanoseconds; name their unit in the file, "
            "as in call_s and return_s"
        )


def under_facts[ViolationT](
    operations: Sequence[Operation],
    model: Model,
    facts: Assumptions,
    meter: Meter,
    check_plainly: Callable[[Meter], Linearizable | Undecided | ViolationT],
) -> Verdict | ViolationT:
    """Return the verdict under declared facts.

    `check_plainly` checks the history without them, and takes turns with this search. Its engines decide
    many histories that are too hard for a general search. Its violation needs no assumption, and its order
    counts if it respects the facts. It cannot be continued, so each turn is twice as long as the last.
    """
    validate_against_model(operations, model)
    check, turn, is_plain_open = FactCheck(operations, model, facts), _TURN, True
    try:
        began = meter.spent
        while (is_valid := check.advance(turn)) is None:
            if is_plain_open:
                work = (meter.spent - began) * (_WITH_STAMPS if facts.trust_stamps else 1)
                plain = check_plainly(meter.allowing(work, is_excerpt=False))
                if isinstance(plain, Linearizable):
                    if flaw_under_facts(operations, model, facts, plain.witness.order) is None:
                        return replace(plain, assumptions=facts)
                    is_plain_open = False
                elif not isinstance(plain, Undecided):
                    return plain
            began, turn = meter.spent, 2 * turn
    except LimitReached as why:
        reason = f"{why} before the search ended"
        return Undecided(
            reason,
            check.statistics,
            hard_keys=check.hard_keys(),
            assumptions=facts,
            doubt=Kind.NOT_CHECKED,
        )
    if is_valid:
        order = _replayed(check, operations, model)
        return Linearizable(Witness(order), check.statistics, assumptions=facts)
    return _violation(check, operations, model)


def _replayed(check: FactCheck, operations: Sequence[Operation], model: Model) -> tuple[int, ...]:
    order = check.order()
    replay(operations, model, order)
    return order


def _violation(check: FactCheck, operations: Sequence[Operation], model: Model) -> Verdict:
    """Explain the violation. For a user's model, the independent verifier checks it too."""
    found, facts = check.counterexample(is_declared=True), check.needed
    verdict = NotLinearizable(found, check.statistics, assumptions=facts)
    if is_built_in(model):
        return verdict
    culprit = next(o for o in operations if o.index == found.operation)
    try:
        if not has_order_under_facts(operations, model, facts, culprit, check.work + _CONFIRMING):
            return replace(verdict, is_confirmed=True)
    except TooLarge, LimitReached, StepError:
        return replace(verdict, is_confirmed=False)
    reason = (
        "the search reported a violation, but gong's independent verifier found a valid order. "
        "Check that `step` depends only on the state and the action. If so, this is a bug in gong"
    )
    return Undecided(reason, check.statistics, assumptions=facts, doubt=Kind.UNCONFIRMED_VIOLATION)


def guided(
    operations: Sequence[Operation], model: Model, facts: Assumptions
) -> Linearizable | Suspicion | None:
    """Search for one turn with facts that are not declared, and that therefore cannot convict.

    Return the verdict if there is an order, or the violation that a declaration would prove.

    Raises:
        LimitReached: see `gong.checker.limits`.
    """
    try:
        validate_against_model(operations, model)
    except OperationError:
        return None  # the plain search reports it, unless it finds a violation on another key first
    check = FactCheck(operations, model, facts)
    is_valid = check.advance(_TURN)
    if is_valid is None:
        return None
    if is_valid:
        return Linearizable(Witness(_replayed(check, operations, model)), check.statistics)
    found, needed = check.counterexample(is_declared=False), check.needed
    assert found.details is not None
    return Suspicion(
        operation=found.operation,
        operations=found.operations,
        details=found.details,
        assumption=f"{needed}. To declare that, pass {' '.join(needed.flags)}",
        declarations="",
        obstacle=None,
    )


def helpful_facts(operations: Sequence[Operation], declared: Assumptions) -> tuple[str, ...]:
    """Return a sentence for each fact that is not declared, and that would shorten the search."""
    advice = []
    if not declared.trust_stamps:
        advice.append(
            "If the stamps give the server's order of execution, declare that with --trust-stamps."
            if any(o.stamp is not None for o in operations)
            else "If the server returns a revision or a log index, record it as the `stamp` of "
            "each response, and declare that with --trust-stamps."
        )
    if declared.effect_within_s is None and any(o.return_ is None for o in operations):
        advice.append(
            "If a request cannot take effect later than some time after its call, declare that "
            "with --effect-within SECONDS."
        )
    return tuple(advice)
