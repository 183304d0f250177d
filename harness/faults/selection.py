"""Choose the kinds of fault that a run injects, and say why each of the others is left out."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, get_args

from gong.checker.support.spelling import closest
from gong.harness.cluster.network.interface import Ability
from gong.harness.errors import InputError
from gong.harness.faults.choices import ALL, SWARM
from gong.harness.faults.exclusions import DISK_ERRORS
from gong.harness.faults.fault import Fault, Kind, Need, Role, Strategy, instance_of, variant
from gong.harness.faults.interface import FaultStats
from gong.harness.faults.kinds import KINDS, action_of
from gong.harness.faults.moments.sources import SOURCES
from gong.harness.faults.obstacle import Obstacle
from gong.harness.faults.plan import Plan, PlannedFault
from gong.harness.faults.traits import Family, Lacks, Placement, why_not
from gong.harness.faults.when import When, checked_pattern, is_standing
from gong.harness.streams import stream

_NOT_DRAWN: Final = "the swarm did not draw it; use another --seed, or name the fault"
NO_TIME: Final = Obstacle("no time was left in the run for all kinds of fault", needs_time=True)
_NO_SUCCESS: Final = "no operation succeeded, and faults start only after the first success"


def registry_with(custom: Iterable[Kind], names: Iterable[str] = ()) -> dict[str, Kind]:
    """Return the built-in kinds and a user's own, by name. Raises InputError.

    A kind is replaced if it includes another one that `names` leave out.
    """
    registry: dict[str, Kind] = {**KINDS}
    for kind in custom:
        cls = _validated(kind)
        if registry.setdefault(kind.name, kind) is not kind or kind.name in {ALL, SWARM, "none"}:
            raise InputError(
                f"the name {kind.name!r} is taken; give the fault {cls.__name__} another `name`"
            )
    for excluded in _excluded(names):
        registry = {name: kind.without(excluded) or kind for name, kind in registry.items()}
    return registry


def _validated(kind: Kind) -> type[Fault]:
    """Return the class of a user's fault, or raise InputError if the fault is malformed."""
    inner = kind.fault if isinstance(kind, When) else kind
    cls = inner if isinstance(inner, type) else type(inner)
    if cls.inject is Fault.inject:
        raise InputError(f"the fault {cls.__name__} does not implement inject(cluster, random)")
    if issubclass(cls, Strategy) and (cls.inject, cls.propose) == (
        Strategy.inject,
        Strategy.propose,
    ):
        raise InputError(f"the strategy {cls.__name__} does not implement propose(cluster, random)")
    if not str(kind.name)[:1].isalpha() or "," in str(kind.name):
        raise InputError(
            f"the fault {cls.__name__} is called {kind.name!r}; expected a name that starts "
            "with a letter and has no comma"
        )
    needs: object = kind.needs
    if kind.role not in list(Role) or not (
        isinstance(needs, tuple | list) and {*needs} <= {*Need, *Ability}
    ):
        raise InputError(
            f"the fault {cls.__name__} has the role {kind.role!r} and needs {needs!r}; "
            "expected a Role, and a tuple of Need and Ability, from gong.harness.faults"
        )
    placement: object = kind.placement
    if not (isinstance(placement, tuple | list) and {*placement} <= {*Placement}):
        raise InputError(
            f"the fault {cls.__name__} has the placement {placement!r}; expected a tuple of "
            "Placement, from gong.harness.faults"
        )
    for name, allowed in ("family", get_args(Family)), ("async_library", ("asyncio", "trio", None)):
        if (value := getattr(kind, name)) not in allowed:
            expected = ", ".join(filter(None, allowed))
            raise InputError(
                f"the fault {cls.__name__} has the {name} {value!r}; expected one of {expected}"
            )
    return cls


def _excluded(names: Iterable[str]) -> list[str]:
    excluded = [name[1:] for name in names if name.startswith("-")]
    return [*excluded, "disk-error"] if {*DISK_ERRORS} <= {*excluded} else excluded


def is_left_out(kind: Kind, names: Iterable[str]) -> bool:
    """Return whether `names` leave out the kind, or one of which it is a variant, at its target."""
    base, colon, target = kind.name.partition(":")
    own = {kind.name, base, kind.variant_of, f"{kind.variant_of}{colon}{target}"}
    return not own.isdisjoint(_excluded(names))


def requested(names: Sequence[str], registry: Mapping[str, Kind]) -> list[str]:
    """Expand `all`, `swarm` and `-kind` to kinds, with the named ones first. Raises InputError."""
    named = [name for name in names if name not in {ALL, SWARM} and not name.startswith("-")]
    excluded = _excluded(names)
    for name in *named, *excluded:
        if name not in registry:
            raise InputError(no_such_fault(name, [*registry, SWARM, ALL]), where="--faults")
        if name in excluded and name in named:
            raise InputError(f"{name} is both named and left out", where="--faults")
    if ALL in names and SWARM in names:
        raise InputError(f"expected either {ALL} or {SWARM}, but not both", where="--faults")
    if ALL not in names and SWARM not in names:
        for name in excluded:
            if not any(registry[each].without(name) for each in named):
                raise InputError(f"to leave a kind out, write {ALL},-{name}", where="--faults")
        return named
    has_no_splits = any(
        k.role is Role.SPLIT and k.variant_of in excluded for k in registry.values()
    )
    rest = [
        name
        for name, kind in registry.items()
        if kind.in_all or (SWARM in names and Placement.EVERY_SWARM in kind.placement)
        if not is_left_out(kind, names)
        if not (Placement.AT_ROLE_CHANGES in kind.placement and has_no_splits)
    ]
    return list(dict.fromkeys([*named, *rest]))


def needs_virtual_time(names: Iterable[str]) -> bool:
    """Return whether one of the names is that of a built-in fault which needs virtual time."""
    kinds = (KINDS.get(name.partition("@")[0].partition(":")[0]) for name in names)
    return any(kind and Need.VIRTUAL_TIME in kind.needs for kind in kinds)


def unavailable(
    names: Sequence[str],
    registry: Mapping[str, Kind],
    lacks: Lacks,
    nodes: int,
    *,
    is_resizable: bool = True,
) -> dict[str, str]:
    """Return the kinds that `all` has to leave out, each with the reason and the remedy.

    `is_resizable` says whether the system accepts `--nodes`. Raises InputError if a kind that was
    named is unavailable.
    """
    skipped = {}
    for name in requested(names, registry):
        kind = registry[name]
        problem = why_not(kind, lacks)
        if name in names:
            if problem:
                raise InputError(
                    f"{name}: {problem}{_instead(name, registry, lacks)}", where="--faults"
                )
        elif nodes < kind.nodes_min and not is_resizable:
            skipped[name] = problem or f"at least {kind.nodes_min} nodes are needed"
        elif nodes == 1 < kind.nodes_min:
            skipped[name] = "there is only one node; raise --nodes if the system is replicated"
        elif problem:
            skipped[name] = problem
        elif nodes < kind.nodes_min:
            skipped[name] = f"at least {kind.nodes_min} nodes are needed; raise --nodes"
    return skipped


def _instead(name: str, registry: Mapping[str, Kind], lacks: Lacks) -> str:
    """Suggest `kill` for a `kill-leader` that is unavailable, and likewise for its relatives."""
    base = name.removesuffix("-leader")
    if base in registry and not why_not(registry[base], lacks):
        return f"; use {base}, which needs no leader"
    return ""


def not_drawn(names: Sequence[str], available: Mapping[str, Kind], seed: int) -> dict[str, str]:
    """Return the kinds that a swarm leaves out, if `names` ask for one, each with the reason."""
    if SWARM not in names:
        return {}
    random = stream(seed, "swarm")
    choices = [
        name
        for name, kind in available.items()
        if name not in names and Placement.EVERY_SWARM not in kind.placement
    ]
    drawn = random.sample(choices, min(len(choices), random.randint(2, 4)))
    return {name: _NOT_DRAWN for name in choices if name not in drawn}


def never_injected(
    kinds: Iterable[str], stats: FaultStats, *, has_success: bool = True
) -> dict[str, str]:
    """Return the kinds that a run had chosen but did not inject, with the reason and the remedy."""
    reason = NO_TIME if has_success else _NO_SUCCESS
    special = stats.not_injected if has_success else {}
    return {name: special.get(name, reason) for name in kinds if not stats.faults.get(name)}


def with_needs_of(plan: Plan, registry: Mapping[str, Kind], nodes: int) -> dict[str, Kind]:
    """Return the kinds, with what the steps of an edited plan need in addition.

    Raises InputError if a step is invalid.
    """
    kinds = dict(registry)
    for number, fault in enumerate(plan, start=1):
        try:
            if (kind := kinds.get(fault.kind)) is None:
                raise InputError(f"expected one of {', '.join(registry)}")  # noqa: TRY301
            kinds[fault.kind] = _extended(kind, [*_parts_of(fault, kind, nodes)])
        except InputError as why:
            raise InputError(f"fault {number} of the plan, {fault.kind}: {why}") from why
    return kinds


def _extended(kind: Kind, parts: Sequence[Fault | Need | Ability]) -> Kind:
    """Let a kind declare what its actions do, so that no check blames a server for their effects."""
    actions = [kind, *(part for part in parts if isinstance(part, Fault))]
    needs = [need for action in actions for need in action.needs]
    needs += [part for part in parts if not isinstance(part, Fault)]
    traits = {
        "needs": kind.needs if {*needs} == {*kind.needs} else tuple(dict.fromkeys(needs)),
        "is_confined": all(action.is_confined for action in actions),
        "excuses_crashes": any(action.excuses_crashes for action in actions),
        "stops_gradually": any(action.stops_gradually for action in actions),
    }
    is_same = all(getattr(kind, name) == value for name, value in traits.items())
    return kind if is_same else variant(kind, **traits)


def _parts_of(fault: PlannedFault, kind: Kind, nodes: int) -> Iterator[Fault | Need | Ability]:
    """Yield the faults that the steps inject, and what their moments need. Raises InputError."""
    if fault.options or fault.stays:
        raise InputError("only the steps of a strategy can have `options` or `stays`")
    if fault.at and fault.at.holds_node and is_standing(kind):
        raise InputError("to wait for a crash point or a call, remove the event from its `kind`")
    for step in (fault, *(fault.steps or ())):
        if isinstance(step.target, int) and step.target > nodes:
            raise InputError(f"its target is node {step.target}, but there are {nodes} nodes")
        if step.at:
            checked_pattern(step.at.pattern)
            yield from (need for source in step.at.sources for need in SOURCES[source].needs)
    if fault.steps:
        strategy = instance_of(kind.fault if isinstance(kind, When) else kind)
        if not isinstance(strategy, Strategy):
            raise InputError("only a strategy can have `steps`")
        for step in fault.steps:
            if isinstance(action := action_of(strategy, step), Fault | type):
                yield instance_of(action)


def check_plan(plan: Plan, registry: Mapping[str, Kind], lacks: Lacks) -> None:
    """Raise InputError if the run lacks something that a fault of a stored plan needs."""
    for number, fault in enumerate(plan, start=1):
        has_leader = any(step.target == "leader" for step in (fault, *(fault.steps or ())))
        if problem := (has_leader and lacks.get(Need.LEADER)) or why_not(
            registry[fault.kind], lacks
        ):
            raise InputError(f"fault {number} of the plan, {fault.kind}: {problem}")


_OF_JEPSEN: Final = {
    **{
        f"{action}-{target}": f"{action}-leader"
        for action in ("kill", "pause", "partition")
        for target in ("primary", "primaries")
    },
    "kill-one": "kill",
    "pause-one": "pause",
    "partition-majority": "partition-half",
    "partition-halves": "partition-half",
    "partition-random-halves": "partition-half",
    "partition-random-node": "partition-one",
    "partition-majorities-ring": "partition-ring",
    "hammer-time": "pause",
    "bump-clock": "clock-jump",
    "strobe-clock": "clock-strobe",
    "bitflip": "corrupt",
    "member": "membership",
    "lazyfs": "power-cut",
}
"""What Jepsen's tests call these faults. By spelling alone, most would get a wrong hint or none."""


def no_such_fault(name: str, known: Sequence[str]) -> str:
    """Return the message for an unknown name, with the name that was meant or else with all."""
    meant = _OF_JEPSEN.get(name)
    if meant is None or meant not in known:
        meant = closest(name, known)
    if meant:
        return f"there is no fault {name!r}; did you mean {meant}? `gong list faults` shows all"
    return f"{name!r} is not one of {', '.join(known)}"
