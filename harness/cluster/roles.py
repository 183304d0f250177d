"""The roles of a system's nodes, and the links between them. Replicas all have the same role."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import permutations
from typing import Final

from gong.harness.cluster.interface import System
from gong.harness.cluster.network.interface import CLIENTS

MIGRATE: Final = "migrate"
"""The name of a stack's migrations, and of their log."""
RECEIVED: Final = "received.jsonl"
"""The file in which a stand-in records what it has received."""

CLIENTS_ROLE: Final = "clients"
"""The name of gong's own clients as the caller of a link."""
_REPLICA: Final = "node"

type Link = tuple[int, int]
"""A node that opens connections, which may be `CLIENTS`, and the node that accepts them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Layout:
    """Which nodes have which role, and which roles call each other."""

    roles: Mapping[str, tuple[int, ...]]
    """The nodes of each role. They are numbered from 1, in the order of the roles."""
    calls: tuple[tuple[str, str], ...]
    """Each pair of a caller and a role whose address it has. A caller may be `CLIENTS_ROLE`."""
    stages: tuple[tuple[str, ...], ...]
    """The roles or nodes that start together, in the order of their first start."""
    listening: frozenset[str]
    """The roles that have a port."""
    dependencies: frozenset[str]
    """The roles that are trusted to be correct, such as a database."""
    restarted: frozenset[str]
    """The roles whose nodes are started again if they exit by themselves."""
    learns_links: bool = False
    """Whether services may have addresses in their code, so that `calls` may be incomplete."""
    finishing: frozenset[str] = frozenset()
    """The roles whose nodes have finished their work if they exit with status 0."""
    restart_limits: Mapping[str, int] = field(default_factory=dict)
    """How often the nodes of a role are restarted after they were started, if there is a limit."""
    awaited_after: Mapping[str, int] = field(default_factory=dict)
    """The index of the stage after which a role must be healthy, if that may be a later one than
    its own. Such a role may need one that is not healthy yet, so a failed start is repeated."""

    @property
    def names(self) -> list[str]:
        """The names of all nodes, such as `api-1`. The only node of a role has the role's name."""
        return [
            f"{role}-{number}" if len(nodes) > 1 else role
            for role, nodes in self.roles.items()
            for number in range(1, len(nodes) + 1)
        ]

    def role_of(self, node: int) -> str:
        """Return the role of a node, or `CLIENTS_ROLE` for `CLIENTS`."""
        return next((role for role, nodes in self.roles.items() if node in nodes), CLIENTS_ROLE)

    def nodes_of(self, name: str) -> tuple[int, ...]:
        """Return the nodes that the name of a role or a node stands for, or none if it is unknown."""
        if name == CLIENTS_ROLE:
            return (CLIENTS,)
        return self.roles.get(name) or tuple(
            number for number, each in enumerate(self.names, start=1) if each == name
        )

    def partner(self, node: int, role: str) -> int:
        """Return the node of `role` that `node` calls. Consecutive callers get different ones."""
        nodes = self.roles[role]
        return nodes[(node - nodes[0]) % len(nodes)]

    def nodes_in(self, names: Iterable[str]) -> list[int]:
        """Return the nodes of these roles or with these names."""
        return [node for name in names for node in self.nodes_of(name)]

    def has_port(self, node: int) -> bool:
        """Return whether the node may listen. gong allocates no port and no proxy for a worker."""
        return self.role_of(node) in self.listening

    def is_called(self, node: int) -> bool:
        """Return whether a declared call goes to the node's role."""
        return any(role == self.role_of(node) for _, role in self.calls)

    @property
    def links(self) -> list[Link]:
        """The links between nodes that `calls` stand for. The clients call every node of a role."""
        return [
            (source, target)
            for caller, role in self.calls
            for source in self.nodes_of(caller)
            for target in self.roles[role]
            if source == CLIENTS or target == self.partner(source, role)
        ]

    @property
    def possible_links(self) -> list[Link]:
        """The links from each service to each other node that has a port."""
        return [
            (source, target)
            for source, target in permutations(range(1, len(self.names) + 1), 2)
            if self.role_of(source) not in self.dependencies
            and self.role_of(target) in self.listening
        ]


class _OfReplicas(Layout):
    @property
    def names(self) -> list[str]:
        return [f"n{node}" for node in self.roles[_REPLICA]]


def layout_of_replicas(count: int, *, start_in_order: bool = False) -> Layout:
    """Return the layout of nodes that are all alike. It declares no links, because all have one."""
    nodes = tuple(range(1, count + 1))
    return _OfReplicas(
        roles={_REPLICA: nodes},
        calls=(),
        stages=tuple((f"n{node}",) for node in nodes) if start_in_order else ((_REPLICA,),),
        listening=frozenset({_REPLICA}),
        dependencies=frozenset(),
        restarted=frozenset(),
    )


class WithRoles(System):
    """The base class of systems that declare their `Layout`."""

    layout: Layout
    drain_limit_s: float | None = None
    """The time after healing for which the results of the final reads may keep changing."""

    def _gong_layout(self, nodes: int) -> Layout:
        return self.layout


def _default_layout(system: System, nodes: int) -> Layout:
    return layout_of_replicas(nodes, start_in_order=system.start_in_order)


def layout_of(system: System, nodes: int) -> Layout:
    """Return the layout that a system declares, or else that of so many replicas."""
    # Users' adapters own all names without the prefix.
    return getattr(type(system), "_gong_layout", _default_layout)(system, nodes)


def stated_settle_s(system: System) -> float | None:
    """Return the system's `settle_s`, or None if it has only the default."""
    owners = (system, *(kind for kind in type(system).__mro__ if kind is not System))
    return system.settle_s if any("settle_s" in vars(owner) for owner in owners) else None
