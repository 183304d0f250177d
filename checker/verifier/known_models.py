"""The classes whose operations the verifier knows. Any other model is known only by its methods.

These lists are independent of `gong.checker.models.built_in`, so that a mistake there cannot produce a
valid certificate.
"""

# ruff: noqa: PLC0415 - the check of a user's model should not wait for these imports

from gong.checker.model import Model


def is_elementary(model: Model) -> bool:
    """Whether the model is a built-in one whose operations take and return plain values."""
    if not _is_in_checker(model):
        return False
    from gong.checker.models.append_list import AppendList
    from gong.checker.models.cas_register import CasRegister
    from gong.checker.models.counter import Counter, SilentCounter, SumAfter, SumBefore
    from gong.checker.models.fifo_queue import FifoQueue
    from gong.checker.models.kv import KeyValue
    from gong.checker.models.mutex import Mutex
    from gong.checker.models.priority_queue import PriorityQueue
    from gong.checker.models.register import Register
    from gong.checker.models.set import AlwaysChangingSet, Set, SilentSet
    from gong.checker.models.stack import Stack
    from gong.checker.models.swap_register import SwapRegister

    registers = (CasRegister, KeyValue, Register, SwapRegister)
    counters = (Counter, SilentCounter, SumAfter, SumBefore)
    sets = (AlwaysChangingSet, Set, SilentSet)
    sequences = (AppendList, FifoQueue, PriorityQueue, Stack)
    return type(model) in (*registers, *counters, *sets, *sequences, Mutex)


def is_versioned(model: Model) -> bool:
    """Whether the model is a built-in one whose writes return their versions."""
    if not _is_in_checker(model):
        return False
    from gong.checker.models.offset_log import OffsetLog
    from gong.checker.models.revisioned_kv import RevisionedKeys
    from gong.checker.models.versioned_kv import VersionedKeys

    return type(model) in (OffsetLog, RevisionedKeys, VersionedKeys)


def _is_in_checker(model: Model) -> bool:
    return type(model).__module__.startswith("gong.checker.")
