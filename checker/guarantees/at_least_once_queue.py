"""A queue that delivers each message at least once, in any order.

The terms are those of Jepsen's `total-queue`. Equal messages are counted, so a message that was
acknowledged twice must be delivered twice. A message is

    lost          if it was acknowledged, and neither a dequeue nor the final drain delivered it;
    unexpected    if it was delivered before any enqueue of it had started;
    duplicated    if it was delivered more often than it was enqueued;
    recovered     if it was delivered although its enqueue was not acknowledged.

Only the first two are violations. Unlike Jepsen, gong calls missing messages *undelivered* instead of
lost if there was no final drain, which makes the verdict undecided, or if dequeues with unknown outcome
may have taken all of them, which is no violation.
"""

from collections import Counter
from collections.abc import Container, Hashable, Sequence
from typing import ClassVar, Final

from gong.checker.guarantee import GuaranteeModel
from gong.checker.models.built_in import BUILT_IN, has_record
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.wording.phrases import times
lazy from gong.checker.guarantees.final_reads import last_update
lazy from gong.checker.guarantees.rows import Row, by_key, rows_of, tokens
lazy from gong.checker.guarantees.tally import Tally, tokens_in
lazy from gong.checker.limits import watched
lazy from gong.checker.models.names import an_operation
lazy from gong.checker.values import Value, show, token
lazy from gong.checker.verdict import Invalid, Undecided, Valid
lazy from gong.history import History, Outcome
lazy from gong.history.operation import reports_empty
lazy from gong.plurals import count_of

_FINAL_DEQUEUE: Final = "final-dequeue"
"""A dequeue of a drain that takes several requests. The drain ends when one returns no message."""
_DEQUEUES: Final = ("dequeue", _FINAL_DEQUEUE)


@has_record(BUILT_IN["at-least-once-queue"])
class AtLeastOnceQueue(GuaranteeModel):
    """`enqueue` sends a message, `dequeue` returns one, a list or null, and `drain` all the rest."""

    name = "at-least-once-queue"
    operations: ClassVar[tuple[str, ...]] = ("enqueue", "dequeue", "drain", _FINAL_DEQUEUE)
    guarantees: ClassVar[tuple[str, ...]] = ("at-least-once",)

    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check that every acknowledged message was delivered, and that none was invented."""
        groups = by_key(rows_of(history, self))
        tally = Tally()
        with tally.keeping_anomalies():
            for group in groups:
                _check_queue(group, tally)
            tally.require_acknowledged("enqueue")
            tally.summarize(
                "Messages", "attempted", "acknowledged", "delivered", "lost", "unexpected",
                "duplicated", "recovered", "undelivered",
            )  # fmt: skip
            if tally.count("undelivered") and tally.lacking is None:
                tally.summary.append(
                    "Dequeues with unknown outcome may have taken the undelivered ones."
                )
        return tally.verdict(guarantee, len(groups))


def _messages(operation: Row, sent: Container[Hashable]) -> Sequence[Hashable]:
    """Return the messages that a successful dequeue or drain delivered."""
    output = operation.output
    if operation.f in _DEQUEUES:
        if _is_batch(output, sent):
            return tokens(output)
        return () if output is None else (token(output),)
    # Older Jepsen clients record the drained messages as dequeues, and the drain as `:exhausted`.
    if reports_empty("dequeue", output):
        return ()
    items = tokens_in(operation)
    if not isinstance(output, list | tuple) or all(map(sent.__contains__, items)):
        return items
    return tokens([m for item in output for m in (item if _is_batch(item, sent) else (item,))])


def _is_batch(result: Value, sent: Container[Hashable]) -> bool:
    """Return whether a result is a list of messages, and not a message that happens to be a list."""
    return isinstance(result, list | tuple) and token(result) not in sent


def _has_batches(group: Sequence[Row], sent: Container[Hashable]) -> bool:
    return any(o.f in _DEQUEUES and o.is_ok and _is_batch(o.output, sent) for o in watched(group))


def _ends_drain(operation: Row, sent: Container[Hashable]) -> bool:
    is_final = operation.f == _FINAL_DEQUEUE
    return operation.f == "drain" or (is_final and not _messages(operation, sent))


def _check_queue(group: Sequence[Row], tally: Tally) -> None:
    key = group[0].key
    enqueues = [operation for operation in group if operation.f == "enqueue"]
    sent = tokens([enqueue.value for enqueue in enqueues])
    started = {message: o.call for message, o in zip(sent[::-1], enqueues[::-1], strict=True)}
    acknowledged = Counter(m for m, o in zip(sent, enqueues, strict=True) if o.is_ok)
    received: list[Hashable] = []
    unexpected: list[tuple[Hashable, Row]] = []
    for operation in watched(group):
        if operation.f != "enqueue" and operation.is_ok:
            end = operation.end
            for message in _messages(operation, started):
                if started.get(message, end) < end:
                    received.append(message)
                else:
                    unexpected.append((message, operation))
    delivered = Counter(received)
    # Arithmetic on counters is slow, so it is left to the few messages whose counts differ.
    unsettled = Counter({m: n for m, n in watched(delivered.items()) if acknowledged.get(m) != n})
    missing = Counter({m: n for m, n in watched(acknowledged.items()) if delivered.get(m) != n})
    attempted = Counter(filter(unsettled.__contains__, sent))
    duplicated = [*(unsettled - attempted).elements()]
    tally.add("attempted", len(sent))
    tally.add("acknowledged", acknowledged.total())
    tally.add("delivered", len(received) - len(duplicated))
    tally.add_items("unexpected", key, [message for message, _ in unexpected])
    tally.add_items("duplicated", key, duplicated)
    tally.add_items("recovered", key, [*((unsettled & attempted) - acknowledged).elements()])
    _check_missing(group, [*(missing - delivered).elements()], started, delivered, tally)
    if unexpected and tally.is_first(Anomaly.NEVER_WRITTEN, unexpected[0][1], len(unexpected)):
        message, operation = unexpected[0]
        tally.explain(
            Anomaly.NEVER_WRITTEN,
            key,
            f"{show(message)} was delivered, but no client had enqueued it",
            [(operation, f"{an_operation(operation.f)} delivered {show(message)}")],
            f"No enqueue of {show(message)} started before this {operation.f} returned.",
        )


def _check_missing(
    group: Sequence[Row],
    missing: Sequence[Hashable],
    sent: Container[Hashable],
    delivered: Counter[Hashable],
    tally: Tally,
) -> None:
    """Decide whether the acknowledged messages that were not delivered are lost."""
    key = group[0].key
    group = group if missing else ()
    enqueues = [o for o in group if o.f == "enqueue" and o.is_ok]
    settled = last_update(enqueues)
    drains = [o for o in group if o.is_ok and o.call > settled and _ends_drain(o, sent)]
    unknown = Counter(o.f.removeprefix("final-") for o in group if o.outcome is Outcome.UNKNOWN)
    is_excess = len(missing) > unknown["dequeue"]
    why = None
    if not drains:
        why = "no drain succeeded after the last enqueue; end the test with a drain"
    elif unknown["drain"]:
        why = "a drain has an unknown outcome, and may have emptied the queue"
    elif is_excess and unknown["dequeue"] and _has_batches(group, sent):
        why = "a dequeue with unknown outcome may have taken a batch of any size"
    is_certain = why is None and is_excess
    tally.add_items("lost", key, missing if is_certain else [])
    tally.add_items("undelivered", key, [] if is_certain else missing)
    if missing and why:
        count = count_of(len(missing), "acknowledged message")
        tally.lacks(key, f"the history shows no delivery of {count}, but {why}")
    elif is_certain and tally.is_first(Anomaly.LOST_MESSAGE, drains[-1], len(missing)):
        message, shown = missing[0], show(missing[0])
        same = [o for o in watched(enqueues) if token(o.value) == message]
        reason = f"No dequeue or drain delivered {shown}."
        if delivered[message]:
            reason = (
                f"{shown} was acknowledged {times(len(same))}, but delivered only "
                f"{times(delivered[message])}."
            )
        if unknown["dequeue"]:
            reason += (
                f" The {count_of(unknown['dequeue'], 'dequeue')} with unknown outcome cannot have "
                f"taken all of the {len(missing)} missing messages."
            )
        tally.explain(
            Anomaly.LOST_MESSAGE,
            key,
            f"{shown} was acknowledged, but it is missing after the queue was drained",
            [(same[-1], f"enqueue {shown} completed"), (drains[-1], "a drain emptied the queue")],
            reason,
        )


MODEL: Final[AtLeastOnceQueue] = AtLeastOnceQueue()
