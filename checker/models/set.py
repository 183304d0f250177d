"""A set: `add` and `remove` return whether they changed it, and `contains` and `read` observe it.

An `add` that returned false found the element present, and a `remove` that returned false found it
absent, so both are observers. Many recorders record no result, or the element again.
`gong.checker.linearizability.variants.silent_adds` checks such histories, in which a change may have
had no effect.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence, Set as AbstractSet
from typing import ClassVar, Final

from msgspec import structs

from gong.checker.answers import Answer, Answers
from gong.checker.model import ANYWHERE, ILLEGAL, UNKNOWN, Action, Model, Running, State, copy_with
from gong.checker.models.built_in import BUILT_IN, SILENT_SET, has_record, is_built_in
from gong.checker.models.starting import BaseModel
lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import watched
lazy from gong.checker.values import Value, show, token, value_of
lazy from gong.history import Operation, Outcome


class _RunningSet(Running):
    def __init__(self, model: Model) -> None:
        self._elements = set(model.initial)

    def play(self, action: Action) -> bool:
        """Apply `Set.step` in place."""
        elements, f, output = self._elements, action.f, action.output
        if f == "read":
            return output is UNKNOWN or _same(output, elements)
        element = token(action.value)
        present = element in elements
        if f == "contains":
            return output is UNKNOWN or output is present
        does_change = present is (f == "remove")
        if does_change and f == "add":
            elements.add(element)
        elif does_change:
            elements.remove(element)
        return output is UNKNOWN or does_change is not (output is False)


@has_record(BUILT_IN["set"])
class Set(BaseModel):
    """`add v` → true or false; `remove v` → true or false; `contains v`; `read` → sorted list."""

    name = "set"
    operations: ClassVar[tuple[str, ...]] = ("add", "remove", "contains", "read")
    without_argument = frozenset({"read"})
    _leaves_open = False
    """Whether a result of null, or of the element, allows that the set did not change."""
    answers: ClassVar[Answers] = {"add": Answer.CHANGED, "remove": Answer.CHANGED}
    initial: State = frozenset()
    state_noun = "content"

    def step(self, state: State, action: Action) -> State:
        """The elements after the action."""
        f, output = action.f, action.output
        if f == "read":
            return state if output is UNKNOWN or _same(output, state) else ILLEGAL
        element = token(action.value)
        present = element in state
        if f == "contains":
            return state if output is UNKNOWN or output is present else ILLEGAL
        does_change = present is (f == "remove")
        if output is not UNKNOWN and does_change is (output is False):
            return ILLEGAL
        if not does_change:
            return state
        return state | {element} if f == "add" else state - {element}

    def running(self) -> Running:
        """Replay without copying the elements for each change."""
        return _RunningSet(self)

    def is_observer(self, action: Action) -> bool:
        """Reads and `contains` are observers, and so is every change that returned false."""
        return action.f in ("contains", "read") or action.output is False

    def only_in(self, action: Action) -> State:
        """A read determines all elements."""
        known = action.f == "read" and action.output is not UNKNOWN
        return frozenset(map(token, action.output)) if known else ANYWHERE

    def grows(self, action: Action) -> bool:
        """Adds grow the set."""
        return action.f == "add"

    def may_become(self, state: State, wanted: State) -> bool:
        """Adds lead only to supersets."""
        return bool(state <= wanted)

    def preparing(self, actions: Sequence[Action], other: Action) -> list[int]:
        """Select the actions on the same element, or for a read those that agree with its result."""
        if other.f != "read":
            element = token(other.value)
            return [place for place, one in enumerate(actions) if token(one.value) == element]
        seen = self.only_in(other)
        if seen is ANYWHERE:
            return []
        return [
            place
            for place, one in enumerate(actions)
            if (token(one.value) in seen) is (one.f != "remove")
        ]

    def problem(self, action: Action) -> str | None:
        """`contains` must return true or false, and `read` a list."""
        if action.output is UNKNOWN or action.f in self.answers:
            return super().problem(action)
        if action.f == "contains" and not isinstance(action.output, bool):
            return f"contains must return true or false, not {show(action.output)}"
        if action.f == "read" and not isinstance(action.output, list | tuple):
            return f"read must return a list of all elements, not {show(action.output)}"
        return None

    def action(self, operation: Operation) -> Action:
        """In a variant that leaves unclear results open, accept any result in their place."""
        action = super().action(operation)
        is_open = self._leaves_open and action.f in self.answers and _is_silent(operation)
        return structs.replace(action, output=UNKNOWN) if is_open else action

    def reading(self, operations: Iterable[Operation]) -> Model:
        """Return a lenient variant if a change without a clear result may have had no effect."""
        if self._leaves_open:
            return self
        changes = [
            operation
            for operation in watched(operations)
            if operation.f in self.answers and operation.outcome is not Outcome.FAILED
        ]
        unsaid = [change for change in watched(changes) if _is_silent(change)]
        if not unsaid:
            return self
        count = Counter((token(o.key), token(o.value)) for o in watched(changes))
        is_open = any(
            change.f == "remove"
            or token(change.value) in self.initial
            or count[token(change.key), token(change.value)] > 1
            for change in watched(unsaid)
        )
        if not is_open:
            return self
        # A user's subclass may have rules of its own, and so keeps its class.
        return SilentSet(self.initial) if is_built_in(self) else copy_with(self, _leaves_open=True)

    def parse_initial(self, value: Value) -> State:
        """Accept a list of elements, or null for the empty set."""
        if value is not None and not isinstance(value, list | tuple):
            raise ModelError(
                f"the initial value of set must be a list of elements, not {show(value)}"
            )
        return frozenset(token(element) for element in value or ())

    def describe(self, action: Action) -> str:
        """`add 1`, `add 1 found it there`, `contains 1 returned true`."""
        # A change whose result was left open has completed, so its outcome is not unknown.
        if action.f in ("contains", "read") or (action.output is UNKNOWN and not self._leaves_open):
            return super().describe(action)
        words = f"{action.f} {show(action.value)}"
        if action.output is not False:
            return words
        return f"{words} found it {'there' if action.f == 'add' else 'absent'}"

    def describe_state(self, state: State) -> str:
        """`[1, 2]`."""
        return show([value_of(element) for element in sorted(state, key=repr)])


def _same(output: Value, state: AbstractSet[Hashable]) -> bool:
    return len(output) == len(state) and frozenset(map(token, output)) == state


@has_record(BUILT_IN["set"])
class AlwaysChangingSet(Set):
    """A set in which every result other than false means that the operation changed the set."""

    def __init__(self, initial: State) -> None:
        self.initial = initial

    def reading(self, operations: Iterable[Operation]) -> Model:
        """Return this model: it has no further variant."""
        return self


@has_record(SILENT_SET)
class SilentSet(AlwaysChangingSet):
    """A set in which a result of null, or of the element, does not say whether the set changed."""

    name = "set that answers nothing"
    _leaves_open = True


def _is_silent(operation: Operation) -> bool:
    """Whether a completed `add` or `remove` leaves open if it changed anything."""
    output = operation.output
    is_again = output is not True and token(output) == token(operation.value)
    return operation.outcome is Outcome.OK and (output is None or is_again)


MODEL: Final[Set] = Set()
