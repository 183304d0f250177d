"""Try a proposed order before searching for one.

The producer of a history may know the order in which its operations took effect. A simulator does,
and so does a system that returns stamps with its responses (`gong.checker.sequential.stamps`). Such an
order is validated in linear time by the same code as an engine's order (`gong.checker.linearizability.witness`,
`gong.checker.sequential.witness`), and is then just as good a witness. An invalid order proves nothing,
because its producer may be wrong.
"""

from collections.abc import Sequence
from typing import Final

lazy from gong.checker.errors import ModelError, OperationError
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.prepare import validate_against_model
lazy from gong.checker.linearizability.witness import validate_order
lazy from gong.checker.model import Model
lazy from gong.checker.sequential import witness
lazy from gong.checker.sequential.problem import Consistency
lazy from gong.checker.sequential.stamps import order_from_stamps
lazy from gong.checker.verdict import Linearizable, Statistics, Witness
lazy from gong.history import Operation, Outcome

ENGINE: Final = "proposed"
"""The engine name that the verdict's statistics report."""


def verified_stamps(
    operations: Sequence[Operation], model: Model, consistency: str
) -> Linearizable | None:
    """Return the verdict if the operations' stamps give a valid order, and otherwise None.

    This raises only `LimitReached`. Errors in the operations or the model are left for the search
    to report.
    """
    if all(operation.stamp is None for operation in watched(operations)):
        return None
    try:
        order = order_from_stamps(operations, model, Consistency(consistency))
        return None if order is None else verified(operations, model, order, consistency)
    except OperationError, ModelError:
        return None


def verified(
    operations: Sequence[Operation], model: Model, order: Sequence[int], consistency: str
) -> Linearizable | None:
    """Return the verdict if `order` (indices) satisfies `consistency`, and otherwise None.

    Raises:
        LimitReached: see `gong.checker.limits`.
        OperationError: an operation does not fit the model.
    """
    validate_against_model(operations, model)
    if len({operation.index for operation in operations}) < len(operations):
        return None  # with duplicate indices, the order is ambiguous
    wrong = (
        validate_order(operations, model, order)
        if consistency == "linearizable"
        else witness.validate_order(operations, model, order, Consistency(consistency))
    )
    if wrong is not None:
        return None
    crashed = sum(operation.outcome is Outcome.UNKNOWN for operation in operations)
    statistics = Statistics(
        operations=len(operations), crashed=crashed, partitions=1, engines={ENGINE: 1}
    )
    return Linearizable(Witness(tuple(order)), statistics)
