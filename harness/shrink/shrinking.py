"""Shrink a stored run from start to finish, as `gong shrink` does."""

import shlex
import tempfile
from collections import Counter
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec
import trio

from gong.checker.budget import sharing_memory
from gong.harness.concurrency.futures import processors
from gong.harness.concurrency.interrupts import until_signal
from gong.harness.diagnosis.next_step import to_check, to_shrink_again
from gong.harness.errors import InputError
from gong.harness.faults.when import is_standing
from gong.harness.formatting.text import visible
from gong.harness.loading.jobs import prepare_replay
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.stored.replay import replay_notices
from gong.harness.shrink.attempts import perform, read_failure
from gong.harness.shrink.candidates import Candidate, size_of
from gong.harness.shrink.exact import ExactShrinking
from gong.harness.shrink.needs import mark_as_smallest
from gong.harness.shrink.replays import require_virtual_time
from gong.harness.shrink.search import Attempt, Search
from gong.harness.workers.budget import Budget

_MEASUREMENTS = 5
"""How often the result is run again by default in real time."""


def shrink(
    run: Path,
    *,
    budget: Budget,
    attempts: int,
    measure: int | None,
    out: Path,
    show_progress: Callable[[str], None],
    jobs: int | None = None,
    uses_budget: bool = False,
) -> dict[str, Any]:
    """Return the object that `gong shrink --json` prints. `show_progress` receives the lines of progress.

    With `uses_budget`, candidates in virtual time get more than their `attempts` while the run is large.
    """
    run = run.resolve()  # another run may move the link `latest`
    failure = read_failure(run)
    for notice in replay_notices(run, {}):
        show_progress(notice)
    prepared = prepare_replay(run, {})
    if prepared.options.virtual_time:
        require_virtual_time(run, "shrink")
    elif jobs is not None:
        raise InputError("--jobs: runs in real time disturb each other, so they take turns")
    directory = _create_directory(out, run)
    if prepared.options.virtual_time:
        show_progress(f"reproducing {visible(str(failure.fingerprint))}, for up to {budget}")
        shrinking = ExactShrinking(
            run=run,
            failure=failure,
            standing={name for name, kind in prepared.kinds.items() if is_standing(kind)},
            topology=prepared.system.topology,
            directory=directory,
            jobs=jobs or processors(),
            budget=budget,
            show_progress=show_progress,
        )
        with sharing_memory(shrinking.jobs):
            found = shrinking.shrink(schedules=attempts, replays=measure, uses_budget=uses_budget)
    else:
        found = _shrink_in_real_time(
            prepared,
            failure,
            directory,
            show_progress,
            budget=budget,
            attempts=attempts,
            measure=measure or _MEASUREMENTS,
        )
    if found["stopped_by"] == "budget" and not found["reproduced"]:
        limit = ("--cpu", budget.cpu_s) if budget.is_bound_by_cpu else ("--budget", budget.seconds)
        found["next"] = to_shrink_again(run, *limit)
    elif not (found["reproduced"] or found["stopped_by"]):
        # In virtual time, more attempts would only repeat the first. A search may find the failure again.
        is_exact = prepared.options.virtual_time
        found["next"] = to_check(run) if is_exact else to_shrink_again(run, "--attempts", attempts)
    result = {"run": str(run), "directory": str(directory), **found}
    (directory / "shrink.json").write_bytes(msgspec.json.encode(result) + b"\n")
    return result


def _shrink_in_real_time(
    prepared: PreparedRun,
    failure: Attempt,
    directory: Path,
    show_progress: Callable[[str], None],
    *,
    budget: Budget,
    attempts: int,
    measure: int,
) -> dict[str, Any]:
    options, original = prepared.options, prepared.original
    assert original is not None
    given = Candidate(
        faults=prepared.plan, clients=options.clients, time_limit_s=options.time_limit_s
    )

    async def perform_and_show(candidate: Candidate) -> Attempt:
        attempt = await perform(candidate, original=original, out=directory)
        budget.meter.add_run(attempt.cpu_s)
        size = size_of(msgspec.to_builtins(candidate))
        show_progress(f"attempt {len(search.attempts) + 1}: {size}: {attempt.summary}")
        return attempt

    search = Search(
        perform=perform_and_show,
        best=given,
        failure=failure,
        attempts_max=attempts,
        measurements=measure,
    )
    show_progress(f"reproducing {failure.anomaly}: {size_of(msgspec.to_builtins(given))}")
    trio.run(_until_interrupted, search, budget)
    found = result_of(search, given)
    if search.is_reproduced and (path := search.failure.run):
        # Real runs may miss a failure by chance, but each candidate has had its attempts.
        is_minimal = search.stopped_by is None
        marked = mark_as_smallest(Path(path), failure.fingerprint, is_minimal=is_minimal)
        found |= {"shrunk": path, "fingerprint": str(marked), "next": to_check(path)}
    return found


def _create_directory(out: Path, run: Path) -> Path:
    if out.resolve().is_relative_to(run):
        raise InputError(f"--out: {out} is inside the run; expected a directory outside {run}")
    try:
        out.mkdir(parents=True, exist_ok=True)
        prefix = f"shrink-{datetime.now(UTC):%Y%m%dT%H%M%SZ}-"
        directory = out / Path(tempfile.mkdtemp(prefix=prefix, dir=out)).name
        directory.chmod(out.stat().st_mode)  # servers may run under another account
    except OSError as error:
        raise InputError(f"--out: {error.filename}: {error.strerror}") from error
    return directory


async def _until_interrupted(search: Search, budget: Budget) -> None:
    async with until_signal():
        await search.run(budget)


def result_of(search: Search, given: Candidate) -> dict[str, Any]:
    """Return the fields of `gong shrink --json` that describe the search."""
    measured, is_reproduced = len(search.measured), search.is_reproduced
    replay = ["gong", "replay", str(search.failure.run)]
    others: list[Attempt] = []
    for each in search.attempts:
        if each.is_another_failure([search.original, *others]):
            others.append(each)
    return {
        "reproduced": is_reproduced,
        "anomaly": search.failure.anomaly,
        "original": msgspec.to_builtins(given),
        "smallest": msgspec.to_builtins(search.best) if is_reproduced else None,
        "failures": search.measured_failures,
        "measured": measured,
        "rate": search.measured_failures / measured if measured else None,
        "attempts": len(search.attempts),
        "outcomes": dict(Counter(each.summary for each in search.attempts)),
        "stopped_by": search.stopped_by,
        "replay": shlex.join(replay) if is_reproduced else None,
        "shrunk": None,
        "fingerprint": None,
        "other_failures": [each.as_json() for each in others],
        "next": None,
    }
