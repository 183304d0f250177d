"""An append-only log whose appends return their offset. Offsets are consecutive."""

from collections.abc import Hashable, Sequence
from typing import ClassVar, Final

from gong.checker.model import ILLEGAL, UNKNOWN, Action, Running, State
from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.starting import BaseModel
lazy from gong.checker.errors import ModelError
lazy from gong.checker.models.append_list import tokens_of
lazy from gong.checker.values import Value, show, token, value_of


@has_record(BUILT_IN["offset-log"])
class OffsetLog(BaseModel):
    """`append v` → offset; `read n` → the entries from offset n on; `read` → all entries."""

    name = "offset-log"
    operations: ClassVar[tuple[str, ...]] = ("append", "read")
    state_noun = "log"
    initial: State = (0, ())
    """The offset of the first entry, and the entries."""

    @property
    def first_version(self) -> int:
        """The offset before the first entry."""
        return int(self.initial[0]) - 1

    def start_of(self, argument: Value) -> int:
        """Return the offset of the first entry that a read with this argument can return."""
        first = self.first_version + 1
        return first if argument is None else max(first, int(argument))

    def allows(self, entries: Sequence[Hashable], action: Action) -> bool:
        """Return whether the action can have its result in a log with these entries."""
        first = self.first_version + 1
        if action.output is UNKNOWN:
            return True
        if action.f == "append":
            return bool(action.output == first + len(entries))
        skipped, seen = self.start_of(action.value) - first, action.output or ()
        is_as_long = len(seen) == max(0, len(entries) - skipped)
        return is_as_long and tuple(entries[skipped:]) == tokens_of(seen)

    def step(self, state: State, action: Action) -> State:
        """An append takes the next offset, and a read returns everything up to the end."""
        first, entries = state
        if not self.allows(entries, action):
            return ILLEGAL
        return (first, (*entries, token(action.value))) if action.f == "append" else state

    def running(self) -> Running:
        """Replay without copying the log for each append."""
        return _RunningLog(self)

    def is_observer(self, action: Action) -> bool:
        """Reads are observers."""
        return action.f == "read"

    def problem(self, action: Action) -> str | None:
        """Offsets are integers, and a read returns a list."""
        output = action.output
        if action.f == "read":
            if action.value is not None and type(action.value) is not int:
                return f"read takes an offset or nothing, not {show(action.value)}"
            is_list = output is UNKNOWN or isinstance(output, list | tuple | None)
            return None if is_list else f"read must return a list, not {show(output)}"
        if output is UNKNOWN or (type(output) is int and output > self.first_version):
            return None
        return (
            f"append must return its offset, an integer from {self.first_version + 1} up, not "
            f"{show(output)}"
        )

    def parse_initial(self, value: Value) -> State:
        """Accept the offset of the first entry."""
        if type(value) is not int:
            raise ModelError(
                f"the initial state of offset-log must be its first offset, not {show(value)}"
            )
        return value, ()

    def describe(self, action: Action) -> str:
        """`append 9 returned offset 4`, `read from offset 4 returned [9]`."""
        if action.f == "append":
            words, result = f"append {show(action.value)}", f"offset {action.output}"
        else:
            words = "read" if action.value is None else f"read from offset {action.value}"
            result = "" if action.output is UNKNOWN else show(action.output or [])
        return (
            f"{words} (outcome unknown)"
            if action.output is UNKNOWN
            else f"{words} returned {result}"
        )

    def describe_state(self, state: State) -> str:
        """`[1, 2]`."""
        return show([value_of(entry) for entry in state[1]])


class _RunningLog(Running):
    def __init__(self, model: OffsetLog) -> None:
        self._allows = model.allows
        self._entries = list(model.initial[1])

    def play(self, action: Action) -> bool:
        """Apply `OffsetLog.step` in place."""
        is_legal = self._allows(self._entries, action)
        if is_legal and action.f == "append":
            self._entries.append(token(action.value))
        return is_legal


MODEL: Final[OffsetLog] = OffsetLog()
