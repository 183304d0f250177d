"""Doubt a pass of a user's model that has compared no result, or not all of them."""

from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from typing import Final

from msgspec import structs

lazy from gong.checker.budget import Budget, Meter
lazy from gong.checker.doubting.coverage import no_result
lazy from gong.checker.doubting.dependence import other_results
lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, State
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.rows import recorded_calls, with_indices
lazy from gong.checker.stages.case import Case
lazy from gong.checker.stages.doubts import guarding
lazy from gong.checker.support.user_code import place_of_definition
lazy from gong.checker.values import token
lazy from gong.checker.verdict import Linearizable
lazy from gong.findings import Finding, Kind
lazy from gong.history import History, Operation, Outcome

_TRIED_MAX: Final = 50
"""The number of operations of each kind that are tried with other results and in other states."""

_WORK: Final = 1_000_000
_WORK_PER_OPERATION: Final = 100
"""This is enough for one replay of the order, and for the trials."""


def unchecked_results(history: History, model: Model) -> Iterator[Finding]:
    """Any acknowledgement matches a method without a result.

    It may say more if it comes and goes, or comes from an instance of the model's own class.
    """
    if (own := class_model(model)) is None:
        return
    recorded = [o for o in recorded_calls(history.operations) if o.f in own.operations]
    are_instances = all(o.pycall and o.pycall.is_instance for o in recorded)
    returned: dict[str, Counter[bool]] = {}
    with_values = {o.f for o in recorded if o.output is not None}
    suspected = {f for f in with_values if not own.returns(f)}
    for o in recorded:
        if o.f in suspected and o.outcome is Outcome.OK and own.action(o).output is None:
            returned.setdefault(o.f, Counter())[o.output is not None] += 1
    for f, counts in returned.items():
        if counts[True] and (counts[False] or are_instances):
            text = (
                f"{f} returned a value in {counts[True]} of {counts.total()} calls, which was not "
                f"checked, because {own.name}.{f} returns nothing. Let that method return the "
                "expected result"
            )
            yield Finding.doubt(Kind.UNCHECKED_RESULT, text, subject=f)


def rejects_nothing(verdict: Linearizable, history: History, case: Case) -> Finding | None:
    """Doubt a pass if the model also accepts other results, and the operations in other states."""
    model, operations = case.model, history.operations
    succeeded = (o for o in operations if o.outcome is Outcome.OK)
    own = class_model(model)
    # gong compares the results of a class itself.
    if own and any(own.returns(o.f) or own.action(o).output is not None for o in succeeded):
        return None
    meter = Meter(Budget(memory_limit_mb=case.meter.budget.memory_limit_mb))
    allowed = meter.allowing(_WORK + _WORK_PER_OPERATION * len(operations))
    with suppress(LimitReached, ModelError), limited(allowed), guarding(case):
        model = model.reading(operations)
        if _accepts_all(verdict.witness.order, operations, model, varies_results=own is None):
            return _explained(history, model)
    return None


def _explained(history: History, model: Model) -> Finding:
    succeeded = [o for o in history.operations if o.outcome is Outcome.OK]
    if not any(_has_result(model.action(o)) for o in succeeded):
        return no_result(history, sorted({o.f for o in succeeded}))
    return Finding.doubt(
        Kind.BLIND_MODEL,
        f"the model {model.name} appears unable to reject anything: `step` also accepted wrong "
        "results, and operations in the wrong state. It must return gong.ILLEGAL for a result "
        f"that is impossible ({place_of_definition(model.step)})",
    )


def _accepts_all(
    order: Sequence[int], operations: Sequence[Operation], model: Model, *, varies_results: bool
) -> bool:
    """Replay the order, and try some operations of each kind with other results and in other states."""
    states: dict[Hashable, State] = {}
    tried = Counter[tuple[str, bool, bool]]()
    for operation in watched(with_indices(order, operations)):
        action, part = model.action(operation), model.partition(operation)
        state = states.get(part, model.initial)
        states[part] = after = model.after(state, action)
        if after is ILLEGAL:
            return False
        # Many keys begin at once, and a model may accept any first result of each.
        tried[kind := (action.f, _has_result(action), state is model.initial)] += 1
        if tried[kind] > _TRIED_MAX or action.output is UNKNOWN:
            continue
        trials = [(model.initial, action), (after, action)]
        if varies_results:
            trials += [
                (state, structs.replace(action, output=o)) for o in other_results(action.output)
            ]
        for trial in trials:
            with suppress(ModelError):  # the model need not expect these
                if model.after(*trial) is ILLEGAL:
                    return False
    return True


def _has_result(action: Action) -> bool:
    """Whether the action says something. Many recorders repeat the argument of a write as its result."""
    output = action.output
    return output is not None and output is not UNKNOWN and token(output) != token(action.value)
