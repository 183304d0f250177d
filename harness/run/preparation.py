"""Turn the options that a user gave into a run that can start: its system, network and plan.

An option that was not given takes the adapter's recommendation, or else its default.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from random import SystemRandom
from typing import Any, Final

from msgspec.structs import replace

from gong.checker import CheckerError, Model
from gong.harness.adapters import maelstrom
from gong.harness.adapters.catalogue import UnknownSystem
from gong.harness.cluster.clocks import why_not as why_no_clocks
from gong.harness.cluster.disk.mount import why_not as why_no_disks
from gong.harness.cluster.hooks import NO_NETWORK, missing_hooks
from gong.harness.cluster.hosts.transport import find_transport, parse_hosts
from gong.harness.cluster.interface import System
from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.network.namespaces import why_not
from gong.harness.cluster.network.opening import Kind
from gong.harness.errors import InputError, UserCodeError
from gong.harness.faults.kinds import KINDS, Lacks, Need, all_kinds
from gong.harness.faults.plan import Plan
from gong.harness.own_store import certificates
from gong.harness.own_store.layout import check_layout
from gong.harness.run.adapter_run import Adapted, checked_as
from gong.harness.run.database_options import configure, with_adapter_for_transactions
from gong.harness.run.definition import Test, adapter_of, system_name
from gong.harness.run.host_requirements import count_nodes, lacks_of_hosts
from gong.harness.run.options import ALL, OWN, OWN_OPTIONS, PYTEST, UNNAMED, RunOptions, validate
from gong.harness.run.own_store import OPERATION_TIMEOUT_S, OwnReplicas
from gong.harness.run.references import is_reference, load_reference
from gong.harness.run.replay import replayed_options, replayed_plan
from gong.harness.run.runner import plan_for
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.workloads import Workload, WorkloadError, find_workload
from gong.harness.workloads.custom import model_of
from gong.node.protocols import UnknownProtocol, find_protocol

_OF_PACKETS: Final = (Ability.LOSE, Ability.DUPLICATE, Ability.REORDER)
"""Proxies handle TCP streams, so they cannot inject faults that affect single packets."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PreparedRun:
    """Everything that `gong.harness.run.launch.launch` needs to perform one run."""

    options: RunOptions
    plan: Plan
    system: SystemFactory | None = None
    """None stands for gong's own store."""
    model: str = "kv"
    shares_servers: bool = False
    """Whether the servers or their hosts exist apart from the run, so that no other run may use
    them meanwhile."""


def prepare(
    given: Mapping[str, Any], *, plan: Plan | None = None, test: Test | None = None
) -> PreparedRun:
    """Complete and validate the options, and generate a plan unless one is given.

    `given` has some of the fields of `RunOptions`, which override those of the test. By default,
    the test is the one that `given` names, if any. Raises InputError.
    """
    test = test or _named_test(given.get("test"))
    given = {"seed": SystemRandom().randrange(1_000_000), **test.options, **given}
    given, workload = _with_workload(given, test)
    given = with_adapter_for_transactions(given)
    adapter = _adapter(given, test)
    _validate(given, adapter)
    options = _with_recommendations(_with_hosts(given, adapter), adapter)
    options = configure(options, adapter, _model(options, workload))
    if adapter is None:
        _check_own(options, workload)
    wanted: Kind | None = given.get("network")
    lacks = _lacks(options, adapter, wanted)
    asked = options.nemesis if plan is None else [fault.kind for fault in plan]
    if options.hosts:
        lacks = {**lacks, **_lacks_of_hosts(options, asked)}
    for need, why_missing in ((Need.DISK, why_no_disks), (Need.CLOCK, why_no_clocks)):
        if need not in lacks and _may_need(need, asked) and (problem := why_missing()):
            lacks = {**lacks, need: problem}
    if plan is None:
        kinds = _kinds(options, lacks)
        timeout_s = OPERATION_TIMEOUT_S if adapter is None else adapter.operation_timeout_s
        plan = plan_for(options, kinds, timeout_s=timeout_s)
    else:
        _check_plan(plan, options, lacks)
        kinds = [fault.kind for fault in plan]
        kept = [name for name in options.nemesis if plan and name in {ALL, *kinds}]
        added = [] if ALL in kept else [name for name in dict.fromkeys(kinds) if name not in kept]
        options = replace(options, nemesis=(*kept, *added))
    if not options.hosts:
        options = replace(options, network=_network(kinds, wanted, adapter))
    model = checked_as(workload or options.workload)
    if adapter is None:
        return PreparedRun(options=options, plan=plan, system=OwnReplicas(workload), model=model)
    return PreparedRun(
        options=options,
        plan=plan,
        system=Adapted(adapter, workload, wants_cuts=_may_need(Ability.CUT, kinds)),
        model=model,
        shares_servers=bool(options.hosts) or not adapter.implements("command"),
    )


def prepare_replay(
    run: Path, given: Mapping[str, Any], *, plan: Plan | None = None, test: Test | None = None
) -> PreparedRun:
    """Prepare to repeat a stored run, next to it. The other arguments replace what it stored.

    A run that has no stored plan gets a new one from its options. Raises InputError.
    """
    options = replayed_options(run, given)
    plan = replayed_plan(run, options, plan)
    try:
        return prepare(options, plan=plan, test=test)
    except InputError as why:
        raise InputError(f"cannot replay {run}: {why}") from why


def _named_test(reference: str | None) -> Test:
    if reference == PYTEST:
        raise InputError("pytest made this run; use the command under `replay` in its result.json")
    if reference == UNNAMED:
        raise InputError(
            "the test was not a global variable of a file, so gong cannot load it; name it with "
            "--test FILE.py:NAME, or call gong.run(test, replay=RUN)"
        )
    return Test() if reference is None else load_reference(reference, Test)


def _with_workload(
    given: Mapping[str, Any], test: Test
) -> tuple[Mapping[str, Any], Workload | None]:
    """Return the options, and the user's own workload if they name one."""
    name = str(given.get("workload"))
    if file := (name if is_reference(name) else given.get("workload_file")):
        workload = load_reference(file, Workload)
        return {**given, "workload": workload.name, "workload_file": file}, workload
    if isinstance(test.workload, Workload) and test.workload.name == name:
        return given, test.workload
    return given, None


def _model(options: RunOptions, workload: Workload | None) -> Model | None:
    try:
        return model_of(workload or find_workload(options.workload))
    except (WorkloadError, CheckerError) as why:
        raise InputError(f"--workload: {why}") from why


def _validate(given: Mapping[str, Any], adapter: System | None) -> None:
    """Check the ranges, except of the values that a stored run took from its adapter or hosts."""
    exempt = {} if adapter is None else {"replicas": adapter.nodes, **adapter.recommended}
    if given.get("hosts"):
        exempt["replicas"] = given.get("replicas")
    validate({name: value for name, value in given.items() if (name, value) not in exempt.items()})


def _adapter(given: Mapping[str, Any], test: Test) -> System | None:
    """Load the adapter, or return None for gong's own store."""
    system = test.system if given["system"] == system_name(test.system) else given["system"]
    if system == OWN:
        return None
    try:
        adapter = adapter_of(system)
    except (UnknownSystem, UserCodeError) as why:
        raise InputError(f"--system: {why}") from why
    for name in OWN_OPTIONS:
        if name in given:
            raise InputError(f"--{name} is for gong's own replicas, not for {given['system']}")
    if isinstance(adapter, maelstrom.System) and given.get("workload") in maelstrom.NOT_JUDGED:
        advice = maelstrom.NOT_JUDGED[given["workload"]]
        raise InputError(f"--workload: gong run sends Maelstrom nodes only lin-kv; {advice}")
    is_local = given.get("hosts") in (None, ())
    if is_local and (missing := adapter.missing()):
        raise InputError(missing)
    return adapter


def _with_hosts(given: Mapping[str, Any], adapter: System | None) -> Mapping[str, Any]:
    """Validate the hosts, and set the number of nodes to match them."""
    if given.get("hosts") in (None, ()):
        if given.get("transport") is not None:
            raise InputError("--transport: name the machines with --hosts")
        return given
    if adapter is None:
        raise InputError("--hosts: gong's own store runs only locally; name another with --system")
    if "network" in given:
        raise InputError("--network: with --hosts, the nodes use the network between the hosts")
    try:
        hosts = parse_hosts(given["hosts"])
        nodes = count_nodes(adapter, len(hosts), given.get("replicas"))
    except InputError as why:
        raise InputError(f"--hosts: {why}") from why
    return {**given, "hosts": tuple(map(str, hosts)), "replicas": nodes}


def _lacks_of_hosts(options: RunOptions, asked: Sequence[str]) -> Lacks:
    transport, wants_cuts = find_transport(options.transport), _may_need(Ability.CUT, asked)
    try:
        return lacks_of_hosts(parse_hosts(options.hosts), transport, wants_cuts=wants_cuts)
    except InputError as why:
        raise InputError(f"--hosts: {why}") from why


def _with_recommendations(given: Mapping[str, Any], adapter: System | None) -> RunOptions:
    recommended = {} if adapter is None else {"replicas": adapter.nodes, **adapter.recommended}
    if unknown := set(recommended) - set(RunOptions.__struct_fields__):
        raise InputError(
            "--system: the adapter's `recommended` has unknown options: "
            f"{', '.join(sorted(unknown))}; expected any of "
            f"{', '.join(RunOptions.__struct_fields__)}"
        )
    fields: dict[str, Any] = {"disk_model": "ext4", **recommended, **given}
    fields["nemesis"] = _names(fields.get("nemesis", ()))
    options = RunOptions(**fields)
    interval_s, faults = options.nemesis_interval_s, len(options.nemesis)
    if interval_s is None or "nemesis_interval_s" in given:
        return options
    if ALL in options.nemesis and "nemesis" in given:
        return replace(options, nemesis_interval_s=None)  # it was meant for other faults
    # Shorten the interval so that every fault is injected. The first comes after half an interval.
    if (faults - 0.5) * interval_s >= options.time_limit_s:
        return replace(options, nemesis_interval_s=options.time_limit_s / faults)
    return options


def _names(nemesis: str | Sequence[str]) -> tuple[str, ...]:
    parts = nemesis.split(",") if isinstance(nemesis, str) else nemesis
    names = tuple(name.strip() for name in parts if name.strip() not in {"", "none"})
    for name in names:
        if name not in KINDS and name != ALL:
            raise InputError(f"--nemesis: {name!r} is not one of {', '.join(KINDS)}, {ALL}")
    return names


def _check_own(options: RunOptions, workload: Workload | None) -> None:
    """Reject options that gong's own store does not support."""
    if workload is None and options.workload != "kv":
        raise InputError(
            f"--workload: {options.workload} is for other systems; gong's own store supports "
            "only kv"
        )
    try:
        find_protocol(options.protocol)
    except UnknownProtocol as why:
        raise InputError(f"--protocol: {why}") from why
    check_layout(options.protocol, options.replicas, options.shards, options.coordination)
    if options.tls and (problem := certificates.why_not()):
        raise InputError(f"--tls: {problem}")


def _lacks(options: RunOptions, adapter: System | None, wanted: Kind | None) -> Lacks:
    """Return what this system and this machine cannot provide for faults, with the reasons."""
    lacks: dict[Need | Ability, str] = {}
    if adapter is None:
        if not find_protocol(options.protocol).has_leader:
            lacks[Need.LEADER] = f"protocol {options.protocol} has no leader"
    elif type(adapter).leads is System.leads:
        lacks[Need.LEADER] = "the adapter does not implement `leads`, so the leader is unknown"
    if adapter is None or adapter.implements("streams"):
        lacks[Need.CHILDREN] = f"the nodes of {options.system} are killed as a whole; use kill"
    if options.hosts:
        return lacks  # the rest depends on the hosts
    if adapter is not None and not adapter.implements("command"):
        if wanted:
            raise InputError(f"--network: {NO_NETWORK}")
        lacks.update(_lacks_without_command(adapter))
    elif adapter is not None and adapter.abilities:
        if wanted:
            raise InputError(f"--network: {options.system} has a network of its own")
        absent = [ability for ability in Ability if ability not in adapter.abilities]
        lacks.update({each: f"the adapter's network cannot {each.value}" for each in absent})
    elif wanted == "proxies":
        advice = "pass --network namespaces"
        lacks.update({each: f"proxies cannot {each.value}; {advice}" for each in _OF_PACKETS})
    elif (wanted == "namespaces" or options.nemesis) and (problem := why_not()):
        if wanted == "namespaces":
            raise InputError(f"--network namespaces: {problem}")
        required = "network namespaces are required to"
        lacks.update({each: f"{required} {each.value}: {problem}" for each in _OF_PACKETS})
    return lacks


def _may_need(need: Need | Ability, names: Sequence[str]) -> bool:
    return any(name == ALL or (name in KINDS and need in KINDS[name].needs) for name in names)


def _lacks_without_command(adapter: System) -> Lacks:
    """Return the needs that an adapter's hooks do not meet."""
    hooks = {Need.KILL: "kill", Need.PAUSE: "pause", Ability.CUT: "partition"}
    no_hook = "the adapter has no `command`, and there is no hook for this fault"
    reasons = {
        need: missing_hooks(adapter, hooks[need]) if need in hooks else no_hook
        for need in (*Need, *Ability)
        if need is not Need.LEADER
    }
    return {need: reason for need, reason in reasons.items() if reason}


def _kinds(options: RunOptions, lacks: Lacks) -> list[str]:
    """Return the kinds of fault that the options ask for."""
    for name in options.named_faults:
        if problem := KINDS[name].why_not(lacks):
            raise InputError(f"--nemesis: {name}: {problem}")
    if ALL not in options.nemesis:
        return list(options.nemesis)
    kinds = list(dict.fromkeys([*options.named_faults, *all_kinds(lacks, options.replicas)]))
    if not kinds:
        raise InputError(f"--nemesis: {ALL}: {options.system} supports no fault")
    return kinds


def _check_plan(plan: Plan, options: RunOptions, lacks: Lacks) -> None:
    for number, fault in enumerate(plan, start=1):
        if fault.kind not in KINDS:
            problem = f"expected one of {', '.join(KINDS)}"
        elif isinstance(fault.target, int) and fault.target > options.replicas:
            problem = f"its target is node {fault.target}, but there are {options.replicas} nodes"
        elif fault.target == "leader" and Need.LEADER in lacks:
            problem = lacks[Need.LEADER]
        else:
            problem = KINDS[fault.kind].why_not(lacks)
        if problem:
            raise InputError(f"fault {number} of the plan, {fault.kind}: {problem}")


def _network(kinds: Sequence[str], wanted: Kind | None, adapter: System | None) -> Kind:
    """Return the network that `--network` names, or else one that suits the faults."""
    needed = {need for name in kinds for need in KINDS[name].needs if isinstance(need, Ability)}
    if wanted:
        return wanted
    if not needed or (adapter is not None and adapter.abilities):
        return "direct"
    if adapter is not None and not adapter.implements("command"):
        return "direct"
    if adapter is None and needed.isdisjoint(_OF_PACKETS):
        return "proxies"
    return "proxies" if why_not() else "namespaces"
