"""The registry of the built-in faults."""

from contextlib import suppress
from inspect import unwrap
from types import SimpleNamespace
from typing import Any, Final, get_type_hints

from msgspec import ValidationError, convert

from gong.harness.errors import InputError
from gong.harness.faults.actions import clients, clock, disk, links, maintenance, process, threads
from gong.harness.faults.drills import (
    bulk,
    catching_up,
    catching_up_crashes,
    quorums,
    storage,
    storm,
)
from gong.harness.faults.fault import Action, Fault, Kind, Strategy
from gong.harness.faults.plan import Step
from gong.harness.faults.strategies import (
    at_call,
    at_event,
    crash_points,
    election,
    new_leaders,
    sequences,
)
from gong.methods import signature_of

_FAULTS: Final[tuple[type[Fault], ...]] = (
    process.KillLeader,
    process.KillOne,
    process.KillAll,
    process.PauseOne,
    process.PauseLeader,
    process.KillMain,
    election.KillVoters,
    sequences.KillRecovering,
    sequences.ReelectLeader,
    new_leaders.PartitionNewLeaders,
    new_leaders.KillNewLeaders,
    quorums.ThinQuorums,
    storm.Storm,
    links.AnyPartition,
    links.PartitionLeader,
    links.PartitionOne,
    links.PartitionHalf,
    links.PartitionRing,
    links.PartitionBridge,
    links.PartitionStar,
    links.PartitionOneWay,
    links.PartitionClients,
    links.Slow,
    links.Lag,
    links.Break,
    links.HalfOpen,
    links.Lose,
    links.Duplicate,
    links.Reorder,
    disk.PowerCut,
    disk.PowerCutAll,
    disk.TornWrite,
    disk.DiskFull,
    disk.DiskErrors,
    disk.DiskWriteError,
    disk.DiskSyncError,
    disk.DiskReadError,
    disk.DiskSlow,
    disk.Corrupt,
    crash_points.CrashPoints,
    at_event.KillAtEvent,
    at_event.PartitionAtEvent,
    at_event.Hold,
    at_call.AtCall,
    at_call.LoseResponse,
    at_call.CutResponse,
    at_call.KillCaller,
    at_call.PauseCaller,
    at_call.HoldRequest,
    at_call.LateRequest,
    at_call.HttpErrors,
    clock.ClockJump,
    clock.ClockStrobe,
    clock.ClockDrift,
    maintenance.Membership,
    maintenance.Upgrade,
    maintenance.Terminate,
    process.KillForMinutes,
    threads.StarveThread,
    threads.StallThreads,
    threads.StallLocks,
    clients.StallClients,
    clients.PauseClient,
    maintenance.KillAfterMaintenance,
    storage.SoleWitness,
    storage.Housekeeping,
    bulk.KillAfterBulk,
    catching_up.CatchingUp,
    catching_up_crashes.CatchingUpCrashes,
)
KINDS: Final = {fault.name: fault for fault in _FAULTS}
"""The kinds of fault, by the names that `gong run --faults` accepts."""
AT_EVERY_ROLE: Final = (process.KillOne, process.PauseOne, maintenance.Terminate)
"""The kinds that `all` aims at each role of a stack, in the order of their turns."""
AT_EVERY_LINK: Final = (links.AnyPartition, links.Break, links.Slow)
"""The kinds that `all` aims at each link of a stack, in the order of their turns."""
AT_POINTS: Final[dict[Kind, Kind]] = {
    process.KillOne: crash_points.KillPoints,
    disk.PowerCut: crash_points.PowerCutPoints,
}
"""At a crash point, these faults become strategies, which go on to crash the recovery."""

OF_ALL_NODES: Final = frozenset({"kill-all", "power-cut-all"})
"""These faults stop every node, so they always force an election."""


def action_of(strategy: Fault, step: Step) -> Action:
    """Return the action that a step of a strategy names. Raises InputError if the step is invalid."""
    known: dict[str, Action] = {n: k for n, k in KINDS.items() if not issubclass(k, Strategy)}
    known = {**known, **strategy.actions} if isinstance(strategy, Strategy) else known
    if (action := known.get(step.kind)) is None:
        raise InputError(f"the action {step.kind!r} is not one of {', '.join(known)}")
    if isinstance(action, Fault | type):
        if step.options:
            raise InputError(f"the action {step.kind} has no options")
        return action
    try:
        (parameters := signature_of(action)).bind(None, None, **step.options or {})
        for name, value in (step.options or {}).items():
            if (each := parameters.parameters.get(name)) and each.annotation is not each.empty:
                _check_option(value, each.annotation, action)
    except (TypeError, ValidationError) as why:
        raise InputError(f"the options of the action {step.kind} are invalid: {why}") from why
    return action


def _check_option(value: object, annotation: object, action: Any) -> None:  # noqa: ANN401 - any function
    """Raise ValidationError if the value has another type than its annotation says."""
    option = SimpleNamespace(__annotations__={"value": annotation})
    names = getattr(unwrap(action), "__globals__", {})
    # An annotation may name something that only a type checker knows, or that msgspec does not.
    with suppress(NameError, TypeError):
        convert(value, get_type_hints(option, names, include_extras=True)["value"])
