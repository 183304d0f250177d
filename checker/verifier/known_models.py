"""The classes whose operations the verifier knows. Any other model is known only by its methods.

These lists are independent of `gong.checker.models.built_in`, so that a mistake there cannot produce a
valid certificate.
"""

lazy from gong.checker.model import Model
lazy from gong.checker.models.append_list import AppendList
lazy from gong.checker.models.cas_register import CasRegister
lazy from gong.checker.models.counter import Counter, SilentCounter, SumAfter, SumBefore
lazy from gong.checker.models.fifo_queue import FifoQueue
lazy from gong.checker.models.kv import KeyValue
lazy from gong.checker.models.mutex import Mutex
lazy from gong.checker.models.offset_log import OffsetLog
lazy from gong.checker.models.priority_queue import PriorityQueue
lazy from gong.checker.models.register import Register
lazy from gong.checker.models.revisioned_kv import RevisionedKeys
lazy from gong.checker.models.set import AlwaysChangingSet, Set, SilentSet
lazy from gong.checker.models.stack import Stack
lazy from gong.checker.models.swap_register import SwapRegister
lazy from gong.checker.models.versioned_kv import VersionedKeys


def is_elementary(model: Model) -> bool:
    """Whether the model is a built-in one whose operations take and return plain values."""
    if not _is_in_checker(model):
        return False
    registers = (CasRegister, KeyValue, Register, SwapRegister)
    counters = (Counter, SilentCounter, SumAfter, SumBefore)
    sets = (AlwaysChangingSet, Set, SilentSet)
    sequences = (AppendList, FifoQueue, PriorityQueue, Stack)
    return type(model) in (*registers, *counters, *sets, *sequences, Mutex)


def is_versioned(model: Model) -> bool:
    """Whether the model is a built-in one whose writes return their versions."""
    if not _is_in_checker(model):
        return False
    return type(model) in (OffsetLog, RevisionedKeys, VersionedKeys)


def _is_in_checker(model: Model) -> bool:
    return type(model).__module__.startswith("gong.checker.")
