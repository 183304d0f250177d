"""The work of the checks that add to the report of a violation, such as counting the violated keys."""

from typing import Final

lazy from gong.checker.budget import Meter, with_memory_limit
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in

_LEAST: Final = 200_000
_PER_OPERATION: Final = 25
"""About the work for one operation of a user's model, if the search meets no difficulty."""

_OWN_WORK: Final = 3_000_000
"""With a built-in model, this takes about a second."""


def own_allowance(operations: int) -> Meter:
    """Return one meter for all such checks, for a caller that does not have the allowance of the verdict."""
    return Meter(with_memory_limit(None)).allowing(_OWN_WORK + one_pass(operations))


def one_pass(operations: int) -> int:
    """Return enough work for a search that meets no difficulty."""
    return _LEAST + _PER_OPERATION * operations


def allowed_work(model: Model, operations: int, *, most: int) -> int:
    """Return the work for one such check.

    The search of a user's model that takes longer than one pass has usually become exponential, and would
    only delay the verdict.
    """
    if not is_built_in(model):
        return min(most, one_pass(operations))
    return most
