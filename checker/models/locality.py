"""The facts about a user's model that let a part of a history be checked without the rest, for a class and a `step`.

The provers, the shrinker and the verifier ask here, and so are the same for both forms. The proofs differ:
`watching.locality` reads the methods of a class, and `source.keys` and `source.fields` read the trace of a `step`.
"""

from collections.abc import Iterable
from functools import cached_property

lazy from gong.checker.model import Action, Model, State, defines
lazy from gong.checker.models.classes.model import ClassModel
lazy from gong.checker.models.source.families import Families
lazy from gong.checker.models.source.fields import Fields
lazy from gong.checker.models.source.keys import keys_of
lazy from gong.checker.models.source.tracing import UntraceableError
lazy from gong.checker.models.watching import locality
lazy from gong.checker.models.watching.locality import Key as Key  # noqa: PLC0414 - a re-export
lazy from gong.checker.support.rewriting import is_users


def has_source(model: Model) -> bool:
    """Whether the facts may be provable. A `step` that declares its effects needs no proof of them."""
    if type(model) is ClassModel:
        return True
    is_declared = defines(model, "only_in") or defines(model, "overwrites")
    return is_users(model.step) and not is_declared and not model.nondeterministic


class Locality:
    """The facts that hold in one history. Each is proved when it is first asked for."""

    def __init__(self, model: Model, actions: Iterable[Action]) -> None:
        """`actions` are all that can have taken effect."""
        self._model, self._actions = model, list(actions) if has_source(model) else []

    @cached_property
    def _families(self) -> Families | None:
        if type(self._model) is ClassModel or not self._actions:
            return None
        try:
            return Families(self._model, self._actions)
        except UntraceableError:
            return None

    @cached_property
    def _fields(self) -> Fields:
        assert self._families is not None
        return Fields(self._families, self._model.initial)

    @cached_property
    def _shown(self) -> locality.StatesShown | Fields:
        if self._families is None:
            return locality.StatesShown(self._model, self._actions)
        return self._fields

    @cached_property
    def keys(self) -> list[Key | None] | None:
        """The only key that each action can touch, with None for one that changes nothing but may read all keys.

        It is None if some action is neither.
        """
        if type(self._model) is ClassModel:
            return locality.keys_of(self._model, self._actions)
        # The items of a tuple that starts with some are fields, and not pairs.
        initial = self._model.initial
        is_collection = type(initial) in (frozenset, frozendict) or (
            type(initial) is tuple and not initial
        )
        if not is_collection or self._families is None:
            return None
        return keys_of(self._families, initial, self._actions)

    @property
    def may_show_states(self) -> bool:
        """False if `state_after` is None for every action."""
        return self._shown.is_possible

    def state_after(self, action: Action, initial: State) -> State | None:
        """Return the state right after a completed action, or None if its result does not determine that.

        `initial` is the model's own, or a state that was shown earlier.
        """
        return self._shown.after(action, initial) if self._shown.is_possible else None

    def rising_values(self) -> dict[str, list[int | None]]:
        """Return the numbers in the state that no action lowers, each with the value that each action shows, or None.

        The number had that value at some moment of the call, so no later call can show a lower one.
        """
        if self._families is not None:
            return self._fields.rising_values(self._actions)
        found = locality.rising_values(self._model, self._actions)
        return {f"self.{name}": values for name, values in found.items()}
