"""The options that a varied run draws before it has a recipe, such as its size and its workload.

Each kind of system lists its steps. A step sees what the earlier ones have drawn, and returns further
options. It never overrules the user.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, TypeAlias, Unpack

from gong.harness.planning.declarations import Declared
from gong.harness.planning.memory import Choices, by_subject
from gong.harness.planning.options import PartialOptions, without
from gong.harness.planning.system import PlannedSystem

_SETTING_SHARES: Final = (0.0, 0.5, 0.5)
"""The shares of the declared settings that a run may change. A setting that reveals one bug can hide
another, so a third of the runs keep all defaults, and the others keep half of them."""
_OPENING_RUNS: Final = 6
"""The longest opening, with a run for named faults before it."""
_USUAL_SIZE_RUNS: Final = 10
"""A short search has only one run of each important recipe, which should be cheap and typical."""
_RECOMMENDED_SHARE: Final = 0.25
"""The share of the runs that inject the faults which the adapter recommends, if it names some."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Draft:
    """A varied run whose options are not yet complete."""

    system: PlannedSystem
    given: PartialOptions
    """The options of the user and of the test."""
    chosen: PartialOptions
    """The given options, and those that have been drawn so far."""
    recommended: PartialOptions
    declared: Declared | None
    """The declarations from before any draw. Afterwards, the adapter takes drawn settings for fixed."""
    choices: Choices

    @property
    def sizes(self) -> Sequence[int]:
        """The numbers of nodes among which the run may choose."""
        is_drawn = "replicas" in self.chosen and "replicas" not in self.given
        return self.system.cluster_sizes if is_drawn else ()

    @property
    def workloads(self) -> Sequence[str]:
        """The workloads among which the run may choose."""
        # A guarantee or a number of keys was chosen with one workload in mind.
        if self.declared is None or self.given.keys() & {"workload", "consistency", "keys"}:
            return ()
        return self.declared.workloads

    def unless_chosen(self, **options: Unpack[PartialOptions]) -> PartialOptions:
        """Return those of the options that have no value yet."""
        return without(options, self.chosen.keys())

    def settings_with(self, share: float) -> PartialOptions:
        """Draw this share of the declared settings."""
        fixed_names = {setting.partition("=")[0] for setting in self._fixed_settings()}
        groups = [
            [f"{name}={value}" for value in values]
            for name, values in (self.declared or Declared()).settings.items()
            if name not in fixed_names
        ]
        drawn = self.choices.some("setting", groups, share)
        return {"settings": (*drawn, *self._fixed_settings())} if drawn else {}

    def repeat(self, choices: Mapping[str, bool]) -> PartialOptions:
        """Replace the drawn workload and settings with those that an earlier run has chosen."""
        options, earlier = PartialOptions(), by_subject(choices)
        if settings := earlier.get("setting"):
            self.choices.note("setting", settings, *filter(settings.get, settings))
            options["settings"] = (*filter(settings.get, settings), *self._fixed_settings())
        if workloads := earlier.get("workload"):
            options["workload"] = next(filter(workloads.get, workloads))
            self.choices.overrule("workload", self.workloads, options["workload"])
        return options

    def _fixed_settings(self) -> tuple[str, ...]:
        return self.given.get("settings", self.recommended.get("settings", ()))


Step: TypeAlias = Callable[[Draft], PartialOptions]


def draw_size(draft: Draft) -> PartialOptions:
    """Draw the number of nodes, if the system has several sizes and the hosts do not decide it.

    Most bugs show in the smallest cluster that replicates, and a run with five nodes can cost as much
    as three runs with three. A larger size therefore waits while its share of the CPU time exceeds
    its share of the declared sizes.
    """
    sizes, memory = draft.system.cluster_sizes, draft.choices.memory
    if not sizes or draft.given.get("hosts"):
        return {}
    usual = min((size for size in sizes if size > 1), default=1)
    if memory.is_among_first(_USUAL_SIZE_RUNS):
        return draft.unless_chosen(replicas=usual)
    spent = memory.costs.shares_of_sizes
    affordable = [
        size
        for size in sizes
        if size <= usual or spent.get(size, 0) <= sizes.count(size) / len(sizes)
    ]
    return draft.unless_chosen(replicas=draft.choices.random.choice(affordable))


def draw_mix(draft: Draft) -> PartialOptions:
    """Decide between the faults that the adapter recommends and all that the system should survive."""
    if "nemesis" in draft.given:
        return {}
    if "nemesis" in draft.recommended:
        # An adapter that recommends a mix thereby says what the system survives.
        is_mix = draft.system.configure(draft.chosen).mixes_faults
        share = 0.0 if draft.choices.memory.is_among_first(_OPENING_RUNS) else _RECOMMENDED_SHARE
        if is_mix or draft.choices.random.random() < share:
            if "time_limit_s" in draft.recommended:  # it was chosen for these faults
                return draft.unless_chosen(time_limit_s=draft.recommended["time_limit_s"])
            return {}
    return {"nemesis": draft.system.varied_faults}


def draw_workload(draft: Draft) -> PartialOptions:
    """Take the declared workloads in turn."""
    if not draft.workloads:
        return {}
    return {"workload": draft.choices.pick("workload", draft.workloads)}


def draw_settings(draft: Draft) -> PartialOptions:
    """Change some of the declared settings."""
    return draft.settings_with(draft.choices.random.choice(_SETTING_SHARES))


def fit_size(draft: Draft) -> PartialOptions:
    """Replace a drawn size of one node if the test presumes that other nodes take over."""
    if not (sizes := draft.sizes):
        return {}
    options = draft.system.configure(draft.chosen)
    # In a search, a fault beside `all` just stays out of the runs with one node.
    is_optional = options.mixes_faults and draft.choices.memory.number is not None
    has_named = options.named_faults and not is_optional
    if has_named or options.max_unavailable_s or "network" in draft.given:
        sizes = [size for size in sizes if size > 1] or sizes
    size = options.replicas if options.replicas in sizes else min(sizes)
    draft.choices.note("nodes", sizes, size)
    return {"replicas": size}
