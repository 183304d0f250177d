"""The causal order of a history: the order within each session, and the write that each read saw.

If several writes could explain a result, the problem is NP-complete. Such results are left out, which
can hide a violation but cannot create one.
"""

from collections import defaultdict
from collections.abc import Container, Hashable, Iterable, Sequence
from itertools import pairwise
from typing import Final

lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.sequential.chains import chains
lazy from gong.checker.values import token
lazy from gong.history import Operation, Outcome
lazy from gong.history.operation import READS

INITIAL: Final = -1
"""The source of a read that returned the initial value."""


class Sessions:
    """The operations that may have taken effect. Each is known by its position in `operations`."""

    def __init__(self, operations: Iterable[Operation], model: Model) -> None:
        failed = Outcome.FAILED
        issued = [c.operations for c in chains(o for o in operations if o.outcome is not failed)]
        calls = sorted((o.call, at) for at, some in enumerate(issued) for o in watched(some))
        rest = [*map(iter, issued)]
        self.session: Final = [at for _, at in calls]
        self.operations: Final = [next(rest[at]) for at in watched(self.session)]
        """They are in the order of each session, and otherwise in the order of their calls."""
        self.follows_real_time: Final = all(map(_is_sequential, issued))
        """Whether every session waited for each response."""
        self.keys: Final = [token(operation.key) for operation in watched(self.operations)]
        self.writes: Final = bytearray(len(calls))
        """Whether each operation is a write."""
        self.sources: Final[dict[int, int]] = {}
        """The write whose value each read returned, or each successful cas replaced."""
        self.unwritten: Final[list[int]] = []
        """The operations that saw a value that nothing wrote."""
        self.unchecked: Final[dict[int, str]] = {}
        """The operations whose source is unknown, each with the reason."""
        self._match(model)

    def _match(self, model: Model) -> None:
        writers: defaultdict[Hashable, list[int]] = defaultdict(list)
        writers.update(((key, model.initial), [INITIAL]) for key in dict.fromkeys(self.keys))
        seen: dict[int, Hashable] = {}
        appended = set()
        for at, action in enumerate(watched(map(model.action, self.operations))):
            if action.f in READS:
                seen[at] = token(action.output)
            elif action.f == "append":
                appended.add(self.keys[at])
                self.unchecked[at] = "an append depends on all earlier writes of its key"
            elif action.f == "cas" and action.output is False:
                self.unchecked[at] = "a cas mismatch does not say which value it found"
            else:
                written = action.value
                if action.f == "cas":
                    seen[at], written = token(written[0]), written[1]
                self.writes[at] = True
                writers[self.keys[at], token(written)].append(at)
        for at, value in watched(seen.items()):
            found = writers.get((self.keys[at], value), ())
            if not self.is_ok(at):
                continue
            if self.keys[at] in appended or len(found) > 1:
                self.unchecked[at] = "more than one write can explain its result"
            elif not found or found[0] == at:
                self.unwritten.append(at)
            else:
                source = self.sources[at] = found[0]
                if source in seen and not self.is_ok(source):
                    self.unchecked[source] = "it took effect, but has no place in its session"

    def is_ok(self, at: int) -> bool:
        """Whether an operation completed. If not, it need not precede the rest of its session."""
        return self.operations[at].outcome is Outcome.OK


def _is_sequential(operations: Sequence[Operation]) -> bool:
    return all(
        (first.call if first.return_ is None else first.return_) < second.call
        for first, second in watched(pairwise(operations))
    )


class Paths:
    """Searches in the causal order. Each takes linear time."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions
        self._previous: dict[int, int] = {}
        latest: dict[int, int] = {}
        for at, session in enumerate(watched(sessions.session)):
            if session in latest:
                self._previous[at] = latest[session]
            if sessions.is_ok(at):
                latest[session] = at
        self._effects: defaultdict[int, list[int]] = defaultdict(list)
        for causes in (self._previous, sessions.sources):
            for effect, cause in watched(causes.items()):
                self._effects[cause].append(effect)

    def overwrites(self, read: int) -> set[int]:
        """Return the writes of a read's key that causally follow the write that it saw."""
        sessions, source = self._sessions, self._sessions.sources[read]
        later = set(range(len(sessions.keys)) if source == INITIAL else ())
        waiting = [source]
        for cause in watched(waiting):
            new = [effect for effect in self._effects.get(cause, ()) if effect not in later]
            later.update(new)
            waiting += new
        key = sessions.keys[read]
        return {at for at in watched(later) if sessions.writes[at] and sessions.keys[at] == key}

    def shortest(self, starts: Container[int], end: int) -> list[int]:
        """Return a shortest causal chain from one of `starts` to `end`, or an empty list.

        A step leads from a write to a read of it, or to any later operation of the same session.
        """
        onward: dict[int, int] = {}
        scanned: set[int] = set()
        waiting = [end]
        for effect in watched(waiting):
            causes, at = [], effect
            while at in self._previous and (at := self._previous[at]) not in scanned:
                scanned.add(at)
                causes.append(at)
            for cause in (*causes, self._sessions.sources.get(effect, INITIAL)):
                if cause == INITIAL or cause in onward:
                    continue
                if cause in starts:
                    path = [cause, effect]
                    while path[-1] != end:
                        path.append(onward[path[-1]])
                    return path
                onward[cause] = effect
                waiting.append(cause)
        return []
