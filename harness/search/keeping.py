"""Store the failure of a finished run as a regression test, as a search with `--failures` does."""

from pathlib import Path

from gong.harness.errors import InputError, as_input_error
from gong.harness.planning.options import PartialOptions
from gong.harness.run.preparation import prepare_replay
from gong.harness.run.stored.changes import is_shrunk
from gong.harness.search.planning import origin_of
from gong.harness.search.scenario import scenario_of
from gong.harness.search.stored import read_failures, remove_larger, store_failure


def keep_failure(run: Path, folder: Path) -> Path:
    """Return the new file. It replaces that of a run from which this one was shrunk. Raises InputError."""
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
    read_failures(folder)
    with as_input_error(OSError, where="--failures"):
        file = store_failure(folder, scenario, origin_of(prepared, chosen))
        if scenario.signature.needs is not None or is_shrunk(run):
            remove_larger(file)
    return file
