"""Question the verdict of a user's model before it is reported.

gong's tests cover the built-in models, but a user's model may meet an assumption of the engines that no
test has tried, or make a false declaration. The independent verifier therefore checks each violation.
"""

import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from time import perf_counter
from typing import Final

from msgspec import structs

lazy from gong.checker.budget import Meter
lazy from gong.checker.errors import ModelError
lazy from gong.checker.explain.hard_keys import Suspicion, hard_key
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.linearizability.shrink.cut_down import cut_down_within
lazy from gong.checker.model import Model, defines, on_object_of
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.models.locality import has_source
lazy from gong.checker.support.shrink_steps import Rule
lazy from gong.checker.support.user_code import place_of_definition
lazy from gong.checker.verdict import Counterexample, NotLinearizable, Undecided
lazy from gong.checker.verifier.brute_force import has_order
lazy from gong.checker.verifier.certificate import CoreEvidence
lazy from gong.checker.verifier.conditions import RemainingHistory
lazy from gong.checker.verifier.verify import CONFIGURATIONS_MAX, Flaw, flaw_of_core
lazy from gong.findings import Kind
lazy from gong.history import Operation, Outcome

STRICT_PROOFS: Final = "GONG_STRICT_PROOFS"
"""gong's tests and benchmarks set this variable. Their models are right, so a rejected proof is a bug."""

_CORE_WORK: Final = 1_000_000
"""The work for verifying a core. One of a dozen operations takes about a thousandth of it."""

_PER_CORE_OPERATION: Final = 500
"""The further work for each operation of a core, which is long if it has not been shrunk yet."""

_PER_SEARCH: Final = 2
"""The further work for each unit that the check has spent. A core that was hard to refute is as hard to verify."""

_TRACED_WORK: Final = 20_000_000
"""The same for a proof from a trace, which is worth nothing without the verifier."""

_WHOLE_WORK: Final = 250_000
"""The work for trying all orders of a whole object, which finishes only if few operations overlap."""

_LIMIT_SHARE: Final = 0.05
"""If a check has used up its time limit, each verification still gets this share of that limit."""

_DECLARATIONS: Final = ("is_observer", "only_in", "not_in", "overwrites", "grows", "may_become")

_PER_OPERATION: Final = 50
"""The further work for each operation of the history, to find an object."""


def confirmed(
    verdict: NotLinearizable,
    unshrunk: Counterexample | None,
    operations: Sequence[Operation],
    model: Model,
    meter: Meter,
) -> NotLinearizable | Undecided:
    """Return the verdict with `is_confirmed` set, or undecided if the verifier rejects it.

    A proof that rests on a trace of `step` is also undecided if the verifier reaches a limit.

    The steps to a core rest on the model's declarations. The verifier therefore also searches the whole
    object with nothing but `step`, unless the core has settled the question without declarations.
    `unshrunk` is the engine's own counterexample.
    """
    started = perf_counter()
    is_class = class_model(model) is not None
    is_traced = _is_traced(unshrunk) or _is_traced(verdict.counterexample)
    is_traced |= unshrunk is not None and (is_class or has_source(model)) and _is_local(unshrunk)
    if is_traced and not verdict.counterexample.core:  # the verifier needs a core
        verdict = cut_down_within(_with_grace(meter), operations, verdict, model)
    found = verdict.counterexample
    declared = [name for name in _DECLARATIONS if defines(model, name)]
    is_proved, flaw = False, None
    most = (_TRACED_WORK if is_traced else _CORE_WORK) + _PER_OPERATION * len(operations)
    most += _PER_CORE_OPERATION * len(found.core) + _PER_SEARCH * meter.spent
    if found.core:
        is_proved, flaw = _within(most, meter, lambda: _verify_core(found, operations, model)) or (
            False,
            None,
        )
    # A class cannot declare anything false: a marked method that changes the object ends any search.
    if not is_proved or (declared and not is_class):
        is_valid = _within(_WHOLE_WORK, meter, lambda: _has_order(found, operations, model))
        if is_valid:
            flaw = Flaw("it found a valid order")
        if os.environ.get(STRICT_PROOFS):
            assert flaw is None, f"the verifier rejected a proof: {flaw.reason}"
        if flaw is not None and is_valid is False and unshrunk is not None:
            verdict = replace(verdict, counterexample=unshrunk)  # only the shrinking was wrong
        elif is_traced and flaw is None and is_valid is None and not is_proved:
            verdict = replace(verdict, counterexample=unshrunk or found)
            return _as_suspicion(verdict, operations, model, meter.rest().exhausted())
        elif flaw is not None:
            reason = _refutation(flaw, model, declared)
            return Undecided(reason, verdict.statistics, doubt=Kind.UNCONFIRMED_VIOLATION)
        is_proved = is_proved or is_valid is False
    shrinking_s = verdict.shrinking_s + perf_counter() - started
    return replace(verdict, is_confirmed=is_proved, shrinking_s=shrinking_s)


def _is_traced(found: Counterexample | None) -> bool:
    steps = () if found is None else (*found.steps, *found.window)
    return any(step.rule in (Rule.PART, Rule.ENTRIES) for step in steps)


def _is_local(found: Counterexample) -> bool:
    """Whether a proof rests on what `gong.checker.models.locality` has found in the source."""
    return bool(found.window) or any(step.rule is Rule.VERSIONS for step in found.steps)


def _is_watched(found: Counterexample) -> bool:
    return any(step.rule is Rule.ENTRIES for step in found.steps)


def _as_suspicion(
    verdict: NotLinearizable, operations: Sequence[Operation], model: Model, limit: str | None
) -> Undecided:
    """Report an unconfirmed proof from a trace, and the check's limit if it has reached one."""
    found, model = verdict.counterexample, model.reading(operations)
    part = _object_of(found, operations, model)
    part = [o for o in part if o.outcome is not Outcome.FAILED]
    details = found.details
    assert details is not None
    code = "`step`" if class_model(model) is None else "the methods"
    headline = f"Suspected violation: {details.headline[0].lower()}{details.headline[1:]}"
    suspicion = Suspicion(
        operation=found.operation,
        operations=found.operations,
        details=replace(details, headline=headline, reason=""),
        assumption=f"that its trace of {code} is exact",
        declarations="",
        obstacle=None,
    )
    hard = replace(hard_key(part, found.operation, is_ordered_before=False), suspicion=suspicion)
    source = "by watching the methods" if _is_watched(found) else f"in the source of {code}"
    reason = f"gong found a proof {source}, but its verifier could not confirm it"
    reason += f" before {limit}" if limit else ""
    # The check has stopped at this key, so nothing is known about the others.
    statistics = replace(verdict.statistics, partitions=1)
    return Undecided(reason, statistics, hard_keys=(hard,), doubt=Kind.UNCONFIRMED_VIOLATION)


def _with_grace(meter: Meter) -> Meter:
    """Return a meter for the rest of the check's time, but at least for `_LIMIT_SHARE` of its limit."""
    limits, rest = meter.budget, meter.rest()
    least_s = _LIMIT_SHARE * (limits.time_limit_s or 0)
    if (left_s := rest.left_s()) is None or left_s >= least_s:
        return rest
    return Meter(structs.replace(limits, time_limit_s=least_s))


def _within[T](most: int, meter: Meter, work: Callable[[], T]) -> T | None:
    """Return the result of `work`, or None if it reaches a limit or a state in which the model fails."""
    with suppress(LimitReached, ModelError), limited(_with_grace(meter).allowing(most)):
        return work()
    return None


def _verify_core(
    found: Counterexample, operations: Sequence[Operation], model: Model
) -> tuple[bool, Flaw | None]:
    """Return whether the core proves the violation, and its flaw if it certainly does not."""
    core = CoreEvidence(
        operations=found.core, steps=found.steps, is_minimal=found.is_minimal, found_by=found.rule,
        found=found.operations, explanation=found.explanation,
    )  # fmt: skip
    model = model.reading(operations)
    flaw = flaw_of_core(_object_of(found, operations, model), model, core, CONFIGURATIONS_MAX)
    return flaw is None, None if flaw is None or flaw.is_undecided else flaw


def _has_order(found: Counterexample, operations: Sequence[Operation], model: Model) -> bool | None:
    model = model.reading(operations)
    whole = RemainingHistory(_object_of(found, operations, model), model)
    return has_order(whole, CONFIGURATIONS_MAX, trusts_observers=False)


def _object_of(
    found: Counterexample, operations: Sequence[Operation], model: Model
) -> list[Operation]:
    return [*watched(on_object_of(found.operation, operations, model))]


def _refutation(flaw: Flaw, model: Model, declared: list[str]) -> str:
    suspects = "that `step` depends only on the state and the action"
    place = place_of_definition(model.step)
    if (own := class_model(model)) is not None:
        suspects, place = f"that the methods of {own.name} are deterministic", own.place("__init__")
    elif declared:
        suspects = f"the model's declarations ({', '.join(declared)}), and {suspects}"
    return (
        "the search reported a violation, but gong's independent verifier rejected it: "
        f"{flaw.reason}. Check {suspects} ({place}). If the model is "
        "right, this is a bug in gong"
    )
