"""Find out whether the final reads of a run miss acknowledged writes, under a guarantee in real time.

Such a read violates the guarantee, and a few operations cannot tell it from a stale read. But the system
has been healed, and no node has the write. A run therefore repeats its final reads, and a declaration of
stale reads does not accept what they still miss. `final_state` does the same for weaker guarantees.
"""

from collections.abc import Hashable, Sequence
from math import inf

from msgspec.structs import replace

lazy from gong.checker import pipeline
lazy from gong.checker.errors import OperationError
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.follow_up.time_allowance import own_allowance
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.input.scope import without_annotations
lazy from gong.checker.model import Model
lazy from gong.checker.stages.case import Options
lazy from gong.checker.values import token
lazy from gong.checker.verdict import NotLinearizable
lazy from gong.history import History, Operation, Outcome


def final_reads_of(history: History) -> float:
    """Return the time after which a run has read every node, or infinity if it has not."""
    # Only in a run do the final reads follow "heal". A test may heal whenever it likes.
    heals = [e.time for e in history.annotations if e.f == "heal" and e.time is not None]
    return max(heals, default=inf) if "nemesis" in history.header else inf


def anomaly_of_final_reads(history: History, model: Model, since: float) -> str | None:
    """Return an anomaly that the last reads of every node have, if all other reads are left out.

    This serves the models whose lost writes `damage` cannot count, such as counters and those of users.
    """
    if isinstance(model, GuaranteeModel) or since == inf:
        return None
    operations = [*without_annotations(interpreted(history, model).operations, model)]
    meter, reading = own_allowance(len(operations)), model.reading(operations)
    updates: dict[Hashable, list[Operation]] = {}
    finals: dict[Hashable, dict[str | None, dict[Hashable, Operation]]] = {}
    for each in (each for each in operations if each.outcome is not Outcome.FAILED):
        name = reading.partition(each)
        if not reading.is_observer(reading.action(each)):
            updates.setdefault(name, []).append(each)
        elif each.outcome is Outcome.OK and each.call_time > since:
            finals.setdefault(name, {}).setdefault(each.node, {})[each.f, token(each.value)] = each

    def anomaly_in(part: Sequence[Operation]) -> str | None:
        in_order = sorted(part, key=lambda each: each.index)
        listed = [replace(each, index=index) for index, each in enumerate(in_order)]
        try:
            verdict = pipeline.run(listed, model, meter.part(2).as_budget(), Options())
        except OperationError:  # these operations are ambiguous without the others
            return None
        return verdict.counterexample.anomaly if isinstance(verdict, NotLinearizable) else None

    for name, by_node in finals.items():
        found = None
        for reads in by_node.values():
            if (found := anomaly_in([*updates.get(name, ()), *reads.values()])) is None:
                break
        # Updates may have stale results too, and then they say nothing about the final state.
        if found and not anomaly_in(updates.get(name, ())):
            return Anomaly.LOST_WRITE if found == Anomaly.STALE_READ else found
    return None
