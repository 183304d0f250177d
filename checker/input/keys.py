"""Let the model decide whether values such as `["Ann", null]` are `[key value]` pairs or arguments.

A wrong split passes a history in which two keys got the same ticket, and a missing one convicts a
correct history. A reader of files cannot tell, so it keeps both; see `gong.history.schema.readings`.
"""

from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

lazy from gong.checker.budget import Budget, Meter
lazy from gong.checker.errors import CheckerError, OperationError
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.interpretation import Interpreter
lazy from gong.checker.input.reading import Reading
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.model import ILLEGAL, Model, State
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.values import token
lazy from gong.findings import Kind
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.schema.keyed import LOOKED_AT, is_blank, is_pair, may_hide_keys
lazy from gong.history.schema.readings import settled, unsplit
lazy from gong.history.split_operations import readings_of

_WORK_MAX: Final = 1_000_000
"""The work of trying one reading. It usually takes a few milliseconds."""

_STEPS_MAX: Final = 100


def with_keys_for(history: History, model: Model) -> History:
    """Return the history in the reading that fits the model. If both do, it keeps its other reading."""
    return settled(history, partial(_is_keyed, model=model))


def without_split(history: History, model: Model) -> Iterator[Reading]:
    """Yield the history with whole values, if the model takes them in either way."""
    if readings_of(history.operations) is not None:
        text = (
            "the model accepts the values both whole and as [key value] pairs, and the verdict may "
            "depend on that. Pass --keyed if each key is a separate object, or --no-keyed if not; "
            "in Python, pass keyed=True or keyed=False to gong.load"
        )
        yield Reading(Kind.UNCLEAR_KEYS, unsplit(history), model, lambda _: text)


def with_advice_on_keys(error: OperationError, history: History) -> OperationError | None:
    """Return the error with advice, if pairs that were not taken for keys may have caused it."""
    if "--keyed" in str(error) or not may_hide_keys(history):
        return None
    return OperationError(
        f"{str(error).removesuffix('.')}. If the values are [key value] pairs, pass --keyed, or "
        "keyed=True to gong.load"
    )


def _is_keyed(history: History, model: Model) -> bool | None:
    """Return whether the values include keys, or None if the model takes them in either way."""
    if is_built_in(model) or isinstance(model, GuaranteeModel):
        return True  # none of their operations takes a pair with an empty half
    by_key = History(operations=history.operations[:LOOKED_AT])
    whole, interpreter = by_key.other_reading, Interpreter(model)
    assert whole is not None
    plain = interpreter.operations(list(whole.operations))
    split = interpreter.operations(list(by_key.operations))
    known = model.operations
    tried = [
        (one, other)
        for one, other in zip(plain, split, strict=True)
        if one.outcome is not Outcome.FAILED and (not known or one.f in known)
    ]
    tried.sort(key=lambda pair: pair[0].return_ or pair[0].call)
    plain, split = [one for one, _ in tried], [other for _, other in tried]
    if _are_arguments(plain, model):
        return False
    keys = [token(operation.key) for operation in split]
    as_whole, as_split = _misfits(plain, keys, model), _misfits(split, keys, model)
    return None if as_whole == as_split else as_split < as_whole


def _are_arguments(operations: Sequence[Operation], model: Model) -> bool:
    """Whether the model is a class whose methods have a parameter for each half of the pairs."""
    own = class_model(model)
    if own is None or any(model.problem(model.action(one)) for one in operations):
        return False
    names = [one.f for one in operations if is_pair(one.value) and is_blank(one.value[1])]
    return bool(names) and all(own.fits(f, 2) for f in names)


def _misfits(
    operations: Sequence[Operation], keys: Sequence[Hashable], model: Model
) -> tuple[int, int]:
    """Count the operations that the model cannot take, and those whose results it rejects.

    In both readings, each key has a state of its own here. So a violation that a split would hide counts
    for neither, and only the form of the values makes a difference.
    """
    states: dict[Hashable, State] = {}
    errors = rejections = 0
    with suppress(LimitReached), limited(Meter(Budget()).allowing(_WORK_MAX)):
        for operation, key in zip(operations[:_STEPS_MAX], keys, strict=False):
            try:
                action = model.action(operation)
                if model.problem(action):
                    errors += 1
                elif (after := model.after(states.get(key, model.initial), action)) is ILLEGAL:
                    rejections += 1
                else:
                    states[key] = after
            except CheckerError, TypeError, ValueError, LookupError:
                errors += 1  # the check reports it, if this reading is chosen
    return errors, rejections
