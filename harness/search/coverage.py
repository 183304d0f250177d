"""Add up the rows of the runs of a search, and remember a run that shows each miss."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from msgspec.structs import replace

from gong.findings import Finding
from gong.harness.run.result import RunResult
from gong.harness.run.rows import Due, Key, Row, findings_of, merged
from gong.harness.search.remarks import needs_example

_EXAMPLES_MAX: Final = 5
"""This bounds the space on the disk."""


@dataclass(slots=True)
class Coverage:
    """What the runs of a search have done and missed. The rows do not depend on the order of the runs."""

    _rows: dict[Key, Row] = field(default_factory=dict)
    _examples: dict[Key, RunResult] = field(default_factory=dict)

    def add(self, result: RunResult, rows: Iterable[Row]) -> None:
        """Count these rows of a run."""
        own = [row if row.is_done else replace(row, runs=1) for row in merged(rows).values()]
        before, self._rows = self._rows, merged([*self._rows.values(), *own])
        for row in own:
            now, earlier = self._rows[row.key], before.get(row.key)
            if earlier and (earlier.state, earlier.why) == (now.state, now.why):
                continue
            self._examples.pop(row.key, None)
            has_room = result.run and len(self._examples) < _EXAMPLES_MAX
            if has_room and any(needs_example(each) for each in findings_of([now]) if each.subject):
                self._examples[row.key] = result

    @property
    def rows(self) -> list[Row]:
        """One row for each thing, with the most frequent misses first."""
        return sorted(self._rows.values(), key=lambda row: (-row.runs, row.key))

    def missed(self, kind: Due) -> list[Row]:
        """Return the things of one kind that no run has done."""
        return [row for row in self.rows if row.kind is kind and not row.is_done]

    @property
    def runs(self) -> list[RunResult]:
        """The runs to which `findings` refers."""
        return [*self._examples.values()]

    def findings(
        self, demands: Iterable[Row], *, chances: int, places: Mapping[str | None, str]
    ) -> list[Finding]:
        """Return the findings for the misses, and for those of the search's `demands` that no run has met.

        `places` has the new directory of each of the `runs`.
        """
        examples = {key: places.get(run.run, "") for key, run in self._examples.items()}
        rows = merged([*demands, *self.rows]).values()
        return [*findings_of(rows, chances=chances, examples=examples)]
