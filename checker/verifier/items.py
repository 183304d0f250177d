"""The verifier's representation of an operation."""

from math import inf

from msgspec import Struct

lazy from gong.checker.model import Action


class Item(Struct):
    """An operation, reduced to its interval and its action."""

    index: int
    call: int
    end: float
    """The rank of the response, or infinity if the operation need not have taken effect."""
    action: Action

    @property
    def is_required(self) -> bool:
        """Whether every linearization must contain the operation."""
        return self.end < inf
