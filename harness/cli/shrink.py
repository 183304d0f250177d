"""`gong shrink`: replay a failing run with fewer faults, clients and seconds."""

import shlex
import signal
import tempfile
from collections import Counter
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import click
import msgspec
import trio

from gong.harness.cli import ExitCode, InputError
from gong.harness.cli.numbers import POSITIVE
from gong.harness.plurals import count_of
from gong.harness.report.text import visible
from gong.harness.run.preparation import prepare_replay
from gong.harness.run.replay import replay_notices
from gong.harness.shrink.attempts import perform, read_failure
from gong.harness.shrink.candidates import Candidate
from gong.harness.shrink.search import Attempt, Search

_EPILOG = """\b
Example:
  gong shrink runs/latest --budget 300
\b
Exit status: 1 the failure was reproduced, 2 it was not, 254 invalid arguments
or a run that did not fail.
"""
_ENDINGS = {
    None: "no smaller candidate failed in the same way",
    "budget": "the budget ran out, so a smaller run may fail too",
    "interrupt": "it was interrupted, so a smaller run may fail too",
}


@click.command("shrink", epilog=_EPILOG)
@click.argument("run", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option(
    "--budget",
    "budget_s",
    type=POSITIVE,
    default=600.0,
    show_default=True,
    metavar="S",
    help="The time for all attempts together, in seconds.",
)
@click.option(
    "--attempts",
    type=click.IntRange(1, 1000),
    default=3,
    show_default=True,
    help="The number of attempts after which a candidate that has not failed is rejected.",
)
@click.option(
    "--measure",
    type=click.IntRange(1, 1000),
    default=5,
    show_default=True,
    help="The number of fresh attempts that measure how often the smallest run fails.",
)
@click.option(
    "--out",
    type=click.Path(file_okay=False, path_type=Path),
    default=Path("runs"),
    show_default=True,
    help="The directory in which the directory of the attempts is created.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(
    *, run: Path, budget_s: float, attempts: int, measure: int, out: Path, as_json: bool
) -> ExitCode:
    """Replay a failing run with fewer faults, clients and seconds.

    gong reports the smallest schedule that still fails in the same way, how often it does, and the
    command that replays it. RUN is never changed. Ctrl-C prints the best result so far.
    """
    run = run.resolve()  # another run may move the link `latest`
    failure = read_failure(run)
    for notice in replay_notices(run, {}):
        click.echo(notice, err=True)
    prepared = prepare_replay(run, {})
    options, directory = prepared.options, _create_directory(out, run)
    given = Candidate(
        faults=prepared.plan, clients=options.clients, time_limit_s=options.time_limit_s
    )

    async def perform_and_show(candidate: Candidate) -> Attempt:
        attempt = await perform(candidate, options=options, out=directory)
        size = _size(msgspec.to_builtins(candidate))
        click.echo(f"attempt {len(search.attempts) + 1}: {size}: {_outcome(attempt)}", err=True)
        return attempt

    search = Search(
        perform=perform_and_show,
        best=given,
        failure=failure,
        attempts_max=attempts,
        measurements=measure,
    )
    click.echo(f"reproducing {failure.anomaly}: {_size(msgspec.to_builtins(given))}", err=True)
    trio.run(_until_interrupted, search, budget_s)
    result = {"run": str(run), "directory": str(directory), **result_of(search, given)}
    (directory / "shrink.json").write_bytes(msgspec.json.encode(result) + b"\n")
    click.echo(msgspec.json.encode(result) if as_json else summary(result))
    return ExitCode.NOT_VALID if search.is_reproduced else ExitCode.UNDECIDED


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


async def _until_interrupted(search: Search, budget_s: float) -> None:
    with trio.open_signal_receiver(signal.SIGINT, signal.SIGTERM) as signals:
        async with trio.open_nursery() as nursery:

            async def watch_signals() -> None:
                await anext(signals)
                nursery.cancel_scope.cancel()

            nursery.start_soon(watch_signals)
            await search.run(budget_s)
            nursery.cancel_scope.cancel()
        # Closing the receiver would deliver a repeated Ctrl-C again, and the result would be lost.
        with trio.move_on_after(0.01):
            async for _ in signals:
                pass


def result_of(search: Search, given: Candidate) -> dict[str, Any]:
    """Return the fields of `gong shrink --json` that describe the search."""
    measured, is_reproduced = len(search.measured), search.is_reproduced
    replay = ["gong", "run", "--replay", str(search.failure.run)]
    return {
        "reproduced": is_reproduced,
        "anomaly": search.failure.anomaly,
        "original": msgspec.to_builtins(given),
        "smallest": msgspec.to_builtins(search.best) if is_reproduced else None,
        "failures": search.measured_failures,
        "measured": measured,
        "rate": search.measured_failures / measured if measured else None,
        "attempts": len(search.attempts),
        "outcomes": dict(Counter(map(_outcome, search.attempts))),
        "stopped_by": search.stopped_by,
        "replay": shlex.join(replay) if is_reproduced else None,
    }


def summary(result: Mapping[str, Any]) -> str:
    """Format the result for a terminal."""
    anomaly, attempts = visible(result["anomaly"]), count_of(result["attempts"], "attempt")
    if not result["reproduced"]:
        advice = {
            None: "Raise --attempts if the failure is rare.",
            "budget": "The budget ran out. Raise --budget.",
            "interrupt": "The search was interrupted.",
        }
        return "\n".join(
            [
                f"NOT REPRODUCED: {anomaly} did not occur again in {attempts}",
                *(f"  {count:>4}  {outcome}" for outcome, count in result["outcomes"].items()),
                f"  {advice[result['stopped_by']]}",
            ]
        )
    rate = f"in {result['failures']} of {count_of(result['measured'], 'fresh attempt')}"
    return "\n".join(
        [
            f"REPRODUCED: {anomaly} with {_size(result['smallest'])}",
            f"  original     {_size(result['original'])}",
            f"  fails        {rate if result['measured'] else 'at a rate that was not measured'}",
            f"  search       {attempts}; {_ENDINGS[result['stopped_by']]}",
            *(f"  fault        {_fault(fault)}" for fault in result["smallest"]["faults"]),
            f"  replay       {result['replay']}",
        ]
    )


def _outcome(attempt: Attempt) -> str:
    detail = attempt.anomaly or attempt.reason
    return visible(f"{attempt.outcome} ({detail})" if detail else attempt.outcome)


def _size(run: Mapping[str, Any]) -> str:
    faults, clients = count_of(len(run["faults"]), "fault"), count_of(run["clients"], "client")
    return f"{faults}, {clients}, {run['time_limit_s']:g} s"


def _fault(fault: Mapping[str, Any]) -> str:
    target = fault["target"]
    names = {None: "", "leader": " on the leader", "others": " on the other nodes"}
    where = names.get(target, f" on node {target}")
    return f"{fault['kind']}{where} at {fault['start_s']:g} s, for {fault['length_s']:g} s"
