"""One function for each engine, which imports and returns it.

Importing all engines would take longer than checking a small history.
"""

# ruff: noqa: D103, PLC0415

from collections.abc import Callable
from typing import TYPE_CHECKING

from gong.checker.budget import Meter
from gong.checker.linearizability.engine import Engine
from gong.checker.model import Model
from gong.checker.verdict import Verdict
from gong.history import History, Operation

if TYPE_CHECKING:
    from gong.checker.linearizability.key_engine import KeyEngine

VariantChooser = Callable[
    [History | list[Operation], Model, Meter, Callable[..., Verdict]], Model | Verdict
]


def zones() -> Engine:
    from gong.checker.linearizability.columnar.zones import run

    return run


def register_search() -> Engine:
    from gong.checker.linearizability.columnar.search import run

    return run


def dive() -> Engine:
    from gong.checker.linearizability.columnar.sweeps import dive

    return dive


def beam() -> Engine:
    from gong.checker.linearizability.columnar.sweeps import beam

    return beam


def dive_and_beam() -> Engine:
    from gong.checker.linearizability.columnar.sweeps import dive_and_beam

    return dive_and_beam


def sweep() -> Engine:
    from gong.checker.linearizability.columnar.sweeps import run

    return run


def resume_sweep() -> Engine:
    from gong.checker.linearizability.columnar.sweeps import resume

    return resume


def contradiction() -> Engine:
    from gong.checker.linearizability.excerpts.contradiction import run

    return run


def window() -> Engine:
    from gong.checker.linearizability.excerpts.windows import run

    return run


def versions() -> Engine:
    from gong.checker.linearizability.versioned.engine import run

    return run


def suspects() -> Engine:
    from gong.checker.linearizability.excerpts.suspects import run

    return run


def per_key() -> Engine:
    from gong.checker.linearizability.per_key.all_keys import run

    return run


def register_zones() -> "KeyEngine":
    from gong.checker.linearizability.specialized.registers.register import RegisterZones

    return RegisterZones()


def appended_text() -> "KeyEngine":
    from gong.checker.linearizability.specialized.lists.appends import AppendedText

    return AppendedText()


def equal_pieces() -> "KeyEngine":
    from gong.checker.linearizability.specialized.lists.equal_pieces import EqualPieces

    return EqualPieces()


def appended_list() -> "KeyEngine":
    from gong.checker.linearizability.specialized.lists.appends import AppendedList

    return AppendedList()


def prefixes() -> "KeyEngine":
    from gong.checker.linearizability.specialized.lists.prefixes import ListPrefixes

    return ListPrefixes()


def distinct_queue() -> "KeyEngine":
    from gong.checker.linearizability.specialized.collections.fifo_queue import DistinctQueue

    return DistinctQueue()


def retried_queue() -> "KeyEngine":
    from gong.checker.linearizability.specialized.collections.retries import RetriedQueue

    return RetriedQueue()


def distinct_stack() -> "KeyEngine":
    from gong.checker.linearizability.specialized.collections.stack import DistinctStack

    return DistinctStack()


def distinct_priority_queue() -> "KeyEngine":
    from gong.checker.linearizability.specialized.collections.priority_queue import (
        DistinctPriorityQueue,
    )

    return DistinctPriorityQueue()


def exact_collection() -> "KeyEngine":
    from gong.checker.linearizability.specialized.collections.exact_search import (
        ExactCollectionSearch,
    )

    return ExactCollectionSearch()


def greedy_queue() -> "KeyEngine":
    from gong.checker.linearizability.specialized.collections.greedy_matching import for_fifo_queue

    return for_fifo_queue()


def greedy_priority_queue() -> "KeyEngine":
    from gong.checker.linearizability.specialized.collections.greedy_matching import (
        for_priority_queue,
    )

    return for_priority_queue()


def set_elements() -> "KeyEngine":
    from gong.checker.linearizability.specialized.set.by_element import SetElements

    return SetElements()


def set_reads() -> "KeyEngine":
    from gong.checker.linearizability.specialized.set.reads import SetReads

    return SetReads()


def few_elements() -> "KeyEngine":
    from gong.checker.linearizability.specialized.set.few_elements import FewElements

    return FewElements()


def silent_elements() -> "KeyEngine":
    from gong.checker.linearizability.variants.silent_set import SilentElements

    return SilentElements()


def unowned_mutex() -> "KeyEngine":
    from gong.checker.linearizability.specialized.mutex import UnownedMutex

    return UnownedMutex()


def owned_mutex() -> "KeyEngine":
    from gong.checker.linearizability.specialized.mutex import OwnedMutex

    return OwnedMutex()


def equal_steps() -> "KeyEngine":
    from gong.checker.linearizability.specialized.counters.equal_steps import EqualSteps

    return EqualSteps()


def different_steps() -> "KeyEngine":
    from gong.checker.linearizability.specialized.counters.different_steps import DifferentSteps

    return DifferentSteps()


def silent_adds() -> VariantChooser:
    from gong.checker.linearizability.variants.silent_adds import choose

    return choose


def counter_sums() -> VariantChooser:
    from gong.checker.linearizability.variants.counter_sums import choose

    return choose
