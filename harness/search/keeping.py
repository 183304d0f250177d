"""Store the failure of a finished run as a regression test, as a search with `--failures` does."""

import dataclasses
from pathlib import Path

from msgspec.structs import replace

from gong.harness.errors import InputError, as_input_error
from gong.harness.loading.jobs import prepare_replay
from gong.harness.planning.options import PartialOptions
from gong.harness.run.stored.changes import is_shrunk
from gong.harness.search.planning import origin_of
from gong.harness.search.scenario import scenario_of
from gong.harness.search.stored import read_failures, remove_larger, store_failure


def keep_failure(run: Path, folder: Path) -> Path:
    """Return its file. It replaces that of a run from which this one was shrunk. Raises InputError."""
    scenario = scenario_of(run, {})
    if not scenario.anomaly:
        raise InputError(f"--failures: {run} did not fail; expected a run whose outcome is failed")
    prepared = prepare_replay(run, {})
    options = prepared.options
    drawn = {name.removeprefix("setting: ") for name, was_made in options.choices if was_made}
    chosen = PartialOptions(
        settings=tuple(each for each in options.settings if each not in drawn),
        isolation=options.isolation,
    )
    earlier = read_failures(folder)
    with as_input_error(OSError, where="--failures"):
        origin = origin_of(prepared, chosen)
        file = store_failure(folder, scenario, origin, run)
        added = read_failures(folder)[file]
        for other in earlier.values():
            # A search has stored the same run with the faults that it was given.
            same = replace(other, faults=None, run=added.run, recurrence=added.recurrence)
            if other.faults and same == added:
                file.unlink(missing_ok=True)
                named = dataclasses.replace(origin, faults=other.faults)
                file = store_failure(folder, scenario, named, run)
        if scenario.signature.needs is not None or is_shrunk(run):
            remove_larger(file)
    return file
