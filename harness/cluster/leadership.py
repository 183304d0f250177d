"""What some nodes lead, so that a fault can wait until others have taken over."""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True, kw_only=True)
class Leadership:
    """A snapshot of what some nodes lead."""

    ballot: str = ""
    """The ballot under which they lead, if the system has ballots."""
    details: Mapping[str, object] = field(default_factory=dict)
    """The fields that describe this leadership in annotations."""
    wait_successors: Callable[[], Awaitable[None]]
    """Waits until other nodes have taken over. The caller sets the deadline."""
