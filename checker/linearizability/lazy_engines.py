"""Import an engine by the name that it has in a plan.

Importing all engines would take longer than checking a small history.
"""

# ruff: noqa: PLW0108 - each lambda defers an import

from collections.abc import Callable
from typing import Final

lazy from gong.checker.budget import Meter
lazy from gong.checker.linearizability.columnar import sweeps, zones
lazy from gong.checker.linearizability.engine import Engine
lazy from gong.checker.linearizability.excerpts import contradiction, suspects, windows
lazy from gong.checker.linearizability.key_engine import KeyEngine
lazy from gong.checker.linearizability.per_key import all_keys
lazy from gong.checker.linearizability.search import general
lazy from gong.checker.linearizability.search.general import KeySearch
lazy from gong.checker.linearizability.specialized.collections.exact_search import (
    ExactCollectionSearch,
)
lazy from gong.checker.linearizability.specialized.collections.fifo_queue import DistinctQueue
lazy from gong.checker.linearizability.specialized.collections.greedy_matching import (
    for_fifo_queue,
    for_priority_queue,
)
lazy from gong.checker.linearizability.specialized.collections.priority_queue import (
    DistinctPriorityQueue,
)
lazy from gong.checker.linearizability.specialized.collections.retries import RetriedQueue
lazy from gong.checker.linearizability.specialized.collections.stack import DistinctStack
lazy from gong.checker.linearizability.specialized.counters.different_steps import DifferentSteps
lazy from gong.checker.linearizability.specialized.counters.equal_steps import EqualSteps
lazy from gong.checker.linearizability.specialized.lists.appends import AppendedList, AppendedText
lazy from gong.checker.linearizability.specialized.lists.equal_pieces import EqualPieces
lazy from gong.checker.linearizability.specialized.lists.prefixes import ListPrefixes
lazy from gong.checker.linearizability.specialized.mutex import OwnedMutex, UnownedMutex
lazy from gong.checker.linearizability.specialized.registers.register import RegisterZones
lazy from gong.checker.linearizability.specialized.set.by_element import SetElements
lazy from gong.checker.linearizability.specialized.set.few_elements import FewElements
lazy from gong.checker.linearizability.specialized.set.reads import SetReads
lazy from gong.checker.linearizability.user_models import schedule
lazy from gong.checker.linearizability.variants import counter_sums, silent_adds
lazy from gong.checker.linearizability.variants.silent_set import SilentElements
lazy from gong.checker.linearizability.versioned import engine as versions
lazy from gong.checker.model import Model
lazy from gong.checker.verdict import Verdict
lazy from gong.history import History

type VariantChooser = Callable[[History, Model, Meter, Callable[..., Verdict]], Model | Verdict]

_ENGINES: Final[dict[str, Callable[[], Engine]]] = {
    "zones": lambda: zones.run,
    "sweep": lambda: sweeps.run,
    "contradiction": lambda: contradiction.run,
    "window": lambda: windows.run,
    "few-suspects": lambda: suspects.run,
    "many-suspects": lambda: suspects.run,
    "versions": lambda: versions.run,
    "per-key": lambda: all_keys.run,
}
_KEY_ENGINES: Final[dict[str, Callable[[], KeyEngine]]] = {
    "register-zones": lambda: RegisterZones(),
    "appended-text": lambda: AppendedText(),
    "equal-pieces": lambda: EqualPieces(),
    "appended-list": lambda: AppendedList(),
    "prefixes": lambda: ListPrefixes(),
    "set-elements": lambda: SetElements(),
    "set-reads": lambda: SetReads(),
    "few-elements": lambda: FewElements(),
    "silent-elements": lambda: SilentElements(),
    "unowned-mutex": lambda: UnownedMutex(),
    "owned-mutex": lambda: OwnedMutex(),
    "equal-steps": lambda: EqualSteps(),
    "different-steps": lambda: DifferentSteps(),
    "distinct-queue": lambda: DistinctQueue(),
    "retried-queue": lambda: RetriedQueue(),
    "distinct-stack": lambda: DistinctStack(),
    "distinct-priority-queue": lambda: DistinctPriorityQueue(),
    "exact-collection": lambda: ExactCollectionSearch(),
    "greedy-queue": lambda: for_fifo_queue(),
    "greedy-priority-queue": lambda: for_priority_queue(),
}
_SEARCHES: Final[dict[str, Callable[[], KeySearch]]] = {
    "general": lambda: general.search_key,
    "user-models": lambda: schedule.search_key,
}
_VARIANT_CHOOSERS: Final[dict[str, Callable[[], VariantChooser]]] = {
    "silent-adds": lambda: silent_adds.choose,
    "counter-sums": lambda: counter_sums.choose,
}


def engine(name: str) -> Engine:
    """Return an engine that checks a whole history."""
    return _ENGINES[name]()


def key_engine(name: str) -> KeyEngine:
    """Return an engine that checks one key."""
    return _KEY_ENGINES[name]()


def search(name: str) -> KeySearch:
    """Return a search of one key."""
    return _SEARCHES[name]()


def variant_chooser(name: str) -> VariantChooser:
    """Return a function that chooses among the variants of a model."""
    return _VARIANT_CHOOSERS[name]()
