"""A key-value store whose `put` returns the previous value, like Redis's GETSET.

A put of `new` that returned `old` is the same as a successful `cas [old, new]`, and a put with unknown
outcome is an ordinary write. `gong.checker.input.interpretation` rewrites the history in that way, so
that the engines for registers check it.
"""

from collections.abc import Iterable
from typing import ClassVar, Final

from gong.checker.models.built_in import BUILT_IN, has_record, is_built_in
from gong.checker.models.kv import KeyValue
from gong.checker.models.swaps import SWAPS, as_register_operation
lazy from gong.checker.model import Action, Model
lazy from gong.checker.values import value_of
lazy from gong.history import Operation


@has_record(BUILT_IN["swap-register"])
class SwapRegister(KeyValue):
    """`put v` (or `swap v`) → the previous value; `write v`; `get` → v; `cas [old, new]`; `delete`."""

    name = "swap-register"
    operations: ClassVar[tuple[str, ...]] = (*SWAPS, "get", "cas", "delete", "read", "write")

    def action(self, operation: Operation) -> Action:
        """Convert a put, in case the history has not been rewritten."""
        return super().action(as_register_operation(operation))

    def reading(self, operations: Iterable[Operation]) -> Model:
        """Return the model `kv`, which is the same once the history has been rewritten.

        A user's subclass may have rules of its own, and so is not replaced.
        """
        return KeyValue().with_initial(value_of(self.initial)) if is_built_in(self) else self


MODEL: Final[SwapRegister] = SwapRegister()
