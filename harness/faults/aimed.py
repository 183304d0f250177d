"""The faults of a stack, which are aimed at a role, a node or a link: `kill:worker`, `slow:api-db`.

An aimed fault is a copy of an ordinary one whose `among` and `links` confine it.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.cluster.roles import CLIENTS_ROLE, Layout, Link
from gong.harness.errors import InputError
from gong.harness.faults.fault import Kind, Need, Placement, is_built_in, variant
from gong.harness.faults.kinds import AT_EVERY_LINK, AT_EVERY_ROLE
from gong.harness.faults.selection import no_such_fault
from gong.harness.faults.when import When


def is_aimed(name: str) -> bool:
    """Return whether a name in `--faults` has the form KIND:TARGET, before any event."""
    return ":" in name.partition("@")[0]


def refuse_aimed(names: Iterable[str], kinds: Mapping[str, Kind], system: str) -> None:
    """Raise InputError if a name aims a fault, although the system has no roles."""
    for name in (each.removeprefix("-") for each in names):
        is_known = name in kinds and not getattr(kinds[name], "target", "")
        if is_aimed(name) and not is_known and name.partition(":")[0] in kinds:
            raise InputError(
                f"{name}: --system {system} has no roles, so a fault cannot name a target; "
                "that needs a gong.Stack",
                where="--faults",
            )


def kinds_of_stack(
    layout: Layout, kinds: Mapping[str, Kind], names: Iterable[str]
) -> dict[str, Kind]:
    """Return the kinds that a stack has, including those that `names` aim. Raises InputError."""
    registry = {
        name: _for_stack(kind, layout) for name, kind in kinds.items() if not kind.splits_replicas
    }
    for name in _aimed_in_all(layout):
        registry[name] = aimed(name, layout, registry, in_all=True)
    for name in (each.removeprefix("-").partition("@")[0] for each in names):
        if (base := kinds.get(name.partition(":")[0])) and base.splits_replicas:
            raise InputError(
                f"{name} splits the replicas of one server, which a stack does not have; "
                "cut a link with partition:CALLER-ROLE",
                where="--faults",
            )
        if name not in registry and is_aimed(name):
            registry[name] = aimed(name, layout, registry)
    for when in (kind for kind in registry.values() if isinstance(kind, When)):
        if when.target:
            when.bind(registry[when.name.partition("@")[0]])
        else:
            when.fault = _for_stack(when.fault, layout)
    return registry


def confined_needs(kinds: Sequence[Kind]) -> dict[object, Collection[int]]:
    """Return the nodes for each need that only faults have which are aimed at roles."""
    confined: dict[object, Collection[int]] = {}
    for need in Need:
        targets = [(k.fault if isinstance(k, When) else k).among for k in kinds if need in k.needs]
        if targets and all(targets):
            confined[need] = sorted({node for nodes in targets for node in nodes})
    return confined


def _aimed_in_all(layout: Layout) -> Iterator[str]:
    yield from (f"{kind.name}:{role}" for kind in AT_EVERY_ROLE for role in layout.roles)
    for kind in AT_EVERY_LINK:
        yield from (f"{kind.name}:{caller}-{role}" for caller, role in layout.calls)


def _for_stack(kind: Kind, layout: Layout) -> Kind:
    """Return a kind that may hit any node or link, and that `all` has only if it suits a stack."""
    in_all = kind.in_stacks if is_built_in(kind) and not isinstance(kind, When) else kind.in_all
    placement = [each for each in kind.placement if in_all or each is not Placement.EVERY_SWARM]
    links = tuple(layout.links) if kind.acts_on_links else ()
    possible = tuple(layout.possible_links) if kind.acts_on_links else ()
    return _changed(
        kind, in_all=in_all, placement=tuple(placement), links=links, possible_links=possible
    )


def aimed(name: str, layout: Layout, kinds: Mapping[str, Kind], *, in_all: bool = False) -> Kind:
    """Return the fault that a name such as `kill:worker` stands for. Raises InputError."""
    base, _, target = name.partition(":")
    if (kind := kinds.get(base)) is None:
        known = [each for each in kinds if ":" not in each]
        raise InputError(f"{name}: {no_such_fault(base, known)}", where="--faults")
    nodes = layout.nodes_of(target)
    links, possible = (
        [link for link in among if {*link} & {*nodes}] or _between(target, layout, among)
        for among in (layout.links, layout.possible_links)
    )
    links = links or (possible if layout.learns_links else [])
    if not (links if kind.acts_on_links else nodes and CLIENTS not in nodes):
        raise InputError(f"{name}: {_why_no_target(kind, target, layout)}", where="--faults")
    return _changed(
        kind,
        name=name,
        variant_of=kind.variant_of or base,
        in_all=in_all,
        nodes_min=1 if kind.acts_on_links else kind.nodes_min,  # the clients may be at one end
        placement=tuple(each for each in kind.placement if each is not Placement.EVERY_SWARM),
        among=tuple(node for node in nodes if node != CLIENTS),
        links=tuple(links) if kind.acts_on_links else (),
        possible_links=tuple(possible) if kind.acts_on_links else (),
    )


def _between(target: str, layout: Layout, links: Sequence[Link]) -> list[Link]:
    """Return the links that `A-B` stands for, in either order. A and B may contain hyphens."""
    for at in (at for at, character in enumerate(target) if character == "-"):
        first, second = layout.nodes_of(target[:at]), layout.nodes_of(target[at + 1 :])
        if found := [
            (source, end)
            for source, end in links
            if (source in first and end in second) or (source in second and end in first)
        ]:
            return found
    return []


def _why_no_target(kind: Kind, target: str, layout: Layout) -> str:
    roles = f"the roles are {', '.join(layout.roles)}"
    if not kind.acts_on_links:
        is_link = target == CLIENTS_ROLE or _between(target, layout, layout.links)
        problem = (
            f"{kind.name} needs a role, not a link" if is_link else f"there is no role {target!r}"
        )
        return f"{problem}; {roles}"
    links = ", ".join(f"{caller}-{role}" for caller, role in layout.calls) or "none"
    problem = (
        f"{target} has no link"
        if layout.nodes_of(target)
        else f"there is no role or link {target!r}"
    )
    return f"{problem}; {roles}, and the links are {links}"


def _changed(kind: Kind, **traits: object) -> Kind:
    """Return a copy of the kind with other traits. Nothing in a stack fails over."""
    return variant(kind, tests_failover=False, **traits)
