"""What the shrinker knows about the built-in models: which values and states an action implies.

A user's model is not known here, so its histories shrink only by the rules that hold for every
model.
"""

from collections import Counter
from collections.abc import Hashable
from typing import Final, NamedTuple

from gong.checker.models.names import INSERTS, OVERWRITES, REMOVALS
lazy from gong.checker.model import ANYWHERE, ILLEGAL, UNKNOWN, Action, Model, Several, State
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.traits import Traits
lazy from gong.checker.models.versioned_store import VersionedStore
lazy from gong.checker.values import token
lazy from gong.history.operation import READS

_BLIND: Final = OVERWRITES | {"delete"}
_OF_SESSIONS: Final = frozenset({"acquire", "release"})
_PER_ELEMENT: Final = frozenset({"add", "remove", "contains"})


class Unsure:
    """The type of `UNSURE`."""


UNSURE: Final = Unsure()
"""The state is not certain. Compare with `is`; None cannot serve, because it may be a state."""


class ValueUse(NamedTuple):
    """The values that an action on a register requires and produces."""

    is_blind: bool = False
    """Whether the action is legal in every state and always leads to `makes`."""
    makes: tuple[Hashable, ...] = ()
    """The value after the action, if it has an effect. The tuple has at most one item."""
    needs: tuple[Hashable, ...] = ()
    """The value without which the action is illegal or has no effect. The tuple has at most one
    item.
    """


def use(action: Action) -> ValueUse | None:
    """Return the `ValueUse` of a register action, or None for an append or a cas mismatch."""
    if action.f in _BLIND:
        return ValueUse(
            is_blind=True, makes=(token(None if action.f == "delete" else action.value),)
        )
    if action.f in READS:
        return ValueUse() if action.output is UNKNOWN else ValueUse(needs=(token(action.output),))
    if action.f == "cas" and action.output is not False:
        old, new = action.value
        return ValueUse(makes=(token(new),), needs=(token(old),))
    return None


def element(action: Action) -> tuple[Hashable, ...]:
    """Return the one value that an action on a collection concerns, or () for none or all.

    For a lock, the value is the session.
    """
    if action.f in _OF_SESSIONS:
        return () if action.value is None else (token(action.value),)
    if action.f in INSERTS or action.f in _PER_ELEMENT or action.f == "append":
        return (token(action.value),)
    if action.output is UNKNOWN or action.output is None or action.f == "read":
        return ()
    return (token(action.output),)


def is_insertion(action: Action) -> bool:
    """Whether the action adds a value to a queue, stack or priority queue."""
    return action.f in INSERTS


def is_removal(action: Action) -> bool:
    """Whether the action is a removal that did not find the collection empty, or may not have."""
    return action.f in REMOVALS and action.output is not None


def contents(traits: Traits, state: State) -> Counter[Hashable]:
    """The values in the state of a collection, with their multiplicities."""
    if traits.is_ranked and isinstance(state, frozenset):
        # Its states are sets of possible contents; the initial one is certain.
        (state,) = state
    return Counter(state)


def is_observer(model: Model, action: Action) -> bool:
    """Whether the action can be deleted because it never enables another action.

    This includes a peek at a priority queue, which the model does not call an observer: it only
    rules out some of the possible contents. Likewise, a get of a versioned store only rules out versions.
    """
    if isinstance(model, VersionedStore):
        return action.f in READS or action.output is False
    return model.is_observer(action) or (action.f == "peek" and traits_of(model).is_collection)


def determined_state(model: Model, action: Action) -> State | Unsure:
    """Return the state right after a completed action, if the action alone determines it."""
    traits, empty = traits_of(model), type(model).initial
    if traits.is_register:
        used = use(action)
        if used is None:
            return UNSURE
        return (used.makes or used.needs)[0]
    if traits.is_collection and not is_insertion(action) and action.output is None:
        return empty
    if traits.has_elements and action.f == "read":
        return model.parse_initial(action.output)
    if traits.is_lock and action.output is not False:
        # Only a free lock can be acquired, so the action alone determines the next state.
        return empty if action.f == "release" else model.step(empty, action)
    return _declared_state(model, action)


def _declared_state(model: Model, action: Action) -> State | Unsure:
    """Like `determined_state`, using the model's own hints `overwrites` and `only_in`."""
    if model.overwrites(action):
        state = model.after(model.initial, action)
    else:
        only = model.only_in(action)
        state = UNSURE if only is ANYWHERE else model.after(only, action)
    return UNSURE if state is ILLEGAL or isinstance(state, Several) else state
