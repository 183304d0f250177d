"""Import an engine by the name that it has in a plan.

Importing all engines would take longer than checking a small history.
"""

# ruff: noqa: N813, PLC0415, PLR0912 - tables of imports, which mypy and editors can follow

from collections.abc import Callable

from gong.checker.budget import Meter
from gong.checker.linearizability.engine import Engine
from gong.checker.model import Model
from gong.checker.verdict import Verdict
from gong.history import History, Operation
lazy from gong.checker.linearizability.key_engine import KeyEngine
lazy from gong.checker.linearizability.search.general import KeySearch

VariantChooser = Callable[
    [History | list[Operation], Model, Meter, Callable[..., Verdict]], Model | Verdict
]


def engine(name: str) -> Engine:
    """Return an engine that checks a whole history."""
    run: Engine
    match name:
        case "zones":
            from gong.checker.linearizability.columnar.zones import run
        case "sweep":
            from gong.checker.linearizability.columnar.sweeps import run
        case "contradiction":
            from gong.checker.linearizability.excerpts.contradiction import run
        case "window":
            from gong.checker.linearizability.excerpts.windows import run
        case "few-suspects" | "many-suspects":
            from gong.checker.linearizability.excerpts.suspects import run
        case "versions":
            from gong.checker.linearizability.versioned.engine import run
        case "per-key":
            from gong.checker.linearizability.per_key.all_keys import run
        case _:
            raise KeyError(name)
    return run


def key_engine(name: str) -> KeyEngine:
    """Return an engine that checks one key."""
    create: Callable[[], KeyEngine]
    match name:
        case "register-zones":
            from gong.checker.linearizability.specialized.registers.register import (
                RegisterZones as create,
            )
        case "appended-text":
            from gong.checker.linearizability.specialized.lists.appends import (
                AppendedText as create,
            )
        case "equal-pieces":
            from gong.checker.linearizability.specialized.lists.equal_pieces import (
                EqualPieces as create,
            )
        case "appended-list":
            from gong.checker.linearizability.specialized.lists.appends import (
                AppendedList as create,
            )
        case "prefixes":
            from gong.checker.linearizability.specialized.lists.prefixes import (
                ListPrefixes as create,
            )
        case "set-elements":
            from gong.checker.linearizability.specialized.set.by_element import (
                SetElements as create,
            )
        case "set-reads":
            from gong.checker.linearizability.specialized.set.reads import SetReads as create
        case "few-elements":
            from gong.checker.linearizability.specialized.set.few_elements import (
                FewElements as create,
            )
        case "silent-elements":
            from gong.checker.linearizability.variants.silent_set import SilentElements as create
        case "unowned-mutex":
            from gong.checker.linearizability.specialized.mutex import UnownedMutex as create
        case "owned-mutex":
            from gong.checker.linearizability.specialized.mutex import OwnedMutex as create
        case "equal-steps":
            from gong.checker.linearizability.specialized.counters.equal_steps import (
                EqualSteps as create,
            )
        case "different-steps":
            from gong.checker.linearizability.specialized.counters.different_steps import (
                DifferentSteps as create,
            )
        case _:
            return _collection_engine(name)
    return create()


def _collection_engine(name: str) -> KeyEngine:
    create: Callable[[], KeyEngine]
    match name:
        case "distinct-queue":
            from gong.checker.linearizability.specialized.collections.fifo_queue import (
                DistinctQueue as create,
            )
        case "retried-queue":
            from gong.checker.linearizability.specialized.collections.retries import (
                RetriedQueue as create,
            )
        case "distinct-stack":
            from gong.checker.linearizability.specialized.collections.stack import (
                DistinctStack as create,
            )
        case "distinct-priority-queue":
            from gong.checker.linearizability.specialized.collections.priority_queue import (
                DistinctPriorityQueue as create,
            )
        case "exact-collection":
            from gong.checker.linearizability.specialized.collections.exact_search import (
                ExactCollectionSearch as create,
            )
        case "greedy-queue":
            from gong.checker.linearizability.specialized.collections.greedy_matching import (
                for_fifo_queue as create,
            )
        case "greedy-priority-queue":
            from gong.checker.linearizability.specialized.collections.greedy_matching import (
                for_priority_queue as create,
            )
        case _:
            raise KeyError(name)
    return create()


def search(name: str) -> KeySearch:
    """Return a search of one key."""
    match name:
        case "general":
            from gong.checker.linearizability.search import general

            return general.search_key
        case "user-models":
            from gong.checker.linearizability.user_models import schedule

            return schedule.search_key
        case _:
            raise KeyError(name)


def variant_chooser(name: str) -> VariantChooser:
    """Return a function that chooses among the variants of a model."""
    choose: VariantChooser
    match name:
        case "silent-adds":
            from gong.checker.linearizability.variants.silent_adds import choose
        case "counter-sums":
            from gong.checker.linearizability.variants.counter_sums import choose
        case _:
            raise KeyError(name)
    return choose
