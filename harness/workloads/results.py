"""The requests for objects whose writes return a result: a version, an offset or the previous value."""

from collections.abc import Mapping
from dataclasses import dataclass
from random import Random
from typing import Any, ClassVar, Final

from gong.harness.workloads.load import Answered
from gong.harness.workloads.objects import Habit
from gong.history import Ok

_TAIL_MAX: Final = 5
"""A read of a log starts up to this many entries before the end that was last seen."""


@dataclass(frozen=True, slots=True)
class Versioned(Habit):
    """Requests for a store with versions. A cas expects the version that was last seen."""

    methods: ClassVar[Mapping[str, str]] = {f: f"versioned_{f}" for f in ("get", "put", "cas")}

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return the operation, with a new value if it writes."""
        value = f"v{number}"
        return f, {"get": None, "put": value, "cas": (seen or 0, value)}[f]

    def learn(self, seen: Any, answered: Answered) -> Any:  # noqa: ANN401
        """Return the version in the response."""
        match answered.response:
            case Ok(value=[_, int(version)] | int(version)):
                return version
            case _:
                return seen


@dataclass(frozen=True, slots=True)
class Offsets(Habit):
    """Requests for a log. Reads ask only for its tail, so that the history grows linearly."""

    methods: ClassVar[Mapping[str, str]] = {"append": "log_append", "read": "log_read"}

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return an append of a new entry, or a read from a recent offset."""
        if f == "append":
            return f, f"i{number}"
        return f, max(0, (seen or 0) - random.randint(0, _TAIL_MAX))

    def learn(self, seen: Any, answered: Answered) -> Any:  # noqa: ANN401
        """Return the offset that an append returned."""
        match answered.response:
            case Ok(value=int(offset)):
                return offset
            case _:
                return seen


@dataclass(frozen=True, slots=True)
class Swaps(Habit):
    """Requests for a store whose writes return the previous value."""

    methods: ClassVar[Mapping[str, str]] = {"swap": "swap"}

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        """Return the operation, with a new value if it writes."""
        return f, f"v{number}" if f == "swap" else None
