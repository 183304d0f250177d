"""A counter: `add n` adds, `read` returns the sum."""

from collections.abc import Iterable
from math import floor, isfinite, log10
from typing import ClassVar, Final, Self

from msgspec import structs

from gong.checker.answers import Answer, Answers, is_number
from gong.checker.models.built_in import BUILT_IN, SUMS, has_record
from gong.checker.models.starting import BaseModel
lazy from gong.checker.errors import ModelError
lazy from gong.checker.limits import watched
lazy from gong.checker.model import ANYWHERE, ILLEGAL, UNKNOWN, Action, Model, State, copy_with
lazy from gong.checker.models.float_sum import FloatSum
lazy from gong.checker.values import Value, show
lazy from gong.history import Operation, Outcome

_DIGITS: Final = 12
"""Significant digits that count when a counter of integers is read as a float."""

_EXACT_MAX: Final = 2**53
"""Floats hold every integer up to this one."""


@has_record(BUILT_IN["counter"])
class Counter(BaseModel):
    """`add n`; `read` → n. The initial value is zero.

    The state is a number while every addition is exact. From the first addition that a store may have
    rounded, it is a `FloatSum`, and a read may differ from it by the rounding error.
    """

    name = "counter"
    operations: ClassVar[tuple[str, ...]] = ("add", "read")
    without_argument = frozenset({"read"})
    answers: ClassVar[Answers] = {"add": Answer.SUM}
    initial: State = 0
    state_noun = "value"
    is_exact: bool = True
    """False for a history in which additions may be rounded, so that a read does not fix the state."""

    def step(self, state: State, action: Action) -> State:
        """An add changes the sum, and a read must return it."""
        if action.f == "add":
            return _added(state, action.value)
        return state if action.output is UNKNOWN or _may_read_as(state, action.output) else ILLEGAL

    def reading(self, operations: Iterable[Operation]) -> Model:
        """This model, or `with_rounding` if a store may have rounded one of these additions."""
        if not self.is_exact:
            return self
        amounts = [o.value for o in watched(operations) if o.f == "add" and _is_finite(o.value)]
        return self if _are_added_exactly([self.initial, *amounts]) else self.with_rounding()

    def with_rounding(self) -> Self:
        """The same model without the shortcuts that assume exact sums."""
        return copy_with(self, is_exact=False)

    def is_observer(self, action: Action) -> bool:
        """Reads are observers, and so is adding zero."""
        return action.f == "read" or action.value == 0

    def only_in(self, action: Action) -> State:
        """A read fixes the sum, unless it may be rounded or is not a finite number."""
        known = self.is_exact and action.f == "read" and _is_finite(action.output)
        return plain_sum(action.output) if known else ANYWHERE

    def grows(self, action: Action) -> bool:
        """Adding a positive amount grows the sum."""
        return bool(action.f == "add" and action.value > 0)

    def may_become(self, state: State, wanted: State) -> bool:
        """Positive adds lead only to greater sums."""
        return bool(_as_number(state) <= _as_number(wanted))

    def problem(self, action: Action) -> str | None:
        """The argument of an add and the result of a read must be numbers."""
        if action.f == "add" and not _is_finite(action.value):
            hint = "; an increment is an add of 1" if action.value is None else ""
            return f"add takes a finite number, not {show(action.value)}{hint}"
        if action.f == "read" and action.output is not UNKNOWN and not is_number(action.output):
            return f"read must return a number, not {show(action.output)}"
        return super().problem(action)

    def parse_initial(self, value: Value) -> State:
        """Accept a finite number, or null for zero."""
        if value is not None and not _is_finite(value):
            raise ModelError(
                f"the initial value of counter must be a finite number, not {show(value)}"
            )
        return value or 0

    def describe(self, action: Action) -> str:
        """Omit the result of an add, which varies between recorders and is irrelevant here."""
        if action.f == "add" and action.output is not UNKNOWN:
            return f"add {show(action.value)}"
        return super().describe(action)

    def describe_state(self, state: State) -> str:
        """The sum as a number."""
        return show(_as_number(state))


def _as_number(state: State) -> State:
    return state.nearest() if isinstance(state, FloatSum) else state


def _are_added_exactly(numbers: list[Value]) -> bool:
    """Whether no partial sum of these finite numbers is rounded, in any order."""
    floats = [number for number in numbers if isinstance(number, float)]
    return not floats or (
        all(number.is_integer() for number in floats)
        and sum(abs(int(number)) for number in numbers) <= _EXACT_MAX
    )


def _added(state: State, amount: float) -> State:
    if type(state) is int and type(amount) is int:
        return state + amount
    if amount == 0:
        return state
    if isinstance(state, FloatSum):
        return state.plus(amount)
    return (
        state + amount if _are_added_exactly([state, amount]) else FloatSum.of(state).plus(amount)
    )


def _may_read_as(state: State, output: float) -> bool:
    if isinstance(state, float) and not _are_added_exactly([state]):  # an initial value
        state = FloatSum.of(state)
    return state.may_read_as(output) if isinstance(state, FloatSum) else plain_sum(output) == state


def plain_sum(number: State) -> State:
    """Round a read of an integer counter to 12 digits, so that 2.9999999999999996 counts as 3."""
    if not isinstance(number, float) or number == 0 or not isfinite(number):
        return number
    before_point = max(0, floor(log10(abs(number))) + 1)
    return round(number, max(0, _DIGITS - before_point))


def _is_finite(value: Value) -> bool:
    """Whether the value is a finite number. Infinity would hide all later adds from every read."""
    return is_number(value) and value - value == 0


@has_record(BUILT_IN["counter"])
class SilentCounter(Counter):
    """A counter that ignores the results of adds."""

    def __init__(self, initial: State) -> None:
        self.initial = initial


@has_record(SUMS)
class SumAfter(SilentCounter):
    """A counter whose `add`, if it returns a number, returns the sum after the add."""

    name = "counter that answers"

    def action(self, operation: Operation) -> Action:
        """Keep the number that the operation returned."""
        action = super().action(operation)
        has_sum = operation.outcome is Outcome.OK and is_number(operation.output)
        return structs.replace(action, output=operation.output) if has_sum else action

    def expected_result(self, before: State, after: State) -> State:
        """Return the sum that an add is expected to return."""
        return after

    def sum_after(self, amount: float, answer: float) -> float:
        """Return the sum after an add of `amount` that returned `answer`."""
        before: float = self.expected_result(0, amount)
        return answer + amount - before

    def step(self, state: State, action: Action) -> State:
        """Act as a counter, and also check the result of an add."""
        after = super().step(state, action)
        has_sum = action.f == "add" and is_number(action.output)
        is_wrong = has_sum and not _may_read_as(self.expected_result(state, after), action.output)
        return ILLEGAL if is_wrong else after

    def only_in(self, action: Action) -> State:
        """The result of an add also determines the state, unless it may be rounded."""
        if action.f != "add":
            return super().only_in(action)
        if not self.is_exact or type(action.output) is not int or type(action.value) is not int:
            return ANYWHERE
        return action.output - (self.expected_result(0, action.value))

    def problem(self, action: Action) -> str | None:
        """Accept any number as the result of an add."""
        has_sum = action.f == "add" and is_number(action.output)
        return super().problem(structs.replace(action, output=True) if has_sum else action)

    def describe(self, action: Action) -> str:
        """`add 1 returned 8`."""
        has_sum = action.f == "add" and is_number(action.output)
        words = super().describe(action)
        return f"{words} returned {show(action.output)}" if has_sum else words


@has_record(SUMS)
class SumBefore(SumAfter):
    """A counter whose `add` returns the sum before the add."""

    def expected_result(self, before: State, after: State) -> State:
        """Return the sum that an add is expected to return."""
        return before


MODEL: Final[Counter] = Counter()
