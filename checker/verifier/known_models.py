"""The classes whose operations the verifier knows. Any other model is known only by its methods.

These lists are independent of `gong.checker.models.built_in`, so that a mistake there cannot produce a
valid certificate.
"""

from typing import Final

from gong.checker.model import Model

ELEMENTARY: Final = frozenset({
    "append_list:AppendList", "cas_register:CasRegister", "counter:Counter",
    "counter:SilentCounter", "counter:SumAfter", "counter:SumBefore", "fifo_queue:FifoQueue",
    "kv:KeyValue", "mutex:Mutex", "priority_queue:PriorityQueue", "register:Register",
    "set:AlwaysChangingSet", "set:Set", "set:SilentSet", "stack:Stack",
    "swap_register:SwapRegister",
})  # fmt: skip

VERSIONED: Final = frozenset(
    {"offset_log:OffsetLog", "revisioned_kv:RevisionedKeys", "versioned_kv:VersionedKeys"}
)


def class_of(model: Model) -> str | None:
    """Return the model's class as these lists spell it, or None if it is not a class of the checker."""
    kind = type(model)
    package, _, module = kind.__module__.rpartition(".")
    return f"{module}:{kind.__qualname__}" if package.startswith("gong.checker.") else None
