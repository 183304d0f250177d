"""Replay a run in virtual time up to a moment, and keep the nodes' files, as `gong inspect` does.

The supervisor kills all processes at once, so none of them cleans up. Each of gong's disks then
replaces itself with a plain copy of its files, as it does at the end of any run.
"""

import shutil
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from gong.harness.diagnosis.story import origin_of
from gong.harness.errors import InputError, WorkLost
from gong.harness.formatting.text import visible
from gong.harness.loading.jobs import prepare_replay
from gong.harness.run.launch import perform
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.shrink.attempts import read_history
from gong.harness.shrink.replays import require_virtual_time, same_schedule_until
from gong.harness.timeline.faults import faults_of
from gong.harness.virtual.supervisor import START
from gong.history.analysis import NS_PER_S

_KEPT: Final = ("data", "logs", "disks.log")
"""The other files are gong's own, and the stored run has them in full."""


@dataclass(frozen=True, slots=True)
class Stop:
    """A replay that is ready to start."""

    run: PreparedRun
    faults: list[str]
    """The faults that are in place at its end."""


def prepare_stop(run: Path, at_s: float) -> Stop:
    """Prepare a replay that ends `at_s` seconds after the first request. Raises InputError."""
    require_virtual_time(run, "inspect")
    history, virtual = read_history(run), RunDirectory(run).read_result().virtual_time
    origin = origin_of(history) or START
    first_s = (START - origin) / NS_PER_S
    last_s = first_s + (virtual.seconds if virtual else 0) - 0.001
    if not first_s <= at_s <= last_s:
        raise InputError(
            f"--at: {at_s:g} s is outside the run; expected a time from {first_s:.3f} to "
            f"{last_s:.3f} s, counted from the first request as in the report"
        )
    at = origin + round(at_s * NS_PER_S)
    faults = [visible(str(each)) for each in faults_of(history) if each.start <= at < each.end]
    return Stop(replace(prepare_replay(run, {}), stop_at=at), faults)


def replay_until(stop: Stop, target: Path) -> None:
    """Fill the empty directory `target` with the files. Raises WorkLost if the replay diverges."""
    run, scratch = stop.run, target / ".replay"
    assert run.stop_at is not None
    try:
        directory, observed = perform(
            replace(run, options=replace(run.options, out=scratch)), shows_progress=True
        )
        if observed.remarks.signal is not None:
            raise KeyboardInterrupt
        if same_schedule_until(directory.path) < run.stop_at:
            difference = observed.setting.virtual_time and observed.setting.virtual_time.difference
            raise WorkLost(
                "the replay did not repeat the run up to that moment, so its files would mislead: "
                f"{difference or observed.problem}"
            )
        for name in _KEPT:
            if (directory.path / name).exists():
                (directory.path / name).rename(target / name)
    finally:
        if scratch.exists():
            shutil.rmtree(scratch)
