"""The time for the checks that add to the report of a violation, such as counting the violated keys."""

from typing import Final

from gong.checker.model import Model
from gong.checker.models.built_in import is_built_in

_LEAST_S: Final = 0.2
_PER_OPERATION_S: Final = 25e-6
"""About the time for one operation of a user's model, if the search meets no difficulty."""


def allowance_s(model: Model, operations: int, *, most_s: float) -> float:
    """Return the time for one such check.

    The search of a user's model that takes longer than one pass has usually become exponential, and would
    only delay the verdict.
    """
    if not is_built_in(model):
        return min(most_s, _LEAST_S + _PER_OPERATION_S * operations)
    return most_s
