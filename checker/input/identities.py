"""Check that the calls to which a class returns one object have got one object from the recorded class too.

The search compares results by their attributes, which is quick and accepts copies. Its order is then replayed
to compare the identities. Only if they differ does a second search look for an order in which they agree.

Without such an order, the recorded class may still be right, if it returns copies. gong convicts it only if it
has seen that it does not.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from msgspec import structs

from gong.checker.model import ILLEGAL, Action, Model, State
lazy from gong.checker.errors import CheckerError
lazy from gong.checker.models.classes.locks import LOCKS
lazy from gong.checker.models.classes.model import ClassModel
lazy from gong.checker.models.classes.snapshots import UncopyableError, restored, snapshot
lazy from gong.checker.values import Value
lazy from gong.checker.verdict import Linearizable, NotLinearizable, Undecided, Verdict
lazy from gong.findings import Finding, Kind
lazy from gong.history import Operation, Outcome
lazy from gong.history.recording.identities import is_handle, objects_in
lazy from gong.introspection.parts import constants_of

type Recheck = Callable[[list[Operation], Model], Verdict]

type _Seen = dict[int, object]
"""The model's object for each number that a recorded result has had."""


class _Rules:
    """Pairs the model's objects with the recorded ones."""

    def __init__(self, model: ClassModel, *, is_own_class: bool) -> None:
        self._constants = constants_of(model.kind)
        self._is_own_class = is_own_class

    def pairs(self, result: Value, numbers: Sequence[int | None]) -> list[tuple[int, object]]:
        """Return the model's object for each number. A result of another form has nothing to compare."""
        objects = list(objects_in(result))
        if len(objects) != len(numbers):
            return []
        return [(n, one) for n, one in zip(numbers, objects, strict=True) if n is not None]

    def rival(self, number: int, value: object, seen: _Seen, numbers: dict[int, int]) -> int | None:
        """Add a pair, and return the number of an earlier one that contradicts it.

        Another class may reuse an object where the model creates an equal one, unless its identity is all it has.
        """
        is_bare = type(value) in LOCKS or is_handle(value)
        if id(value) in self._constants:  # such as a sentinel for "missing"
            return number if is_bare else None
        if (other := numbers.setdefault(id(value), number)) != number:
            return other
        is_reused = seen.setdefault(number, value) is not value
        return number if is_reused and (is_bare or self._is_own_class) else None


class _Conflict(NamedTuple):
    first: Operation
    second: Operation
    is_bare: bool
    """Whether the object is a lock or the like, of which a copy would be useless."""


def _conflicts(
    order: Sequence[int], operations: Sequence[Operation], model: ClassModel, rules: _Rules
) -> Iterator[_Conflict]:
    """Yield the first calls that returned two objects which are one in this order, or the reverse."""
    by_index = {o.index: o for o in operations}
    first: dict[int | None, Operation] = {}
    for o in sorted(operations, key=lambda o: o.call_time):
        for number in _numbers(o):
            first.setdefault(number, o)
    objects = defaultdict[Hashable, object](lambda: restored(model.created))
    seen: _Seen = {}
    numbers: dict[int, int] = {}
    alive = []
    for o in map(by_index.__getitem__, order):
        result = model.returned(objects[model.partition(o)], model.action(o))
        for number, value in rules.pairs(result, _numbers(o)) if _numbers(o) else ():
            alive.append(value)
            if (other := rules.rival(number, value, seen, numbers)) is not None:
                second = o if other == number else first[number]
                yield _Conflict(first[other], second, type(value) in LOCKS or is_handle(value))


def _numbers(operation: Operation) -> tuple[int | None, ...]:
    is_known = operation.pycall is not None and operation.outcome is Outcome.OK
    return (operation.pycall.objects or ()) if is_known and operation.pycall else ()


class _WithIdentities(Model):
    """A class's model whose state also has the objects that it has returned. `Action.key` has their numbers."""

    def __init__(self, model: ClassModel, rules: _Rules) -> None:
        self._model: Final = model
        self._rules: Final = rules
        vars(self).update(name=model.name, operations=model.operations)
        self.initial = snapshot((restored(model.created), []))

    def action(self, operation: Operation) -> Action:
        return structs.replace(self._model.action(operation), key=_numbers(operation))

    def step(self, state: State, action: Action) -> State:
        value, pairs = restored(state)
        result = self._model.returned(value, action)
        if not self._model.matches(result, action):
            return ILLEGAL
        seen, numbers = dict(reversed(pairs)), {id(one): number for number, one in pairs}
        for number, one in self._rules.pairs(result, action.key) if action.key else ():
            is_new = id(one) not in numbers
            if self._rules.rival(number, one, seen, numbers) is not None:
                return ILLEGAL
            if is_new and id(one) in numbers:
                pairs.append((number, one))
        return snapshot((value, sorted(pairs, key=lambda pair: pair[0])))

    def describe(self, action: Action) -> str:
        names = ", ".join(f"#{number}" for number in action.key if number is not None)
        words = self._model.describe(action)
        return f"{words}, object {names}" if names else words

    def describe_state(self, state: State) -> str:
        return self._model.describe_state(snapshot(restored(state)[0]))


class Identities:
    """The identities in the results of a history that has passed."""

    def __init__(
        self,
        passed: Linearizable,
        operations: list[Operation],
        model: ClassModel,
        *,
        is_own_class: bool,
    ) -> None:
        """`is_own_class` says that the recorded object has run the model's very methods."""
        self._passed, self._operations, self._model = passed, operations, model
        self._is_own_class = is_own_class
        self._rules = _Rules(model, is_own_class=is_own_class)
        self._conflicts = list(_conflicts(passed.witness.order, operations, model, self._rules))

    def verdict(self, recheck: Recheck) -> Verdict:
        """Return the violation if the identities certainly fit no order, and otherwise a pass."""
        if not self._conflicts or not self._excludes_copies():
            return self._passed
        found = self._search(recheck)
        if not isinstance(found, NotLinearizable):
            return self._passed
        # The proof is for another model than the user's, with which later stages would continue.
        example = replace(
            found.counterexample, core=(), steps=(), window=(), states=(), is_brief=False
        )
        caveat = (
            "Results with different numbers are different objects, whose attributes may be equal."
        )
        statistics = self._passed.statistics
        return replace(found, counterexample=example, statistics=statistics, caveat=caveat)

    def doubt(self, recheck: Recheck) -> Finding | None:
        """Return the doubt about a pass for which gong has no order in which the identities fit."""
        if not self._conflicts or isinstance(found := self._search(recheck), Linearizable):
            return None
        first, second, _ = self._conflicts[0]
        text = (
            f"gong cannot compare the results of {first.f} (operation {first.index}) and "
            f"{second.f} (operation {second.index}). Their attributes fit, but their identities "
            f"differ from those that {self._model.name} gives them"
        )
        if isinstance(found, Undecided):
            text += f", and the search for another order has failed ({found.reason})"
        else:
            text += (
                ". That is a violation, unless one is a copy. If copies are right, give their "
                "class an __eq__"
            )
        return Finding.doubt(Kind.UNCHECKED_RESULT, text, subject=second.f)

    def _search(self, recheck: Recheck) -> Verdict:
        try:
            return recheck(self._operations, _WithIdentities(self._model, self._rules))
        except (CheckerError, UncopyableError) as why:
            return Undecided(str(why), doubt=Kind.UNCHECKED_RESULT)

    def _excludes_copies(self) -> bool:
        """A method that elsewhere returns one object twice is in a race if two overlapping calls get two."""
        if self._is_own_class:
            return True
        counts = Counter((o.f, n) for o in self._operations for n in set(_numbers(o)) if n)
        sharing = {f for (f, _), count in counts.items() if count > 1}
        return all(
            is_bare or ({first.f, second.f} <= sharing and _overlap(first, second))
            for first, second, is_bare in self._conflicts
        )


def _overlap(one: Operation, other: Operation) -> bool:
    return max(one.call, other.call) < min(one.return_ or 0, other.return_ or 0)
