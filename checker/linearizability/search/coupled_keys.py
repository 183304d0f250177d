"""Check several keys that share one state, trying each key separately first.

A custom model may couple all keys in one state, and `check(..., partitioned=False)` does so for any
model. Most such histories can still be split by key, so each key is tried separately first. If
every key has a linearization, the merged order is replayed against the whole model, which proves it
however the keys interact. A key without a linearization proves a violation only if the keys are
known to be independent (locality: Herlihy & Wing 1990, theorem 1).
"""

from collections.abc import Callable, Hashable

from gong.checker.model import ILLEGAL, Action, Model, Several, State, several
from gong.checker.models.built_in import Record, has_record
from gong.history import Operation
lazy from gong.checker.errors import StepError
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted
lazy from gong.checker.linearizability.witness import merge, validate_order
lazy from gong.checker.values import show, token

type KeyCheck = Callable[[list[Operation], Model], tuple[str, Accepted | Refuted | object]]
"""A function that checks one subhistory and returns the engine's label and its result."""


@has_record(Record())
class CoupledKeys(Model):
    """One `part` object per key, combined into a single state: a set of (key, state) pairs."""

    name = "coupled-keys"
    initial: State = frozenset()

    def __init__(self, part: Model) -> None:
        self.part = part
        self.nondeterministic = part.nondeterministic  # type: ignore[misc]  # as its part is

    def step(self, state: State, action: Action) -> State:
        """Apply the action to the object with its key, leaving the other objects unchanged."""
        key = token(action.key)
        before = dict(state).get(key, self.part.initial)
        after = self.part.after(before, action)
        if after is ILLEGAL:
            return ILLEGAL
        if isinstance(after, Several):
            return several(_with(state, key, one) for one in after.states)
        return state if after == before else _with(state, key, after)

    def is_observer(self, action: Action) -> bool:
        """Delegate to the per-key model."""
        return self.part.is_observer(action)

    def partition(self, operation: Operation) -> Hashable:
        """Assign every operation to the same object."""
        return None

    def action(self, operation: Operation) -> Action:
        """Delegate to the per-key model."""
        return self.part.action(operation)

    def problem(self, action: Action) -> str | None:
        """Delegate to the per-key model."""
        return self.part.problem(action)

    def describe(self, action: Action) -> str:
        """Delegate to the per-key model."""
        return self.part.describe(action)

    def describe_state(self, state: State) -> str:
        """Describe the state of every key that has changed."""
        words = sorted(f"{show(key)}: {self.part.describe_state(one)}" for key, one in state)
        return ", ".join(words) or "empty"


def _with(state: State, key: Hashable, component: State) -> State:
    return frozenset({**dict(state), key: component}.items())


def check_by_keys(
    part: list[Operation], model: Model, decide: KeyCheck
) -> tuple[str, Accepted | Refuted] | None:
    """Check each key separately. Return None if that does not decide the whole history."""
    keys: dict[Hashable, list[Operation]] = {}
    for operation in watched(part):
        keys.setdefault(token(operation.key), []).append(operation)
    if len(keys) < 2:
        return None
    alone = model.part if isinstance(model, CoupledKeys) else model
    by_index = {operation.index: operation for operation in part}
    orders: list[list[Operation]] = []
    engine = ""
    for operations in keys.values():
        try:
            engine, found = decide(operations, alone)
        except StepError:
            if isinstance(model, CoupledKeys):
                raise
            return None  # without the other keys, the model is in states that no order reaches
        if isinstance(found, Refuted) and isinstance(model, CoupledKeys):
            return engine, found
        if not isinstance(found, Accepted):
            return None
        orders.append([by_index[index] for index in found.order])
    merged = merge(orders)
    # Independent keys need no replay here, and `check` replays the final witness anyway.
    proven = isinstance(model, CoupledKeys) or validate_order(part, model, merged) is None
    return (engine, Accepted(merged)) if proven else None
