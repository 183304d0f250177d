"""Find out which faults a system and its machines support, and choose a run's plan and network."""

import platform
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from msgspec import structs

from gong.harness.cluster.clocks.offsets import why_not as why_no_clocks
from gong.harness.cluster.disk.mount import why_not as why_no_disks
from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.namespaces import why_not
from gong.harness.cluster.network.opening import Kind
from gong.harness.errors import InputError
from gong.harness.faults import fault, selection
from gong.harness.faults.choices import ALL, SWARM
from gong.harness.faults.fault import Lacks, Need
from gong.harness.faults.kinds import KINDS
from gong.harness.faults.plan import Plan, PlannedFault
from gong.harness.faults.strategies.old_plans import upgraded
from gong.harness.faults.traits import why_not as why_not_kind
from gong.harness.faults.when import When, standing_plan, with_moments, with_parsed
from gong.harness.planning.episodes.plans import Planner, Settings
from gong.harness.planning.episodes.replicas import make_plan
from gong.harness.planning.memory import FAULT, Memory
from gong.harness.planning.options import RunOptions
from gong.harness.planning.system import PlannedSystem, PlannedTopology
from gong.harness.virtual.supervised import is_sandboxed

NO_MESSAGES: Final = "gong sees the messages only of Maelstrom nodes"
NO_CALLS: Final = "gong sees calls only in its proxies, and this run has another network"
OF_PACKETS: Final = (Ability.LOSE, Ability.DUPLICATE, Ability.REORDER)
"""Proxies handle TCP streams, so they cannot inject faults that affect single packets."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Selection:
    """The faults of one run."""

    options: RunOptions
    """The options with the network that the faults need, and with the faults of a given plan."""
    plan: Plan
    kinds: Mapping[str, fault.Kind]
    skipped: dict[str, str]
    """The kinds that `all` has to leave out, each with the reason and the remedy."""


def select_faults(
    options: RunOptions,
    system: PlannedSystem,
    *,
    network: Kind | None = None,
    plan: Plan | None = None,
    custom: Sequence[fault.Kind] = (),
    schedule: Planner | None = None,
) -> Selection:
    """Choose the faults, and generate a plan unless one is given. Raises InputError.

    `network` is the one that the user has asked for, and `custom` has the user's own faults.
    `schedule` is that of the run's recipe.
    """
    registry = registry_for(options, custom, system.topology)
    if plan is None:
        selection.requested(options.faults, registry)  # the system plans only known kinds
        plan = system.plan(options, registry)
    if plan is not None:
        plan = upgraded(plan, registry)
        registry = selection.with_needs_of(plan, registry, options.nodes)
    planned = list(dict.fromkeys(each.kind for each in plan or ()))
    if plan is not None:
        has_all = bool(plan) and options.mixes_faults
        options = replace(options, faults=_names_for(planned, options.faults, has_all=has_all))
    mix = (*options.named_faults, *options.drawn_faults) if options.drawn_faults else options.faults
    asked = selection.requested(mix, registry)
    lacks = _lacks(options, system, network, _needs([*asked, *planned], registry))
    selection.check_plan(plan or (), registry, lacks)
    skipped = selection.unavailable(
        mix, registry, lacks, options.nodes, is_resizable=system.topology.is_resizable
    )
    available = {name: registry[name] for name in asked if name not in skipped}
    skipped |= selection.not_drawn(mix, available, options.seed)
    names = [name for name in available if name not in skipped]
    if plan is not None:
        skipped |= dict.fromkeys(
            names, "it is not in the replayed part of the plan; start a new run"
        )
        names = planned
    elif options.faults and not names:
        raise InputError(f"--faults: {options.faults[0]}: {options.system} supports no fault")
    else:
        if options.drawn_faults:  # a search must also say what none of its runs can draw
            skipped |= unsupported(options, system, network, registry)
        plan = plan_for(
            options,
            names,
            timeout_s=system.operation_timeout_s,
            registry=registry,
            planner=schedule or system.topology.plan,
        )
    if not options.hosts:
        chosen = _network_for(options, system, network, _needs(names, registry))
        options = replace(options, network=chosen)
    return Selection(
        options=options,
        plan=plan,
        kinds={name: registry[name] for name in names},
        skipped={n: why for n, why in (system.left_out | skipped).items() if n not in names},
    )


def unsupported(
    options: RunOptions,
    system: PlannedSystem,
    network: Kind | None,
    registry: Mapping[str, fault.Kind],
) -> dict[str, str]:
    """Return the requested kinds that the machine or the system rules out, each with the reason."""
    asked = selection.requested(options.faults, registry)
    lacks = _lacks(options, system, network, _needs(asked, registry))
    fitting = [name for name in asked if options.nodes >= registry[name].nodes_min]
    return {name: why for name in fitting if (why := why_not_kind(registry[name], lacks))}


def _network_for(
    options: RunOptions, system: PlannedSystem, wanted: Kind | None, needs: Collection[object]
) -> Kind:
    """Return the network that the user wants, or else the cheapest one that meets the needs."""
    if Need.CALLS in needs:
        return "proxies"
    has_link_faults = any(isinstance(need, Ability) for need in needs)
    # Proxies also record the calls, and show which of the declared links are used.
    has_calls = bool(system.topology.layout(options.nodes).calls)
    # Only the supervisor can keep the end of a connection from the peers of a node without power.
    may_cut_power = Need.DISK in needs and options.virtual_time and options.nodes > 1
    has_drill = Need.REQUESTS in needs and options.nodes > 2  # it cuts links if it can
    needs_links = has_link_faults or has_calls or may_cut_power or has_drill
    network = wanted or (system.network(needs) if needs_links else "direct")
    if options.virtual_time and network == "namespaces":
        return "proxies"  # the supervisor routes the nodes' connections through them
    return network


def available_kinds(
    kinds: Sequence[fault.Kind], options: RunOptions, system: PlannedSystem, network: Kind | None
) -> list[fault.Kind]:
    """Return those of the kinds that the run can inject. Raises InputError."""
    lacks = _lacks(options, system, network, {need for kind in kinds for need in kind.needs})
    return [k for k in kinds if options.nodes >= k.nodes_min and not why_not_kind(k, lacks)]


def registry_for(
    options: RunOptions, custom: Sequence[fault.Kind], topology: PlannedTopology
) -> dict[str, fault.Kind]:
    """Return every kind of fault that the options can name. Raises InputError."""
    registry = selection.registry_with(with_parsed(custom, options.faults), options.faults)
    if options.watches_files:
        registry |= {
            name: fault.variant(kind, needs=(*kind.needs, Need.DISK))
            for name, kind in registry.items()
            if fault.Placement.DRILL in kind.placement and Need.DISK not in kind.needs
        }
    names = (*options.faults, *options.drawn_faults)
    return topology.kinds(registry, replace(options, faults=names))


def plan_for(
    options: RunOptions,
    kinds: Sequence[str],
    *,
    timeout_s: float = 5.0,
    registry: Mapping[str, fault.Kind] = KINDS,
    planner: Planner = make_plan,
) -> Plan:
    """Generate the plan for these options and kinds of fault, and for this client timeout."""
    standing = standing_plan([registry[name] for name in kinds], options.seed)
    kinds = [name for name in kinds if all(name != each.kind for each in standing)]
    settings = Settings(
        seed=options.seed,
        nodes=options.nodes,
        time_limit_s=options.time_limit_s,
        interval_s=options.fault_interval_s,
        timeout_s=timeout_s,
        shuffles=options.mixes_faults,
        is_dense=SWARM in options.faults or bool(options.drawn_faults),
        named=tuple(name for name in options.faults if name in kinds),
        overlaps=options.mixes_faults if options.overlap is None else options.overlap,
        is_paced=options.vary and options.fault_interval_s is None,
        may_end_early=not options.progress_within_s,
        trials=options.trials,
        tried=frozenset(Memory(options.already_tried).tries(FAULT)) if options.vary else None,
    )
    timed = with_moments(planner(kinds, settings, registry), registry)
    if _has_trials(options, [registry[name] for name in kinds]):
        timed = tuple(structs.replace(each, trial="repeated") for each in timed)
    elif not options.vary and options.nodes > 1:
        timed = tuple(_awaiting_service(each, registry[each.kind]) for each in timed)
    return (*standing, *timed)


def _awaiting_service(planned: PlannedFault, kind: fault.Kind) -> PlannedFault:
    """Let a fault that may replace a leader measure the failover, unless the test gives its length."""
    has_own_length = isinstance(kind, When) and kind.length_s is not None
    if has_own_length or kind.is_momentary or not kind.is_confined:
        return planned
    return structs.replace(planned, awaits_service=True)


def _has_trials(options: RunOptions, kinds: Sequence[fault.Kind]) -> bool:
    """Return whether a fault on the leader is named, and nothing asks for a timetable."""
    if not options.awaits_failovers or options.overlap or options.mixes_faults or options.vary:
        return False
    timed = {fault.Placement.DURING_RECOVERY, fault.Placement.LAST}
    needs_timetable = any(timed.intersection(kind.placement) for kind in kinds)
    return not needs_timetable and any(kind.role is fault.Role.LEADER for kind in kinds)


def _names_for(planned: Sequence[str], names: Sequence[str], *, has_all: bool) -> tuple[str, ...]:
    """Return the names that describe a stored plan, from which faults may have been removed."""
    if has_all:
        return tuple(
            name for name in names if name in {ALL, SWARM, *planned} or name.startswith("-")
        )
    kept = [name for name in names if name in planned]
    return (*kept, *(name for name in planned if name not in kept))


def _needs(names: Iterable[str], registry: Mapping[str, fault.Kind]) -> set[Need | Ability]:
    return {need for name in names for need in registry[name].needs}


def _lacks(
    options: RunOptions, system: PlannedSystem, wanted: Kind | None, needs: Collection[object]
) -> Lacks:
    """Return what the system and this machine cannot provide for faults, with the reasons."""
    lacks = dict(system.lacks(options, wanted, needs))
    if wanted is None and Need.CALLS in needs and Need.CALLS not in lacks:
        lacks = dict(system.lacks(options, "proxies", needs))
    if not options.virtual_time:
        lacks.setdefault(Need.VIRTUAL_TIME, "it needs virtual time; pass --virtual-time")
    if platform.machine() != "x86_64":
        lacks.setdefault(Need.BREAKPOINTS, "gong can stall threads at locks only on x86-64")
    if options.nodes < 3:
        lacks.setdefault(Need.MEMBERSHIP, "at least 3 nodes are needed; raise --nodes")
    # A drill calls the maintenance if there is any, so the declarations must be valid.
    declared = system.declared() if Need.MAINTENANCE in needs or Need.REQUESTS in needs else None
    if Need.MAINTENANCE in needs and not (declared and declared.maintenance):
        lacks[Need.MAINTENANCE] = "the system needs an adapter that declares `varied_maintenance`"
    if Need.CLIENTS in needs and system.declared() is None:
        lacks[Need.CLIENTS] = "gong can stall only the clients of an adapter"
    probes = {Need.DISK: lambda: why_no_disks(options.out), Need.CLOCK: why_no_clocks}
    if is_sandboxed():  # the process that has prepared the run has already mounted a disk
        del probes[Need.DISK]
    for need, why_missing in probes.items():
        if need in needs and need not in lacks and (problem := why_missing()):
            lacks[need] = problem
    return lacks


def lacks_of_network(options: RunOptions, wanted: Kind | None) -> Lacks:
    """Return what gong's own networks cannot do on this machine. Raises InputError."""
    if wanted == "direct":
        return dict.fromkeys(
            (*Ability, Need.CALLS), "a direct network has no faults; leave out --network"
        )
    if options.virtual_time:
        reason = "in virtual time, gong cannot {}, because TCP recovers by timers in real time"
        if wanted == "namespaces":
            raise InputError("--network namespaces: in virtual time, gong uses proxies instead")
        return {each: reason.format(each.value) for each in OF_PACKETS}
    if wanted == "proxies":
        advice = "pass --network namespaces"
        return {each: f"proxies cannot {each.value}; {advice}" for each in OF_PACKETS}
    if (wanted == "namespaces" or options.faults) and (problem := why_not()):
        if wanted == "namespaces":
            raise InputError(f"--network namespaces: {problem}")
        return dict.fromkeys(OF_PACKETS, f"network namespaces are required: {problem}")
    return {Need.CALLS: NO_CALLS} if wanted == "namespaces" else {}


def best_network() -> Kind:
    """Return the network with the most faults that this machine allows."""
    return "proxies" if why_not() else "namespaces"
