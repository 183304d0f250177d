"""Decide which calls a violation may rest on, by their keys and their times."""

from collections.abc import Sequence
from math import inf
from typing import Final

lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.values import Value, token
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation


class Reach:
    """The part of a history in which a call could explain a violation.

    Only linearizability is local, and ties the order to the times. So under another guarantee, any call
    could that began before the last one ended.
    """

    def __init__(
        self, operations: Sequence[Operation], found: Counterexample, model: Model, guarantee: str
    ) -> None:
        is_linearizability = guarantee == "linearizable"
        culprits = [o for o in operations if o.index == found.operation]
        last = culprits if is_linearizability else operations
        ends = (inf if o.return_time is None else o.return_time for o in last)
        self.end: Final = max(ends, default=inf)
        has_separate_keys = traits_of(model).has_common_operations or class_model(model)
        is_local = is_linearizability and has_separate_keys and culprits
        self.key: Final[Value] = culprits[0].key if is_local else None
        """None stands for all keys."""

    def has(self, operation: Operation) -> bool:
        """Whether the violation may rest on this operation."""
        is_on_key = self.key is None or operation.key is None
        return operation.call_time <= self.end and (
            is_on_key or token(operation.key) == token(self.key)
        )
