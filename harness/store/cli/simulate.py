"""`gong simulate`: run clusters in simulated scenarios that are generated from seeds."""

import shlex
import time
from concurrent.futures import Executor
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

import click
import msgspec

from gong.harness.cli import ExitCode
from gong.harness.cli.common_options import OneSpelling, file_option, jobs_option, single_option
from gong.harness.cli.files import keep_apart
from gong.harness.cli.numbers import SECONDS, Seeds
from gong.harness.cli.protocols import ProtocolName
from gong.harness.cli.scheduler import scheduler_options
from gong.harness.concurrency.futures import result_of
from gong.harness.errors import as_input_error
from gong.harness.report.assembly import ReportError
from gong.harness.store.cli.campaign_display import (
    FAILURES_MAX,
    failure_lines,
    print_tally,
    showing_progress,
    verdict_line,
)
from gong.harness.store.cli.simulated import read_world, refuse_what_is_not_there, write
from gong.harness.store.cli.simulators import open_simulators
from gong.harness.store.simulation.campaigns.campaign import Campaign, Plan, run_campaigns
from gong.harness.store.simulation.campaigns.finished_seeds import FinishedSeeds, FinishedSeedsError
from gong.harness.store.simulation.campaigns.seeds import run_world
from gong.harness.store.simulation.campaigns.shrink import Shrunk, shrink
from gong.harness.store.simulation.campaigns.tally import Finished, Tally
from gong.harness.store.simulation.protocols import OBJECT
from gong.harness.store.simulation.showing.diagram import write_diagram
from gong.harness.store.simulation.showing.failure_onset import Moment, find_moment
from gong.harness.store.simulation.showing.story import story_of
from gong.harness.store.simulation.showing.words import moment_text, world_text
from gong.harness.store.simulation.simulators import (
    SIMULATORS,
    Simulator,
    UnknownSimulator,
    find_simulator,
)
from gong.harness.store.simulation.worlds.world import Size, World
from gong.node.protocols import find_protocol

_EPILOG: Final = """\b
Examples:
  gong simulate --seeds 1000
  gong simulate --seeds 17:18 --trace run.html
\b
Exit status: 0 no seed failed, 1 a seed failed, 2 undecided (for example, no
fault took effect in any run), 254 invalid arguments.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Options:
    """The validated options."""

    floor: Simulator
    size: Size
    seeds: range
    world_path: Path | None
    world: World | None
    """A scenario from a file, which is run instead of the seeds."""
    keep_going: bool
    resume: Path | None
    jobs: int = 1
    trace: Path | None
    cuts_down: bool
    shrink_s: float
    shrunk: Path | None
    wants_moment: bool
    as_json: bool

    def world_of(self, seed: int) -> World:
        """Return the scenario from `--world`, or else the one generated from `seed`."""
        return self.world or self.floor.draw_world(seed, self.size)


@dataclass(slots=True, kw_only=True)
class _Findings:
    """The results of analysing the first failure."""

    shrunk: Shrunk | None = None
    moment: Moment | None = None


@click.command("simulate", epilog=_EPILOG)
@single_option(
    "--protocol",
    type=ProtocolName(object=OBJECT),
    default=("multipaxos",),
    show_default=True,
    help="The consensus protocol to simulate.",
)
@single_option(
    "--seeds",
    type=Seeds(),
    default=("100",),
    show_default=True,
    metavar="N|A:B",
    help="Run the first N seeds, or seeds A to B - 1. For example, 17:18 runs only seed 17.",
)
@click.option(
    "replicas",
    "--nodes",
    "--replicas",
    cls=OneSpelling,
    type=click.IntRange(1, 15),
    help="The number of replicas.  [default: generated from the seed]",
)
@click.option(
    "--shards",
    type=click.IntRange(1, 9),
    help="The number of shards. More than one requires mdl.  [default: generated from the seed "
    "with mdl, otherwise 1]",
)
@click.option(
    "--coordination",
    type=click.Choice(["durable", "fast"]),
    help="How shards agree on an order. Only for mdl.  [default: generated from the seed]",
)
@click.option(
    "--operations",
    type=click.IntRange(1, 100_000),
    help="The total number of client operations in each run.  [default: generated from the seed]",
)
@single_option(
    "--mutant",
    metavar="NAME",
    help="Inject the named bug. `gong mutants` lists the names.",
)
@click.option(
    "--floor",
    "floor_name",
    type=click.Choice(list(SIMULATORS)),
    default="core",
    show_default=True,
    help="The simulation level. core runs only the protocol cores; runtime runs whole replicas "
    "and clients on a virtual clock.",
)
@click.option(
    "--keep-going", is_flag=True, help="Run all seeds instead of stopping at the first failure."
)
@file_option(
    "--resume",
    help="Record finished seeds in FILE, and skip the seeds that it already contains.",
)
@jobs_option
@file_option(
    "--trace",
    help="Write a diagram of the first failure after shrinking, or of the only seed. The diagram "
    "is a web page if FILE ends in .html, and text otherwise.",
)
@click.option("--no-shrink", is_flag=True, help="Do not shrink a failing scenario.")
@click.option(
    "--shrink-limit",
    "shrink_s",
    type=SECONDS,
    default=60.0,
    show_default=True,
    metavar="S",
    help="The time limit for shrinking, in seconds. --moment gets the same time again.",
)
@file_option(
    "--shrunk",
    help="Write the shrunk scenario to FILE, for use with --world.",
)
@click.option(
    "--moment",
    "wants_moment",
    is_flag=True,
    help="Find the point in the run at which the failure became likely.",
)
@click.option(
    "--world",
    "world_path",
    metavar="FILE",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Run the scenario that --shrunk wrote to FILE, with its own seed and sizes.",
)
@scheduler_options
@click.option(
    "--verbose",
    "is_verbose",
    is_flag=True,
    help="Also list the faults that took effect, and the marks in the code that no seed reached.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(
    *,
    protocol: str,
    seeds: range,
    replicas: int | None,
    shards: int | None,
    coordination: str | None,
    operations: int | None,
    mutant: str | None,
    floor_name: str,
    jobs: int | None,
    scheduler: str | None,
    send: tuple[Path, ...],
    no_shrink: bool,
    world_path: Path | None,
    is_verbose: bool,
    **options: Any,  # noqa: ANN401
) -> ExitCode:
    """Test a protocol by deterministic simulation.

    Each seed generates a scenario: the size of the cluster, the behaviour of the network and the
    disks, the crashes of replicas and clients, and the requests. The same seed always produces the
    same run. gong checks the protocol's invariants after every step, checks the clients' history,
    and requires the healed cluster to complete all pending operations.
    """
    refuse_what_is_not_there(protocol, shards, coordination, mutant=mutant, floor=floor_name)
    outputs = {"--trace": options["trace"], "--shrunk": options["shrunk"]}
    keep_apart([world_path, options["resume"]], outputs)
    with as_input_error(UnknownSimulator, where="--floor"):
        floor = find_simulator(floor_name)
    world = None if world_path is None else read_world(world_path, floor_name)
    asked = _Options(
        floor=floor,
        size=Size(
            protocol=protocol,
            replicas=replicas,
            shards=shards if find_protocol(protocol).orders_sessions else None,
            coordination=coordination,
            operations=operations,
            mutant=mutant or "",
        ),
        seeds=seeds if world is None else range(world.seed, world.seed + 1),
        world_path=world_path,
        world=world,
        cuts_down=not no_shrink,
        **options,
    )
    begun = time.perf_counter()
    pool = open_simulators(scheduler, send, protocols=[protocol], jobs=jobs, floor=floor.name)
    with pool as (executor, at_a_time):
        asked = replace(asked, jobs=at_a_time)
        tally = _run_seeds(asked, executor) if world is None else _run_world(asked, world)
        seconds = time.perf_counter() - begun
        findings = _analyse_failure(asked, tally, executor)
    _write_trace(asked, tally, findings)
    if asked.as_json:
        click.echo(msgspec.json.encode(_as_json(asked, tally, seconds, findings)))
    else:
        is_whole = asked.keep_going or not tally.failures
        if is_whole or is_verbose:
            print_tally(tally, seconds, is_whole=is_whole, is_verbose=is_verbose)
        click.echo("\n".join(_in_words(asked, tally, findings)))
    return _exit_code(tally)


def _run_seeds(asked: _Options, executor: Executor) -> Tally:
    plan = Plan(
        floor=asked.floor.name,
        size=asked.size,
        first=asked.seeds.start,
        end=asked.seeds.stop,
        keep_going=asked.keep_going,
    )
    with ExitStack() as stack:
        file = None
        if asked.resume is not None:
            with as_input_error(FinishedSeedsError, where="--resume"):
                file = stack.enter_context(FinishedSeeds(asked.resume, plan.floor, plan.size))
        campaign = Campaign(plan, file=file)
        tally = campaign.tally

        def count() -> tuple[int, str]:
            failed = f", {len(tally.failures)} failed" if tally.failures else ""
            return campaign.finished, f"seeds{failed}"

        show = stack.enter_context(showing_progress(len(asked.seeds), count))
        run_campaigns([campaign], executor, jobs=asked.jobs, on_progress=show)
    return tally


def _run_world(asked: _Options, world: World) -> Tally:
    begun = time.perf_counter()
    tally, outcome = Tally(), run_world(asked.floor.name, world)
    tally.add(Finished.of(world.seed, outcome, time.perf_counter() - begun))
    return tally


def _analyse_failure(asked: _Options, tally: Tally, executor: Executor) -> _Findings:
    """Shrink the first failure and find when it became likely, if the options ask for that."""
    findings = _Findings()
    if not tally.failures or not (asked.cuts_down or asked.wants_moment):
        return findings
    first = tally.failures[0]
    world = asked.world_of(first.seed)
    click.echo(f"seed {first.seed} failed; analysing the failure …", err=True)
    outcome = result_of(executor.submit(run_world, asked.floor.name, world))
    if outcome.failure != first.failure or outcome.trace_hash != first.trace_hash:
        raise AssertionError(
            f"seed {first.seed} had a different outcome when it was run again: {outcome.failure}"
        )
    if asked.cuts_down:
        findings.shrunk = shrink(
            outcome, asked.floor.name, executor, jobs=asked.jobs, time_limit_s=asked.shrink_s
        )
        outcome = findings.shrunk.outcome
        if asked.shrunk is not None:
            write(asked.shrunk, outcome.world.to_json() + b"\n")
    if asked.wants_moment:
        assert outcome.failure is not None
        findings.moment = find_moment(
            outcome.world, outcome.failure, asked.floor.name, executor, jobs=asked.jobs,
            time_limit_s=asked.shrink_s,
        )  # fmt: skip
    return findings


def _write_trace(asked: _Options, tally: Tally, findings: _Findings) -> None:
    if asked.trace is None:
        return
    if not tally.failures and len(asked.seeds) > 1:
        click.echo("no seed failed: there is no diagram to write", err=True)
        return
    seed = tally.failures[0].seed if tally.failures else asked.seeds.start
    world, note = asked.world_of(seed), ""
    if findings.shrunk is not None:
        whole, world = world, findings.shrunk.world
        note = (
            f"Shrunk from {len(whole.faults)} faults, {whole.operations} operations and "
            f"{whole.replicas} replicas in {findings.shrunk.runs} runs; the command repeats the "
            "original run."
        )
    story = story_of(
        world, asked.floor.name, _repeat(asked, seed), note=note, moment=findings.moment
    )
    with as_input_error(ReportError):
        write_diagram(asked.trace, story)


def _repeat(asked: _Options, seed: int) -> str:
    """Return the command that reproduces the run of `seed`."""
    words = ["gong", "simulate"]
    if asked.world_path is not None:
        words += ["--world", str(asked.world_path)]
    else:
        words += ["--seeds", f"{seed}:{seed + 1}"]
    for name in ("protocol", "replicas", "shards", "coordination", "operations", "mutant"):
        if (value := getattr(asked.size, name)) != getattr(Size(), name):
            words += [f"--{name}", str(value)]
    words += ["--floor", asked.floor.name] if asked.floor.name != "core" else []
    return shlex.join(words)


def _as_json(asked: _Options, tally: Tally, seconds: float, findings: _Findings) -> dict[str, Any]:
    failures: list[dict[str, Any]] = [
        {
            "seed": each.seed,
            "kind": each.failure.kind.value,
            "rule": each.failure.rule,
            "what": each.failure.what,
            "at": each.failure.at,
            "repeat": _repeat(asked, each.seed),
        }
        for each in tally.failures
        if each.failure is not None
    ]
    if findings.shrunk is not None:
        failures[0]["shrunk"] = findings.shrunk.world
    if findings.moment is not None:
        failures[0]["moment"] = findings.moment
    return {
        "seeds": tally.seeds,
        "failures": failures,
        "seconds": round(seconds, 3),
        "virtual_seconds": tally.virtual / 1e9,
        "messages": tally.messages,
        "crashes": tally.crashes,
        "trace_hash": tally.trace_hash,
        "floor": asked.floor.name,
        "first_seed": asked.seeds.start,
        "operations": tally.operations,
        "completed": tally.completed,
        "undecided": [{"seed": e.seed, "reason": e.undecided} for e in tally.undecided],
        "quiet": tally.quiet,
        "unavailable": tally.unavailable,
        "bites": {
            kind: {"seeds": tally.effect_seeds[kind], "times": times}
            for kind, times in sorted(tally.effect_times.items())
        },
        "marks_never_passed": tally.marks_never_passed,
        "reason": None if tally.failures else tally.too_quiet or None,
    }


def _in_words(asked: _Options, tally: Tally, findings: _Findings) -> list[str]:
    """Describe each failure with the command that reproduces it, and the first one as shrunk."""
    lines = []
    for each in tally.failures[:FAILURES_MAX]:
        assert each.failure is not None
        lines += ["", *failure_lines(each.seed, each.failure, _repeat(asked, each.seed))]
        if each is tally.failures[0]:
            lines += _findings_text(findings)
    if len(tally.failures) > FAILURES_MAX:
        seeds = ", ".join(str(each.seed) for each in tally.failures[FAILURES_MAX:])
        lines += ["", f"and seeds {seeds}"]
    lines += [f"seed {each.seed} is undecided: {each.undecided}" for each in tally.undecided[:5]]
    if asked.trace is not None and asked.trace.exists():
        lines.append(f"diagram: {asked.trace}")
    return [*lines, "", verdict_line(tally)]


def _findings_text(findings: _Findings) -> list[str]:
    lines = []
    if findings.shrunk is not None:
        runs, is_complete = findings.shrunk.runs, findings.shrunk.is_complete
        rest = "nothing more can be removed" if is_complete else "the time limit was reached"
        lines.append(f"  scenario after shrinking for {runs:,} runs ({rest}):")
        lines += [f"    {line}" for line in world_text(findings.shrunk.world)]
    if findings.moment is not None:
        lines.append(f"  {moment_text(findings.moment)}")
    return lines


def _exit_code(tally: Tally) -> ExitCode:
    if tally.failures:
        return ExitCode.NOT_VALID
    return ExitCode.UNDECIDED if tally.undecided or tally.too_quiet else ExitCode.VALID
