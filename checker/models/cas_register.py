"""A register with compare-and-set: `cas [old, new]` writes `new` if the value is `old`.

A cas that returned false (a mismatch) also took effect, as an observation that the value was not
`old`. Neither a mismatch nor `cas [a, a]` changes any state, so both are observers.
"""

from typing import ClassVar, Final

from gong.checker.answers import Answer, Answers
from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.register import Register
lazy from gong.checker.model import ANYWHERE, ILLEGAL, UNKNOWN, Action, State
lazy from gong.checker.values import show, token


def cas_step(state: State, action: Action) -> State:
    """Return the state after a cas. Other models use this function too."""
    old, new = action.value
    found = token(old) == state
    if action.output is UNKNOWN:
        return token(new) if found else state
    if action.output is False:
        return ILLEGAL if found else state
    return token(new) if found else ILLEGAL


def is_cas_observer(action: Action) -> bool:
    """Whether this cas never changes the state: it is a mismatch, or `old` equals `new`."""
    old, new = action.value
    return action.output is False or token(old) == token(new)


def cas_only_in(action: Action) -> State:
    """Return the value that a cas found, or must find to have an effect."""
    return ANYWHERE if action.output is False else token(action.value[0])


def cas_not_in(action: Action) -> State:
    """Return the value that a mismatch did not find."""
    return token(action.value[0]) if action.output is False else ANYWHERE


def cas_problem(action: Action) -> str | None:
    """Return what is wrong with the argument of a cas, or None."""
    if not isinstance(action.value, list | tuple) or len(action.value) != 2:
        return f"cas takes a pair [old, new], not {show(action.value)}"
    return None


def describe_cas(action: Action) -> str:
    """Describe a cas for an explanation."""
    old, new = action.value
    words = f"cas from {show(old)} to {show(new)}"
    if action.output is UNKNOWN:
        return f"{words} (outcome unknown)"
    return f"{words} that found another value" if action.output is False else words


@has_record(BUILT_IN["cas-register"])
class CasRegister(Register):
    """`write v`; `read` → v; `cas [old, new]` → true or false."""

    name = "cas-register"
    operations: ClassVar[tuple[str, ...]] = ("read", "write", "cas")
    answers: ClassVar[Answers] = {"write": Answer.DONE, "cas": Answer.SWAPPED}

    def step(self, state: State, action: Action) -> State:
        """A cas replaces `old` with `new` and returns whether it did. The rest is a register."""
        return cas_step(state, action) if action.f == "cas" else super().step(state, action)

    def is_observer(self, action: Action) -> bool:
        """Reads are observers, and so is every cas that cannot change the state."""
        return is_cas_observer(action) if action.f == "cas" else super().is_observer(action)

    def only_in(self, action: Action) -> State:
        """A cas requires its old value, unless it is a mismatch."""
        return cas_only_in(action) if action.f == "cas" else super().only_in(action)

    def not_in(self, action: Action) -> State:
        """A mismatch is illegal if the state is its old value."""
        return cas_not_in(action) if action.f == "cas" else super().not_in(action)

    def problem(self, action: Action) -> str | None:
        """The argument of a cas is a pair."""
        return (cas_problem(action) if action.f == "cas" else None) or super().problem(action)

    def describe(self, action: Action) -> str:
        """Describe a cas as `cas from 1 to 2`, and other actions as a register does."""
        return describe_cas(action) if action.f == "cas" else super().describe(action)


MODEL: Final[CasRegister] = CasRegister()
