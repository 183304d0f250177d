"""Guess the declarations that a model could have made, by trying its actions in a few states.

A guess may be wrong, so it may only serve to look for an order that is then replayed
(`gong.checker.linearizability.user_models.finders.guessed`). A guessed state may not be a state of the model at all.
It therefore stays out of the search's table, and an action on which the model fails counts as illegal.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property
from typing import Final

from msgspec import structs

from gong.checker.linearizability.search.reachability import Reachability
lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.lowering import (
    GROWTH,
    NO_STATE,
    NOT_ASKED,
    OBSERVER,
    OTHER,
    OVERWRITE,
    Effect,
    Lowered,
    Step,
)
lazy from gong.checker.linearizability.search.table import IMPOSSIBLE, TransitionTable
lazy from gong.checker.linearizability.user_models.pasted_declarations import Guess
lazy from gong.checker.model import ANYWHERE, UNKNOWN, Action, State, defines
lazy from gong.checker.models.classes.model import class_model
lazy from gong.history.operation import is_transaction

_SAMPLES: Final = 6
"""The number of states in which an action is tried, in addition to the initial one."""

_TRIED: Final = 3
"""The number of actions that are tried on behalf of their family."""

type Relation = Callable[[State, State], bool]
"""A candidate for `Model.may_become`."""


def _is_prefix(state: State, wanted: State) -> bool:
    return bool(wanted[: len(state)] == state)


def _is_suffix(state: State, wanted: State) -> bool:
    return bool(wanted[len(wanted) - len(state) :] == state)


def _is_subset(state: State, wanted: State) -> bool:
    return frozenset(state) <= frozenset(wanted)


def _holds(relation: Relation, state: State, wanted: State) -> bool:
    """Null stands for an absent value, which may become anything."""
    try:
        return state is None or relation(state, wanted)
    except TypeError, LookupError:  # these states are not sequences or collections
        return False


_READINGS: Final[dict[Callable[[Action], State], str]] = {
    lambda action: action.output: "action.output",
    lambda action: tuple(action.output): "tuple(action.output)",
    lambda action: tuple(reversed(action.output)): "tuple(reversed(action.output))",
    lambda action: frozenset(action.output): "frozenset(action.output)",
    lambda action: tuple(sorted(action.output)): "tuple(sorted(action.output))",
    lambda action: tuple(map(tuple, action.output)): "tuple(map(tuple, action.output))",
    lambda action: tuple(sorted(action.output.items())): "tuple(sorted(action.output.items()))",
    lambda action: frozenset(action.output.items()): "frozenset(action.output.items())",
    lambda action: action.value[0]: "action.value[0]",  # the value that a compare-and-set expects
    lambda action: tuple(action.value[0]): "tuple(action.value[0])",
}
"""The usual ways in which an action shows the state that it found, each with its source."""

_RELATIONS: Final[dict[Relation, str]] = {
    _is_prefix: "state is None or wanted is not None and wanted[: len(state)] == state",
    _is_suffix: "not state or wanted is not None and wanted[-len(state) :] == state",
    _is_subset: "state is None or wanted is not None and set(state) <= set(wanted)",
}

_OUTPUT_TESTS: Final = {
    "": "action.output is not gong.UNKNOWN and not isinstance(action.output, bool | None)",
    "UNKNOWN": "action.output is gong.UNKNOWN",
    **{status: f"action.output is {status}" for status in ("None", "True", "False")},
}
"""The Python expression for each kind of result by which `family_of` tells families apart."""

Family = tuple[str, str, frozenset[str]]


def family_of(action: Action) -> Family:
    """Return what actions have in common if they probably behave alike, such as all refused transfers."""
    output = action.output
    is_status = output is None or output is UNKNOWN or isinstance(output, bool)
    steps = action.value if is_transaction(action.value) else ()
    names = frozenset(str(step[0]) for step in steps if isinstance(step, list | tuple) and step)
    return action.f, repr(output) if is_status else "", names


class _GuessedReachability(Reachability):
    """This omits the cross-checks, because a wrong guess is not the model's mistake."""

    def __init__(self, table: TransitionTable, growing: list[int], relation: Relation) -> None:
        super().__init__(table, growing)
        self._relation = relation

    def may_become(self, state: int, wanted: int) -> bool:
        return _holds(self._relation, self._table.states[state], self._table.states[wanted])

    def saw(self, state: int, kind: int, successor: int) -> None:
        pass


class Guesser:
    """What the actions of one object appear to do."""

    def __init__(self, searched: TransitionTable, lowered: Lowered) -> None:
        """Start from the states that a search has reached, and from what the model does declare."""
        self.table: Final = TransitionTable(
            searched.model, searched.actions, [False] * len(searched.actions)
        )
        self._lowered = lowered
        reached = [state for state, row in zip(searched.states, searched.rows, strict=True) if row]
        spread = reached[:: -max(1, len(reached) // _SAMPLES)][:_SAMPLES]
        self._samples = list(dict.fromkeys([0, *map(self.table.number, spread)]))
        self._families = [family_of(action) for action in watched(searched.actions)]
        self._members: dict[Family, list[int]] = {}
        for kind, family in enumerate(self._families):
            self._members.setdefault(family, []).append(kind)
        self._changes = {family: self._changes_by(family) for family in self._members}
        self._changing = {family for family, changes in self._changes.items() if changes}
        self._readings: dict[Family, str] = {}
        """The source of the state that the actions of a family show."""
        self._overwriting = set(filter(self._overwrites, self._changing))

    def step(self, state: int, kind: int) -> int:
        """Return the next state in `table`."""
        try:
            return self.table.rows[state][kind]
        except ModelError:
            return IMPOSSIBLE  # the exhaustive search reports it if the history can get there

    def note_change(self, kind: int) -> None:
        """Record that an action which was taken for an observer has changed a state."""
        self._changing.add(self._families[kind])

    @property
    def has_overwrites(self) -> bool:
        """Whether some action appears to replace the whole state."""
        return bool(self._overwriting)

    @property
    def has_growth(self) -> bool:
        """Whether some action appears only to add to the state."""
        return self._growth[0] is not None

    def observers(self) -> list[bool]:
        """Return for each class whether no action of its family has changed a state so far.

        An action with unknown outcome may have had any result, so all families of its name count.
        """
        actions = self.table.actions
        names = {actions[self._members[family][0]].f for family in self._changing}
        return [
            action.f not in names if action.output is UNKNOWN else family not in self._changing
            for action, family in zip(actions, self._families, strict=True)
        ]

    def declared(self) -> tuple[Lowered, Step]:
        """Return the problem with all guessed declarations, and its transitions."""
        effects = [
            self._effect(kind, is_one) for kind, is_one in enumerate(watched(self.observers()))
        ]
        relation, families = self._growth
        growing = [
            kind
            for kind, effect in enumerate(effects)
            if self._families[kind] in families and effect == (OTHER, NO_STATE, NOT_ASKED)
        ]
        merged = None if relation is None else self._merging(relation, effects, growing)
        if merged is not None:
            effects = [e._replace(target=merged(e.target)) for e in effects]
            for kind in growing:
                effects[kind] = Effect(GROWTH)
        lowered = self._lowered.with_effects(effects)
        if relation is not None:
            reachability = _GuessedReachability(self.table, growing, relation)
            grows = [int(kind in reachability.growing) for kind in range(len(effects))]
            lowered = structs.replace(lowered, grows=grows, reachability=reachability)
        if merged is None:
            return lowered, self.step
        return lowered, lambda state, kind: merged(self.step(state, kind))

    def missing(self) -> dict[str, list[str]]:
        """Return the guessed declarations that the model lacks, each with the names of its operations."""
        found: dict[str, dict[str, None]] = {}
        for guess in self.missing_by_family():
            found.setdefault(guess.method, {})[guess.name] = None
        return {method: list(names) for method, names in found.items()}

    def fits(self, state: State, kind: int) -> bool:
        """Test the guessed `only_in` of an action against a state in which the action is legal.

        If the guess is wrong, it is dropped from the declarations that are suggested to the user.
        """
        only = self._only_in[kind]
        is_optional = self.table.actions[kind].output is UNKNOWN
        if only == NO_STATE or is_optional or self.table.states[only] == state:
            return True
        self._readings.pop(self._families[kind], None)
        return False

    def missing_by_family(self) -> list[Guess]:
        """Return the guesses for the methods that the model does not have."""
        if class_model(self.table.model) is not None:
            return []  # an ordinary class has no such methods
        guessed, _ = self.declared()
        relation, found = self._growth[0], list[Guess]()
        tests: dict[str, Callable[[Family, int], object]] = {
            "is_observer": lambda _, kind: guessed.kinds[kind] == OBSERVER,
            "only_in": lambda family, _: family in self._readings,
            "overwrites": lambda _, kind: guessed.kinds[kind] == OVERWRITE,
            "grows": lambda _, kind: guessed.grows[kind],
        }
        for method, holds in tests.items():
            if defines(self.table.model, method) or (method == "grows" and not self._readings):
                continue
            fitting = [family for family, kinds in self._members.items() if holds(family, kinds[0])]
            for family in fitting:
                name, status, steps = family
                is_general = method != "only_in" and all(
                    one in fitting for one in self._members if one[0] == name
                )
                if steps and not is_general:
                    continue  # no short expression tells such transactions from the others
                source = self._readings[family] if method == "only_in" else ""
                source = _RELATIONS[relation] if method == "grows" and relation else source
                found.append(
                    Guess(method, name, "" if is_general else _OUTPUT_TESTS[status], source)
                )
        return found

    def _changes_by(self, family: Family) -> list[tuple[int, int]]:
        """Return the states before and after each change that a few actions of the family make."""
        steps = (
            (state, self.step(state, kind))
            for kind in self._members[family][:_TRIED]
            for state in self._samples
        )
        return [(before, after) for before, after in steps if after not in (before, IMPOSSIBLE)]

    def _overwrites(self, family: Family) -> bool:
        for kind in self._members[family][:_TRIED]:
            after = {self.step(state, kind) for state in self._samples}
            if len(after) > 1 or IMPOSSIBLE in after:
                return False
        return len(self._samples) > 2

    def _effect(self, kind: int, is_observer: bool) -> Effect:
        if self._families[kind] in self._overwriting and self.step(0, kind) != IMPOSSIBLE:
            return Effect(OVERWRITE, target=self.step(0, kind))
        only = self._only_in[kind]
        if only == NO_STATE:
            return Effect(OBSERVER if is_observer else OTHER)
        target = self.step(only, kind)
        return Effect(OBSERVER if target == only else OTHER, only, target)

    @cached_property
    def _only_in(self) -> list[int]:
        """For each class, the only state in which it appears to matter, or `NO_STATE`."""
        found = [NO_STATE] * len(self._families)
        for family, kinds in self._members.items():
            if family in self._overwriting:
                continue
            readings, is_any_found = [self._declared_state, *_READINGS, self._empty_state], False
            for tried, kind in enumerate(watched(kinds)):
                if tried == _TRIED and not is_any_found:
                    break
                for reading in readings:
                    found[kind] = self._state_by(reading, kind)
                    if found[kind] != NO_STATE:
                        readings.sort(key=lambda one: one is not reading)
                        is_any_found = True
                        if reading in _READINGS:
                            self._readings.setdefault(family, _READINGS[reading])
                        elif reading == self._empty_state:
                            self._readings.setdefault(family, "self.initial")
                        break
        return found

    def _declared_state(self, action: Action) -> State:
        return self.table.model.only_in(action)

    def _empty_state(self, action: Action) -> State:
        """A read that returned nothing may have found the initial state."""
        is_empty = action.value is None and action.output in (None, "", [])
        return self.table.model.initial if is_empty else ANYWHERE

    def _state_by(self, reading: Callable[[Action], State], kind: int) -> int:
        """Return the state that `reading` gives, if the action matters there and in no sample."""
        try:
            candidate = reading(self.table.actions[kind])
            if _shape(candidate, self._length) not in self._shapes:
                return NO_STATE
            state = self.table.number(candidate)
        except TypeError, AttributeError, LookupError, ModelError:
            return NO_STATE  # the result does not have this form
        is_optional = self.table.actions[kind].output is UNKNOWN

        def matters(state: int) -> bool:
            after = self.step(state, kind)
            return after != IMPOSSIBLE and not (is_optional and after == state)

        others = [sample for sample in self._samples if sample != state][:2]
        return state if matters(state) and not any(map(matters, others)) else NO_STATE

    @cached_property
    def _length(self) -> int | None:
        """The length of the states, if they appear to be tuples with a fixed number of fields."""
        states = [self.table.states[sample] for sample in self._samples]
        lengths = {len(state) if isinstance(state, tuple) else None for state in states}
        return lengths.pop() if len(lengths) == 1 else None

    @cached_property
    def _shapes(self) -> set[tuple[type, bool]]:
        return {_shape(self.table.states[sample], self._length) for sample in self._samples}

    @cached_property
    def _growth(self) -> tuple[Relation | None, set[Family]]:
        """The first relation that all changes of some family obey, and these families."""
        states = self.table.states
        for relation in _RELATIONS:
            families = {
                family
                for family, changes in self._changes.items()
                if changes and family not in self._overwriting
                if all(_holds(relation, states[old], states[new]) for old, new in changes)
            }
            if families:
                return relation, families
        return None, set()

    def _merging(
        self, relation: Relation, effects: list[Effect], growing: list[int]
    ) -> Callable[[int], int] | None:
        """Return a map of all sequences that nothing reads to one state, as in `unread_strings`.

        The result is None unless each action overwrites the state, extends it or needs a known one.
        """
        actions, grows = self.table.actions, set(growing)
        is_known = all(
            effect.target != NOT_ASKED
            or kind in grows
            or (effect.kind == OBSERVER and actions[kind].output is UNKNOWN)
            for kind, effect in enumerate(effects)
        )
        if not (is_known and self.has_overwrites) or relation is _is_subset:
            return None
        wanted = (self.table.states[e.only_in] for e in effects if e.only_in != NO_STATE)
        return _Unread(self.table, wanted, direction=1 if relation is _is_prefix else -1).merged


def _shape(state: State, length: int | None) -> tuple[type, bool]:
    return type(state), isinstance(state, tuple) and len(state) == length


class _Unread:
    """Merges the strings or tuples that cannot grow into any wanted one, at the end or at the front."""

    def __init__(self, table: TransitionTable, wanted: Iterable[State], *, direction: int) -> None:
        self._states, self._direction = table.states, direction
        self._wanted = sorted(self._key(state) for state in wanted)
        self._one: int | None = None

    def _key(self, state: State) -> str:
        """Return a string in which growth adds to the end. Elements of tuples may not be comparable."""
        if isinstance(state, str):
            return state[:: self._direction]
        items: Sequence[State] = state[:: self._direction] if isinstance(state, tuple) else ()
        return "".join([f"{hash(item):x} " for item in items])

    def merged(self, state: int) -> int:
        """Return the number that stands for a state. Negative numbers stand for themselves."""
        if state < 0:
            return state
        key = self._key(self._states[state])
        at = bisect_left(self._wanted, key)
        if at < len(self._wanted) and self._wanted[at].startswith(key):
            return state
        if self._one is None:
            self._one = state
        return self._one
