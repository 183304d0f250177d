"""Run the search for sequential consistency or `mdl` by itself, and validate its order."""

from gong.checker import Budget, Model
from gong.checker.budget import Meter
from gong.checker.linearizability.key_engine import Accepted, Refuted
from gong.checker.sequential.decide import search_history
from gong.checker.sequential.problem import Consistency
from gong.checker.sequential.witness import validate_order
from gong.history import Operation


def decide(
    operations: list[Operation],
    model: Model,
    order: Consistency,
    engine: str,
    limit_s: float | None = None,
) -> bool | None:
    """Whether there is an order; what is found is replayed. None: not decided in time."""
    meter = Meter(Budget(time_limit_s=limit_s))
    found = search_history(operations, model, order, meter, engine=engine, explain_work=0)
    match found:
        case Accepted(placed):
            assert validate_order(operations, model, placed, order) is None, operations
            return True
        case Refuted(counterexample):
            assert counterexample.operation in counterexample.operations
            assert counterexample.explanation
            return False
        case _:
            assert limit_s is not None
            return None
