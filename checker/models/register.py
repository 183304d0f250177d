"""A register: it holds one value; `write` replaces it and `read` returns it."""

from typing import ClassVar, Final

from gong.checker.answers import Answer, Answers
from gong.checker.model import ANYWHERE, CAUSAL, ILLEGAL, UNKNOWN, Action, Model, State
from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.starting import BaseModel
lazy from gong.checker.values import show, token


@has_record(BUILT_IN["register"])
class Register(BaseModel):
    """`write v`; `read` → v. Null until the first write."""

    name = "register"
    operations: ClassVar[tuple[str, ...]] = ("read", "write")
    guarantees: ClassVar[tuple[str, ...]] = (*Model.guarantees, CAUSAL)
    without_argument = frozenset({"read"})
    answers: ClassVar[Answers] = {"write": Answer.DONE}
    state_noun = "value"

    def step(self, state: State, action: Action) -> State:
        """A read must return the state; a write replaces it."""
        if action.f == "write":
            return token(action.value)
        return state if action.output is UNKNOWN or token(action.output) == state else ILLEGAL

    def is_observer(self, action: Action) -> bool:
        """Reads are observers."""
        return action.f == "read"

    def only_in(self, action: Action) -> State:
        """A read determines the state."""
        known = action.f == "read" and action.output is not UNKNOWN
        return token(action.output) if known else ANYWHERE

    def overwrites(self, action: Action) -> bool:
        """Writes overwrite the value."""
        return action.f == "write"

    def describe(self, action: Action) -> str:
        """Omit the result of a write, which varies between recorders and is irrelevant."""
        if action.f == "write" and action.output is not UNKNOWN:
            return f"write {show(action.value)}"
        return super().describe(action)


MODEL: Final[Register] = Register()
