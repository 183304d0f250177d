"""Check the history at the end of a run. Both simulators use this module.

    operations ─▶ checker ─▶ a failure, undecided, or a pass
         │           ▲
         │           └ witness: the order in which the shards executed the operations
         └───▶ orders (only in scenarios with several shards)

The witness never decides the verdict by itself. The checker verifies it against the history, and
searches as usual if it is invalid.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from gong.checker import Budget, NotLinearizable, Undecided, find_model
from gong.checker.formal import check
from gong.harness.store.simulation.judging.orders import Orders
from gong.harness.store.simulation.judging.outcome import Failure, FailureKind
from gong.history import Operation, Outcome

_JUDGING: Final = Budget(time_limit_s=20.0, memory_limit_mb=4_000.0)
"""A hundred times what checking a history of this size has needed."""


class Judgement(NamedTuple):
    """The result of the final checks."""

    failure: Failure | None
    undecided: str = ""
    """Why the checker could not reach a verdict, if it could not."""


def judge(
    operations: Sequence[Operation],
    *,
    at: int,
    orders: Orders | None = None,
    is_settled: bool = True,
) -> Judgement:
    """Check the clients' history for linearizability, or for `mdl` if `orders` is given.

    Args:
        operations: all operations of the run.
        at: the end of the run, in virtual nanoseconds.
        orders: the record of everything that the shards executed and read.
        is_settled: False if some operations may still be executed.
    """
    consistency = "linearizable" if orders is None else "mdl"
    verdict = check(
        operations,
        find_model("kv"),
        budget=_JUDGING,
        consistency=consistency,
        proposed=None if orders is None else orders.witness(operations),
    )
    if isinstance(verdict, NotLinearizable):
        what = verdict.counterexample.explanation
        return Judgement(
            Failure(kind=FailureKind.HISTORY, rule=f"not {consistency}", what=what, at=at)
        )
    violation = None if orders is None else orders.judge(operations, is_settled=is_settled)
    if violation is not None:
        rule, what = violation.rule, violation.what
        return Judgement(Failure(kind=FailureKind.INVARIANT, rule=rule, what=what, at=at))
    # Faults may be so severe that no client gets a response. That violates no safety guarantee and
    # leaves nothing undecided. The liveness check decides whether clients should have been served.
    is_answered = any(operation.outcome is Outcome.OK for operation in operations)
    return Judgement(None, verdict.reason if isinstance(verdict, Undecided) and is_answered else "")
