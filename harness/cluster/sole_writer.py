"""Find the leader without the adapter's `leads`: it is the only node that acknowledges writes.

This is a guess, which looks at the writes of the load and sends no request of its own. Nodes that
acknowledge writes side by side disprove it. They do not show whether there is a leader, because followers
may forward their writes.
"""

from collections.abc import Collection, Sequence
from math import inf
from typing import Final

from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.concurrency.waiting import note_disturbance

_RETURNS_MAX: Final = 4
"""A leader may lose and regain the lead without getting a write in between, but hardly this often in a
row."""


class SoleWriter:
    """Follows which of the named nodes acknowledge writes."""

    def __init__(self, nodes: Collection[str], *, faults: Sequence[str]) -> None:
        """`faults` are the kinds that need a leader."""
        self._nodes, self._faults = set(nodes), faults
        self._writers: set[str] = set()
        self._writer: str | None = None
        self._writer_since = inf
        self._latest_call = -inf
        self._refusing: set[str] = set()
        """The nodes that did not serve a write although `_writer` had already served one."""
        self._is_sole = False
        """Whether that has ever been true of all other nodes."""
        self._serving: set[str] = set()
        """The nodes that have acknowledged a write, and have neither refused one nor ended since."""
        self._returns: list[str] = []
        """The latest values of `_writer`, as far back as each was still among those nodes."""

    @property
    def is_withdrawn(self) -> bool:
        """Whether several nodes have kept acknowledging writes. That ends the guess permanently."""
        return len(self._returns) >= _RETURNS_MAX

    @property
    def leader(self) -> str | None:
        """The node that acknowledged the latest write, if the followers are known not to."""
        return self._writer if self._is_sole and not self.is_withdrawn else None

    def note_write(self, asked: str, *, writer: str | None, called: float, now: float) -> None:
        """Note a write by a client of `asked`. `writer` is the node that acknowledged it, if any."""
        if self.is_withdrawn:
            return
        before = self.leader
        # A late response of the old leader says nothing about the present.
        if writer is not None and called >= self._latest_call:
            self._latest_call = called
            self._writers.add(writer)
            if writer != self._writer:
                self._returns = [*self._returns, writer] if writer in self._serving else []
                self._writer = writer
                self._writer_since = now
                self._refusing.clear()
            self._serving.add(writer)
        if writer != asked:
            self._serving.discard(asked)
        if writer != asked and called >= self._writer_since:
            self._refusing.add(asked)
        self._is_sole |= self._nodes <= {*self._refusing, self._writer}
        if self.leader != before:
            note_disturbance()

    def forget(self, node: str) -> None:
        """Note that a node has lost the lead if it had it, because its server has ended."""
        self._serving.discard(node)
        if node == self._writer:
            self._writer = None
            self._writer_since = inf

    def findings(self) -> list[Finding]:
        """Say why the writes have shown no leader, if they have not."""
        needs = "needs" if len(self._faults) == 1 else "need"
        advice = (
            f"{', '.join(self._faults)} {needs} the adapter's `leads`, which can read the log with "
            "`node.last_logged`"
        )
        if self.is_withdrawn:
            nodes = ", ".join(sorted({*self._serving, *self._returns}))
            text = (
                f"gong cannot tell which node leads, because several nodes kept acknowledging "
                f"writes ({nodes}). If followers forward writes, {advice}. If the system has no "
                "leader, choose faults such as kill"
            )
            return [Finding(Level.INCONCLUSIVE, text, UNLESS_FAILED, kind=Kind.UNKNOWN_LEADER)]
        if self._is_sole:
            return []
        seen = "it never saw one node acknowledge writes while all others refused them"
        if len(self._writers) > 1:
            seen = f"several nodes acknowledged writes ({', '.join(sorted(self._writers))})"
        return [Finding.hint(f"gong cannot tell which node leads, because {seen}; {advice}")]
