"""After a stale read of a register, find out whether the write that it missed was lost.

The few operations of a counterexample look the same in both cases. The difference is in the rest of
the key's history: a write that reappears was not lost, and a write that is still missing when the
system has recovered was. If the history shows neither, the anomaly remains a stale read, and the
explanation says that the question is open. `gong.checker.follow_up.damage` counts the lost writes of all keys.
"""

from collections import Counter
from collections.abc import Hashable, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import islice
from math import inf
from typing import Final, NamedTuple

lazy from gong.checker.explain.diagnosis.case import end, start
lazy from gong.checker.explain.explanation import Anomaly, Explanation
lazy from gong.checker.explain.wording.timeline import where
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.linearizability.columnar.operations import operations_at
lazy from gong.checker.model import ANYWHERE, Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import an_operation
lazy from gong.checker.values import show, token
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.analysis import NS_PER_S

OPERATIONS_MAX: Final = 100_000
"""A key with more operations is not examined, because that would take longer than the check."""
LAG_MAX_S: Final = 5
"""Without a fault, a write must be missing for this long to count as lost. It is a guess at the
longest usual lag of a replica or a cache."""


class Recovery(NamedTuple):
    """What is known about the faults of a history, in the history's own times."""

    faults: Sequence[tuple[float, float]] = ()
    """The start and the end of each fault. The end is infinite if nothing ended the fault."""
    crashes: Sequence[float] = ()
    """The times at which nodes were killed."""
    final_reads: float = inf
    """The time after which the healed system was read from every node, if it was."""

    @property
    def healed(self) -> float:
        """The time at which the last fault ended."""
        return max((until for _, until in self.faults), default=-inf)


def with_lost_write(
    found: Counterexample, history: History, model: Model, recovery: Recovery
) -> Counterexample:
    """Rename a stale read that shows a lost write, or else say what is known about the write."""
    details = found.details
    if details is None or details.anomaly is not Anomaly.STALE_READ or not holds_values(model):
        return found
    history, model = interpreted(history, model), model.reading(())
    read = history.operations[found.culprit]
    key = RegisterHistory(history, model, on_key_of(read, history, model))
    steps = [history.operations[step.operation] for step in details.steps]
    write = key.missed_write(read, steps)
    if write is None or read not in steps:
        return found
    return found.explained(_explained(details, key, read, write, recovery))


def holds_values(model: Model) -> bool:
    """Return whether this is a built-in model in which each key holds one value."""
    traits = traits_of(model)
    return traits.is_register or traits.has_versions or traits.has_swaps


def _explained(
    details: Explanation,
    key: RegisterHistory,
    read: Operation,
    write: Operation,
    recovery: Recovery,
) -> Explanation:
    numbers = {step.operation: number for number, step in enumerate(details.steps, start=1)}
    step = f"step {numbers[read.index]}"
    seen = key.reappearance(read, write)
    proof = key.proof_of_loss(read, write, recovery) if seen is None else None
    if proof is None and write in key.lost(recovery):
        proof = key.last_read  # a deposed leader may go on returning the write for a while
    if proof is not None:
        what = "the delete" if write.f == "delete" else f"the write of {show(key.written(write))}"
        on_key = "" if write.key is None else f" on key {show(write.key)}"
        headline = f"Lost write{on_key}: {what} was acknowledged, but its effect is missing later."
        details = replace(details, anomaly=Anomaly.LOST_WRITE, headline=headline)
        closing = _describe_loss(key, read, step, proof, recovery)
    elif seen is not None:
        closing = _describe_reappearance(key, write, step, seen)
    elif len(key.misses(read, write)) > 1 or any(
        begin < read.call_time for begin, _ in recovery.faults
    ):
        why = "the reads do not show"
        if any(o.outcome is Outcome.OK and end(o) > read.call for o in key.writes):
            why = "the key was written again, so the history does not show"
        closing = (
            f"{why.capitalize()} whether step {numbers[write.index]} was lost or only {step} was "
            "out of date."
        )
    else:
        return details  # nothing suggests a loss
    return replace(details, reason=f"{details.reason} {closing}")


def _describe_reappearance(
    key: RegisterHistory, write: Operation, step: str, seen: Operation
) -> str:
    """Say what `seen` shows. If it found a newer write, the fate of `write` itself stays open."""
    value, place = show(key.found(seen)), where(seen, shows_session=False)
    evidence = f"{an_operation(seen.f)} found {value} later ({place})"
    if key.found(seen) == key.written(write):
        return f"The write had not been lost, because {evidence}."
    return f"The write of {value} had also completed before {step}, and was not lost: {evidence}."


def _describe_loss(
    key: RegisterHistory, read: Operation, step: str, proof: Operation, recovery: Recovery
) -> str:
    """Say how `proof` shows that the write which `read` missed is gone. `step` names `read` in the text."""
    when = "after the faults had ended" if recovery.faults else "long after the write"
    if proof.call_time > recovery.final_reads:
        when = "during the final reads after healing"
    old, place = show(key.found(proof)), where(proof, shows_session=False)
    if key.changes(proof):
        return f"A later cas succeeded from {old}, so the write is gone ({place})."
    if proof.index == read.index:
        return f"{step.capitalize()} was the last read of the key, and it ran {when}."
    if all(key.found(o) == key.found(read) for o in key.later(read)):
        return f"Every later read also returned {old}, and the last one ran {when} ({place})."
    return f"The last read of the key returned the older value {old}, and it ran {when} ({place})."


class RegisterHistory:
    """The operations on one key of a model that `holds_values`."""

    def __init__(self, history: History, model: Model, part: Sequence[Operation]) -> None:
        self._history, self._model, self._part = history, model, part
        self.writes = [o for o in part if self.changes(o)]
        self.finds = sorted((o for o in part if self.found(o) is not ANYWHERE), key=start)
        """The operations whose result shows the value."""
        self.last_read = next((o for o in reversed(self.finds) if not self.changes(o)), None)

    def later(self, read: Operation) -> list[Operation]:
        """Return the operations that found a value, and that began after `read` did."""
        return [o for o in self.finds if o.call > read.call]

    def misses(self, read: Operation, write: Operation) -> list[Operation]:
        """Return the operations that found what `read` did, after the write was acknowledged."""
        old = self.found(read)
        return [o for o in self.finds if o.call > end(write) and self.found(o) == old]

    def changes(self, operation: Operation) -> bool:
        """Return whether the operation may have written the key."""
        is_read = operation.f in ("read", "get") or operation.is_mismatch
        return not (is_read or self._model.is_observer(self._model.action(operation)))

    def written(self, write: Operation) -> Hashable:
        """Return the value that a write leaves."""
        if write.f == "delete":
            return None
        return token(write.value[1] if write.f == "cas" else write.value)

    def found(self, operation: Operation) -> Hashable:
        """Return the value that the operation found, or `ANYWHERE` if its result does not say."""
        if operation.outcome is not Outcome.OK:
            return ANYWHERE
        if not traits_of(self._model).has_versions:
            state: Hashable = self._model.only_in(self._model.action(operation))
            return state
        is_read = operation.f in ("read", "get") and isinstance(operation.output, list | tuple)
        return token(operation.output[0]) if is_read else ANYWHERE

    @cached_property
    def _times_written(self) -> Counter[Hashable]:
        return Counter(map(self.written, self.writes))

    @cached_property
    def _written_by(self) -> dict[Hashable, float]:
        ends: dict[Hashable, float] = {self._initial: -inf}
        for write in self.writes:
            value = self.written(write)
            ends[value] = max(ends.get(value, -inf), end(write))
        for each in self.finds:
            value = self.found(each)
            if self._times_written[value] == 1 and value != self._initial:
                ends[value] = min(ends[value], end(each))
        return ends

    def is_older(self, value: Hashable, write: Operation) -> bool:
        """Return whether every write of `value` had taken effect before `write` began."""
        return self._written_by.get(value, inf) < write.call

    def lost(self, recovery: Recovery) -> list[Operation]:
        """Return the acknowledged writes that came after the value which the key has in the end."""
        last = self.last_read
        if last is None or self._has_appends:
            return []
        newer = self.missed_by([last, *self.last_reads(recovery.final_reads)])
        return newer if newer and self.proof_of_loss(last, newer[0], recovery) else []

    def last_reads(self, since: float) -> list[Operation]:
        """Return the last read of each node that has served one after this time."""
        reads = (o for o in self.finds if o.call_time > since and not self.changes(o))
        return [*{o.node: o for o in reads}.values()]

    def missed_by(self, reads: Sequence[Operation]) -> list[Operation]:
        """Return the acknowledged writes that came after the values of all these reads."""
        first = min(map(start, reads), default=-inf)
        written = max((self._written_by.get(self.found(o), inf) for o in reads), default=inf)
        return sorted((o for o in self.writes if written < o.call and end(o) < first), key=start)

    def retracted(self, recovery: Recovery) -> list[Operation]:
        """Return the writes without a response that were read, and that are gone in the end."""
        last = self.last_read
        if last is None or last.call_time <= recovery.healed:
            return []
        return [
            write
            for write in self.writes
            if write.outcome is Outcome.UNKNOWN
            and self._written_by[self.written(write)] < last.call
            and self.is_older(self.found(last), write)
        ]

    @property
    def _has_appends(self) -> bool:
        return any(o.f == "append" for o in self._part)

    def missed_write(self, read: Operation, steps: Sequence[Operation]) -> Operation | None:
        """Return the step that was acknowledged before the read, and replaced the value read."""
        old = self.found(read)
        if old is ANYWHERE or not self._part or self._has_appends:
            return None  # the diagnosis of appends has already looked at later reads
        writes = [o for o in steps if o in self.writes and self.written(o) != old]
        write = max((o for o in writes if end(o) < read.call), key=start, default=None)
        if write is None:
            return None
        # If only a read shows the new value, another write of that value may have been its source.
        is_read = any(self.found(o) == self.written(write) for o in steps)
        return None if is_read and self._times_written[self.written(write)] > 1 else write

    def reappearance(self, read: Operation, write: Operation) -> Operation | None:
        """Return a later operation that found the write, or one between it and the stale read."""
        missed = (o for o in self.writes if end(write) < o.call and end(o) < read.call)
        values = {self.written(o) for o in (write, *missed)} - {self.found(read)}
        # From this rank on, the value may come from another write.
        again = dict.fromkeys(values, inf)
        for other in self.writes:
            if (value := self.written(other)) in again and end(other) > read.call:
                again[value] = min(again[value], other.call)
        older = {self.written(o) for o in self.writes if o.call < end(write) and o != write}
        older.add(self._initial)
        for value in older & values:
            del again[value]  # finding it could be another stale read
        return next((o for o in self.later(read) if end(o) < again.get(self.found(o), -inf)), None)

    @property
    def _initial(self) -> Hashable:
        return None if traits_of(self._model).has_versions else self._model.initial

    def proof_of_loss(
        self, read: Operation, write: Operation, recovery: Recovery
    ) -> Operation | None:
        """Return the last operation that shows the write to be permanently missing from `read` on."""
        old, later = self.found(read), self.later(read)
        if self._written_by.get(old, -inf) > end(write):
            return None  # a later write may have restored the old value
        first = next((o for o in later if self.changes(o) or self.found(o) != old), None)
        is_gone = all(self.found(o) != self.written(write) for o in later)
        if first is not None:
            return first if is_gone and self.found(first) == old else None
        last = later[-1] if later else read
        healed, is_final = recovery.healed, last.call_time > recovery.final_reads
        # The final reads go to every node, which may send them on to a new leader. What a deposed
        # leader returned before them therefore says nothing about the data that remains.
        since = max(healed, recovery.final_reads) if is_final else healed
        latest = {o.node: o for o in self.finds if o.call_time > since}
        values = map(self.found, latest.values())
        if (
            last.call_time <= healed
            or not all(each == old or self.is_older(each, write) for each in values)
            or any(last.call < end(o) < inf for o in self.writes)
        ):
            return None
        has_waited = (
            self._history.has_times and last.call_time - write.call_time >= LAG_MAX_S * NS_PER_S
        )
        if healed < write.call_time and not has_waited:
            return None
        return last if is_final or self._covers_nodes(set(latest), write, last, recovery) else None

    def _covers_nodes(
        self, asked: set[str | None], write: Operation, last: Operation, recovery: Recovery
    ) -> bool:
        """Return whether reads from these nodes can stand in for final reads from every node."""
        nodes = {o.node for o in self._part}
        count = self._history.header.get("nodes", self._history.header.get("replicas"))
        if asked < nodes or (isinstance(count, int) and len(asked) < count):
            return False
        # One read suffices if the only node has crashed since the write, and so has no old cache.
        is_alone = count == 1 or (len(nodes) == 1 and last.node is not None)
        has_crashed = any(write.call_time < time < last.call_time for time in recovery.crashes)
        healed = recovery.healed
        repeats = sum(o.call_time > healed for o in self.misses(last, write)) > 1
        return repeats or (is_alone and has_crashed)


def on_key_of(read: Operation, history: History, model: Model) -> list[Operation]:
    """Return the operations on the read's key that did not fail, or none if there are too many."""
    columns, operations, key = history.columns, history.operations, token(read.key)
    if columns is not None:
        keys, word = columns.native.key, columns.word(read.key)
        indices: Sequence[int] = range(len(columns))
        if keys is not None and word is not None and read.key is not None:
            indices = columns.find([word], keys, model.operations)
        if len(indices) > OPERATIONS_MAX:
            return []
        operations = operations_at(history, indices)
    known = (o for o in operations if o.f in model.operations)
    part = (o for o in known if o.outcome is not Outcome.FAILED and token(o.key) == key)
    listed = list(islice(part, OPERATIONS_MAX + 1))
    return listed if len(listed) <= OPERATIONS_MAX else []
