"""Compare a specialized engine's result with brute force."""

from gong.checker import Model
from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
from gong.checker.linearizability.witness import validate_order
from gong.history import Operation
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.generators import subset


def assert_right_answer(
    part: list[Operation], model: Model, answer: Accepted | Refuted | Declined
) -> str:
    is_legal = exhaustive(part, model)
    match answer:
        case Accepted(order):
            assert is_legal, part
            assert validate_order(part, model, order) is None, (part, order)
            return "accepted"
        case Refuted(counterexample):
            assert not is_legal, (part, counterexample)
            alone = subset(part, counterexample.operations)
            assert not exhaustive(alone, model), (part, counterexample)
            assert counterexample.operation in counterexample.operations
            return "refuted"
        case Declined(reason):
            assert reason
            return "declined"
