"""The counters of a running replica: plain integers, so that counting costs one addition.

They are read by the status request, by `gong.node.runtime.monitoring.metrics` and by tests.
"""

import math
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from logging import Logger
from typing import Final

import trio

from gong.node.errors import ClusterMismatch, NotTrusted, SettingsDiffer, WireError
from gong.node.wire.messages import OTHER_CLUSTER

SYNC_BOUNDS_S: Final = (0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.5, 2)
"""The buckets of the fsync histogram, from a fast SSD to a disk that is about to fail."""


class Durations:
    """A histogram of durations."""

    def __init__(self, bounds_s: tuple[float, ...]) -> None:
        self.bounds_s: Final = bounds_s
        self.counts = [0] * (len(bounds_s) + 1)
        self.sum_s = 0.0

    def add(self, seconds: float) -> None:
        """Record one duration."""
        self.counts[bisect_left(self.bounds_s, seconds)] += 1
        self.sum_s += seconds


LINES_MAX: Final = 20
"""Log lines per reason within `LINES_S`. At a limit, clients retry thousands of times a second."""
LINES_S: Final = 10.0

MISTAKEN_S: Final = 60.0
"""The interval between log lines about one misconfigured replica or one host with a bad
certificate. These keep reconnecting until an operator intervenes.
"""


_MISTAKEN_MAX: Final = 1024
"""How many such sources are tracked. At the limit, all are forgotten and may be logged again."""


class _LogLimiter:
    """Rate-limits the log lines for one kind of event."""

    def __init__(self, lines_max: int = LINES_MAX, lines_s: float = LINES_S) -> None:
        self._lines_max = lines_max
        self._lines_s = lines_s
        self._since = -math.inf
        self._count = 0

    def next(self) -> str | None:
        """Return a suffix for the next log line, or None if the line should be suppressed."""
        now, more = trio.current_time(), ""
        if now - self._since >= self._lines_s:
            if self._count > self._lines_max:
                more = f" ({self._count - self._lines_max} similar messages were suppressed)"
            self._since, self._count = now, 0
        self._count += 1
        return more if self._count <= self._lines_max else None


class Counters:
    """Counts since the replica or the master started."""

    def __init__(self) -> None:
        self.ended: Counter[str] = Counter()
        """Connections that ended, by port and reason: `closed`, `broken`, or the error's class."""
        self._lines: defaultdict[str, _LogLimiter] = defaultdict(_LogLimiter)
        self._mistaken: defaultdict[object, _LogLimiter] = defaultdict(
            partial(_LogLimiter, 1, MISTAKEN_S)
        )
        """Rate limits by source and problem."""
        self.refused = 0
        """Connections that this side closed because of an error by the other side."""
        self.accepted: Counter[str] = Counter()
        """Connections that were accepted, by port; those that are still open are among them."""
        self.refused_requests: Counter[str] = Counter()
        """Requests that were answered with a refusal, by its class or the core's reason."""
        self.proposals = 0
        self.slots = 0
        self.commands = 0
        """Executed commands, including retries that were only answered again."""
        self.leaderships = 0
        """How often this replica began to lead."""
        self.syncs: Final = Durations(SYNC_BOUNDS_S)

    @contextmanager
    def connection(self, port: str, log: Logger) -> Iterator[None]:
        """Count a connection, and log and suppress the errors that merely end it."""
        self.accepted[port] += 1
        why = "closed"
        try:
            yield
        except WireError as error:
            why = type(error).__name__
            self.refused += 1
            lines, source = self._lines[f"{port}: {why}"], ""
            if isinstance(error, SettingsDiffer):
                lines = self._about(error.sender)
            elif isinstance(error, ClusterMismatch) and str(error).startswith(OTHER_CLUSTER):
                lines = self._about((port, str(error)))
            elif isinstance(error, NotTrusted):
                lines = self._about((port, error.source, str(error)))
                source = f" from {error.source}" if error.source else ""
            more = lines.next()
            if more is not None:
                fields = {"port": port, "reason": why}
                log.warning(
                    "closed a %s connection%s: %s%s",
                    port,
                    source,
                    error,
                    more,
                    extra={"fields": fields},
                )
        except trio.BrokenResourceError, trio.ClosedResourceError:
            why = "broken"
        finally:
            self.ended[f"{port}: {why}"] += 1

    def _about(self, mistaken: object) -> _LogLimiter:
        if len(self._mistaken) >= _MISTAKEN_MAX:
            self._mistaken.clear()
        return self._mistaken[mistaken]
