"""Say how a result differs from what a user's model expects, and which update it misses."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence, Set as AbstractSet
from contextlib import suppress
from typing import Final

from msgspec import structs

lazy from gong.checker.errors import ModelError
lazy from gong.checker.explain.findings import Difference, Differs, Mention, mention
lazy from gong.checker.limits import watched
lazy from gong.checker.model import ILLEGAL, Model, State
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.models.classes.snapshots import restored
lazy from gong.checker.models.source.comparisons import Comparisons, FailedComparison
lazy from gong.checker.models.source.terms import ABSENT, ANY, field
lazy from gong.checker.support.distance import Distance
lazy from gong.checker.support.records import field_names, fields_of
lazy from gong.checker.support.shrink_steps import Part, PartKind
lazy from gong.checker.values import ELLIPSIS, Value, scalars, show, token
lazy from gong.history import Operation

_STATES_MAX: Final = 200
"""The number of states that are compared with a result."""

_SHORT: Final = 3
"""A list of this length may be a record, whose fields are not entries."""

_COLLECTIONS: Final = (tuple, list, set, frozenset)


def difference_among(
    culprit: Mention, states: Sequence[State], part: Sequence[Operation], *, are_all: bool
) -> Differs | None:
    """Compare a result with the closest of the possible states. Return None if listing them is clear enough."""
    differences = _differences(culprit, states[:_STATES_MAX])
    is_long = ELLIPSIS in show(culprit.action.output) or any(
        ELLIPSIS in culprit.model.describe_states(state) for state in states[:_STATES_MAX]
    )
    if not differences or not (is_long or differences[0].missing or differences[0].extra):
        return None
    always = [
        entry
        for entry in (differences[0].missing if are_all and len(differences) == len(states) else ())
        if all(entry in one.missing for one in differences)
    ]
    return _with_sources(culprit, differences[0], part, proved=scalars(always))


def difference_among_steps(culprit: Mention, states: Sequence[State]) -> Differs:
    """Compare a result with the closest state that the other steps of its explanation allow."""
    differences = _differences(culprit, states[:_STATES_MAX])
    fewest = min(differences, key=lambda one: len(one.missing) + len(one.extra), default=None)
    return Differs(culprit, fewest)


def difference_in_part(
    culprit: Mention,
    states: Sequence[State],
    part: Sequence[Operation],
    parts: Sequence[Part],
    possible: Sequence[State] = (),
) -> Differs:
    """Describe a violation that was proved in a part of the state, which can have had the `possible` values.

    `states` has the state after the closest valid order, if that is known.
    """
    last = parts[-1] if parts else None
    is_entries = last is not None and last.kind is PartKind.ELEMENTS
    values = [value for state in possible for value in getattr(state, "states", [state])]
    proved = last.values if last is not None and is_entries else values
    is_size = last is not None and last.kind is PartKind.SIZE
    difference = next(iter(_differences(culprit, states)), None)
    if difference is not None and not _is_about_keys(difference, culprit.action.output, parts):
        difference = None
    is_whole_value = difference is not None and difference.expected in values and not is_size
    is_whole_value = is_whole_value and bool(parts)
    differs = _with_sources(
        culprit, difference, part, proved if is_entries or is_whole_value else ()
    )
    words = ("absent" if one is ABSENT else show(one) for one in sorted(values, key=_in_order))
    is_told = not is_entries and ANY not in values
    return structs.replace(
        differs,
        part=_describe_part(parts, culprit.model),
        possible=tuple(dict.fromkeys(words)) if is_told else (),
    )


def _is_about_keys(difference: Difference, output: Value, parts: Sequence[Part]) -> bool:
    """The closest order may also differ from a whole map in keys that the proof does not involve."""
    keys = [one.values[0] for one in parts if one.kind is PartKind.KEY]
    if not keys or not isinstance(output, Mapping):
        return True
    entries = [one for one in (*difference.missing, *difference.extra) if isinstance(one, Mapping)]
    named = [*difference.place, *(name for entry in entries for name in entry)]
    return any(key in named or str(key) in named for key in keys) or not any(
        key in output or key in (_as_mapping(difference.expected) or ()) for key in keys
    )


def suspected_difference(culprit: Mention, state: State, part: Sequence[Operation]) -> Differs:
    """Compare a result with one state."""
    differs = _with_sources(culprit, next(iter(_differences(culprit, [state])), None), part, ())
    return structs.replace(differs, is_proved=False)


def closest_difference(culprit: Mention, states: Sequence[State]) -> Difference | None:
    """Compare a result with the closest of some states. Short values are shown whole."""
    found = next(iter(_differences(culprit, states)), None)
    if found is not None and found.missing and found.extra and len(found.found) <= _SHORT:
        return Difference(found.expected, found.found, found.place)
    return found


def _in_order(value: State) -> tuple[float, str]:
    return value if isinstance(value, int | float) else 0, repr(value)


def _describe_part(parts: Sequence[Part], model: Model) -> str:
    words, initial, own = "the state", model.initial, class_model(model)
    for depth, part in enumerate(parts):
        owner = f" of {words}" if depth else ""
        container = f" in {words}" if depth else ""
        values = " and ".join(map(show, part.values))
        match part.kind:
            case PartKind.FIELD if own is not None and not depth:
                words = f"self.{[*vars(restored(own.created))][part.values[0]]}"
            case PartKind.FIELD:
                names, number = field_names(type(initial)), part.values[0]
                words = f"the field {names[number] if names else number}{owner}"
                initial = field(initial, number)
            case PartKind.KEY:
                words = f"the value for {values}{container}"
            case PartKind.ELEMENTS:
                aspect = "presence" if len(part.values) == 1 else "order"
                words = f"the {aspect} of {values}{container}"
            case PartKind.SIZE:
                words = f"the size of {words}"
    return words


def _differences(culprit: Mention, states: Sequence[State]) -> list[Difference]:
    """Return the difference in each state in which the model compares the result, the smallest first."""
    comparisons, distance, found = Comparisons(culprit.model), Distance(()), []
    result = Counter(scalars(culprit.action.output))

    def is_result(value: Value) -> bool:
        if isinstance(text := culprit.action.output, str) and isinstance(value, tuple | list):
            return all(isinstance(one, str) and one in text for one in value)  # it was split
        if not result:
            return bool(value == culprit.action.output or not (value or culprit.action.output))
        return Counter(scalars(fields_of(value) or value)).keys() == result.keys()

    for state in watched(states):
        with suppress(ModelError):  # the model need not expect this result in every state
            mismatch = comparisons.step(state, culprit.action)
            if not isinstance(mismatch, FailedComparison) or mismatch.left == mismatch.right:
                continue
            left, right = mismatch
            # Without the source of `step`, this pair is only a guess at what it has compared.
            if left is state and right is culprit.action.output and not _returns(culprit, state):
                continue
            sides = [(left, right), (right, left)]
            sides.sort(key=lambda pair: not _is_copy(pair[1], culprit.action.output))
            if (pair := next((pair for pair in sides if is_result(pair[1])), None)) is not None:
                found.append((distance(*pair), _difference(*pair, ())))
    return [difference for _, difference in sorted(found, key=lambda pair: pair[0])]


def _returns(culprit: Mention, state: State) -> bool:
    """Whether the model accepts the state itself, in the form of the recorded result, as the result."""
    output, result = culprit.action.output, state
    if isinstance(output, list) and isinstance(state, _COLLECTIONS):
        result = list(state) if _are_lists(state) else sorted(state, key=_in_order)
    is_comparable = isinstance(output, _COLLECTIONS) == isinstance(result, _COLLECTIONS)
    if not (is_comparable or output is None or result is None):
        return False  # a `step` that tests only the truth of a result would accept it
    return culprit.model.after(state, structs.replace(culprit.action, output=result)) is not ILLEGAL


def _is_copy(value: Value, output: Value) -> bool:
    is_split = isinstance(output, str) and scalars(value) == output.split()
    return is_split or scalars(value) == scalars(output)


def _difference(expected: Value, found: Value, place: tuple[Value, ...]) -> Difference:
    """Descend to the first place at which two values differ."""
    one, other = _as_mapping(expected), _as_mapping(found)
    if one is not None and other is not None and one != other:
        missing = tuple({name: one[name]} for name in one if name not in other)
        extra = tuple({name: other[name]} for name in other if name not in one)
        if missing or extra:
            return Difference(expected, found, place, missing, extra)
        name = next(name for name in one if one[name] != other[name])
        return _difference(one[name], other[name], (*place, name))
    if isinstance(expected, _COLLECTIONS) and isinstance(found, _COLLECTIONS):
        missing, extra = tuple(_beyond(expected, found)), tuple(_beyond(found, expected))
        is_record = (
            len(expected) == len(found) and len(missing) <= 1 and _are_lists(expected, found)
        )
        if is_record and token(expected) != token(found):
            pairs = enumerate(zip(expected, found, strict=True))
            unequal = [(at, pair) for at, pair in pairs if token(pair[0]) != token(pair[1])]
            if len(unequal) == 1 or not missing:
                return _difference(*unequal[0][1], (*place, unequal[0][0]))
        return Difference(expected, found, place, missing, extra)
    return Difference(expected, found, place)


def _are_lists(*values: Value) -> bool:
    return all(isinstance(value, tuple | list) for value in values)


def _as_mapping(value: Value) -> Mapping[Value, Value] | None:
    return value if isinstance(value, Mapping) else fields_of(value)


def _beyond(collection: Value, other: Value) -> Iterator[Value]:
    """Yield the entries of a collection that the other one lacks, counting repetitions."""
    left = Counter(map(token, other))
    for entry in (
        collection if isinstance(collection, tuple | list) else sorted(collection, key=repr)
    ):
        left[token(entry)] -= 1
        if left[token(entry)] < 0:
            yield entry


def _with_sources(
    culprit: Mention,
    difference: Difference | None,
    part: Sequence[Operation],
    proved: Sequence[Value],
) -> Differs:
    """Add the updates that a difference is about. The `proved` values are known to matter for the violation."""
    culprit = structs.replace(culprit, is_rejected=True)
    if difference is None:
        return Differs(culprit, None)
    difference = _with_pieces(difference, part)
    if not difference.missing and not difference.extra:
        return _with_overwrite(culprit, difference, part, proved)
    returned, read = set(scalars(culprit.action.output)), culprit.operation
    entries = {one: entry for entry in difference.missing for one in scalars(entry)}
    missed = _sources_of(entries.keys() - returned, read, part)
    is_missed = bool(proved) or isinstance(difference.found, str)
    if proved:
        missed = {value: source for value, source in missed.items() if value in proved}
    if not missed:
        extra = sorted(difference.extra, key=lambda one: set(scalars(one)).isdisjoint(proved))
        there = tuple(token(one) for one in extra[:1] if not set(scalars(one)).isdisjoint(proved))
        difference = structs.replace(difference, extra=tuple(extra))
        return Differs(structs.replace(culprit, there=there), difference)
    value, source = next(iter(missed.items()))
    first, *others = sorted(difference.missing, key=lambda one: one is not entries[value])
    optional = _values_in_flight(read, part)
    missing = [first, *(one for one in others if optional.isdisjoint(scalars(one)))]
    absent = (token(entries[value]),)
    later = (o for o in watched(part) if o.call > (read.return_ or 0) and _shows(o.output, value))
    seen = next(later, None) if is_missed else None
    return Differs(
        structs.replace(culprit, absent=absent),
        structs.replace(difference, missing=tuple(missing)),
        (mention(source, culprit.model),),
        is_missed=is_missed,
        seen_later=None if seen is None else mention(seen, culprit.model, there=absent),
    )


def _values_in_flight(read: Operation, part: Sequence[Operation]) -> set[Value]:
    """Return the arguments that only concurrent operations have. A correct read may lack those."""
    earlier: set[Value] = set()
    concurrent: set[Value] = set()
    for one in watched(part):
        if one.return_ is not None and one.return_ < read.call:
            earlier.update(scalars(one.value))
        elif one.index != read.index and one.call <= (read.return_ or 0):
            concurrent.update(scalars(one.value))
    return concurrent - earlier


def _shows(output: Value, value: Value) -> bool:
    is_text = isinstance(output, str) and isinstance(value, str)
    return value in (output if is_text else scalars(output))


def _with_pieces(difference: Difference, part: Sequence[Operation]) -> Difference:
    """Treat a string that consists of the arguments of several operations as a list of those."""
    expected, found = difference.expected, difference.found
    if not isinstance(expected, str) or not isinstance(found, str):
        return difference
    pieces = dict.fromkeys(o.value for o in watched(part) if isinstance(o.value, str) and o.value)
    held = [piece for piece in watched(pieces) if piece in expected]
    if expected in pieces or sum(map(len, held)) < len(expected):
        return difference
    return structs.replace(difference, missing=tuple(one for one in held if one not in found))


def _with_overwrite(
    culprit: Mention, difference: Difference, part: Sequence[Operation], possible: Sequence[Value]
) -> Differs:
    """Name the updates that brought the value which was found, and a later one which was possible instead."""
    found = difference.found
    if scalars(found) != [found]:
        return Differs(culprit, difference)
    others = [one for one in possible or [difference.expected] if scalars(one) == [one]]
    sources = _sources_of({found, *others}, culprit.operation, part)
    older = sources.pop(found, None)
    if older is None or not sources:
        return Differs(culprit, difference)
    value, newer = max(sources.items(), key=lambda pair: pair[1].call)
    if newer.call < (older.return_ or 0):
        return Differs(culprit, difference)
    return Differs(
        culprit,
        structs.replace(difference, expected=value),
        (mention(older, culprit.model), mention(newer, culprit.model)),
        is_missed=bool(possible),
    )


def _sources_of(
    values: AbstractSet[Value], read: Operation, part: Sequence[Operation]
) -> dict[Value, Operation]:
    """Return the operation that brought each value, if only one names it and that completed before the read."""
    naming: dict[Value, list[Operation]] = {}
    for operation in sorted(watched(part), key=lambda one: one.call):
        for value in scalars(operation.value):
            is_called = operation.call < (read.return_ or 0) and operation.index != read.index
            if value in values and is_called and operation.output in (None, True, operation.value):
                naming.setdefault(value, []).append(operation)
    return {
        value: first
        for value, (first, *others) in naming.items()
        if not others and first.return_ is not None and first.return_ < read.call
    }
