"""The options that a varied run draws before it has a recipe, such as its size and its workload.

Each kind of system lists its steps. A step sees what the earlier ones have drawn, and returns further
options. It never overrules the user.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, Unpack

from gong.harness.faults.fault import Need
from gong.harness.faults.kinds import KINDS
from gong.harness.formatting.secret_values import secrets_among
from gong.harness.planning.declarations import Declared
from gong.harness.planning.faults import available_kinds
from gong.harness.planning.memory import Choices, by_subject
from gong.harness.planning.options import PartialOptions, without
from gong.harness.planning.system import PlannedSystem

FOR_ONE_WORKLOAD: Final = ("consistency", "keys")
"""The user has chosen these options with one workload in mind."""
_SETTING_SHARES: Final = (0.0, 0.5, 0.5)
"""The shares of the declared settings that a run may change. A setting that reveals one bug can hide
another, so a third of the runs keep all defaults, and the others keep half of them."""
_RECOMMENDED_SHARE: Final = 0.25
"""Outside a search, this share of the runs inject the faults that the adapter recommends."""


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
        is_drawn = "nodes" in self.chosen and "nodes" not in self.given
        return self.system.cluster_sizes if is_drawn else ()

    @property
    def workloads(self) -> Sequence[str]:
        """The workloads among which the run may choose."""
        if self.declared is None or self.given.keys() & {"workload", *FOR_ONE_WORKLOAD}:
            return ()
        return self.declared.workloads

    def unless_chosen(self, **options: Unpack[PartialOptions]) -> PartialOptions:
        """Return those of the options that have no value yet."""
        return without(options, self.chosen.keys())

    @property
    def settings(self) -> list[dict[str, str]]:
        """For each declared setting that the test leaves open, each `NAME=VALUE` by its label."""
        fixed_names = {setting.partition("=")[0] for setting in self._fixed_settings()}
        return [
            {_label(name, str(value), n): f"{name}={value}" for n, value in enumerate(values, 1)}
            for name, values in (self.declared or Declared()).settings.items()
            if name not in fixed_names
        ]

    def settings_with(self, share: float) -> PartialOptions:
        """Draw this share of the declared settings."""
        assigned = self.choices.memory.assignment.settings
        drawn = self.choices.some("setting", [[*each] for each in self.settings], share, assigned)
        return self._with_labels(drawn) if drawn else {}

    def repeat(self, choices: Mapping[str, bool]) -> PartialOptions:
        """Replace the drawn settings with those that an earlier run has chosen."""
        if not (possible := by_subject(choices).get("setting")):
            return {}
        chosen = [label for label, was_chosen in possible.items() if was_chosen]
        self.choices.note("setting", possible, *chosen)
        return self._with_labels(chosen)

    def _with_labels(self, labels: Sequence[str]) -> PartialOptions:
        drawn = [group[label] for group in self.settings for label in labels if label in group]
        return {"settings": (*drawn, *self._fixed_settings())}

    def _fixed_settings(self) -> tuple[str, ...]:
        return self.given.get("settings", self.recommended.get("settings", ()))


def _label(name: str, value: str, number: int) -> str:
    """Name a value in results and records. A mask would make all secret values look alike."""
    is_secret = secrets_among([(name, value)])
    return f"{name} (value {number})" if is_secret else f"{name}={value}"


type Step = Callable[[Draft], PartialOptions]


def draw_size(draft: Draft) -> PartialOptions:
    """Draw the number of nodes, if the system has several sizes and the hosts do not decide it."""
    sizes, choices = draft.system.cluster_sizes, draft.choices
    if not sizes or draft.given.get("hosts"):
        return {}
    size = choices.memory.assignment.nodes or choices.random.choice(sizes)
    return draft.unless_chosen(nodes=size)


def draw_mix(draft: Draft) -> PartialOptions:
    """Decide between the faults that the adapter recommends and all that the system should survive."""
    if "faults" in draft.given:
        return {}
    if "faults" in draft.recommended:
        # An adapter that recommends a mix thereby says what the system survives.
        is_mix = draft.system.configure(draft.chosen).mixes_faults
        is_their_turn = draft.choices.memory.assignment.has_recommended_faults
        if not draft.choices.memory.is_search:
            is_their_turn = draft.choices.random.random() < _RECOMMENDED_SHARE
        if is_mix or is_their_turn:
            if "time_limit_s" in draft.recommended:  # it was chosen for these faults
                return draft.unless_chosen(time_limit_s=draft.recommended["time_limit_s"])
            return {}
    return {"faults": tuple(name for name in draft.system.varied_faults if _may_add(name, draft))}


def _may_add(name: str, draft: Draft) -> bool:
    """A fault that an adapter only allows must not keep a search from reaching a verdict."""
    if (kind := KINDS.get(name)) is None:
        return True
    options = draft.system.configure(draft.chosen)
    if Need.CLOCK in kind.needs and not options.virtual_time:
        return False  # it would miss a static program
    return bool(available_kinds([kind], options, draft.system, draft.chosen.get("network")))


def draw_workload(draft: Draft) -> PartialOptions:
    """Take one of the declared workloads."""
    if not draft.workloads:
        return {}
    choices = draft.choices
    workload = choices.memory.assignment.workload or choices.random.choice(draft.workloads)
    choices.note("workload", draft.workloads, workload)
    return {"workload": workload}


def draw_settings(draft: Draft) -> PartialOptions:
    """Change some of the declared settings."""
    return draft.settings_with(draft.choices.random.choice(_SETTING_SHARES))


def fit_size(draft: Draft) -> PartialOptions:
    """Replace a drawn size of one node if the test presumes that other nodes take over."""
    if not (sizes := draft.sizes):
        return {}
    options = draft.system.configure(draft.chosen)
    # In a search, a fault beside `all` just stays out of the runs with one node.
    is_optional = options.mixes_faults and draft.choices.memory.is_search
    has_named = options.named_faults and not is_optional
    if has_named or options.max_unavailable_s or "network" in draft.given:
        sizes = [size for size in sizes if size > 1] or sizes
    size = options.nodes if options.nodes in sizes else min(sizes)
    draft.choices.note("nodes", sizes, size)
    return {"nodes": size}
