"""Find the files from which a run starts: in the command's memory, in the cache, or by a new set-up.

The set-up is a deterministic run of its own, and even the first run only unpacks its result. A run is
therefore the same with a full cache and with an empty one, and alone or in a search.
"""

import signal
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Final, get_args

import msgspec
from xxhash import xxh3_128_hexdigest

from gong.findings import Finding, Kind, Level
from gong.harness.cluster.initial_data import remove_archives
from gong.harness.concurrency.shared_cache import shared_file, unnamed_file
from gong.harness.planning.options import Stage
from gong.harness.run.observations import Observed
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.set_up import cache
from gong.harness.run.set_up.installing import supply_initial_data
from gong.harness.run.set_up.paths import ARCHIVE
from gong.harness.run.set_up.producing import (
    Description,
    Interrupted,
    Producer,
    inputs_of_set_up,
    supply,
)
from gong.harness.run.supervised.child import FOLDER, Inputs
from gong.harness.run.supervised.inputs import inputs_of, surroundings_of
from gong.harness.virtual import listings
from gong.harness.virtual.snapshot import Program

_VERSIONS_MAX: Final = 3
"""If the files are out of date more often, each further run of the command gets its own."""
_NOT_SHARED: Final = (
    "Each run repeats the set-up, because gong does not know that this stack keeps its data in the "
    "files of a run. If it does, pass reuse_migrations=True."
)


@dataclass(slots=True)
class Start:
    """What a run starts from."""

    run: PreparedRun
    """The run, whose options name the stage that it has received."""
    archive: int | None = None
    description: Description = field(default_factory=Description)
    notes: list[str] = field(default_factory=list)
    crashes: list[str] = field(default_factory=list)
    cached: list[str] = field(default_factory=list)
    """What else the run has received from the cache."""

    @contextmanager
    def supplied(self, directory: Path, runner: Program | None) -> Iterator[None]:
        """Offer the files to the run that the block performs in this directory."""
        try:
            if self.archive is not None:
                supply(self.archive, directory)
            elif supply_initial_data(self.run, runner, directory, self.notes):
                self.cached.append("initial-data")
            yield
        finally:  # the run may have ended before it removed the archives, which have secrets
            (directory / ARCHIVE.name).unlink(missing_ok=True)
            remove_archives(directory)
        if self.archive is not None:
            (directory / FOLDER / listings.OF_THE_SET_UP).write_bytes(self.description.listings)

    def remarked(self, observed: Observed) -> Observed:
        """Tell the user how the run has started."""
        remarks = observed.remarks
        if not remarks.problem:  # otherwise the set-up has probably met the same problem
            remarks.note(*self.notes)
        remarks.findings += (
            Finding(Level.SUSPECT, f"in a separate run of the set-up: {each}", kind=Kind.CRASH)
            for each in self.crashes
        )
        if self.description.why_unrepeatable:
            remarks.hint(f"in the set-up, {self.description.why_unrepeatable}")
        stage = None if self.archive is None else self.run.options.start_from
        setting = replace(observed.setting, reused=stage, cached=self.cached)
        return replace(observed, setting=setting)


@contextmanager
def starting_point(
    run: PreparedRun, runner: Program | None, test: bytes | None, *, shows_progress: bool = False
) -> Iterator[Start]:
    """Yield the latest stage that the options allow and that works.

    If none does, the run starts from nothing, and so meets and reports the error itself.
    """
    start, order = Start(run), get_args(Stage)
    allowed = order[: order.index(run.options.start_from or "migrations") + 1]
    stages = [each for each in run.system.reusable_set_up().stages if each in allowed]
    if runner is not None and "set-up" in allowed and "set-up" not in stages:
        start.notes.append(_NOT_SHARED)
    if runner is None or not stages:
        yield start
        return
    inputs = msgspec.json.decode(
        inputs_of(run, runner.day), type=Inputs, dec_hook=lambda kind, text: kind(text)
    )
    relist = surroundings_of(run).earlier_file(listings.OF_THE_SET_UP)
    producer = Producer(
        run=run,
        inputs=inputs_of_set_up(inputs),
        runner=runner,
        test=test,
        relist=relist if run.is_repetition else None,
        shows_progress=shows_progress,
    )
    try:
        for stage in stages:
            with _shared_archive(producer, stage, start.notes) as (archive, description):
                start.crashes += description.crashes
                if not description.problem:
                    run = _starting_from(stage, run)
                    yield replace(start, run=run, archive=archive, description=description)
                    return
            start.notes.append(f"Each run repeats the {stage}, because {description.problem}.")
    except Interrupted as interruption:
        signal.raise_signal(interruption.signal)
        raise KeyboardInterrupt from None
    yield replace(start, run=_starting_from("nothing", run))


def _starting_from(stage: Stage, run: PreparedRun) -> PreparedRun:
    return replace(run, options=replace(run.options, start_from=stage))


@contextmanager
def _shared_archive(
    producer: Producer, stage: Stage, notes: list[str]
) -> Iterator[tuple[int, Description]]:
    """Yield an archive that all runs of the command share while it is up to date."""
    # The inputs include the day, because the files may have a date, or tokens that expire.
    given = producer.inputs, producer.test, producer.runner.variables, Path.cwd()
    identity = ascii((stage, given, sorted(producer.run.secrets.values))).encode()
    seen = producer.relist.read_bytes() if producer.relist else None
    find = partial(_load_or_produce, producer, stage, identity, seen=seen, notes=notes)
    is_fresh = False

    def fill(archive: int) -> str:
        nonlocal is_fresh
        is_fresh = True
        return msgspec.json.encode(find(archive)).decode()

    key = xxh3_128_hexdigest(ascii((identity, seen)).encode())
    for version in range(_VERSIONS_MAX):
        with shared_file(f"{key}-{version}", fill) as (archive, text):
            description = msgspec.json.decode(text, type=Description)
            if is_fresh or description.problem or producer.is_current(description):
                yield archive, description
                return
    with unnamed_file() as archive:
        yield archive, find(archive)


def _load_or_produce(
    producer: Producer,
    stage: Stage,
    identity: bytes,
    archive: int,
    *,
    seen: bytes | None,
    notes: list[str],
) -> Description:
    """Fill the archive. A replay needs one whose set-up has `seen` the same listings."""
    entry = cache.Entry(identity)
    found = _load(entry, archive, producer)
    if seen is not None and (found is None or found.problem or found.listings != seen):
        entry = cache.Entry(identity + b" replayed with " + seen)
        found = _load(entry, archive, producer)
    if found is not None:
        return found
    description = producer.produce(stage, archive)
    if description.is_lasting:
        with cache.noting_errors("set-up", notes):
            entry.store(msgspec.json.encode(description), archive)
    return description


def _load(entry: cache.Entry, archive: int, producer: Producer) -> Description | None:
    try:
        description = msgspec.json.decode(entry.load(archive) or b"", type=Description)
    except msgspec.DecodeError:  # it is missing, or is from another version of gong
        return None
    return description if producer.is_current(description) else None
