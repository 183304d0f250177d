"""The engine that checks the undecided keys one by one, and divides the time fairly among them."""

from collections import Counter
from collections.abc import Hashable, Sequence
from dataclasses import replace

lazy from gong.checker.explain.hard_keys import hard_key
lazy from gong.checker.limits import LimitReached, watched
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.linearizability.engine import HistoryAccepted, HistoryRefuted, Task
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted
lazy from gong.checker.linearizability.per_key import parallel
lazy from gong.checker.linearizability.per_key.one_key import Found, check_key
lazy from gong.checker.linearizability.plan import key_engines
lazy from gong.checker.linearizability.search.coupled_keys import CoupledKeys
lazy from gong.checker.linearizability.search.general import OutOfBudget
lazy from gong.checker.linearizability.search.partition import effort, partition
lazy from gong.checker.linearizability.witness import merge
lazy from gong.checker.model import defines
lazy from gong.checker.rows import field, with_indices
lazy from gong.checker.support.progress import note_key
lazy from gong.checker.verdict import Counterexample, Statistics, Undecided
lazy from gong.findings import Kind
lazy from gong.history import Operation


def run(task: Task) -> HistoryAccepted | HistoryRefuted | Undecided:
    """Check every key that earlier engines left, or all keys as one object if not `task.partitioned`."""
    keys = _Keys(task)
    keys.check()
    return keys.result()


class _Keys:
    """The operations of each key, and what is known about it."""

    def __init__(self, task: Task) -> None:
        history, left = task.history, task.progress.left
        operations = history.operations if left is None else operations_at(history, sorted(left))
        if key_engines(task.model) or task.executor is not None:  # these take objects
            operations = [*watched(operations)]
        self._operations = operations
        self._task = task
        # The keys of a model with its own objects may interact, so they cannot each get a state.
        is_coupled = not (task.partitioned or defines(task.model, "partition"))
        self._model = CoupledKeys(task.model) if is_coupled else task.model
        self._parts = partition(self._operations, self._model)
        self._engines = Counter[str]()
        self._orders: dict[Hashable, Sequence[Operation]] = {}
        self._undecided: dict[Hashable, OutOfBudget] = {}
        self._counterexample: Counterexample | None = None

    def check(self) -> None:
        """Check the cheapest key first, and stop at the first violation.

        Each key gets an equal share of the remaining time. The time that is left at the end goes to a
        second attempt at the keys that used up their share.
        """
        task, meter, todo = self._task, self._task.meter, list(self._parts)
        if len(todo) > 1:
            todo.sort(key=lambda key: effort(self._parts[key]))
        if task.executor is not None and len(todo) > 1:
            parts = [(key, list(self._parts[key])) for key in todo]
            executor, model = task.executor, self._model
            for judged in parallel.check_in_parallel(executor, parts, model, task.search, meter):
                self._record(*judged)
            return
        for _ in range(2):
            for position, key in enumerate(todo):
                earlier = self._undecided.pop(key, None)
                note_key(len(self._orders), len(self._parts), len(self._parts[key]))
                meter.share(len(todo) - position)
                label, found = check_key(self._parts[key], self._model, task.search, meter)
                meter.share(1)  # the end of one key's share must not stop the other keys
                if isinstance(found, OutOfBudget) and found.stuck is None:
                    found = earlier or found  # a short second attempt may not get as far
                self._record(key, label, found)
                if self._counterexample is not None:
                    return
            todo = [key for key in todo if key in self._undecided]
            if len(self._parts) == 1 or meter.is_over():
                return

    def result(self) -> HistoryAccepted | HistoryRefuted | Undecided:
        """A violation outranks an undecided key, which outranks any number of linearizable keys."""
        statistics = Statistics(partitions=len(self._parts), engines=dict(self._engines))
        if self._counterexample is not None:
            orders = [field(order, "index") for order in self._orders.values()]
            found = replace(self._counterexample, other_orders=orders)
            return HistoryRefuted(found, statistics, operations=self._operations)
        if self._undecided:
            reason = next(iter(self._undecided.values())).reason
            others = len(self._undecided) - 1
            if others:
                reason += f"; {others} more of {len(self._parts)} keys are undecided too"
            hard = [
                replace(
                    hard_key(
                        list(self._parts[key]), why.stuck, is_ordered_before=why.is_ordered_before
                    ),
                    missing_declarations=why.missing_declarations,
                    suspicion=why.suspicion,
                )
                for key, why in self._undecided.items()
            ]
            return Undecided(reason, statistics, hard_keys=tuple(hard), doubt=Kind.NOT_CHECKED)
        try:
            order = tuple(merge(self._orders.values()))
        except LimitReached as why:
            reason = f"{why} while the order that was found was replayed"
            return Undecided(reason, statistics, doubt=Kind.NOT_CHECKED)
        return HistoryAccepted(order, statistics, unreplayed=self._operations)

    def _record(self, key: Hashable, label: str, found: Found) -> None:
        match found:
            case Accepted(order):
                self._orders[key] = with_indices(order, self._parts[key])
            case Refuted(counterexample, rule):
                self._counterexample = replace(counterexample, rule=rule)
            case OutOfBudget():
                self._undecided[key] = found
                return
        self._engines[label] += 1
