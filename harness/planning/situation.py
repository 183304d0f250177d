"""What a recipe knows about a run: its options so far, and the faults that it may inject."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from math import inf

from gong.harness.cluster.network.interface import Ability
from gong.harness.cluster.roles import Layout
from gong.harness.faults.fault import Kind, Need, Placement, Role, is_built_in
from gong.harness.faults.selection import is_left_out, requested
from gong.harness.faults.traits import separates_nodes
from gong.harness.faults.when import When
from gong.harness.planning.draft import Draft
from gong.harness.planning.faults import available_kinds, registry_for
from gong.harness.planning.memory import FAULT, RECIPE, Assignment, Choices, LastDrill, Memory
from gong.harness.planning.options import RunOptions


@dataclass(frozen=True, slots=True, kw_only=True)
class Situation:
    """A varied run that is about to get its recipe."""

    draft: Draft
    options: RunOptions
    """The options of the draft, with defaults for everything else."""
    registry: Mapping[str, Kind]
    named: Sequence[Kind]
    """The kinds that the test names, and that suit a run of this size."""
    mix: Sequence[Kind]
    """The kinds that `all` or `swarm` would inject on this machine. No named fault changes them."""
    allowed: Sequence[Kind]
    """The same with the kinds that only a search injects unasked."""
    recipe: str = ""
    required: Sequence[Kind] = ()
    """The run's recipe once that is chosen, and the named kinds that it then injects in any case."""

    @property
    def turn(self) -> int:
        """The number of earlier runs with the same recipe."""
        return self.choices.memory.tries(RECIPE)[self.recipe]

    @property
    def last_drill(self) -> LastDrill | None:
        """The last run with the same recipe and size, if that is a drill."""
        return self.choices.memory.drills.get(self.recipe, {}).get(self.options.nodes)

    @property
    def layout(self) -> Layout:
        """The roles of the nodes."""
        return self.draft.system.topology.layout(self.options.nodes)

    @property
    def choices(self) -> Choices:
        """The choices of the run."""
        return self.draft.choices

    @property
    def assignment(self) -> Assignment:
        """What the search needs from the run."""
        return self.choices.memory.assignment

    @property
    def names_all_faults(self) -> bool:
        """Whether the test allows only the faults that it names."""
        return bool(self.options.named_faults) and not self.options.mixes_faults

    @property
    def spreads_named(self) -> bool:
        """Whether other runs share the named faults with this one."""
        # If an adapter recommends some faults, they are meant for one run.
        is_for_all_runs = "faults" in self.draft.given or self.options.mixes_faults
        return is_for_all_runs and self.choices.memory.is_search

    @property
    def length_max_s(self) -> float:
        """The time limit, if the recipe cannot choose it."""
        return self.options.time_limit_s if "time_limit_s" in self.draft.chosen else inf

    @property
    def has_leader(self) -> bool:
        """Whether the run may aim faults at a leader."""
        return any(kind.role is Role.LEADER for kind in self.mix)

    @property
    def has_transactions(self) -> bool:
        """Whether the workload consists of transactions."""
        return is_transactional(self.options.workload)

    @property
    def maintenance(self) -> Sequence[str]:
        """The adapter's methods of maintenance, unless a limit on outages rules them out."""
        if self.draft.declared is None or self.options.max_unavailable_s:
            return ()
        return self.draft.declared.maintenance

    def in_mix(self, belongs: Callable[[Kind], bool]) -> list[str]:
        """Return the names of the kinds of the mix that belong to a group."""
        return [kind.name for kind in self.mix if belongs(kind)]

    def allows(self, *names: str) -> bool:
        """Return whether the run may inject all of these kinds."""
        return {*names} <= {kind.name for kind in self.allowed}

    def available(self, kinds: Sequence[Kind]) -> list[Kind]:
        """Return those of the kinds that the system and the machine support."""
        return _available(kinds, self.draft, self.options)


def is_transactional(workload: str) -> bool:
    """Return whether a workload consists of transactions."""
    return workload.startswith("txn-")


def situation_of(draft: Draft, mix: str) -> Situation:
    """Find out which faults a run may draw from `mix`, which is `all` or `swarm`. Raises InputError."""
    system, memory = draft.system, draft.choices.memory
    options = system.configure(draft.chosen)
    registry = registry_for(options, system.test.own_faults, system.topology)
    named = [registry[n] for n in dict.fromkeys(requested(options.named_faults, registry))]
    allowed: list[Kind] = []
    usual: list[Kind] = []
    if options.mixes_faults:
        exclusions = options.exclusions
        in_mix = requested([mix, *exclusions], registry)
        wanted = [
            kind
            for name, kind in registry.items()
            if name in in_mix or _is_for_searches(kind, exclusions)
            if kind not in named or (is_built_in(kind) and not isinstance(kind, When))
        ]
        if draft.declared and draft.declared.is_embedded:
            wanted = [kind for kind in wanted if not _hits_connections(kind)] or wanted
        wanted = [kind for kind in wanted if kind.name not in memory.assignment.excluded]
        allowed = _available(wanted, draft, options)
        usual = [kind for kind in allowed if kind.name in in_mix]
        draft.choices.note(FAULT, [kind.name for kind in usual])
        if options.nodes == 1 < max(draft.sizes, default=1):
            named = []  # they may presume that other nodes take over
    return Situation(
        draft=draft,
        options=options,
        registry=registry,
        named=named,
        mix=_useful(usual, memory),
        allowed=_useful(allowed, memory),
    )


def _is_for_searches(kind: Kind, exclusions: Sequence[str]) -> bool:
    """Return whether a search may inject a kind that no mix has, because it needs a special run."""
    if is_left_out(kind, exclusions):
        return False
    if Placement.DRILL in kind.placement or (Placement.OWN_RUNS in kind.placement and kind.links):
        return True
    return Need.VIRTUAL_TIME in kind.needs or Need.MAINTENANCE in kind.needs


def _hits_connections(kind: Kind) -> bool:
    return any(isinstance(need, Ability) or need is Need.CALLS for need in kind.needs)


def _available(kinds: Sequence[Kind], draft: Draft, options: RunOptions) -> list[Kind]:
    return available_kinds(kinds, options, draft.system, draft.chosen.get("network"))


def _useful(kinds: list[Kind], memory: Memory) -> list[Kind]:
    """Leave out the partitions between nodes if the search has learned that they never talk."""
    if not memory.has_idle_links:
        return kinds
    return [kind for kind in kinds if not separates_nodes(kind)] or kinds
