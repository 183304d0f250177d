"""A lock that one client can hold at a time. Without sessions, it is a binary semaphore.

If operations have no `session`, any process may release the lock. Otherwise only the session that
acquired it may. A lock that is initially held (`--initial '"held"'`) has an unknown owner, so any
session may release it. An `acquire` or `release` that returned false is an observation: the lock
was held, or the caller could not release it.
"""

from typing import ClassVar, Final

from msgspec import structs

from gong.checker.answers import Answer, Answers
from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.starting import BaseModel
lazy from gong.checker.errors import ModelError
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Action, State
lazy from gong.checker.values import Value, show
lazy from gong.history import Operation

FREE: Final = "free"
HELD: Final = "held"
"""Held by an unknown owner. A lock that a session holds has the state `(HELD, session)`."""


@has_record(BUILT_IN["mutex"])
class Mutex(BaseModel):
    """`acquire`; `release`. With sessions, released by its holder only."""

    name = "mutex"
    operations: ClassVar[tuple[str, ...]] = ("acquire", "release")
    answers: ClassVar[Answers] = {"acquire": Answer.CHANGED, "release": Answer.CHANGED}
    without_argument = frozenset({"acquire", "release"})
    initial: State = FREE
    state_noun = "lock"

    def action(self, operation: Operation) -> Action:
        """Use the session, or None, as the argument."""
        return structs.replace(super().action(operation), value=operation.session)

    def step(self, state: State, action: Action) -> State:
        """Return the state of the lock after the action."""
        if action.f == "acquire":
            possible = state == FREE
            after = HELD if action.value is None else (HELD, action.value)
        else:
            is_unowned = state == HELD or (state != FREE and action.value is None)
            possible = is_unowned or state == (HELD, action.value)
            after = FREE
        if action.output is UNKNOWN:
            return after if possible else state
        if action.output is False:
            return ILLEGAL if possible else state
        return after if possible else ILLEGAL

    def is_observer(self, action: Action) -> bool:
        """An attempt that returned false is an observer."""
        return action.output is False

    def parse_initial(self, value: Value) -> State:
        """`true` or `"held"`; `false`, `"free"` or null."""
        if value is True or value == HELD:
            return HELD
        if value is False or value is None or value == FREE:
            return FREE
        raise ModelError(
            f'the initial value of mutex must be "held" (true) or "free" (false), not {show(value)}'
        )

    def describe(self, action: Action) -> str:
        """`acquire by session 7`, `acquire that found it held`."""
        words = action.f if action.value is None else f"{action.f} by session {show(action.value)}"
        if action.output is UNKNOWN:
            return f"{words} (outcome unknown)"
        if action.output is not False:
            return words
        return f"{words} that found it {'held' if action.f == 'acquire' else 'not held'}"

    def describe_state(self, state: State) -> str:
        """`free`, `held`, `held by session 7`."""
        return state if isinstance(state, str) else f"held by session {show(state[1])}"


MODEL: Final[Mutex] = Mutex()
