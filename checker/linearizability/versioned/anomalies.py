"""Find a few operations whose versions contradict each other, and explain the contradiction.

Each search is sound, but together they are not complete. `gong.checker.verifier.versions` checks the same
contradictions with its own code.
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import accumulate
from typing import Final

lazy from gong.checker.counterexamples import counterexample_of, worded
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.wording.phrases import is_over
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.versioned.versions import ANY, Versions, written_by
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.values import show, token
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation, Outcome
lazy from gong.history.operation import READS
lazy from gong.plurals import count_of

SKIPPED_OFFSET: Final = "skipped offset"
FALSE_MISMATCH: Final = "false mismatch"


def find_anomaly(versions: Versions) -> Counterexample | None:
    """Return a counterexample with its core, or None if no search finds one."""
    case = _Case(versions)
    searches = (
        case.conflicts(), case.lost_updates(), case.reversals(), case.unwritten_values(),
        case.skipped_offsets(), case.false_mismatches(),
    )  # fmt: skip
    return next((found for search in searches for found in search), None)


def _end(operation: Operation) -> int:
    assert operation.return_ is not None
    return operation.return_


class _Case:
    def __init__(self, versions: Versions) -> None:
        self._versions = versions
        self._noun = "offset" if versions.is_log else "version"
        pairs = zip(versions.by_call, versions.least, strict=True)
        self._done = [(o, least) for o, least in watched(pairs) if o.outcome is Outcome.OK]
        by_return = sorted(self._done, key=lambda pair: _end(pair[0]))
        self._returns = [_end(operation) for operation, _ in by_return]
        self._highest = list(accumulate(by_return, _higher))
        """After each return, the highest version so far, and the first operation that showed it."""

    def _found(
        self, anomaly: Anomaly | str, summary: str, reason: str, *operations: Operation
    ) -> Counterexample:
        """The last of the operations is the one that reveals the anomaly."""
        words = partial(self._with_core, anomaly, summary, reason, operations)
        return worded(operations[-1], words, anomaly)

    def _with_core(
        self, anomaly: Anomaly | str, summary: str, reason: str, operations: Sequence[Operation]
    ) -> Counterexample:
        model, culprit = self._versions.model, operations[-1]
        distinct = {operation.index: operation for operation in reversed(operations)}
        steps = [(o, model.describe(model.action(o))) for o in reversed(distinct.values())]
        found = counterexample_of(anomaly, culprit.key, summary, steps, reason)
        key = Step(rule=Rule.KEY, operation=culprit.index, key=culprit.key)
        kept = Step(rule=Rule.VERSIONS, keep=found.operations)
        return replace(found, rule="versions", core=found.operations, steps=(key, kept))

    def _highest_before(self, operation: Operation) -> tuple[Operation | None, int]:
        """Return the highest version that was shown before the operation started, and by what."""
        count = bisect_left(self._returns, operation.call)
        return self._highest[count - 1] if count else (None, self._versions.first)

    def _first_showing(self, version: int) -> Operation:
        """Return the first operation to complete that shows this version or a higher one."""
        return self._highest[bisect_left(self._highest, version, key=lambda pair: pair[1])][0]

    def conflicts(self) -> Iterator[Counterexample]:
        """Two operations disagree about what a version holds, or both wrote it."""
        if self._versions.conflict is None:
            return
        version, one, other = self._versions.conflict
        yield self._found(
            f"duplicate {self._noun}",
            f"two different writes have {self._noun} {version}",
            f"Each {self._noun} belongs to one write. If the system went back to an earlier state "
            "and counted up again, one of the two writes is lost.",
            one,
            other,
        )

    def lost_updates(self) -> Iterator[Counterexample]:
        """A cas succeeded although its version had been replaced, or did not raise the version."""
        versions = self._versions
        for cas, made in watched(self._done):
            if cas.f != "cas" or cas.output is False:
                continue
            expected = versions.expected(cas)
            if made <= expected:
                summary = f"a cas replaced version {expected} with version {made}"
                yield self._found(Anomaly.REORDERED_WRITES, summary, "Versions must rise.", cas)
            elif (between := versions.next_on(token(cas.key), expected)) < made:
                yield self._found(
                    Anomaly.LOST_UPDATE,
                    f"a cas from version {expected} succeeded after that version had been replaced",
                    f"The cas wrote version {made}, so it came after version {between}, which it "
                    "overwrote without having seen it.",
                    versions.claims[int(between)].by,
                    cas,
                )

    def reversals(self) -> Iterator[Counterexample]:
        """An operation needs an older state than one that was shown before it started."""
        versions, noun = self._versions, self._noun
        for operation, least in watched(self._done):
            earlier, highest = self._highest_before(operation)
            limit = versions.limit(operation, least)
            if earlier is None or highest < limit:
                continue
            if operation.f in READS:
                yield worded(operation, partial(self._stale_read, operation, int(limit), earlier))
            elif earlier.f in READS and highest == least:
                summary = f"{noun} {least} was read before the write that made it had started"
                reason = "A result cannot depend on a later request."
                yield self._found(Anomaly.FUTURE_READ, summary, reason, earlier, operation)
            else:
                yield self._found(
                    Anomaly.REORDERED_WRITES,
                    f"a write got {noun} {least} after {noun} {highest} had been assigned",
                    f"A write that starts later must get a higher {noun}.",
                    earlier,
                    operation,
                )

    def _stale_read(self, read: Operation, missed: int, earlier: Operation) -> Counterexample:
        versions, key = self._versions, token(read.key)
        claim = versions.claims.get(missed)
        source = earlier if claim is None or versions.is_log else claim.by
        shown = (source,) if is_over(source, read) else (source, earlier)
        summary = f"a read missed {self._noun} {missed}, which existed before the read started"
        if len(shown) > 1:
            reason = f"Version {missed} existed by then, because it or a higher one had been shown."
        else:
            reason = "A read must reflect every operation that completed before it started."
        later = [(o, least) for o, least in watched(self._done) if o.call > _end(read)]
        is_gone = all(least < missed for o, least in later if token(o.key) == key)
        if is_gone and source.f not in READS and any(token(o.key) == key for o, _ in later):
            reason += " No later operation saw the write either."
            return self._found(Anomaly.LOST_WRITE, summary, reason, *shown, read)
        return self._found(Anomaly.STALE_READ, summary, reason, *shown, read)

    def unwritten_values(self) -> Iterator[Counterexample]:
        """A value has more unacknowledged versions than it has writes with unknown outcome."""
        versions = self._versions
        calls: dict[tuple[Hashable, Hashable], list[int]] = {}
        for write in watched(versions.unknown):
            for value in (written_by(write), ANY):
                calls.setdefault((token(write.key), value), []).append(write.call)
        seen: dict[tuple[Hashable, Hashable], list[Operation]] = {}
        for version in watched(sorted(versions.claims.keys() - versions.writers.keys())):
            claim = versions.claims[version]
            key, value, reader = claim.key, claim.value, claim.by
            readers = seen.setdefault((key, value), [])
            readers.append(reader)
            if bisect_left(calls.get((key, value), []), max(map(_end, readers))) < len(readers):
                yield worded(reader, partial(self._unwritten, version, readers))

    def _unwritten(self, version: int, readers: Sequence[Operation]) -> Counterexample:
        versions, noun, claim = self._versions, self._noun, self._versions.claims[version]
        key, value, reader = claim.key, claim.value, claim.by
        what = f"{noun} {version}" if value is ANY else f"{show(value)} at {noun} {version}"
        same = (w for w in versions.writers.values() if token(w.key) == key)
        others = [w for w in watched(same) if written_by(w) == value][:1]
        reason = (
            f"No acknowledged write returned {noun} {version}, and no write with unknown "
            "outcome is left that can have made it."
        )
        if others or len(readers) > 1:
            summary = f"{show(value)} appears at more {noun}s than it was written"
            return self._found(Anomaly.DUPLICATE_WRITE, summary, reason, *others, *readers)
        summary = f"an operation found {what}, which no client had written"
        return self._found(Anomaly.NEVER_WRITTEN, summary, reason, reader)

    def skipped_offsets(self) -> Iterator[Counterexample]:
        """A log has more offsets without an acknowledged append than appends with unknown outcome."""
        versions = self._versions
        calls = [write.call for write in versions.unknown]
        for count, offset in enumerate(versions.unwritten() if versions.is_log else (), start=1):
            proof = self._first_showing(offset)
            if (started := bisect_left(calls, _end(proof))) < count:
                reason = (
                    f"Up to there, the log has {count_of(count, 'offset')} that no append "
                    f"returned, and only {count_of(started, 'append')} with unknown outcome."
                )
                if offset == versions.first + 1:
                    reason += f" If the first offset is not {offset}, pass it as --initial."
                summary = f"the log has grown past offset {offset}, but no append can have taken it"
                yield self._found(SKIPPED_OFFSET, summary, reason, proof)

    def false_mismatches(self) -> Iterator[Counterexample]:
        """A cas failed although the key had the expected version throughout."""
        versions = self._versions
        last_found: dict[tuple[Hashable, int], Operation] = {}
        writes: dict[Hashable, list[Operation]] = {}
        for operation, least in watched(zip(versions.by_call, versions.least, strict=True)):
            key, is_ok = token(operation.key), operation.outcome is Outcome.OK
            if operation.f in READS and is_ok:
                last_found[key, least] = operation
            elif operation.f not in READS and not (is_ok and operation.output is False):
                writes.setdefault(key, []).append(operation)
                if operation.f == "cas" and is_ok:
                    last_found[key, versions.expected(operation)] = operation
        for cas, _ in watched(self._done):
            if cas.output is not False:
                continue
            key, expected = token(cas.key), versions.expected(cas)
            if not versions.exists(key, expected) or self._highest_before(cas)[1] < expected:
                continue
            after = last_found.get((key, expected))
            if after is not None and is_over(cas, after):
                reason = "The key had that version both before and after the cas."
                yield worded(cas, partial(self._false_mismatch, cas, reason, after))
            elif not self._may_be_replaced(cas, writes.get(key, [])):
                reason = "No write that can have replaced it started before the cas returned."
                yield worded(cas, partial(self._false_mismatch, cas, reason))

    def _false_mismatch(self, cas: Operation, reason: str, *after: Operation) -> Counterexample:
        versions, expected = self._versions, self._versions.expected(cas)
        before = []
        if expected != versions.first:
            source = versions.claims[expected].by
            before = [source] if is_over(source, cas) else [source, self._first_showing(expected)]
        summary = f"a cas from version {expected} failed although the key had that version"
        return self._found(FALSE_MISMATCH, summary, reason, *before, *after, cas)

    def _may_be_replaced(self, cas: Operation, writes: list[Operation]) -> bool:
        expected = self._versions.expected(cas)
        for place in watched(reversed(range(bisect_left(writes, _end(cas), key=lambda w: w.call)))):
            write = writes[place]
            if write.outcome is Outcome.OK:
                if write.output > expected:
                    return True
            elif write.f != "cas" or self._versions.expected(write) == expected:
                return True
        return False


def _higher(one: tuple[Operation, int], other: tuple[Operation, int]) -> tuple[Operation, int]:
    return other if other[1] > one[1] else one
