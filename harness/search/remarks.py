"""Sum up the findings of many runs, and remember an example of each that the search must keep."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

from msgspec.structs import replace

from gong.findings import Column, Finding, Level
from gong.harness.formatting.plurals import count_of
from gong.harness.run.result import RunResult
from gong.harness.search.gaps import hint

_SHOWN_MAX: Final = 5
"""A search lists so many reasons for undecided runs, so many notes, and all that is untested."""


type _Key = tuple[str, str, str]


@dataclass(slots=True)
class _Example:
    found: Finding
    run: RunResult | None


@dataclass(slots=True)
class Remarks:
    """Findings of many runs. Those that differ only in the numbers of their messages count as one."""

    _counts: Counter[_Key] = field(default_factory=Counter)
    _examples: dict[_Key, _Example] = field(default_factory=dict)

    def add(self, result: RunResult, findings: Iterable[Finding]) -> None:
        """Count findings of a run, which may become the example of some."""
        candidates = {}
        for found in findings:
            is_worth_keeping = result.run and needs_example(found)
            candidates[_key(found)] = _Example(found, result if is_worth_keeping else None)
        self._counts.update(candidates.keys())
        for key, example in candidates.items():
            if key not in self._examples or self._examples[key].run is None:
                self._examples[key] = example
        for key in self._examples.keys() - self._shown():
            self._examples[key].run = None  # this bounds the space on the disk

    def _shown(self) -> list[_Key]:
        undecided, notes, untested = list[_Key](), list[_Key](), list[_Key]()
        for key, _ in self._counts.most_common():
            found = self._examples[key].found
            group = undecided if found.left_undecided else untested if found.untested else notes
            group.append(key)
        return [*undecided[:_SHOWN_MAX], *notes[:_SHOWN_MAX], *untested]

    @property
    def runs(self) -> list[RunResult]:
        """The runs to which `summed_up` refers."""
        return [each.run for each in self._examples.values() if each.run]

    def summed_up(self, places: Mapping[str | None, str]) -> Iterator[Finding]:
        """Yield the most common findings. `places` has the new directory of each of the `runs`."""
        for key in (shown := self._shown()):
            example = self._examples[key]
            place = example.run and places.get(example.run.run)
            yield replace(
                example.found, level=Level.NOTE, runs=self._counts[key], example=place or ""
            )
        if rare := [self._examples[key].found for key in self._counts if key not in shown]:
            more = count_of(len(rare), "rarer message")
            yield hint(f"the runs had {more}, such as: {rare[0].text}")


def needs_example(found: Finding) -> bool:
    """Return whether the directory of a run can show more than its finding says."""
    return not found.untested and found.kind not in Column.NO_EXAMPLE.kinds


def _key(found: Finding) -> _Key:
    return found.kind, found.subject, re.sub(r"[\d.,]*\d", "0", found.text.partition("\n")[0])
