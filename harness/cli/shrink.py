"""`gong shrink`: replay a failing run with fewer faults, clients and seconds."""

from collections.abc import Iterator, Mapping
from functools import partial
from math import inf
from pathlib import Path
from typing import Any

import click
import msgspec

from gong.harness.cli.common_options import jobs_option, out_option
from gong.harness.cli.numbers import SECONDS
from gong.harness.workers.local import reusing_workers
lazy from gong.harness.cli import ExitCode
lazy from gong.harness.concurrency.futures import processors
lazy from gong.harness.diagnosis.next_step import to_check
lazy from gong.harness.diagnosis.recurrence import Recurrence
lazy from gong.harness.faults.plan import Moment
lazy from gong.harness.formatting.plurals import count_of
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.formatting.text import visible
lazy from gong.harness.run.stored.directory import RunDirectory
lazy from gong.harness.search.keeping import keep_failure
lazy from gong.harness.search.recurring import measure_recurrence, store_recurrence
lazy from gong.harness.search.stored import read_failures
lazy from gong.harness.shrink.candidates import size_of
lazy from gong.harness.shrink.shrinking import shrink
lazy from gong.harness.workers.budget import Budget

_EPILOG = """\b
Example:
  gong shrink runs/latest --cpu 2m
\b
Exit status: 1 the failure was reproduced, 2 it was not, 254 invalid arguments
or a run that did not fail.
"""
_BUDGET_S, _ATTEMPTS = 600.0, 3
_UNMEASURED = "at a rate that was not measured"
_ENDINGS = {
    None: "no smaller candidate failed in the same way",
    "budget": "the budget ran out; to go on, shrink the result again",
    "interrupt": "it was interrupted, so a smaller run may fail too",
    "stagnation": "the last ones removed little; raise --attempts to go on",
}


@click.command("shrink", epilog=_EPILOG)
@click.argument("run", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option(
    "--budget",
    "budget_s",
    type=SECONDS,
    metavar="S",
    help="The real time for all attempts together.  [default: 600, or no limit with --cpu]",
)
@click.option(
    "--cpu",
    "cpu_s",
    type=SECONDS,
    metavar="SECONDS",
    help="The CPU time for all attempts together.",
)
@click.option(
    "--attempts",
    type=click.IntRange(1, 1000),
    help="The number of attempts after which a candidate that has not failed is rejected. In "
    "virtual time, each has another schedule.  [default: 3, and in virtual time more while "
    "--budget or --cpu lasts and the run is large]",
)
@click.option(
    "--measure",
    type=click.IntRange(1, 1000),
    help="The number of fresh attempts that measure how often the smallest run fails.  "
    "[default: 5, or in virtual time 2 if the budget allows]",
)
@click.option(
    "--failures",
    type=click.Path(file_okay=False, path_type=Path),
    metavar="DIR",
    help="Store the shrunk failure in this directory, as a regression test for `gong search`.",
)
@jobs_option
@out_option(help="The directory in which the directory of the attempts is created.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
@reusing_workers()
def command(
    *,
    run: Path,
    budget_s: float | None,
    cpu_s: float | None,
    attempts: int | None,
    measure: int | None,
    failures: Path | None,
    jobs: int | None,
    out: Path,
    as_json: bool,
) -> ExitCode:
    """Replay a failing run with fewer faults, clients and seconds.

    gong reports the smallest schedule that still fails in the same way, how often it does, and the
    command that replays it. RUN is never changed. Ctrl-C prints the best result so far.

    For a run in virtual time, gong also removes single operations.
    """
    if failures:
        read_failures(failures)  # a bad directory must not waste the whole budget
    budget = Budget(budget_s or (inf if cpu_s else _BUDGET_S), cpu_s or inf)
    is_virtual = RunDirectory(run).virtual_inputs.exists()
    result = shrink(
        run,
        budget=budget,
        uses_budget=bool(budget_s or cpu_s) and attempts is None,
        attempts=attempts or _ATTEMPTS,
        measure=measure,
        out=out,
        jobs=jobs,
        show_progress=partial(echo, err=True),
    )
    path, recurrence = result["shrunk"], Recurrence()
    if path and not is_virtual:
        failed = result["failures"]
        recurrence = Recurrence(failed=failed, passed=result["measured"] - failed)
    elif path and result["stopped_by"] != "interrupt" and budget.used < 1:
        recurrence = measure_recurrence(
            Path(path),
            budget=budget,
            jobs=jobs or processors(),
            show_progress=partial(echo, err=True),
        )
    # Even a run that does not count shows the cost of the full load, which the shrunk run lacks.
    if recurrence.runs or recurrence.run_cpu_s:
        store_recurrence(Path(path), recurrence)
        result["next"] = to_check(path, recurrence)
    result["recurrence"] = msgspec.to_builtins(recurrence) if recurrence.runs else None
    result["stored"] = str(keep_failure(Path(path), failures)) if failures and path else None
    echo(msgspec.json.encode(result) if as_json else summary(result))
    return ExitCode.NOT_VALID if result["reproduced"] else ExitCode.UNDECIDED


def summary(result: Mapping[str, Any]) -> str:
    """Format the result for a terminal."""
    anomaly, attempts = visible(result["anomaly"]), count_of(result["attempts"], "attempt")
    if not result["reproduced"]:
        advice = {
            None: _divergence(result) or "Raise --attempts if the failure is rare.",
            "budget": "The budget ran out. Raise it.",
            "interrupt": "The search was interrupted.",
        }
        heading = f"{anomaly} did not occur again in {attempts}"
        return "\n".join(
            [
                f"NOT REPRODUCED: {heading if result['attempts'] else 'no attempt was completed'}",
                *(f"  {count:>4}  {outcome}" for outcome, count in result["outcomes"].items()),
                f"  {advice[result['stopped_by']]}",
                *_other_failures(result),
                *_row("next", result.get("next")),
            ]
        )
    rate = f"in {result['failures']} of {count_of(result['measured'], 'fresh attempt')}"
    fingerprint, lowered = result.get("fingerprint"), result.get("lowered_rate")
    faults = map(_fault, result["smallest"]["faults"])
    if is_exact := "identical" in result:
        replays = count_of(result["measured"], "replay")
        rate = f"in {result['failures']} of {replays}; {result['identical']} identical"
        faults = map(_injected, result["injected"])
    return "\n".join(
        [
            f"REPRODUCED: {anomaly} with {size_of(result['smallest'])}",
            *(f"  {line}" for line in result.get("story", ())),
            *_row("failure", None if fingerprint == result["anomaly"] else fingerprint),
            f"  original     {size_of(result['original'])}",
            *([f"  removed      {_removed(result)}"] if is_exact else []),
            *_row("load", lowered and f"lowered to {lowered:g} requests per second"),
            *_row("fails", rate if result["measured"] else None if is_exact else _UNMEASURED),
            *_row("recurs", _recurrence(result) if is_exact else None),
            f"  search       {attempts}; {_ENDINGS[result['stopped_by']]}",
            *(_whole_run(result) if is_exact else []),
            *(f"  fault        {fault}" for fault in faults),
            *(f"    with       {visible(part)}" for part in result.get("parts", ())),
            *_row("note", _divergence(result)),
            *_other_failures(result),
            *([f"  report       {result['report']}"] if is_exact else []),
            f"  replay       {result['replay']}",
            *_row("stored", result.get("stored")),
            *_row("next", result.get("next")),
        ]
    )


def _row(label: str, text: str | None) -> list[str]:
    return [f"  {label:<12} {visible(text)}"] if text else []


def _recurrence(result: Mapping[str, Any]) -> str | None:
    if not result.get("recurrence"):
        return f"{_UNMEASURED}, so the check of a fix needs {Recurrence().runs_needed} runs"
    found = Recurrence(**result["recurrence"])
    return (
        f"under {found.failed} of {count_of(found.runs, 'new schedule')}, so the check "
        f"of a fix needs {found.runs_needed:,} runs"
    )


def _other_failures(result: Mapping[str, Any]) -> Iterator[str]:
    for each in result.get("other_failures", ()):
        yield from _row("also found", each["fingerprint"])
        yield from _row("", each["run"])


def _divergence(result: Mapping[str, Any]) -> str:
    difference = result.get("difference")
    return f"A replay diverged: {visible(difference)}" if difference else ""


def _whole_run(result: Mapping[str, Any]) -> list[str]:
    """Explain the figures of the report, if they differ from those that shrinking minimizes."""
    smallest = result["smallest"]
    faults, operations = len(result["injected"]), result["recorded_operations"]
    if (faults, operations) == (len(smallest["faults"]), smallest["operations"]):
        return []
    counts = f"{count_of(faults, 'fault')}, {count_of(operations, 'operation')}"
    return [
        f"  whole run    {counts}, as in the report. That includes the final checks and each",
        "               step of a fault; the figures above count the planned faults and the load.",
    ]


def _removed(result: Mapping[str, Any]) -> str:
    before, after = result["original"], result["smallest"]
    steps = [sum(len(f.get("steps", ())) for f in run["faults"]) for run in (before, after)]
    counts = {
        "fault": len(before["faults"]) - len(after["faults"]),
        "step": steps[0] - steps[1],
        "operation": before["operations"] - after["operations"],
        "client": before["clients"] - after["clients"],
    }
    parts = [count_of(count, noun) for noun, count in counts.items() if count > 0]
    if (seconds := round(before["time_limit_s"] - after["time_limit_s"], 1)) > 0:
        parts.append(f"the last {seconds:g} s")
    return ", ".join(parts) or "nothing"


def _injected(fault: Mapping[str, Any]) -> str:
    """Describe a fault with the times that the report shows."""
    where = f" on {', '.join(fault['nodes'])}" if fault["nodes"] else ""
    length = "" if fault["seconds"] is None else f", for {fault['seconds']:.3f} s"
    moment = f": {fault['moment']}" if fault.get("moment") else ""
    name = fault.get("action") or fault["fault"]
    return visible(f"{name}{where} at {fault['start_s']:z.3f} s{length}{moment}")


def _fault(fault: Mapping[str, Any]) -> str:
    target = fault["target"]
    names = {
        None: "",
        "leader": " on the leader",
        "leader-or-any": " on the leader or any node",
        "follower": " on a follower",
        "others": " on the other nodes",
    }
    where = names.get(target, f" on node {target}")
    if steps := fault.get("steps"):
        described = "; then ".join(map(_step, steps))
        return f"{fault['kind']}{where} from {fault['start_s']:g} s: {described}"
    return f"{fault['kind']}{where} at {fault['start_s']:g} s, for {fault['length_s']:g} s"


def _step(step: Mapping[str, Any]) -> str:
    action, at = step.get("options", {}).get("how", step["kind"]), step.get("at")
    return visible(f"{action} at {msgspec.convert(at, Moment).place}" if at else action)
