"""What a fault declares about itself. This is all that plans, checks and reports know about it."""

from collections.abc import Mapping
from enum import Enum, auto
from typing import Literal

from gong.harness.cluster.network.interface import Ability

Family = Literal["", "crash", "pause", "partition", "network", "disk", "clock"]


class Need(Enum):
    """Something that a fault requires of the system or the machine, apart from its network."""

    LEADER = auto()
    """The system says which node leads."""
    KILL = auto()
    """Nodes can be killed and restarted."""
    PAUSE = auto()
    CHILDREN = auto()
    """A node may have several processes, which gong can signal separately."""
    TERMINATE = auto()
    """Nodes can be asked to shut down with SIGTERM."""
    CLIENT_LINKS = auto()
    """The network also has the links between clients and nodes."""
    DISK = auto()
    """gong can mount its own file system on the nodes' data directories."""
    CLOCK = auto()
    """gong can start the nodes on clocks that it controls."""
    MEMBERSHIP = auto()
    """Nodes can be removed from the cluster and added to it."""
    VERSIONS = auto()
    """The adapter names an old and a new version of its server."""
    MESSAGES = auto()
    """gong relays the messages between the nodes, as it does for Maelstrom nodes."""
    CALLS = auto()
    """The connections pass through gong's proxies, which can tell their requests apart."""
    VIRTUAL_TIME = auto()
    """The run is in virtual time, so gong schedules the threads of the nodes."""
    BREAKPOINTS = auto()
    """gong can also stop a thread at an instruction that makes no system call."""
    MAINTENANCE = auto()
    """The adapter declares `varied_maintenance`."""
    REQUESTS = auto()
    """The fault sends requests of its own, and gets the run's write-once keys for them."""
    CLIENTS = auto()
    """The clients are those of an adapter, so gong can stall them."""


type Needs = tuple[Need | Ability, ...]
type Lacks = Mapping[Need | Ability, str]
"""The needs that a run cannot meet, each with the reason."""


class Role(Enum):
    """How a plan uses a kind of fault."""

    LEADER = auto()
    """It takes out the leader, and usually lasts until another node has taken over."""
    ELECTION = auto()
    """It takes out the leader and disturbs the election. Other faults would spoil its timing."""
    NODE = auto()
    """It takes out one node. A plan targets every node in turn."""
    SPLIT = auto()
    """It splits the nodes. A plan puts every node on the worse side in turn."""
    CLUSTER = auto()
    """It chooses its own targets, or hits all nodes."""
    BACKGROUND = auto()
    """The system keeps working, so other faults can be injected meanwhile."""


class Placement(Enum):
    """Where a plan puts a kind of fault, in addition to the turns that its role gives it."""

    EVERY_ROUND = auto()
    """It gets several turns in every round of `all`."""
    EVERY_OTHER_ROUND = auto()
    """The kinds with this placement share a turn in every other round of `all`."""
    EVERY_SWARM = auto()
    """Every swarm includes it, even if `all` does not."""
    ON_FOLLOWER = auto()
    """In `all` and `swarm`, its long faults hit a follower, if other kinds take out the leader."""
    DURING_RECOVERY = auto()
    """It starts as soon as the previous fault has ended, and the plan limits how long it waits."""
    ALONE = auto()
    """No background fault overlaps it."""
    AT_ROLE_CHANGES = auto()
    """It goes on for several elections. `all` limits its time, and `-partition` leaves it out.
    Unless it kills nodes, a varied run adds it to the kind of which it is a variant."""
    BEFORE_FAILOVER = auto()
    """It is a background fault that is in place when most failovers begin."""
    LONG_BEFORE = auto()
    """It is a background fault that builds up slowly, so it starts long before another fault."""
    END_OF_PARTITION = auto()
    """It starts just before a long partition heals. With `Role.NODE`, it hits the other side."""
    CONTINUOUS = auto()
    """Without other kinds, it is in place for the whole run."""
    LAST = auto()
    """It lasts beyond the time limit, so a search gives it runs of its own."""
    OWN_RUNS = auto()
    """A search of a stack gives it runs without other faults, even if `all` does not include it."""
    AFTER_CATCHING_UP = auto()
    """In a run with staggered outages, it makes the node that has just caught up the leader."""
    DRILL = auto()
    """Without other kinds, it is repeated without a gap. A search gives it runs of its own."""


class Traits:
    """The attributes of a `Fault`, with their defaults."""

    name: str
    """The name in plans and results. By default, the class `SlowDisk` is called `slow-disk`."""
    role: Role = Role.CLUSTER
    """What the fault aims at. A plan chooses its `cluster.targets` accordingly."""
    placement: tuple[Placement, ...] = ()
    """A tuple of `Placement`, which says when and how often a plan injects the fault."""
    needs: Needs = ()
    """A tuple of `Need` and `Ability`. gong refuses a run that names the fault and lacks one of them."""
    nodes_min: int = 1
    """With fewer nodes the fault has no effect, so `--faults all` leaves it out."""
    in_all: bool = True
    """Whether `--faults all` includes it. Correct systems must survive such a fault."""
    in_stacks: bool = False
    """Whether `--faults all` includes this built-in fault for a `gong.Stack`, without naming a role."""
    splits_replicas: bool = False
    """Whether the fault splits a group of peers, which a stack does not have."""
    acts_on_links: bool = False
    """Whether the fault can be aimed at a link of a stack. Otherwise it is aimed at nodes."""
    among: tuple[int, ...] = ()
    """In a stack, the nodes at which a fault such as `kill:ROLE` is aimed. They are its `cluster.nodes`."""
    links: tuple[tuple[int, int], ...] = ()
    """In a stack, the links on which the fault may act, each as its caller and the node called."""
    possible_links: tuple[tuple[int, int], ...] = ()
    """The links on which it also acts once they are used, because an address may be stored as data."""
    variant_of: str = ""
    """The name of another fault. If `--faults all,-NAME` leaves that one out, it leaves this one out too."""
    during: str = ""
    """The name of a background fault. If a run has it and faults overlap, it is in place whenever this fault
    begins."""
    marks_start: bool = False
    """Whether the fault starts only when `inject` calls `cluster.begin`, `kill` or `pause`. If it
    calls none of them, it is not counted. Otherwise the fault starts just before `inject`."""
    is_momentary: bool = False
    """Whether the fault is over when `inject` returns, so that a plan gives it no length."""
    chooses_moment: bool = False
    """Whether `inject` waits for a moment of its own, so that `gong.When` cannot choose one."""
    is_confined: bool = False
    """Whether the fault leaves alone all nodes but those that it passes to `cluster.begin`, `kill`
    or `pause`. The progress check expects a majority of other nodes to serve meanwhile."""
    has_parts: bool = False
    """Whether its actions overlap like separate faults, so that explanations list them one by one."""
    tests_failover: bool = True
    """Whether a run notes it if the fault never caused a failover."""
    excuses_crashes: bool = False
    """Whether a panic in a target's log is a correct response to the fault."""
    stops_gradually: bool = False
    """Whether a target or its children keep running while it stops, so that threads may die."""
    counts_traffic: bool = False
    """Whether the effects that the fault counts are the traffic on the links that it has changed."""
    affects: str = "activity"
    """A noun for what `cluster.count_effect` counts, such as "packets", which messages use."""
    family: Family = ""
    """The fault's colour in the report: "crash", "pause", "partition", "network", "disk" or "clock".
    By default, the words of its name decide."""
    timeout_s: float = 60.0
    """The time limit for each method of a user's fault."""
    async_library: Literal["asyncio", "trio"] | None = None
    """Whether the async methods use "asyncio" or "trio". By default, their module's imports decide."""


def why_not(kind: Traits | type[Traits], lacks: Lacks) -> str:
    """Return why a kind of fault is unavailable, or "" if it is available."""
    needs = (Need.LEADER, *kind.needs) if kind.role is Role.LEADER else kind.needs
    return next((lacks[need] for need in needs if need in lacks), "")


def separates_nodes(kind: Traits | type[Traits]) -> bool:
    """Return whether the effect of a fault is the traffic between nodes that its cuts have met."""
    return Ability.CUT in kind.needs and Need.CLIENT_LINKS not in kind.needs and kind.counts_traffic
