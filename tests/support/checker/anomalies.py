"""When the name and the steps of an explanation are true, following the definitions in the glossary.

Nothing here is taken from the diagnoses. The conditions are checked against the whole history of one object.
"""

import re
from collections.abc import Callable, Iterator, Sequence
from itertools import pairwise, permutations
from math import inf

from gong.checker import Anomaly, Explanation, Model
from gong.checker.values import token
from gong.history import Operation

READS = ("read", "get", "contains")
INSERTS = ("enqueue", "push", "insert")
REMOVALS = ("dequeue", "pop", "poll")


def end(operation: Operation) -> float:
    return inf if operation.return_ is None else operation.return_


def hold_steps(details: Explanation, part: Sequence[Operation]) -> None:
    """The steps are in time order, and they say truthfully which of them overlapped."""
    listed = [part[step.operation] for step in details.steps]
    assert listed, details
    assert all(one.call < other.call for one, other in pairwise(listed)), details
    for number, (step, operation) in enumerate(zip(details.steps, listed, strict=True)):
        assert (step.process, step.node, step.line) == (
            operation.process,
            operation.node,
            operation.line,
        )
        assert ("its outcome is unknown" in step.text) is (operation.return_ is None), details
        is_during = number > 0 and operation.call < end(listed[number - 1]) < inf
        openings = f"While step {number} was in flight, ", "Meanwhile, "
        assert step.text.startswith(openings) is is_during, details
        assert step.text.startswith("Then ") is (number > 0 and not is_during), details
        later = enumerate(listed[number + 1 :], number + 2)
        overlapped = [n for n, o in later if o.call < end(operation) < inf]
        said = re.search(r"overlapped steps (\d+) (?:and|to) (\d+)", step.text)
        if said is None:
            assert len(overlapped) <= 1, details
        else:
            assert list(range(int(said[1]), int(said[2]) + 1)) == overlapped, details
    for number in re.findall(r"[Ss]teps? (\d+)", f"{details.headline} {details.reason}"):
        assert 1 <= int(number) <= len(listed), details
    assert str(details).lower().startswith(details.anomaly)
    assert str(details).splitlines()[-1] == details.reason


def hold_name(details: Explanation, part: Sequence[Operation], model: Model) -> None:
    """The listed operations, in the whole history, meet the definition of the anomaly."""
    listed = [part[step.operation] for step in details.steps]
    assert _DEFINITIONS[details.anomaly](_History(part, model, listed)), (str(details), part)


class _History:
    def __init__(self, part: Sequence[Operation], model: Model, listed: list[Operation]) -> None:
        self.part, self.model, self.listed = part, model, listed
        self.completed = [o for o in listed if o.return_ is not None]

    def changes(self, *names: str) -> list[Operation]:
        """The operations that may have changed the object."""
        found = [o for o in self.part if not self.model.is_observer(self.model.action(o))]
        return [o for o in found if o.f in names or (not names and o.f != "peek")]

    def found(self, operation: Operation) -> Iterator[object]:
        """The values, elements or items that a completed operation found present."""
        f, output = operation.f, operation.output
        if f == "cas" and output is not False:
            yield operation.value[0]
        elif f == "read" and self.model.name in ("set", "append-list"):
            yield from output
        elif f in ("contains", "remove"):
            yield from [operation.value] if output is not False else []
        elif f in ("read", "get", "peek", *REMOVALS):
            yield output
            yield from re.findall("<[0-9]+>", output) if isinstance(output, str) else ()

    def writes_of(self, value: object) -> list[Operation]:
        def written(o: Operation) -> object:
            return o.value[1] if o.f == "cas" else None if o.f == "delete" else o.value

        writes = self.changes("write", "put", "cas", "delete", "append", "add", *INSERTS)
        return [o for o in writes if token(written(o)) == token(value)]

    def misses(self, later: Operation, write: Operation) -> bool:
        """Whether the result of `later` is impossible in the state that `write` leaves."""
        if write.f == "append":
            return write.value not in (later.output or ())
        if self.model.name == "set":
            is_refused_add = (
                later.f == "add" and later.output is False and later.value == write.value
            )
            return (write.value in self.found(later) or is_refused_add) is (write.f == "remove")
        if self.model.name == "counter":
            return later.f == "read"
        if write.f in REMOVALS:
            return later.output == write.output
        state = token(write.value[1] if write.f == "cas" else write.value)
        if later.f == "cas":
            return (token(later.value[0]) == state) is (later.output is False)
        return later.f in READS and token(later.output) != state

    def sum_of(self, is_included: Callable[[Operation], bool]) -> float:
        return self.model.initial + sum(o.value for o in self.changes("add") if is_included(o))

    def count(self, names: Sequence[str], item: object, until: float = inf) -> int:
        """The number of inserts or removals of an item that started before `until`."""
        operations = (o for o in self.part if o.f in names and o.call < until)
        return sum((o.value if o.f in INSERTS else o.output) == item for o in operations)


def _stale_read(h: _History) -> bool:
    """A write that the read misses had certainly taken effect: it, or a read after its start, had completed."""
    reads = [o for o in h.completed if o not in h.changes()]
    return any(
        h.misses(read, write) and any(write.call < end(proof) < read.call for proof in h.listed)
        for read in reads
        for write in h.changes()
    )


def _lost_write(h: _History) -> bool:
    writes = [o for o in h.completed if o in h.changes()]
    return any(end(w) < later.call and h.misses(later, w) for w in writes for later in h.completed)


def _lost_update(h: _History) -> bool:
    if h.model.name == "counter":
        reads = [o for o in h.completed if o.f == "read"]
        return any(o.output < h.sum_of(lambda add, o=o: end(add) < o.call) for o in reads) or any(
            other.output - one.output
            < h.sum_of(lambda add, a=one, b=other: end(a) < add.call and end(add) < b.call)
            for one, other in permutations(reads, 2)
            if end(one) < other.call
        )
    pairs = permutations([o for o in h.listed if o in h.changes("cas", "append")], 2)
    return any(
        one.f == other.f == "append" or one.value[0] == other.value[0] for one, other in pairs
    )


def _never_written(h: _History) -> bool:
    if h.model.name == "counter":
        sums = {h.model.initial}
        for add in h.changes("add"):
            sums |= {total + add.value for total in sums}
        return any(o.f == "read" and o.output not in sums for o in h.completed)
    return any(v is not None and not h.writes_of(v) for o in h.listed for v in h.found(o))


def _future_read(h: _History) -> bool:
    firsts = (
        (o, min((w.call for w in h.writes_of(v)), default=-inf))
        for o in h.completed
        for v in h.found(o)
    )
    return any(end(o) < first for o, first in firsts)


def _duplicate_write(h: _History) -> bool:
    shown = [list(h.found(o)) for o in h.completed]
    limit = (lambda _: 1) if h.model.name == "set" else (lambda v: len(h.writes_of(v)))
    return any(values.count(v) > max(1, limit(v)) for values in shown for v in values)


def _reordered_writes(h: _History) -> bool:
    orders = [o.output for o in h.completed if o.f == "read"]
    orders += [
        [a.value, b.value] for a, b in permutations(h.changes("append"), 2) if end(a) < b.call
    ]
    pairs = {
        (a, b) for order in orders for at, a in enumerate(order) for b in order[at + 1 :] if a != b
    }
    return any((b, a) in pairs for a, b in pairs)


def _overcount(h: _History) -> bool:
    return any(
        o.f == "read" and o.output > h.sum_of(lambda add, o=o: add.call < end(o))
        for o in h.completed
    )


def _duplicate_delivery(h: _History) -> bool:
    taken = [o for o in h.completed if o.f in REMOVALS and o.output is not None]
    return any(
        h.count(REMOVALS, o.output) > max(1, h.count(INSERTS, o.output, end(o))) for o in taken
    )


def _false_empty(h: _History) -> bool:
    empty = [o for o in h.completed if o.f not in INSERTS and o.output is None]
    proofs = [o for o in h.part if o.f in INSERTS or (o.f == "peek" and o.output is not None)]
    return any(end(proof) < o.call for o in empty for proof in proofs)


def _lost_message(h: _History) -> bool:
    inserts = [o for o in h.completed if o.f in INSERTS]
    return _false_empty(h) and any(
        h.count(INSERTS, o.value) > h.count(REMOVALS, o.value) for o in inserts
    )


def _out_of_order_delivery(h: _History) -> bool:
    """An item was returned that had been inserted, while another had been inserted too."""
    returned = [o for o in h.completed if o.f not in INSERTS and o.output is not None]
    return any(
        h.count(INSERTS, o.output, end(o)) and insert.value != o.output and insert.call < end(o)
        for o in returned
        for insert in h.changes(*INSERTS)
    )


def _lock_held_twice(h: _History) -> bool:
    acquires = h.changes("acquire")
    return any(
        other is not o and other.call < end(o)
        for o in h.completed
        if o in acquires
        for other in acquires
    )


_DEFINITIONS: dict[Anomaly, Callable[[_History], bool]] = {
    Anomaly.STALE_READ: _stale_read,
    Anomaly.LOST_WRITE: _lost_write,
    Anomaly.LOST_UPDATE: _lost_update,
    Anomaly.NEVER_WRITTEN: _never_written,
    Anomaly.FUTURE_READ: _future_read,
    Anomaly.DUPLICATE_WRITE: _duplicate_write,
    Anomaly.REORDERED_WRITES: _reordered_writes,
    Anomaly.OVERCOUNT: _overcount,
    Anomaly.DUPLICATE_DELIVERY: _duplicate_delivery,
    Anomaly.LOST_MESSAGE: _lost_message,
    Anomaly.OUT_OF_ORDER_DELIVERY: _out_of_order_delivery,
    Anomaly.FALSE_EMPTY: _false_empty,
    Anomaly.LOCK_HELD_TWICE: _lock_held_twice,
    Anomaly.INVALID_RELEASE: lambda h: any(o in h.changes("release") for o in h.completed),
    Anomaly.ORDERING_CYCLE: lambda h: len(h.listed) > 1,
    Anomaly.NO_VALID_ORDER: lambda _: True,  # it claims no more than the verdict does
}
