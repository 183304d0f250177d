"""The rule ELEMENTS: restrict a set or list, and the results of its reads, to some elements.

Remove all other elements from every state of a linearization and from the result of every read.
Each remaining operation still has its result, because elements are independent and the remaining
elements of a list keep their order. For a single element of a set, a read then becomes a
`contains`.

Without this rule, a core with a read of a thousand elements would need their thousand adds.
"""

from collections.abc import Hashable, Iterator, Sequence

from msgspec.structs import replace

lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.values import Value, token, value_of
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation, Outcome

_ONE_BY_ONE_MAX = 8
"""Up to this many suspected elements are tried one at a time before they are tried together."""


def restrict(
    part: Sequence[Operation], model: Model, elements: Sequence[Value]
) -> tuple[list[Operation], Model]:
    """Return the operations and the model, both restricted to `elements`."""
    wanted = frozenset(map(token, elements))
    left = []
    for operation in part:
        if operation.f != "read":
            if token(operation.value) in wanted:
                left.append(operation)
            continue
        seen = [value for value in _seen(operation) if token(value) in wanted]
        if len(elements) > 1 or not traits_of(model).is_set:
            left.append(replace(operation, output=seen))
        else:
            left.append(replace(operation, f="contains", value=elements[0], output=bool(seen)))
    return left, model.with_initial([value_of(e) for e in model.initial if e in wanted])


def _seen(read: Operation) -> Sequence[Value]:
    """Return the elements that a read returned, or none if its outcome is unknown."""
    return (read.output or ()) if read.outcome is Outcome.OK else ()


def suspects(
    part: Sequence[Operation], model: Model, found: Counterexample
) -> Iterator[list[Value]]:
    """Yield the elements that a counterexample may concern: one at a time, and then together.

    These are the elements of the operations that it names. If it names only reads, a read saw an
    element that was never added, or missed an initial element that was never removed.
    """
    traits = traits_of(model)
    if not (traits.is_set or traits.is_list) or not any(
        operation.f == "read" for operation in part
    ):
        return
    named = [o for o in part if o.index in found.operations]
    elements: dict[Hashable, None] = {token(o.value): None for o in named if o.f != "read"}
    if not elements:
        known = {token(o.value) for o in part if o.f != "read"}
        seen = {token(value) for o in named for value in _seen(o)}
        elements = dict.fromkeys(sorted((seen ^ set(model.initial)) - known, key=repr)[:1])
    values = [value_of(element) for element in elements]
    if len(values) <= _ONE_BY_ONE_MAX:
        yield from ([value] for value in values)
    if len(values) > 1:
        yield values
