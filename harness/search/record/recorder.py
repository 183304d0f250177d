"""Keep the record and the page of a search up to date, so that even a killed search leaves both."""

import os
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from hashlib import sha256
from importlib.metadata import version
from pathlib import Path
from typing import Final

import msgspec
import trio
from msgspec.structs import replace

from gong.bugs import surviving
from gong.harness.errors import InputError, as_input_error
from gong.harness.files.scratch import used_alone
from gong.harness.formatting.secret_values import Secrets
from gong.harness.formatting.text import visible_lines
from gong.harness.planning.memory import recipe_of
from gong.harness.report.assembly import is_foreign_page
from gong.harness.run.result import RunResult
from gong.harness.run.rows import Due
from gong.harness.run.stored.directory import new_directory
from gong.harness.search.gaps import hint
from gong.harness.search.planning import Trial
from gong.harness.search.record.contents import (
    PAGE_FILE,
    RECORD_FILE,
    VERSION,
    Record,
    RunEntry,
    SearchEntry,
    read_record,
)
from gong.harness.search.record.page import render_record
from gong.harness.search.record.reached import points_of
from gong.harness.search.record.remainder import continued, entry_of, fits
from gong.harness.search.tally import Tally
from gong.history.files.atomic_file import written_whole

_LENGTH_MAX: Final = 1000
"""Longer texts are cut off. The names of points are much shorter, so later runs recognize them."""
_SAVE_EVERY_S: Final = 3.0
"""A search that is killed loses at most the runs of this time."""


class Recorder:
    """Adds one search to the record in a directory. All text is masked as it enters the record."""

    def __init__(self, folder: Path, trial: Trial, tally: Tally) -> None:
        self._folder, self._meter, self._rounds = folder, tally.meter, tally.rounds
        self._secrets = Secrets(trial.origin.secrets)
        self._began = time.monotonic()
        self._changed = trio.Event()
        self._notes: Final[list[str]] = []
        """The problems with the record itself."""
        test = self._text(trial.origin.test)
        earlier = self._read_or_set_aside(test)
        self.record: Final = earlier or Record(version=VERSION, test=test, searches=[])
        self.earlier_runs: Final = self.record.total_runs
        self.earlier_choices: Final = frozenset(self.record.chosen)
        self.record.begin(
            SearchEntry(
                number=earlier.latest.number + 1 if earlier else 1,
                started=_now(),
                gong=version("gong"),
                first_seed=max(trial.seed, self.record.next_seed),
            )
        )
        terms = self._secrets.masked_text(trial.terms)
        self._terms = sha256(terms.encode()).hexdigest()[:16]
        self._continue_round()
        self.record.warnings = [*map(self._text, self._notes)]
        self.record.ruled_out = trial.ruled_out
        self.record.faults_skipped |= trial.faults_skipped

    def _continue_round(self) -> None:
        stored, rounds = self.record.round, self._rounds
        if stored is None or rounds is None:
            return
        if fits(stored, rounds, self._terms, self._text):
            rounds.begin_with(continued(stored, rounds, self._text))
        elif stored.share < 1:
            text = "the record's round had other options, so gong has begun a new round"
            self._notes.append(text)

    def _read_or_set_aside(self, test: str) -> Record | None:
        file, page = self._folder / RECORD_FILE, self._folder / PAGE_FILE
        if not os.path.lexists(file):
            if is_foreign_page(page):
                raise InputError(f"--record: {page} was not written by gong; move it aside")
            return None
        try:
            record = read_record(self._folder)
        except InputError as error:
            problem = str(error)
        else:
            if record.test == test:
                return record
            problem = f"{file}: it is the record of {record.test}; expected that of {test}"
        aside = new_directory(self._folder, f"set-aside-{_now():%Y%m%dT%H%M%SZ}")
        for path in filter(os.path.lexists, (page, file)):
            path.rename(aside / path.name)
        note = f"{problem}. gong has moved it to {aside}, and has begun a new record"
        self._notes.append(self._secrets.masked_text(note))
        return None

    def _text(self, text: str) -> str:
        shown = visible_lines(self._secrets.masked_text(text))
        return shown if len(shown) <= _LENGTH_MAX else f"{shown[:_LENGTH_MAX]}…"

    def _details(self, result: RunResult) -> str:
        failure = ": ".join(filter(None, (result.anomaly, result.subject)))
        return self._text(failure or result.reason or "").partition("\n")[0]

    def add(self, result: RunResult, seed: int | None, *, is_retry: bool) -> None:
        """Count a run. The faults of an undecided run have shown nothing, and so remain untried."""
        record, has_verdict = self.record, result.outcome != "undecided"
        if is_retry:  # its choices are those of the run that failed
            result = replace(result, choices={})
        record.add_run(
            RunEntry(
                number=record.total_runs + 1,
                search=record.latest.number,
                ended=_now(),
                seed=seed,
                outcome=result.outcome,
                name=self._text(Path(result.run or "").name),
                recipe="earlier failure" if is_retry else recipe_of(result.choices) or "",
                item=self._text(self._rounds.item_of(seed))
                if self._rounds and not is_retry
                else "",
                cpu_s=round(result.cpu_s, 2),
                details=self._details(result),
                operations=result.operations,
                faults={self._text(name): count for name, count in result.faults.items()},
            )
        )
        for subject, point, tries in points_of(result):
            counted = tries if has_verdict else dict.fromkeys(tries, 0)
            record.add_point(subject, self._text(point), counted)
        for row in result.rows:
            if row.kind is Due.INJECTION and not row.is_done:
                record.faults_skipped[self._text(row.subject)] = self._text(row.why)
        if has_verdict:
            chosen = [self._text(name) for name, was_made in result.choices.items() if was_made]
            record.remember(tried=[*map(self._text, result.tried)], chosen=chosen)
        self._changed.set()

    def take_seed(self) -> int:
        """Return a seed that no search of the record has used."""
        seed = max(self.record.latest.first_seed, self.record.next_seed)
        self.record.next_seed = seed + 1
        return seed

    async def keep_saving(self) -> None:
        """Save the new runs until cancelled. If that fails, `conclude` tries again and reports it."""
        while True:
            await self._changed.wait()
            self._changed = trio.Event()
            self.save()
            await trio.sleep(_SAVE_EVERY_S)

    def conclude(self, result: RunResult) -> RunResult:
        """Save the outcome of the search, and return its result with what concerns the record."""
        search, result = self.record.latest, _with_notes(result, self._notes)
        assert result.search is not None
        search.outcome = result.outcome
        search.details = self._details(result) or self._text(result.answer or "")
        kept = [result.run, *(each.run for each in result.search.failures), *result.search.kept]
        search.kept = [
            self._text(os.path.relpath(Path(run).resolve(), self._folder.resolve()))
            for run in dict.fromkeys(filter(None, kept))
        ]
        shown = (f for f in result.findings if f.level != "note" or f.is_prominent or f.untested)
        texts = (each.message for each in shown if each.text != result.reason)
        self.record.warnings = [*map(self._text, texts)] if result.outcome != "failed" else []
        if problem := self.save():
            return _with_notes(result, [problem])
        searched = replace(
            result.search,
            record=str(self._folder / RECORD_FILE),
            page=str(self._folder / PAGE_FILE),
            earlier_runs=self.earlier_runs,
        )
        return replace(result, search=searched)

    def abandon(self, why: str) -> None:
        """Save a search that has ended with an error."""
        self.record.latest.outcome, self.record.latest.details = "undecided", self._text(why)
        self.save()

    def save(self) -> str | None:
        """Replace both files. Return the problem, if any: it must not cost the search its verdict."""
        search = self.record.latest
        search.seconds = round(time.monotonic() - self._began, 1)
        search.cpu_s = round(self._meter.total_s(), 1)
        if self._rounds:
            self.record.round = entry_of(self._rounds, self._terms, self._text)
        try:
            with written_whole(self._folder / RECORD_FILE) as file:
                file.write(msgspec.json.encode(self.record) + b"\n")
            with (
                surviving("write the page of the search", lambda why: isinstance(why, OSError)),
                written_whole(self._folder / PAGE_FILE) as file,
            ):
                file.write(render_record(self.record, self._folder).encode())
        except OSError as error:
            return f"cannot write the record of the search in {self._folder}: {error.strerror}"
        return None


@contextmanager
def recording(folder: Path | None, out: Path, trial: Trial, tally: Tally) -> Iterator[Recorder]:
    """Continue the record in `folder`, or begin one in a new directory of `out`. Raises InputError."""
    with ExitStack() as lock:
        with as_input_error(OSError, where="--record" if folder else "--out"):
            folder = folder or new_directory(out, f"search-{_now():%Y%m%dT%H%M%SZ}-{trial.seed}")
            folder.mkdir(parents=True, exist_ok=True)
            if not lock.enter_context(used_alone(folder)):
                raise InputError(f"--record: another search is using {folder}; give each its own")
            recorder = Recorder(folder, trial, tally)
        if problem := recorder.save():
            raise InputError(problem)
        try:
            yield recorder
        except InputError as error:
            recorder.abandon(str(error))
            raise


def _with_notes(result: RunResult, texts: list[str]) -> RunResult:
    return result.with_findings([*result.findings, *map(hint, texts)])


def _now() -> datetime:
    return datetime.now(UTC).replace(microsecond=0)
