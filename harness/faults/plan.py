"""The faults of one run as plain data, which a run directory stores in `plan.json`.

A step is a moment, an action, a target and a length. A plan is a list of steps. If the action of one
is a strategy, the run adds to it the steps that the strategy has proposed.
"""

from typing import Annotated, Any, Final, Literal, cast, get_args

from msgspec import UNSET, Meta, Struct, UnsetType
from msgspec.structs import replace

type Seconds = Annotated[float, Meta(ge=0)]
type Aim = (
    Annotated[int, Meta(ge=1)] | Literal["leader", "leader-or-any", "follower", "others"] | None
)
"""The target of a fault. It is the number of a node, "leader" for the node that leads at the time,
"leader-or-any" if any node will do while none leads, "follower" for any other, "others" for all nodes
that no active fault has hit, or None if the fault chooses from its seed."""
WAIT_S: Final = 10.0
"""How long a fault waits for a moment of its own, unless its `wait_s` says otherwise."""
REPLAY_WAIT_S: Final = 20.0
"""A stored point may take longer to come up, once the faults before it have been removed."""
CALL_FAULT_MAX_S: Final = 7200.0
Action = Literal[
    "lose-response",
    "kill-caller",
    "pause-caller",
    "hold-request",
    "late-request",
    "http-503",
    "http-429",
    "http-504",
    "cut-response",
]
ACTIONS: Final[tuple[Action, ...]] = get_args(Action)
LOSING: Final[tuple[Action, ...]] = ("lose-response", "kill-caller", "http-504", "cut-response")
"""The actions that keep a response from its caller. They lose nothing at a poll that found no work."""
Source = Literal[
    "log",
    "leader",
    "sent",
    "received",
    "election",
    "role",
    "file",
    "request",
    "response",
    "message",
]


class Moment(Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """The next event from a source. See `gong.harness.faults.moments`."""

    source: Source
    """The kind of event: "log", "leader", "sent", "received", "file", "request", "response", "election"
    for a new leader, "role" for any change of a node's state in the protocol, or "message" for one
    that a storm has numbered, or that is large."""
    point: str = ""
    """The name of the event, as `result.json` lists it. By default, any event will do."""
    pattern: str = ""
    """A regular expression that is searched in the text of the event."""
    nodes: Literal["any", "same", "others"] = "any"
    """The nodes whose events count: "any" (the default), "same" for the targets of the previous
    step, or "others" for all other nodes."""
    skip: Annotated[int, Meta(ge=0)] = 0
    """The number of events of this source to ignore first, whatever their names."""
    recovery: Literal["during", "after"] | None = None
    """With "during", the wait ends when the previous step has been undone, for example when its node
    has restarted. With "after", the wait begins only then."""
    within_s: Seconds | None = None
    """The longest wait for the event, in seconds. The time limit of the run also ends the wait."""
    idle_s: Seconds | None = None
    """The wait also ends after this long without a file operation, or without an election."""
    is_optional: bool = False
    """Whether the step is performed at the end of the wait even if the event did not occur."""
    outlasts_load: bool = False
    """Whether in virtual time the wait goes on for `within_s`, even beyond the time limit."""
    skips_empty: bool = False
    """Whether to ignore the responses to polls that found no work."""
    among: tuple[str, ...] = ()
    """Several events, each as `SOURCE:POINT`, of which the first to occur ends the wait. The stored step
    then has that event as its `source` and its `point`."""

    def __post_init__(self) -> None:
        for event in self.among:
            source, _, point = event.partition(":")
            if source not in get_args(Source) or not point:
                raise ValueError(f"among has the event {event!r}; expected SOURCE:POINT")

    @property
    def sources(self) -> list[Source]:
        """The sources of the events that can end the wait."""
        sources = (cast("Source", each.partition(":")[0]) for each in self.among)
        return [*dict.fromkeys(sources)] or [self.source]

    def points_of(self, source: Source) -> list[str]:
        """Return the names of this source's events that end the wait. Without names, any event does."""
        if not self.among:
            return [self.point] if self.point else []
        return [each.partition(":")[2] for each in self.among if each.startswith(f"{source}:")]

    @property
    def holds_node(self) -> bool:
        """Whether the node waits at the event until the action is in place."""
        return self.source in {"file", "request", "response"}

    @property
    def place(self) -> str:
        """The event, for messages."""
        text = self.point or self.pattern
        if self.holds_node:
            return f"the {'crash point' if self.source == 'file' else 'call'} {text}".strip()
        return f'the event "{self.source}:{text}"' if text else f'the event "{self.source}"'


class Step(Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """One action at one moment. Any step can be left out of a list."""

    kind: str
    """The action: a name that `gong run --faults` accepts, or one of the strategy's `actions`."""
    start_s: Seconds = 0.0
    """When the step is due. In a strategy, this counts from the action of the previous step."""
    length_s: Seconds = 0.0
    """The time after which the action is undone."""
    target: Aim = None
    """The node to hit. By default, it is the one that had the event, or the previous step's target."""
    seed: int = 0
    """The seed for the action's own choices, such as the sides of a partition."""
    at: Moment | UnsetType = UNSET
    """The event for which the step waits once it is due."""
    options: dict[str, Any] | UnsetType = UNSET
    """The keyword arguments of one of the strategy's `actions`."""
    stays: bool | UnsetType = UNSET
    """Whether the action has no length of its own, and is undone with a later step of the strategy."""

    def __hash__(self) -> int:
        return hash((self.kind, self.seed))


class Crash(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One crash at a crash point, as `cluster.store_crashes` stores it."""

    point: str
    how: Literal["kill", "power cut"]
    together: bool = False
    """Whether all nodes that reach the point at about the same time crash, or only one."""
    seed: int | None = None
    """Chooses the unsynced data that survives a power cut. With None, all of it is lost."""
    changes_since_recovery: Annotated[int, Meta(ge=1)] | UnsetType = UNSET
    """If the crash closely follows a complete recovery, the least number of changes in between."""

    @property
    def place(self) -> str:
        """The point, for messages."""
        return f"the crash point {self.point}"


class CallFault(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One fault at a call, as `cluster.store_call` stores it."""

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


class PlannedFault(Step, frozen=True, kw_only=True, omit_defaults=False):
    """A step of the plan itself. Its `start_s` counts from the first successful response."""

    start_s: Seconds
    length_s: Seconds
    awaits_failover: bool = False
    """Whether the fault is lengthened if the system does not fail over in time."""
    awaits_service: bool | UnsetType = UNSET
    """Whether the fault goes on until a write is served, if by its end a leader that it has hit has a
    successor. A replay waits in the same way."""
    wait_s: Annotated[float, Meta(gt=0)] | UnsetType = UNSET
    """How long the fault may wait for its moment, if other kinds of fault need the time too."""
    awaits_recovery: bool | UnsetType = UNSET
    """Whether the fault starts as soon as the system serves again, whatever its `start_s`."""
    ends_early: bool | UnsetType = UNSET
    """Whether the fault ends once the other nodes have taken over and served for a while."""
    trial: Literal["once", "repeated"] | UnsetType = UNSET
    """Whether the fault also waits until the cluster is whole, and lasts until its failover. The
    repeated trials of a plan take turns for the whole run. See `execution.trials`."""
    steps: tuple[Step, ...] | UnsetType = UNSET
    """The steps of a strategy. The run fills this in, and a replay performs the same ones."""
    crashes: tuple[Crash, ...] | UnsetType = UNSET
    event: str | UnsetType = UNSET
    call: CallFault | UnsetType = UNSET
    """These three are what a fault has stored for itself. See `strategies.old_plans`."""

    @property
    def choices(self) -> dict[str, Any]:
        """The fields that the run has filled in, and that a replay keeps."""
        names = ("steps", "crashes", "event", "call")
        return {name: value for name in names if (value := getattr(self, name))}

    @property
    def points(self) -> tuple[Moment | Crash | CallFault, ...]:
        """The crash points and calls that the fault has chosen, which a replay must reach."""
        chosen = [s.at for s in self.steps or () if s.at and s.at.holds_node and s.at.point]
        return (self.call,) if self.call else self.crashes or tuple(chosen)

    def fixed(self) -> PlannedFault:
        """Return the fault with times that a run does not adapt to the system, or a single trial."""
        fault = replace(self, awaits_failover=False, awaits_recovery=UNSET, ends_early=UNSET)
        return replace(fault, trial="once") if self.trial else fault

    def at_first_call(self) -> PlannedFault:
        """Return the fault without the recorded time for which it lets matching calls pass."""
        if not (self.steps and self.steps[0].at in self.points):
            return self
        return replace(self, steps=(replace(self.steps[0], start_s=0.0), *self.steps[1:]))

    @property
    def end_s(self) -> float:
        """The planned end of the fault."""
        return round(self.start_s + self.length_s, 3)


type Plan = tuple[PlannedFault, ...]
"""Faults in the order of their starts. They may overlap."""


class FaultTimes(Struct, frozen=True, kw_only=True):
    """When a planned fault was in place. Waits and slow restarts make that later than planned."""

    kind: str
    planned_s: float
    """The `start_s` of the fault in the plan."""
    start_s: float
    end_s: float
    """When the fault was healed and its nodes had restarted, or when the run gave up on that."""
