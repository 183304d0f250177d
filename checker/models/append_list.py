"""An append-only list: `append v` adds an element at the end, and `read` returns the whole list."""

from typing import ClassVar, Final

from gong.checker.answers import Answer, Answers
from gong.checker.model import ANYWHERE, ILLEGAL, UNKNOWN, Action, Model, Running, State
from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.starting import BaseModel
lazy from gong.checker.errors import ModelError
lazy from gong.checker.values import Value, show, token, value_of

_PLAIN: Final = frozenset({str, int, type(None)})


class _RunningList(Running):
    def __init__(self, model: Model) -> None:
        self._items = list(model.initial)

    def play(self, action: Action) -> bool:
        """Apply `AppendList.step` in place."""
        if action.f == "append":
            self._items.append(token(action.value))
            return True
        seen = action.output
        return seen is UNKNOWN or (
            len(seen or ()) == len(self._items) and tokens_of(seen) == tuple(self._items)
        )


@has_record(BUILT_IN["append-list"])
class AppendList(BaseModel):
    """`append v`; `read` → list. Null is the empty list."""

    name = "append-list"
    operations: ClassVar[tuple[str, ...]] = ("append", "read")
    without_argument = frozenset({"read"})
    answers: ClassVar[Answers] = {"append": Answer.DONE}
    initial: State = ()
    state_noun = "list"

    def step(self, state: State, action: Action) -> State:
        """An append extends the list, and a read must return all of it."""
        if action.f == "append":
            return (*state, token(action.value))
        if action.output is UNKNOWN:
            return state
        seen = action.output or ()
        # Compare the lengths first, which is cheap and rules out most lists.
        return state if len(seen) == len(state) and tokens_of(seen) == state else ILLEGAL

    def running(self) -> Running:
        """Replay without copying the list for each append."""
        return _RunningList(self)

    def is_observer(self, action: Action) -> bool:
        """Reads are observers."""
        return action.f == "read"

    def only_in(self, action: Action) -> State:
        """A read determines the whole list."""
        known = action.f == "read" and action.output is not UNKNOWN
        return tokens_of(action.output) if known else ANYWHERE

    def grows(self, action: Action) -> bool:
        """Appends grow the list."""
        return action.f == "append"

    def may_become(self, state: State, wanted: State) -> bool:
        """Appends lead only to lists that have `state` as a prefix."""
        return bool(wanted[: len(state)] == state)

    def problem(self, action: Action) -> str | None:
        """A read must return a list."""
        if action.f == "append" or action.output is UNKNOWN or action.output is None:
            return super().problem(action)
        if isinstance(action.output, list | tuple):
            return None
        return f"read must return a list, not {show(action.output)}"

    def parse_initial(self, value: Value) -> State:
        """Accept a list, or null for the empty list."""
        if value is not None and not isinstance(value, list | tuple):
            raise ModelError(f"the initial value of append-list must be a list, not {show(value)}")
        return tokens_of(value)

    def describe(self, action: Action) -> str:
        """Omit the result of an append, which varies between recorders and is irrelevant."""
        if action.f == "append" and action.output is not UNKNOWN:
            return f"append {show(action.value)}"
        return super().describe(action)

    def describe_state(self, state: State) -> str:
        """`[1, 2]`."""
        return show([value_of(item) for item in state])


def tokens_of(value: Value) -> State:
    """Return the tokens of a list's elements, with a fast path for plain elements."""
    elements = value or ()
    return tuple(elements if _PLAIN.issuperset(map(type, elements)) else map(token, elements))


MODEL: Final[AppendList] = AppendList()
