"""Count the known failures of the runs of a search, and remember a run with each."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from msgspec.structs import replace

from gong.harness.run.result import VIOLATED, KnownFailure, RunResult


@dataclass(slots=True)
class KnownInRuns:
    """Known failures count as one if they have the same declaration and the same anomaly."""

    count: int = 0
    """The number of runs that had any."""
    verdict: str | None = None
    """That of a history whose violation was accepted, if there was one."""
    _found: dict[tuple[str, str], tuple[KnownFailure, RunResult]] = field(default_factory=dict)

    def add(self, result: RunResult) -> None:
        """Count the known failures of a run."""
        self.count += bool(result.known_failures)
        if result.outcome == "passed" and result.verdict in VIOLATED:
            self.verdict = result.verdict
        for kind, known in {(e.declaration, e.anomaly): e for e in result.known_failures}.items():
            first, example = self._found.get(kind, (replace(known, runs=0), result))
            self._found[kind] = replace(first, runs=first.runs + 1), example

    @property
    def runs(self) -> list[RunResult]:
        """The first run of each. The search decides by itself which failed runs it keeps."""
        return [run for _, run in self._found.values() if run.run and run.outcome != "failed"]

    def listed(self, places: Mapping[str | None, str]) -> list[KnownFailure]:
        """Return the entries of the result. `places` has the new directory of each of the `runs`."""
        return [replace(known, run=places.get(run.run)) for known, run in self._found.values()]
