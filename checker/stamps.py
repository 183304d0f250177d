"""What trusted stamps say about an order. The search and the verifier each implement these rules.

1. The stamped operations of a shard take effect in the order of their numbers.
2. An operation with an unknown outcome that changes the state takes a number of its own, which is
   greater than the numbers before it. It therefore fits only into a gap.
3. An observer repeats the number of the last update. If an object's first operation with some number
   is an observer or has an unknown outcome, no later operation with that number changes the object.

An update that changes nothing, such as a refused transfer, may repeat a number as an observer does. So
may one whose change no result shows; see `Visibility`. The second and third rule apply to each object
separately, so the numbers of other objects count as gaps. They do not apply to a shard that gives one
number to a batch of updates, and the second rule does not apply to an object whose stamps name several
shards.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import groupby, pairwise
from typing import Final, NamedTuple

from msgspec import structs

lazy from gong.checker.errors import StepError
lazy from gong.checker.limits import watched
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, State
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.values import Wrapped
lazy from gong.history import Operation
lazy from gong.history.event import Stamp
lazy from gong.history.operation import READS

Shard = int | str


_NEIGHBOURS: Final = 16
"""How many results before an update, and how many after it, may show its change."""


def may_hide(model: Model) -> bool:
    """Whether a completed operation may change the model's state in a way that no result shows.

    In a model with versions, a get or a refused cas may only reveal the version of a write whose outcome
    is unknown. The states of the other built-in models hold nothing but what clients can see.
    """
    return not is_built_in(model) or traits_of(model).has_versions


class Visibility:
    """Says whether a result shows the change that a completed update of one object makes.

    Two states of a user's model may differ in nothing that a client can see, and a server need not give
    such a change a number. A result shows the change if it is possible in only one of the two states.
    Only the results near the update count, which can make the stamps say less, but never more.
    """

    def __init__(self, part: Iterable[Operation], model: Model) -> None:
        self._model = model
        completed = (o for o in watched(part) if o.return_ is not None)
        self._completed = sorted(completed, key=lambda o: o.return_ or 0)
        self._positions = {o.index: at for at, o in enumerate(self._completed)}
        self._by_stamp: dict[Stamp | None, list[Operation]] = {}
        for operation in self._completed:
            self._by_stamp.setdefault(operation.stamp, []).append(operation)
        self._known: dict[tuple[int, State, State], bool] = {}

    def shows(self, update: Operation, before: State, after: State) -> bool:
        """Whether the change from `before` to `after` needs a number of its own."""
        if not may_hide(self._model):
            return True
        if is_built_in(self._model):
            return not (update.f in READS or update.is_mismatch)
        if (name := (update.index, before, after)) not in self._known:
            at, model = self._positions[update.index], self._model
            near = (
                *self._by_stamp[update.stamp][: 2 * _NEIGHBOURS],
                *self._completed[max(0, at - _NEIGHBOURS) : at + _NEIGHBOURS + 1],
            )
            self._known[name] = any(
                (_after(model, before, action) is ILLEGAL)
                != (_after(model, after, action) is ILLEGAL)
                for action in map(model.action, near)
            )
        return self._known[name]


def batching_shards(operations: Iterable[Operation], model: Model) -> frozenset[Shard]:
    """Return the shards in which two concurrent updates that changed the state have the same number.

    A number that is used again after a failover is no batch, because those updates are not concurrent.
    """
    updates = [
        operation
        for operation in watched(operations)
        if operation.stamp is not None and not model.is_observer(model.action(operation))
    ]
    shards = _shards_with_overlap(updates)
    replayed = effects([o for o in updates if stamp_of(o)[0] in shards], model)
    return _shards_with_overlap([update for update, changes in replayed if changes])


def stamp_of(operation: Operation) -> Stamp:
    """Return the stamp of an operation that is known to have one."""
    assert operation.stamp is not None
    return operation.stamp


def kind_of(action: Action) -> Hashable:
    """Return a key that is equal only for actions that can take each other's place."""
    return repr(action), action.value if isinstance(action.value, Wrapped) else None


def _shards_with_overlap(operations: Sequence[Operation]) -> frozenset[Shard]:
    sharing: dict[Stamp, list[tuple[int, int]]] = {}
    for operation in watched(operations):
        span = operation.call, operation.return_ or 0
        sharing.setdefault(stamp_of(operation), []).append(span)
    return frozenset(
        shard
        for (shard, _), spans in sharing.items()
        if any(call < end for (_, end), (call, _) in pairwise(sorted(spans)))
    )


def effects(updates: Iterable[Operation], model: Model) -> Iterator[tuple[Operation, bool | None]]:
    """Replay stamped updates by their numbers, and yield each with whether it changed its object.

    The replay lacks the operations with unknown outcomes. If that makes a result impossible, the update
    is applied without its result, and yielded with None.
    """
    objects: dict[tuple[Shard, Hashable], list[Operation]] = {}
    for update in watched(updates):
        objects.setdefault((stamp_of(update)[0], model.partition(update)), []).append(update)
    for part in objects.values():
        state = model.initial
        for _, group in groupby(watched(sorted(part, key=stamp_of)), key=stamp_of):
            left = list(group)
            while left:
                tried = ((one, _after(model, state, model.action(one))) for one in left)
                update, after = next((t for t in tried if t[1] is not ILLEGAL), (left[0], ILLEGAL))
                yield update, None if after is ILLEGAL else after != state
                if after is ILLEGAL:
                    after = _after(
                        model, state, structs.replace(model.action(update), output=UNKNOWN)
                    )
                state = state if after is ILLEGAL else after
                left.remove(update)


def _after(model: Model, state: State, action: Action) -> State:
    try:
        return model.after(state, action)
    except StepError:  # the model need not expect the states of this replay
        return ILLEGAL


class Regression(NamedTuple):
    """`earlier` completed before `later` started, but has a greater number in the same shard."""

    earlier: Operation
    later: Operation


def first_regression(operations: Sequence[Operation]) -> Regression | None:
    """Return the regression that was complete first, or None."""
    stamped = [o for o in watched(operations) if o.stamp is not None]
    stamped.sort(key=lambda operation: operation.return_ or 0)
    events = sorted(
        (rank or 0, position) for position, o in enumerate(stamped) for rank in (o.call, o.return_)
    )
    greatest: dict[Shard, Operation] = {}
    found: dict[int, Operation] = {}
    for rank, position in watched(events):
        operation = stamped[position]
        shard, number = stamp_of(operation)
        earlier = greatest.get(shard)
        if rank == operation.call:
            if earlier is not None and stamp_of(earlier)[1] > number:
                found[position] = earlier
        elif position in found:
            return Regression(found[position], operation)
        elif earlier is None or number > stamp_of(earlier)[1]:
            greatest[shard] = operation
    return None
