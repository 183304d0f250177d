"""What `search.json` holds, and how it adds up and forgets the runs of successive searches.

The code under test usually changes between two nightly searches, so a record that was tied to one
build would never add up. The names of points survive most changes. A record therefore ages piece by
piece: old tries expire, and points that no longer occur are dropped. It only decides what a search
tries, and never the verdict on a run.
"""

from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from typing import Annotated, Final, Literal

from msgspec import Meta, Struct

from gong.findings import Outcome
from gong.harness.errors import InputError
from gong.harness.files.stored_json import read_json
from gong.harness.run.result import Owed

RECORD_FILE: Final = "search.json"
PAGE_FILE: Final = "search.html"
VERSION: Final = 1
SEARCHES_MAX: Final = 30
"""A record lists this many searches, which is a month of nights. Older tries expire."""
RUNS_MAX: Final = 500
"""A record lists this many runs. Its tables also count the earlier ones."""
ROWS_MAX: Final = 2000
"""The size of a table. PostgreSQL has about 250 crash points."""
NAMES_MAX: Final = 5000
"""How many tries the runs of a later search learn about. Each run stores them with its options."""
_GONE_AFTER_SEARCHES, _GONE_AFTER_RUNS = 3, 200
"""A point is dropped if it has been absent for both. A few short searches can miss a rare point."""

type Subject = Literal["crash points", "calls", "events", "choices", "assertions"]
type _Count = Annotated[int, Meta(ge=0, le=2**62)]


class Cell(Struct, array_like=True):
    """One fault at one point."""

    tries: _Count = 0
    search: _Count = 0
    """The number of the last search that has tried it."""


class Row(Struct, kw_only=True):
    """A point, with the faults that can hit it."""

    search: _Count = 0
    run: _Count = 0
    """The numbers of the last search and the last run that have seen it."""
    cells: dict[str, Cell] = {}

    @property
    def untried(self) -> int:
        """The number of faults that have not hit this point."""
        return sum(not cell.tries for cell in self.cells.values())


class RunEntry(Struct, kw_only=True):
    """A run that has finished. Runs and searches are numbered from 1 throughout the record."""

    number: _Count
    search: _Count
    ended: datetime
    seed: int | None
    outcome: Outcome
    name: str = ""
    """The name of its directory."""
    recipe: str = ""
    item: str = ""
    """The item of the checklist for which it ran. Several items may have one recipe."""
    cpu_s: float = 0.0
    details: str = ""
    operations: _Count = 0
    faults: dict[str, _Count] = {}
    new: _Count = 0
    example: str = ""
    """How many points it was the first to see or to try with some fault, and one of them."""


class SearchEntry(Struct, kw_only=True):
    """One search."""

    number: _Count
    started: datetime
    gong: str
    first_seed: int
    outcome: Literal["passed", "failed", "undecided", "unfinished"] = "unfinished"
    details: str = "it is still running, or was killed"
    seconds: float = 0.0
    cpu_s: float = 0.0
    outcomes: dict[Outcome, _Count] = {}
    operations: _Count = 0
    faults: _Count = 0
    new: _Count = 0
    kept: list[str] = []
    """The directories of the runs that it has kept, relative to that of the record."""

    @property
    def runs(self) -> int:
        """The number of runs that have finished."""
        return sum(self.outcomes.values())


class AccountEntry(Struct, kw_only=True):
    """One obligation. The page shows `owed`, and the other fields are those of its `Account`."""

    owed: Owed
    hits: dict[str, _Count] = {}
    runs: _Count = 0
    cpu_s: Annotated[float, Meta(ge=0, le=1e12)] = 0.0
    misses: _Count = 0
    has_failed: bool = False


class RoundEntry(Struct, kw_only=True):
    """The round in which the last search has ended."""

    number: _Count
    options: str | None = None
    terms: str = ""
    """A hash of the options. Up to 0.9.0, a record had only `terms`, which also hashed the obligations."""
    share: Annotated[float, Meta(ge=0, le=1)]
    accounts: list[AccountEntry]


class _Versioned(Struct, kw_only=True):
    version: int


class Record(_Versioned, kw_only=True):
    """The searches of one test, with the oldest first."""

    test: str
    next_seed: Annotated[int, Meta(ge=0)] = 0
    searches: Annotated[list[SearchEntry], Meta(min_length=1)]
    warnings: list[str] = []
    faults_skipped: dict[str, str] = {}
    """The notes and gaps of the last search, under the name that the format has for them, and
    the faults that it had to leave out, with the reasons."""
    ruled_out: dict[str, str] = {}
    """The kinds of run that its options have ruled out, each with the flags."""
    round: RoundEntry | None = None
    runs: list[RunEntry] = []
    last_new: RunEntry | None = None
    tables: dict[Subject, dict[str, Row]] = {}
    tried: dict[str, _Count] = {}
    chosen: dict[str, _Count] = {}
    """The names in the fields `tried` and `choices` of the results, each with the number of its last
    search. The least recent comes first."""

    @property
    def latest(self) -> SearchEntry:
        """The search that is in progress, or else the last one."""
        return self.searches[-1]

    @property
    def total_runs(self) -> int:
        """The number of runs since the record was created."""
        return self.runs[-1].number if self.runs else 0

    def begin(self, search: SearchEntry) -> None:
        """Add a search, and forget what is too old."""
        self.searches = [*self.searches, search][-SEARCHES_MAX:]
        self.warnings, self.faults_skipped = [], {}
        oldest, gone = self.searches[0].number, tuple(self._drop_absent_points())
        self.tried, self.chosen = (
            {name: last for name, last in names.items() if last >= oldest}
            for names in (self.tried, self.chosen)
        )
        self.tried = {name: last for name, last in self.tried.items() if not name.endswith(gone)}
        for row in (row for table in self.tables.values() for row in table.values()):
            row.cells |= {name: Cell() for name, cell in row.cells.items() if cell.search < oldest}

    def _drop_absent_points(self) -> Iterator[str]:
        for table in self.tables.values():
            for point, row in list(table.items()):
                if (
                    self.latest.number - row.search > _GONE_AFTER_SEARCHES
                    and self.total_runs - row.run >= _GONE_AFTER_RUNS
                ):
                    del table[point]
                    yield f" {point}"

    def add_run(self, run: RunEntry) -> None:
        """Add a run of the latest search. `add_point` and `remember` then refer to it."""
        self.runs = [*self.runs, run][-RUNS_MAX:]
        search = self.latest
        search.outcomes[run.outcome] = search.outcomes.get(run.outcome, 0) + 1
        search.operations += run.operations
        search.faults += sum(run.faults.values())

    def add_point(self, subject: Subject, point: str, tries: dict[str, int]) -> None:
        """Note that the last run has seen a point, and how often it has tried each fault there."""
        run, table = self.runs[-1], self.tables.setdefault(subject, {})
        if point not in table:
            if len(table) >= ROWS_MAX:
                return
            table[point] = Row()
            if subject not in {"choices", "assertions"}:  # these are listed before they are reached
                self._note_new(point)
        row = table[point]
        row.search, row.run = run.search, run.number
        for fault, count in tries.items():
            cell = row.cells.setdefault(fault, Cell())
            if count:
                if not cell.tries:
                    self._note_new(f"{fault} at {point}" if fault else point)
                row.cells[fault] = Cell(cell.tries + count, run.search)

    def _note_new(self, what: str) -> None:
        run = self.last_new = self.runs[-1]
        run.new += 1
        run.example = run.example or what
        self.latest.new += 1

    def remember(self, *, tried: list[str], chosen: list[str]) -> None:
        """Note what the runs of later searches should try last."""
        for known, names in (self.tried, tried), (self.chosen, chosen):
            for name in names:
                known.pop(name, None)
                known[name] = self.latest.number
            for name in list(known)[:-NAMES_MAX]:
                del known[name]

    def already_tried(self) -> list[str]:
        """Return each try once, and the more recent half twice.

        A run prefers the points with the fewest entries. It therefore begins with the untried ones,
        and goes on with those that were tried on the oldest code.
        """
        names = list(self.tried)
        return names + names[len(names) // 2 :]


def read_record(folder: Path) -> Record:
    """Raises InputError, which names the file, if it is damaged or has another format."""
    path, expected = folder / RECORD_FILE, "the record of a search"
    if (found := read_json(path, _Versioned, expected=expected).version) != VERSION:
        raise InputError(f"{path}: its format has version {found}; expected version {VERSION}")
    return read_json(path, Record, expected=expected)
