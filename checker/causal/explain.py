"""Explain a violation of causal consistency, and name the session guarantee that it breaks.

A read violates causality if it misses a write that causally precedes it. The shortest chain from that
write to the read determines the guarantee (Terry et al., "Session guarantees for weakly consistent
replicated data", 1994).
"""

from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Final

lazy from gong.checker.causal.sessions import INITIAL, Paths, Sessions
lazy from gong.checker.counterexamples import counterexample_of
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.wording.timeline import place
lazy from gong.checker.model import Model
lazy from gong.checker.values import show
lazy from gong.checker.verdict import Counterexample

_FOLLOWS_READ: Final = (
    "writes-follow-reads violation",
    "a session saw a write, but missed a value that its writer had read before",
)
_BY_CHAIN: Final = {
    "s": ("read-your-writes violation", "a session missed its own write"),
    "rs": ("monotonic-reads violation", "a session missed a write that it had already read"),
    "srs": (
        "monotonic-writes violation",
        "a session saw a write, but missed an earlier write of the same writer",
    ),
    "rsrs": _FOLLOWS_READ,
    "rrs": _FOLLOWS_READ,  # a cas is both the read and the write
}
"""The anomaly and its summary for each chain, in which `s` is a step within a session, and `r` is a
step from a write to a read in another session."""
_LONGER_CHAIN: Final = (
    "causality violation",
    "a session missed a write on which it depended through several other sessions",
)
_DIVERGENCE: Final = (
    "divergent write order",
    "sessions disagree about which write is the newer one",
)
ANOMALIES: Final = tuple(name for name, _ in (*_BY_CHAIN.values(), _LONGER_CHAIN, _DIVERGENCE))


class Explainer:
    """Builds counterexamples. It finds each causal chain again, so it also confirms the engine."""

    def __init__(self, sessions: Sessions, model: Model) -> None:
        self._sessions, self._model, self._paths = sessions, model, Paths(sessions)

    def unwritten(self, read: int) -> Counterexample:
        """Explain a read of a value that nothing wrote."""
        initial = self._model.describe_state(self._model.initial)
        kind = Anomaly.NEVER_WRITTEN, "no write that may have taken effect has this value"
        return self._example(kind, [], read, f"The initial value is {initial}.")

    def cycle(self, member: int) -> Counterexample:
        """Explain a cycle of the causal order, given one of its operations."""
        path = self._chain(member, member)
        read = next(b for a, b in pairwise(path) if b < a)
        kind = "causal cycle", "a read returned a write that depends on this very read"
        return self._example(kind, path, read, self._in_order(path))

    def missed_writes(
        self, missed: Sequence[tuple[int, int]], cycle: Sequence[int]
    ) -> Counterexample:
        """Explain reads that force a cyclic order on the writes. Each pair is a write and a read."""
        sources, paths = self._sessions.sources, self._paths
        stale = [paths.shortest(paths.overwrites(read), read) for _, read in missed]
        if path := min(filter(None, stale), key=len, default=None):
            return self._stale_read(path)
        chains = sorted((self._chain(*pair) for pair in missed), key=lambda chain: chain[-1])
        # One session that contradicts an order which it has seen itself breaks a session guarantee.
        is_one_session = len({self._sessions.session[read] for _, read in missed}) == 1
        orders = [
            f"The read at {self._places(chain[-1:])} causally follows the write at "
            f"{self._places(chain[:1])}, so the write that it returned "
            f"({self._places([sources[chain[-1]]])}) must be newer."
            for chain in chains
        ]
        return self._example(
            self._kind(chains[-1]) if is_one_session else _DIVERGENCE,
            [*cycle, *(at for chain in chains for at in chain)],
            chains[-1][-1],
            "\n".join((*orders, "No single order of the writes satisfies this and causality.")),
        )

    def _stale_read(self, path: Sequence[int]) -> Counterexample:
        write, read = path[0], path[-1]
        source = self._sessions.sources[read]
        before = [] if source == INITIAL else self._chain(source, write)[:-1]
        old = f"the value of {self._places(before[:1])}" if before else "the initial value"
        reason = (
            f"The read at {self._places([read])} returned {old}, which the write at "
            f"{self._places([write])} had replaced.\n{self._in_order([*before, *path])}"
        )
        return self._example(self._kind(path), [*before, *path], read, reason)

    def _chain(self, start: int, end: int) -> list[int]:
        path = self._paths.shortest({start}, end)
        assert path, "the engine reported a causal chain that does not exist"
        return path

    def _kind(self, path: Sequence[int]) -> tuple[str, str]:
        session, is_ok = self._sessions.session, self._sessions.is_ok
        steps = ("s" if session[a] == session[b] and is_ok(a) else "r" for a, b in pairwise(path))
        return _BY_CHAIN.get("".join(steps), _LONGER_CHAIN)

    def _in_order(self, path: Sequence[int]) -> str:
        return f"Each of these operations causally precedes the next: {self._places(path)}."

    def _places(self, path: Sequence[int]) -> str:
        return ", ".join(place(self._sessions.operations[at]) for at in path)

    def _example(
        self, kind: tuple[str, str], others: Iterable[int], read: int, reason: str
    ) -> Counterexample:
        shown = [*sorted({*others} - {read}), read]
        has_keys = len({self._sessions.keys[at] for at in shown}) > 1
        lines = []
        for at in shown:
            operation = self._sessions.operations[at]
            words = self._model.describe(self._model.action(operation))
            words += " completed" * (self._sessions.writes[at] and self._sessions.is_ok(at))
            words += f" on key {show(operation.key)}" * has_keys
            if operation.seq is not None and operation.session is not None:
                words += f" as request {operation.seq} of session {show(operation.session)}"
            lines.append((operation, words))
        anomaly, summary = kind
        return counterexample_of(anomaly, lines[-1][0].key, summary, lines, reason)
