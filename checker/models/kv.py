"""A key-value store, one key at a time: `put`, `get`, `cas`, `delete`, `append`.

Keys are independent objects, so the state is the value of one key, and null means that the key is
absent. `read` and `write` are aliases of `get` and `put`. `append s` extends a string, or creates
it if the key is absent. `cas [null, v]` creates an absent key.
"""

from typing import ClassVar, Final

from gong.checker.answers import Answer, Answers
from gong.checker.model import ANYWHERE, CAUSAL, ILLEGAL, UNKNOWN, Action, Model, State
from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.starting import BaseModel
from gong.history.operation import READS
lazy from gong.checker.models.cas_register import (
    cas_not_in,
    cas_only_in,
    cas_problem,
    cas_step,
    describe_cas,
    is_cas_observer,
)
lazy from gong.checker.models.names import OVERWRITES
lazy from gong.checker.values import show, token
lazy from gong.history import Operation

_DELETE: Final = "delete"
"""The argument that marks a get as a converted delete."""


@has_record(BUILT_IN["kv"])
class KeyValue(BaseModel):
    """`put v`; `get` → v; `cas [old, new]`; `delete`; `append s`. Null is an absent key."""

    name = "kv"
    operations: ClassVar[tuple[str, ...]] = (
        "put",
        "get",
        "cas",
        "delete",
        "append",
        "read",
        "write",
    )
    guarantees: ClassVar[tuple[str, ...]] = (*Model.guarantees, CAUSAL)
    without_argument = READS | {"delete"}
    answers: ClassVar[Answers] = {
        "put": Answer.DONE,
        "write": Answer.DONE,
        "append": Answer.DONE,
        "cas": Answer.SWAPPED,
        "delete": Answer.REMOVED,
    }
    state_noun = "value"

    def action(self, operation: Operation) -> Action:
        """Convert a delete that returned false to a get of null; only its description differs."""
        action = super().action(operation)
        if action.f == "delete" and action.output is False:
            return Action("get", _DELETE, None, action.key)
        return action

    def step(self, state: State, action: Action) -> State:
        """The value of the key after the action."""
        if action.f in READS:
            return state if action.output is UNKNOWN or token(action.output) == state else ILLEGAL
        if action.f in OVERWRITES:
            return token(action.value)
        if action.f == "cas":
            return cas_step(state, action)
        if action.f == "delete":
            return None
        assert action.f == "append", action
        if state is None or isinstance(state, str):
            return (state or "") + action.value
        # A string cannot be appended to another type. A completed append is therefore illegal, and
        # one with unknown outcome had no effect.
        return state if action.output is UNKNOWN else ILLEGAL

    def is_observer(self, action: Action) -> bool:
        """Gets are observers, and so is every cas that cannot change the state."""
        return action.f in READS or (action.f == "cas" and is_cas_observer(action))

    def only_in(self, action: Action) -> State:
        """A get determines the value. A cas requires its old value, unless it is a mismatch."""
        if action.f == "cas":
            return cas_only_in(action)
        known = action.f in READS and action.output is not UNKNOWN
        return token(action.output) if known else ANYWHERE

    def not_in(self, action: Action) -> State:
        """A mismatch is illegal if the state is its old value."""
        return cas_not_in(action) if action.f == "cas" else ANYWHERE

    def overwrites(self, action: Action) -> bool:
        """Puts and deletes overwrite the value."""
        return action.f in OVERWRITES or action.f == "delete"

    def grows(self, action: Action) -> bool:
        """Appends grow the value."""
        return action.f == "append"

    def may_become(self, state: State, wanted: State) -> bool:
        """Appends lead to any string with `state` as a prefix, and from null to any string."""
        if isinstance(wanted, str) and (state is None or isinstance(state, str)):
            return wanted.startswith(state or "")
        return bool(state == wanted)

    def problem(self, action: Action) -> str | None:
        """A cas takes a pair, an append takes a string."""
        if action.f == "cas" and (wrong := cas_problem(action)) is not None:
            return wrong
        if action.f == "append" and not isinstance(action.value, str):
            return f"append takes a string, not {show(action.value)}"
        return super().problem(action)

    def describe(self, action: Action) -> str:
        """`put 9`, `get returned 7`, `cas from 1 to 2`."""
        if action.f == "cas":
            return describe_cas(action)
        if action.f == "get" and action.value == _DELETE:
            return "delete that found nothing"
        if self.is_observer(action) or action.output is UNKNOWN:
            return super().describe(action)
        return action.f if action.f == "delete" else f"{action.f} {show(action.value)}"

    def describe_state(self, state: State) -> str:
        """`7`, or that the key is absent."""
        return "null (absent)" if state is None else show(state)


MODEL: Final[KeyValue] = KeyValue()
