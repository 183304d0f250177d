"""Combine the figures of the runs of a search, as if their loads had followed each other."""

from collections import Counter, defaultdict
from typing import Any, Final

from gong.harness.run.result import RunResult

_COUNTS: Final = (
    *("operations", "ok", "fail", "info", "retries"),
    *("injections", "restarts", "leader_changes"),
)
_LENGTHS: Final = ("seconds", "healing_s", "checking_s", "unavailable_s")
_AVERAGES: Final = {"throughput": 1, "served_share": 3}
"""The figures that are averaged over the time of the load, with their decimal places."""
_LARGEST: Final = (
    "longest_unavailable_s",
    "longest_possible_s",
    "slowest_election_s",
    "cluster_size",
)


class Totals:
    """The figures of all runs so far. Percentiles cannot be combined, so there is no latency."""

    def __init__(self) -> None:
        self.counts: Final = Counter[str]()
        self._sums = defaultdict[str, float](float)
        self._largest: dict[str, float] = {}

    def add(self, result: RunResult) -> None:
        """Count a run that has finished."""
        self.counts.update({name: getattr(result, name) for name in _COUNTS})
        for name in _LENGTHS:
            self._sums[name] += getattr(result, name)
        for name in _AVERAGES:
            self._sums[name] += getattr(result, name) * result.seconds
        for name in _LARGEST:
            if (value := getattr(result, name)) is not None:
                self._largest[name] = max(value, self._largest.get(name, value))

    def figures(self) -> dict[str, Any]:
        """Return the fields of a `RunResult`."""
        sums, seconds = self._sums, self._sums["seconds"] or 1
        return {
            **self.counts,
            **{name: round(sums[name], 3) for name in _LENGTHS},
            **{name: round(sums[name] / seconds, places) for name, places in _AVERAGES.items()},
            **self._largest,
        }
