"""The load, the settings and the maintenance of a recipe, as ranges from which a run draws."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from random import Random
from typing import Final

from gong.harness.faults.fault import Kind, Need
from gong.harness.planning.costs import Load
from gong.harness.planning.episodes.plans import log_uniform
from gong.harness.planning.memory import LENGTHENED
from gong.harness.planning.options import PartialOptions, without
from gong.harness.planning.situation import Situation
from gong.harness.workloads.write_once import count_for

type _Range = tuple[float, float] | float
_TRANSACTIONS_RATE_MIN: Final = 80
"""At a lower rate, too few transactions would overlap for a verdict."""
_FAILOVERS_S: Final = 8
"""A shorter run has no time for two failovers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Profile:
    """Everything about a run apart from its faults. The tuples of integers are choices."""

    rate: _Range
    length_s: _Range
    clients: tuple[int, ...] = (2, 4)
    """The clients for each node. A burst of requests needs a free client for each."""
    keys: tuple[int, ...] = (2, 4, 10)
    writes_per_key: tuple[int | None, ...] = (None,)
    read_all_share: float | None = None
    fits_transactions: bool = False
    """Whether transactions get a higher rate, because too few would overlap for a verdict."""
    has_all_settings: bool = False
    """The declared settings make a server compact its log and work in many steps, even on little data."""
    maintenance: float = 0.5
    """The share of the adapter's methods that the run calls, unless a search has assigned some."""
    maintenance_interval_s: float | None = None
    is_length_fixed: bool = False
    """Whether the run keeps its length even if the system is costly."""

    def __call__(self, faults: Sequence[str], situation: Situation) -> PartialOptions:
        """Return the options of a run with these faults, except for those that are already fixed."""
        draft, choices, methods = situation.draft, situation.choices, situation.maintenance
        kinds = [*situation.required, *(situation.registry[name] for name in faults)]
        drawn = PartialOptions(drawn_faults=tuple(faults))
        if not kinds and situation.mix:
            drawn["faults"] = ()
        if self.has_all_settings:
            drawn |= draft.settings_with(1.0)
        drawn |= self._load(kinds, situation)
        # Maintenance that began on a failing disk may rightly crash the server after that fault.
        if not methods or any(kind.excuses_crashes for kind in kinds):
            return drawn
        if (assigned := situation.assignment.maintenance) is not None:
            choices.note("maintenance", methods, *assigned)
            methods = assigned
        else:
            methods = choices.some("maintenance", [[name] for name in methods], self.maintenance)
        drawn["maintenance_interval_s"] = self.maintenance_interval_s
        return drawn | {"maintenance": tuple(methods)}

    def _load(self, kinds: Sequence[Kind], situation: Situation) -> PartialOptions:
        draft, options, random = situation.draft, situation.options, situation.choices.random
        ranges, has_transactions = self, situation.has_transactions
        if has_transactions and self.fits_transactions:
            rates = _TRANSACTIONS_RATE_MIN, 120
            ranges = replace(self, rate=rates, length_s=(8, 12), keys=(2, 4))
        # A recommendation may be a limit of the system, but its length suits only its own faults.
        fixed = draft.chosen.keys() | (draft.recommended.keys() - {"time_limit_s"})
        rate, length_s = _rate_and_length(ranges, kinds, situation, fixed)
        clients, keys = options.nodes * random.choice(self.clients), random.choice(ranges.keys)
        drawn = PartialOptions(rate=rate, time_limit_s=length_s, clients=clients, keys=keys)
        if "keys" not in fixed:  # the write-once keys come on top of these
            actual = options.rate if "rate" in fixed else rate
            drawn["write_once_keys"] = count_for(length_s, actual)
        may_replace_keys = "keys" not in fixed or has_transactions
        if may_replace_keys and draft.declared and not draft.system.test.own_workload:
            drawn["writes_per_key"] = random.choice(self.writes_per_key)
            drawn["read_all_share"] = self.read_all_share if has_transactions else None
        return without(drawn, fixed)


def _rate_and_length(
    profile: Profile, kinds: Sequence[Kind], situation: Situation, fixed: Collection[str]
) -> Load:
    """Draw the rate and the length. For a costly system, a search then adjusts them."""
    options, choices = situation.options, situation.choices
    has_transactions = situation.has_transactions
    rate = _between(profile.rate, choices.random)
    length_s = float(round(_between(profile.length_s, choices.random)))
    rate_min = max(_bounds(profile.rate)[0] / 4, _TRANSACTIONS_RATE_MIN if has_transactions else 1)
    length_min_s = length_s if profile.is_length_fixed else max(length_s // 3, _FAILOVERS_S)
    if "rate" in fixed and options.rate is not None:
        rate = rate_min = options.rate
    if "time_limit_s" in fixed:
        if "rate" not in fixed and not has_transactions:  # a long run cannot keep up a heavy load
            rate_min = max(1, round(rate_min * min(1, length_s / options.time_limit_s)))
        length_s = length_min_s = options.time_limit_s
    if not choices.memory.is_search:
        return Load(rate, length_s)
    costs, wanted_s = choices.memory.costs, length_s
    is_costly = costs.has_costly_start(options.nodes)
    has_restarts = any(Need.KILL in kind.needs for kind in kinds)
    if "time_limit_s" not in fixed and not profile.is_length_fixed:
        wanted_s = float(round(length_s * situation.assignment.stretch))
        if is_costly:
            filling_s = costs.filling_s(options.nodes, rate=rate, has_restarts=has_restarts)
            wanted_s = max(length_s, filling_s)
    if is_costly:  # a run that is cut down would mostly pay for its start
        length_min_s = length_s
    load = costs.fit(
        Load(rate, wanted_s),
        least=Load(float(rate_min), float(min(length_min_s, length_s))),
        nodes=options.nodes,
        has_restarts=has_restarts,
    )
    if is_costly and load.length_s > length_s:
        choices.made[LENGTHENED] = True
    return load


def _bounds(values: _Range) -> tuple[float, float]:
    return values if isinstance(values, tuple) else (values, values)


def _between(values: _Range, random: Random) -> float:
    """Return a number with two significant digits that is uniform on a logarithmic scale."""
    return float(f"{log_uniform(_bounds(values), random):.2g}")
