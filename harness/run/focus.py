"""The kinds of run among which `--vary` chooses.

No single configuration suits all bugs. A bug in an election needs few requests, because each one
repairs the logs. A bug in a store needs many, so that it rolls its log and compacts. A run therefore
draws a *focus* first, which decides its faults, its rate and its length. It then also pays for
proxies or for gong's file system only if its own faults need them.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.faults.strategies.planning import is_basic


@dataclass(frozen=True, slots=True, kw_only=True)
class Focus:
    """A group of faults, and the load that suits them."""

    name: str
    weight: float
    has: Callable[[Kind], bool]
    """Whether a kind of fault belongs to the group."""
    kinds_max: int
    rate: tuple[float, float]
    length_s: tuple[float, float]
    clients_per_node: tuple[int, ...] = (2, 4)
    """A burst of requests needs a free client for each."""
    keys: tuple[int, ...] = (2, 4, 10)
    writes_per_key: tuple[int | None, ...] = (None,)
    has_main_workload: bool = False
    """Whether it gets the workload that the adapter lists most often. Its runs are too few to try
    each workload, and that one should reveal the most."""
    has_all_settings: bool = False
    """The declared settings make maintenance work in many steps, even on little data."""
    maintenance_share: float = 0.5
    """The share of the adapter's methods of maintenance that a run calls."""
    maintenance_interval_s: float | None = None
    adapts_to_transactions: bool = False
    """Whether transactions get a higher rate, because too few would overlap for a verdict."""
    after_runs: int = 0
    """A search draws the focus only after so many runs, because cheaper runs find more at first."""


ELECTIONS: Final = Focus(
    name="elections",
    weight=2,
    has=lambda kind: Placement.AT_ROLE_CHANGES in kind.placement,
    kinds_max=1,
    rate=(1, 6),
    length_s=(25, 45),
    clients_per_node=(12, 24),
    keys=(1, 2, 3),
)
STORAGE: Final = Focus(
    name="storage",
    weight=1,
    has=lambda kind: Need.DISK in kind.needs,
    kinds_max=2,
    rate=(30, 100),
    length_s=(10, 25),
)
OTHERS: Final = Focus(
    name="others",
    weight=1,
    has=lambda kind: not (ELECTIONS.has(kind) or STORAGE.has(kind)),
    kinds_max=4,
    rate=(10, 40),
    length_s=(15, 30),
    adapts_to_transactions=True,
)
PROGRESS: Final = Focus(
    name="progress",
    weight=1,
    has=lambda kind: kind.role is Role.NODE and kind.is_confined and OTHERS.has(kind),
    kinds_max=2,
    rate=(40, 80),
    length_s=(25, 30),
)
"""It lets a node fall far behind, and leaves the time to confirm a stall."""
MAINTENANCE: Final = replace(
    STORAGE,
    name="maintenance",
    weight=1.5,
    maintenance_share=1.0,
    # A crash waits only a few seconds for a rare point, and then takes one of the ordinary writes.
    maintenance_interval_s=0.3,
    has=lambda kind: STORAGE.has(kind) and Placement.EVERY_ROUND in kind.placement,
    adapts_to_transactions=True,
)
"""It calls all of the adapter's maintenance, and crashes the nodes in the middle of it."""
BASICS: Final = replace(OTHERS, name="basics", has=is_basic, length_s=(10, 15))
CONTENTION: Final = Focus(
    name="contention",
    weight=0.08,
    has=lambda kind: Placement.CONTINUOUS in kind.placement,
    kinds_max=1,
    rate=(300, 600),
    length_s=(2, 2),
    clients_per_node=(4, 8),
    keys=(2, 3, 3, 5),
    writes_per_key=(2, 2, 2, 4, 1000),
)
LIGHT_CONTENTION: Final = replace(
    CONTENTION,
    rate=(30, 50),
    length_s=(10, 10),
    writes_per_key=(None,),
    maintenance_share=0.8,
    has_main_workload=True,
    has_all_settings=True,
)
"""Stalls saturate a server at the usual rate, and some maintenance finishes only in an idle moment."""
STARVATION: Final = Focus(
    name="starvation",
    weight=0.05,
    has=lambda kind: {Need.VIRTUAL_TIME, Need.CLOCK} <= {*kind.needs} and kind.role is Role.NODE,
    kinds_max=1,
    rate=(20, 60),
    length_s=(10, 20),
    after_runs=4,
    adapts_to_transactions=True,
)
LONG_OUTAGE: Final = Focus(
    name="long outage",
    weight=0.04,
    has=lambda kind: Placement.LAST in kind.placement,
    kinds_max=1,
    rate=(20, 60),
    length_s=(8, 8),
    after_runs=8,
    adapts_to_transactions=True,
)
STALLED_KILLS: Final = Focus(
    name="kills during stalls",
    weight=0.12,
    has=CONTENTION.has,
    kinds_max=1,
    rate=(80, 150),
    length_s=(12, 16),
    has_main_workload=True,
    maintenance_share=0.0,
    after_runs=8,
)
"""A race may store a wrong state that the next write repairs, so that only a crash reveals it."""
IDLE_MAINTENANCE: Final = Focus(
    name="kills after maintenance",
    weight=0.12,
    has=lambda kind: Need.MAINTENANCE in kind.needs,
    kinds_max=1,
    rate=(10, 30),
    length_s=(12, 16),
    after_runs=8,
    adapts_to_transactions=True,
    has_main_workload=True,
    has_all_settings=True,
)
TRANSACTIONS: Final = replace(CONTENTION, weight=0.7, length_s=(4, 4))
"""Most anomalies of isolation need no fault, but many transactions that overlap."""
