"""Account for what a recording has left out to make the calls of a method fit a built-in operation.

A pass holds whatever an option means, because the plain operations explain all results. A violation may not.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import chain

from msgspec import structs

lazy from gong.checker.errors import OperationError
lazy from gong.checker.input.reach import Reach
lazy from gong.checker.model import Model, as_written
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.starting import BaseModel
lazy from gong.checker.values import token
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation, Outcome
lazy from gong.history.recording.binding import SEVERAL_KEYS, written_by
lazy from gong.history.recording.calls import PlainData, listed, value_of
lazy from gong.history.recording.identities import objects_in
lazy from gong.history.recording.unrecorded import keys_among, spelling
lazy from gong.history.typed_values import Decoder, encoded


def has_usual_operations(model: Model) -> bool:
    """Whether the model's `put`, `get` and so on take the arguments that a recording assumes."""
    is_ours = is_built_in(model) or isinstance(as_written(model), BaseModel)
    return is_ours and not traits_of(model).reads_take_argument


def as_called(operations: Sequence[Operation]) -> Sequence[Operation]:
    """Give the operations back all their arguments and their results. Return the argument if they have them."""
    if not any(
        o.pycall and (o.pycall.is_bound or o.pycall.default is not None) for o in operations
    ):
        return operations
    decoder = Decoder("__main__")
    return [_as_called(o, decoder) for o in operations]


def _as_called(operation: Operation, decoder: Decoder) -> Operation:
    if (call := operation.pycall) is None or not (call.is_bound or call.default is not None):
        return operation
    value, output, data = operation.value, operation.output, PlainData(is_for_class=False)
    with suppress(ValueError):  # the file lacks an argument, which a class reports if it needs that
        if call.is_bound:
            value = data.of(value_of(decoder.decoded(listed(call.arguments or ()))))
        if call.default is not None:
            output = data.of(decoder.decoded(call.default))
    call = structs.replace(call, is_bound=False, default=None)
    return structs.replace(operation, value=value, output=output, pycall=call)


def reject_unclear_calls(
    operations: Sequence[Operation], found: Counterexample, model: Model, guarantee: str
) -> None:
    """Raise `OperationError` if the violation may rest on the way in which a call was mapped."""
    reach = Reach(operations, found, model, guarantee)
    possible = [o for o in operations if o.outcome is not Outcome.FAILED]
    relevant = [o for o in possible if reach.has(o)]
    doubts = (_options(possible, reach), _defaults(relevant, model), _copies(relevant, found))
    if reason := next(chain(*doubts), None):
        raise OperationError(
            f"gong cannot tell whether operation {found.operation} is wrong, because {reason}\n"
            f"If that does not matter, this violation is real:\n{found.explanation}"
        )


def _options(operations: Sequence[Operation], reach: Reach) -> Iterator[str]:
    """Several arguments are evidently one value if a read has returned them together."""
    unclear = [(o, o.pycall.unclear) for o in operations if o.pycall and o.pycall.unclear]
    lists = {token(o.output) for o in operations if type(o.output) is list} if unclear else ()
    packed = {
        names
        for o, names in unclear
        if o.pycall and not o.pycall.is_bound and type(o.value) is list and token(o.value) in lists
    }
    for o, (names, mapping) in unclear:
        if (names, mapping) not in packed and (reach.has(o) or _may_name_key(o, names, reach)):
            yield (
                f"operation {o.index} got an argument ({names}) for which {o.f} has no place. If "
                f"that has no effect on the results, map the method as follows:\n  {mapping}"
            )


def _may_name_key(operation: Operation, names: str, reach: Reach) -> bool:
    """Whether one of these arguments may be the key of the violation, as the second in `delete(a, b)` is."""
    if operation.pycall is None or operation.call_time > reach.end:
        return False
    unclear, key = names.split(", "), spelling(reach.key)
    if SEVERAL_KEYS in unclear:
        return True
    given = operation.pycall.arguments or ()
    arguments = [value for name, _, value in given if (name or "*args") in unclear]
    try:
        keys = keys_among(Decoder("__main__").decoded(arguments))
    except ValueError:  # the file lacks an argument
        return True
    return any(key is None or one in (None, key) for one in keys)


def _defaults(operations: Sequence[Operation], model: Model) -> Iterator[str]:
    reads = [(o, o.pycall.default) for o in operations if o.pycall and o.pycall.default is not None]
    if not reads:
        return
    written = {repr(encoded(written_by(o), is_copied=False)) for o in operations}
    for o, default in reads:
        if repr(default) in written or model.initial not in (None, ()):
            yield (
                f"operation {o.index} returned its default, which may also have been stored. Call "
                "the method without a default, or with one that is never written."
            )


def _copies(operations: Sequence[Operation], found: Counterexample) -> Iterator[str]:
    """A built-in model compares with `==`, by which a copy may differ from its original."""
    results = [
        one for o in operations if o.index == found.operation for one in objects_in(o.output)
    ]
    written = [one for o in operations for one in objects_in(o.value)] if results else []
    for result in results:
        alike = [one for one in written if type(one) is type(result)]
        name = type(result).__qualname__
        if not alike:
            yield (
                f"it returned a {name}, although none was written. If that stands for a missing "
                "value, give the method's gong.Call an `output` that turns it into None."
            )
        elif not any(one is result for one in alike):
            yield (
                f"the {name} that it returned may be a copy of one that was written. Give {name} "
                "an __eq__ and a __hash__, or record a value that identifies it."
            )
