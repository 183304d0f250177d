"""The load, the settings and the maintenance of a recipe, as ranges from which a run draws."""

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from random import Random
from typing import Final, TypeAlias, TypeVar

from gong.harness.faults.fault import Kind, Need
from gong.harness.planning.costs import Load
from gong.harness.planning.episodes.plans import log_uniform
from gong.harness.planning.memory import Choices
from gong.harness.planning.recipe import Drawn
from gong.harness.planning.situation import Situation, is_transactional
from gong.harness.workloads.write_once import count_for

_Value = TypeVar("_Value")
PickMaintenance: TypeAlias = Callable[[Sequence[str], Choices], Sequence[str]]


def share_of_methods(share: float) -> PickMaintenance:
    """Return a function that picks about this share of the adapter's methods of maintenance."""
    return lambda names, choices: choices.some("maintenance", [[name] for name in names], share)


_HALF_OF_THE_METHODS: Final = share_of_methods(0.5)
_TRANSACTIONS_RATE_MIN: Final = 80
"""At a lower rate, too few transactions would overlap for a verdict."""
_FAILOVERS_S: Final = 8
"""A shorter run has no time for two failovers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Profile:
    """Everything about a run apart from its faults. A pair is a range, and other tuples are choices."""

    rate: tuple[float, float]
    length_s: tuple[float, float]
    clients_per_node: tuple[int, ...] = (2, 4)
    """A burst of requests needs a free client for each."""
    keys: tuple[int, ...] = (2, 4, 10)
    writes_per_key: tuple[int | None, ...] = (None,)
    read_all_share: float | None = None
    """The share of transactions that read all live keys and write nothing."""
    adapts_to_transactions: bool = False
    """Whether transactions get a higher rate, because too few would overlap for a verdict."""
    has_main_workload: bool = False
    """Whether the run gets the workload that the adapter lists most often. A rare recipe has too few
    runs to try each workload, and that one should reveal the most."""
    has_all_settings: bool = False
    """The declared settings make maintenance work in many steps, even on little data."""
    maintenance: PickMaintenance = _HALF_OF_THE_METHODS
    maintenance_interval_s: float | None = None
    is_length_fixed: bool = False
    """Whether the run keeps its length even if the system is costly."""

    def draw(self, faults: Sequence[str], situation: Situation) -> Drawn:
        """Return a run with these kinds of fault."""
        drawn = self._with_workload(Drawn(drawn_faults=tuple(faults)), situation)
        drawn = self._with_load(drawn, situation)
        return self._with_maintenance(drawn, situation)

    def _with_workload(self, drawn: Drawn, situation: Situation) -> Drawn:
        draft = situation.draft
        listed = Counter(draft.workloads)
        if self.has_main_workload and len(set(listed.values())) > 1:
            # Among equally frequent workloads, the run keeps the one whose turn it is.
            main = max((situation.options.workload, *listed), key=listed.__getitem__)
            draft.choices.overrule("workload", draft.workloads, main)
            drawn = replace(drawn, workload=main)
        if self.has_all_settings:
            drawn = replace(drawn, settings=draft.settings_with(1.0))
        return drawn

    def _with_load(self, drawn: Drawn, situation: Situation) -> Drawn:
        draft, options, random = situation.draft, situation.options, situation.choices.random
        has_transactions = is_transactional(drawn.workload or options.workload)
        ranges = self
        if has_transactions and self.adapts_to_transactions:
            ranges = replace(
                self, rate=(_TRANSACTIONS_RATE_MIN, 120), length_s=(8, 12), keys=(2, 4)
            )
        # A recommendation may be a limit of the system, but its length suits only its own faults.
        fixed = draft.chosen.keys() | (draft.recommended.keys() - {"time_limit_s"})

        def unless_fixed(name: str, value: _Value) -> _Value | None:
            return None if name in fixed else value

        load = _draw_load(ranges, drawn, situation, fixed)
        rate = unless_fixed("rate", load.rate)
        length_s = unless_fixed("time_limit_s", load.length_s)
        clients = unless_fixed("clients", options.replicas * random.choice(ranges.clients_per_node))
        keys = unless_fixed("keys", random.choice(ranges.keys))
        drawn = replace(drawn, rate=rate, time_limit_s=length_s, clients=clients, keys=keys)
        if keys is not None:  # the write-once keys come on top of these
            count = count_for(length_s or options.time_limit_s, rate or options.rate)
            drawn = replace(drawn, write_once_keys=unless_fixed("write_once_keys", count))
        may_replace_keys = keys is not None or has_transactions
        if may_replace_keys and draft.declared and not draft.system.test.own_workload:
            drawn = replace(drawn, writes_per_key=random.choice(self.writes_per_key))
            if has_transactions:
                drawn = replace(drawn, read_all_share=self.read_all_share)
        return drawn

    def _with_maintenance(self, drawn: Drawn, situation: Situation) -> Drawn:
        kinds = _kinds_of(drawn, situation)
        # Maintenance that began on a failing disk may rightly crash the server after that fault.
        if not situation.maintenance or any(kind.excuses_crashes for kind in kinds):
            return drawn
        return replace(
            drawn,
            maintenance=tuple(self.maintenance(situation.maintenance, situation.choices)),
            maintenance_interval_s=self.maintenance_interval_s,
        )


def _draw_load(
    profile: Profile, drawn: Drawn, situation: Situation, fixed: Collection[str]
) -> Load:
    """Draw the rate and the length. For a costly system, a search then lowers them."""
    options, choices = situation.options, situation.choices
    rate = _between(profile.rate, choices.random)
    length_s = float(round(_between(profile.length_s, choices.random)))
    if choices.memory.costs is None:
        return Load(rate, length_s)

    has_transactions = is_transactional(drawn.workload or options.workload)
    rate_min = max(profile.rate[0] / 4, _TRANSACTIONS_RATE_MIN if has_transactions else 1)
    length_min_s = length_s if profile.is_length_fixed else max(length_s // 3, _FAILOVERS_S)
    if "rate" in fixed and options.rate is not None:
        rate = rate_min = options.rate
    if "time_limit_s" in fixed:
        if "rate" not in fixed and not has_transactions:  # a long run cannot keep up a heavy load
            rate_min = max(1, round(rate_min * min(1, length_s / options.time_limit_s)))
        length_s = length_min_s = options.time_limit_s
    return choices.memory.costs.fit(
        Load(rate, length_s),
        least=Load(float(rate_min), float(length_min_s)),
        nodes=options.replicas,
        has_restarts=any(Need.KILL in kind.needs for kind in _kinds_of(drawn, situation)),
    )


def _kinds_of(drawn: Drawn, situation: Situation) -> list[Kind]:
    return [*situation.required, *(situation.registry[name] for name in drawn.drawn_faults)]


def _between(bounds: tuple[float, float], random: Random) -> float:
    """Return a number with two significant digits that is uniform on a logarithmic scale."""
    return float(f"{log_uniform(bounds, random):.2g}")
