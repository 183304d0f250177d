"""A plan: the faults of one run as plain data, which a run directory stores in `plan.json`."""

from typing import Annotated, Final, Literal, TypeAlias, get_args

from msgspec import UNSET, Meta, Struct, UnsetType

Seconds: TypeAlias = Annotated[float, Meta(ge=0)]
Aim: TypeAlias = Annotated[int, Meta(ge=1)] | Literal["leader", "follower", "others"] | None
"""The target of a fault. It is the number of a node, "leader" for the node that leads at the time,
"follower" for any other, "others" for all nodes that no active fault has hit, or None if the fault
chooses from its seed."""
WAIT_S: Final = 10.0
"""How long a fault waits for a moment of its own, unless its `wait_s` says otherwise."""
REPLAY_WAIT_S: Final = 20.0
"""A stored point may take longer to come up, once the faults before it have been removed."""
CALL_FAULT_MAX_S: Final = 7200.0
Action: TypeAlias = Literal[
    "lose-response", "kill-caller", "pause-caller", "hold-request", "late-request"
]
ACTIONS: Final[tuple[Action, ...]] = get_args(Action)


class Crash(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One crash at a crash point."""

    point: str
    how: Literal["kill", "power cut"]
    together: bool = False
    """Whether all nodes that reach the point at about the same time crash, or only one."""
    seed: int | None = None
    """Chooses the unsynced data that survives a power cut. With None, all of it is lost."""
    changes_since_recovery: Annotated[int, Meta(ge=1)] | UnsetType = UNSET
    """If the crash closely follows a complete recovery, the least number of changes in between."""

    def __str__(self) -> str:
        return f"{self.how} {self.point}" + (
            ", soon after a recovery" if self.changes_since_recovery else ""
        )

    @property
    def place(self) -> str:
        """The point, for messages."""
        return f"the crash point {self.point}"


class CallFault(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One fault at a call from one service to another."""

    action: Action
    call: str
    """The two roles and the name of the request."""
    at: Literal["request", "response"]
    """What is held back until the fault is in place."""
    seconds: Annotated[float, Meta(ge=0, le=CALL_FAULT_MAX_S)] = 0.0
    """How long the caller is paused, the request is held, or the connection hangs."""

    @property
    def place(self) -> str:
        """The call, for messages."""
        return f"the call {self.call}"


class PlannedFault(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One fault. It does not depend on the other faults, so any of them can be left out."""

    kind: str
    """A name that `gong run --faults` accepts."""
    start_s: Seconds
    """The time from the first successful response to the start of the fault."""
    length_s: Seconds
    target: Aim = None
    seed: int = 0
    """The seed for the fault's own choices, such as the sides of a partition."""
    awaits_failover: bool = False
    """Whether the fault is lengthened if the system does not fail over in time. See `schedule`."""
    wait_s: Annotated[float, Meta(gt=0)] | UnsetType = UNSET
    """How long the fault may wait for its moment, if other kinds of fault need the time too."""
    crashes: tuple[Crash, ...] | UnsetType = UNSET
    """The crashes that the fault caused. The run fills this in, and a replay aims at the same points."""
    event: str | UnsetType = UNSET
    """The signature of the event that the fault chose, or "" if none came. A replay waits for it."""
    call: CallFault | UnsetType = UNSET
    """What the fault did at a call. The run fills this in, and a replay aims at the same call."""

    @property
    def points(self) -> tuple[Crash | CallFault, ...]:
        """What the fault did at crash points or at a call, which a replay must repeat."""
        return (self.call,) if self.call else self.crashes or ()

    @property
    def end_s(self) -> float:
        """The planned end of the fault."""
        return round(self.start_s + self.length_s, 3)


Plan: TypeAlias = tuple[PlannedFault, ...]
"""Faults in the order of their starts. They may overlap."""


class FaultTimes(Struct, frozen=True, kw_only=True):
    """When a planned fault was in place. Waits and slow restarts make that later than planned."""

    kind: str
    planned_s: float
    """The `start_s` of the fault in the plan."""
    start_s: float
    end_s: float
    """When the fault was healed and its nodes had restarted, or when the run gave up on that."""
