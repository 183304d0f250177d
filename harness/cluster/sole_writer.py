"""Find the leader without the adapter's `leads`: it is the only node that acknowledges writes.

This only aims faults. It looks at the writes of the load, and sends no request of its own.
"""

from collections.abc import Collection
from math import inf

from gong.harness.concurrency.waiting import note_disturbance


class SoleWriter:
    """Follows which of the named nodes acknowledge writes."""

    def __init__(self, nodes: Collection[str]) -> None:
        self._nodes = set(nodes)
        self._writers: set[str] = set()
        self._writer: str | None = None
        self._writer_since = inf
        self._latest_call = -inf
        self._refusing: set[str] = set()
        """The nodes that did not serve a write although `_writer` had already served one."""
        self._is_sole = False
        """Whether that has ever been true of all other nodes."""

    @property
    def leader(self) -> str | None:
        """The node that acknowledged the latest write, if the followers are known not to."""
        return self._writer if self._is_sole else None

    def note_write(self, asked: str, *, writer: str | None, called: float, now: float) -> None:
        """Note a write by a client of `asked`. `writer` is the node that acknowledged it, if any."""
        before = self.leader
        # A late response of the old leader says nothing about the present.
        if writer is not None and called >= self._latest_call:
            self._latest_call = called
            self._writers.add(writer)
            if writer != self._writer:
                self._writer = writer
                self._writer_since = now
                self._refusing.clear()
        if writer != asked and called >= self._writer_since:
            self._refusing.add(asked)
        self._is_sole |= self._nodes <= {*self._refusing, self._writer}
        if self.leader != before:
            note_disturbance()

    def forget(self, node: str) -> None:
        """Note that a node has lost the lead if it had it, because its server has ended."""
        if node == self._writer:
            self._writer = None
            self._writer_since = inf

    def hints(self) -> list[str]:
        """Say why the writes never showed a leader, if they did not."""
        if self._is_sole:
            return []
        seen = "it never saw one node acknowledge writes while all others refused them"
        if len(self._writers) > 1:
            seen = f"several nodes acknowledged writes ({', '.join(sorted(self._writers))})"
        hint = (
            f"gong cannot tell which node leads, because {seen}; the adapter must implement "
            "`leads`, which can read the log with `node.last_logged`"
        )
        return [hint]
