"""List what else a history may mean if it violates its inferred model.

The names of operations do not say whether `pop` takes the newest item or the oldest, nor how many
clients may `acquire` at once. Only a check shows whether a reading fits.
"""

import re
from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping
from dataclasses import replace
from typing import Final

from msgspec import structs

from gong.checker.models.similar import MaxHeap, MinHeap, Queue, Semaphore
lazy from gong.checker.answers import is_number
lazy from gong.checker.input.reading import Reading
lazy from gong.checker.model import Model
lazy from gong.checker.models.collection import Collection
lazy from gong.checker.models.fifo_queue import FifoQueue
lazy from gong.checker.models.names import INSERTS, REMOVALS
lazy from gong.checker.models.priority_queue import PriorityQueue
lazy from gong.checker.values import Value, token
lazy from gong.checker.verdict import Linearizable, Verdict
lazy from gong.findings import Kind
lazy from gong.history import History, Outcome
lazy from gong.history.formats.jepsen_store import RecordedTest

_COLLECTIONS: Final[dict[str, tuple[type[Collection], ...]]] = {
    "stack": (Queue, MinHeap, MaxHeap),
    "priority-queue": (MinHeap, Queue),
    "fifo-queue": (MinHeap, MaxHeap),
}
_SPARE_PERMITS_MAX: Final = 2
"""A refused `acquire` can show that more permits were held than the successful ones prove."""
_SEQUENTIAL: Final = re.compile(r"\bseq(uential(ly)?)?\b", re.IGNORECASE)


_Command = Callable[[Mapping[str, str]], str]
"""Returns the command that has these options of `gong check`."""


def other_readings(
    history: History, model: Model, test: RecordedTest, command: _Command
) -> Iterator[Reading]:
    """Yield the other objects that have the operations of this interpreted history."""
    if test.checkers:  # the test's own checker shows what it expected
        return
    for kind in _COLLECTIONS.get(model.name, ()):
        built_in = FifoQueue() if kind is Queue else PriorityQueue()
        translated = _translated(history, built_in, is_negated=kind is MinHeap)
        if _fits(translated, built_in):
            text = _advice(f"a {kind.name}", command({"--model": _name_of(kind)}))
            yield Reading(Kind.INFERRED_MODEL, translated, built_in, text, kind.name)
    if model.name == "mutex" and (holders := _most_holders(history)) > 1:
        for permits in range(holders, holders + _SPARE_PERMITS_MAX + 1):
            flags = {"--model": _name_of(Semaphore), "--initial": str(permits)}
            text = _advice(f"a semaphore with {permits} permits", command(flags))
            semaphore = Semaphore().with_initial(permits)
            yield Reading(Kind.INFERRED_MODEL, history, semaphore, text, semaphore.name)


def weaker_readings(
    history: History, model: Model, test: RecordedTest, command: _Command
) -> Iterator[Reading]:
    """Yield sequential consistency if the run mentions it.

    Most stale reads are sequentially consistent, so the operations alone are no reason for a doubt.
    """
    words = " ".join((test.workload or "", *test.levels)).replace("_", " ")
    if not test.checkers and "sequential" in model.guarantees and _SEQUENTIAL.search(words):
        noun = f"a sequentially consistent {model.name}"
        text = _advice(noun, command({"--consistency": "sequential"}))
        yield Reading(
            Kind.INFERRED_MODEL, history, model, text, consistency="sequential", keeps_facts=False
        )


def _advice(noun: str, command: str) -> Callable[[Verdict], str]:
    def text(verdict: Verdict) -> str:
        which = "fits" if isinstance(verdict, Linearizable) else "gong could not quickly rule out"
        return f"for {noun}, which {which}, run `{command}`"

    return text


def _fits(history: History, model: Model) -> bool:
    """Whether the model takes the items. A heap holds only what it can compare."""
    tried = (o for o in history.operations if o.outcome is not Outcome.FAILED)
    return not any(o.f in model.operations and model.problem(model.action(o)) for o in tried)


def _translated(history: History, model: Collection, *, is_negated: bool) -> History:
    """Restate a history for a built-in collection, whose engines refute it far sooner than a search."""
    names = {**dict.fromkeys(INSERTS, model.insert), **dict.fromkeys(REMOVALS, model.take)}
    operations = [structs.replace(o, f=names.get(o.f, o.f)) for o in history.operations]
    if is_negated:
        operations = [
            structs.replace(o, value=_negated(o.value), output=_negated(o.output))
            for o in operations
        ]
    return replace(history, operations=operations, columns=None)


def _negated(item: Value) -> Value:
    match item:
        case [priority, payload]:
            return [_negated(priority), payload]
        case _:
            return -item if is_number(item) else item


def _name_of(kind: type[Model]) -> str:
    return f"{kind.__module__}:{kind.__name__}"


def _most_holders(history: History) -> int:
    """Return how many clients certainly held one lock at the same time."""
    changes = []
    for operation in history.operations:
        if operation.outcome is Outcome.FAILED or operation.output is False:
            continue
        if operation.f == "release":
            changes.append((operation.call, token(operation.key), -1))
        elif operation.f == "acquire" and operation.return_ is not None:
            changes.append((operation.return_, token(operation.key), 1))
    holders, most = Counter[Hashable](), 0
    for _, key, change in sorted(changes, key=lambda each: each[0]):
        holders[key] += change
        most = max(most, holders[key])
    return most
