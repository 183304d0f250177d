"""What a trial has found out about a server."""

from dataclasses import dataclass, field
from typing import Literal

from gong.harness.first_test.probe import Exchange
from gong.harness.first_test.refusals import Refusals
from gong.harness.first_test.roles import Roles


@dataclass(slots=True, kw_only=True)
class Lessons:
    """What the test needs to know. The first six fields are patterns, with None if there is none."""

    written: str
    found: str
    absent: str | None = None
    deleted: str | None = None
    swapped: str | None = None
    mismatch: str | None = None
    cas_creates_keys: bool = False
    """Whether an empty `{old}` stands for an absent key."""
    refusals: Refusals = field(default_factory=Refusals)
    misses: list[Exchange] = field(default_factory=list)
    """The reads of existing keys whose replies may be refusals, or may say that a node lacks the key."""
    refused: list[Exchange] = field(default_factory=list)
    """Those that have turned out to be refusals."""
    attributes: dict[str, object]
    """The attributes of the client that differ from their defaults."""
    value_bytes_max: int | None = None
    """The length of the longest value that worked, if a longer one did not."""
    leader_serves: Literal["writes", "reads"] | None = None
    """The requests that only one node serves."""
    leader: str | None = None
    """The user's pattern for the roles in the log."""
    term: str | None = None
    """A pattern for what may be the term in a line that matches `leader`."""
    roles: Roles | None = None
    """The phrases for the roles that gong has found."""
    notes: list[str] = field(default_factory=list)
