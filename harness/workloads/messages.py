"""The requests for the models with weaker guarantees: sets, counters, IDs and Kafka-style logs."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from random import Random
from typing import Any, ClassVar, Final

from gong.harness.workloads.load import (
    NOTHING,
    Answered,
    Context,
    Load,
    NotYet,
    Request,
    Step,
    filled_in,
)
from gong.harness.workloads.objects import Habit
from gong.harness.workloads.order import FAILURES_MAX, all_ok, concat
from gong.history import Ok

_AMOUNTS: Final = (-3, -2, -1, 1, 2, 3, 4, 5)
"""Small amounts keep the number of possible totals low, so that a lost add is likely to show."""
_REREAD_MAX: Final = 3
"""A poll starts up to this many offsets early, so that several clients see each message."""


@dataclass(frozen=True, slots=True)
class NewElements(Habit):
    """Requests for a set that only grows, and for a generator of IDs."""

    methods: ClassVar[Mapping[str, str]] = {"generate": "generate"}

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return the operation, with a new element if it is an add."""
        return f, f"e{number}" if f == "add" else None


@dataclass(frozen=True, slots=True)
class Amounts(Habit):
    """Requests for a counter that goes up and down."""

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return the operation, with a random amount if it is an add."""
        return f, random.choice(_AMOUNTS) if f == "add" else None


@dataclass(frozen=True, slots=True)
class Topics(Habit):
    """Requests for Kafka-style logs. The clients share one position in each log."""

    methods: ClassVar[Mapping[str, str]] = {
        "send": "send",
        "poll": "poll",
        "commit-offsets": "commit_offset",
        "list-committed-offsets": "committed_offset",
    }

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return a send of a new message, or a request about the highest offset that was polled."""
        if f == "send":
            return f, f"m{number}"
        if f == "list-committed-offsets":
            return f, None
        if f == "commit-offsets" and seen is not None:
            return f, seen
        return "poll", 0 if seen is None else max(0, seen + 1 - random.randint(0, _REREAD_MAX))

    def learn(self, seen: Any, answered: Answered) -> Any:  # noqa: ANN401
        """Return the highest offset that a poll has returned."""
        last = _last_offset(answered) if answered.request.f == "poll" else None
        return seen if last is None else max(last, seen or 0)


def _last_offset(answered: Answered) -> int | None:
    """Return the last offset in a poll's result. The checker reports a malformed result."""
    match answered.response:
        case Ok(value=[*_, [int(offset), _]]):
            return offset
        case _:
            return None


def read_finally(keys: Iterable[Any]) -> Load:
    """Return a final read of each key."""
    return all_ok(*(Request("final-read", key, method="read") for key in keys))


def poll_finally(keys: Iterable[Any]) -> Load:
    """Return the polls that read each log from its start to its end."""
    return concat(*(_PollToEnd(Request("final-poll", key, 0, method="poll")) for key in keys))


@dataclass(frozen=True, slots=True)
class _PollToEnd(Load):
    request: Request
    failures_left: int = FAILURES_MAX
    is_waiting: bool = False

    def next(self, context: Context) -> Step:
        if self.failures_left == 0:
            return None
        request = None if self.is_waiting else filled_in(self.request, context)
        return NotYet() if request is None else (request, replace(self, is_waiting=True))

    def update(self, answered: Answered, context: Context) -> Load:
        if not self.is_waiting or answered.request.key != self.request.key:
            return self
        if not isinstance(answered.response, Ok):
            return _PollToEnd(self.request, self.failures_left - 1)
        last = _last_offset(answered)
        if last is None or last < self.request.value:
            return NOTHING
        return _PollToEnd(replace(self.request, value=last + 1))
