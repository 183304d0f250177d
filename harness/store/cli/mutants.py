"""`gong mutants`: check that the simulator detects each injected bug."""

import time
from concurrent.futures import Executor
from pathlib import Path
from typing import Final

import click
import msgspec
from rich.console import Console
from rich.table import Table

from gong.harness.cli import ExitCode
from gong.harness.cli.common_options import jobs_option
from gong.harness.cli.protocols import ProtocolName
from gong.harness.cli.scheduler import scheduler_options
from gong.harness.concurrency.futures import result_of
from gong.harness.errors import as_input_error
from gong.harness.store.cli.campaign_display import showing_progress
from gong.harness.store.cli.simulators import open_simulators
from gong.harness.store.mutants import Mutant
from gong.harness.store.simulation.campaigns.campaign import Campaign, Plan, run_campaigns
from gong.harness.store.simulation.campaigns.seeds import run_world
from gong.harness.store.simulation.campaigns.trials import is_same_class
from gong.harness.store.simulation.protocols import OBJECT, simulated
from gong.harness.store.simulation.simulators import SIMULATORS, UnknownSimulator, find_simulator
from gong.harness.store.simulation.worlds.world import Size
from gong.node.protocols import PROTOCOLS, find_protocol

_EPILOG: Final = """\b
Example:
  gong mutants --budget 200
\b
Exit status: 0 every mutant was detected, 1 a mutant survived, 254 invalid
arguments.
"""

WIDTH: Final = 150
"""The width of the table when stdout is not a terminal."""


class _Score(msgspec.Struct, frozen=True, kw_only=True):
    """The result for one mutant, as `--json` prints it."""

    name: str
    protocol: str
    found: bool
    seeds: int
    by: str | None
    """The kind of the first failure, if a seed failed."""
    number: str
    removes: str
    rule: str
    fails_without: bool
    """Whether the seed fails in the same way without the mutant, which indicates another bug."""
    seconds: float
    """The time spent by all workers together."""
    repeat: str | None


@click.command("mutants", epilog=_EPILOG)
@click.option(
    "--protocol",
    "protocols",
    multiple=True,
    type=ProtocolName(object=OBJECT),
    help="Test only the mutants of this protocol. The option may be repeated.  [default: all "
    "built-in protocols]",
)
@click.option(
    "--budget",
    type=click.IntRange(1, 10_000_000),
    default=1000,
    show_default=True,
    metavar="SEEDS",
    help="The maximum number of seeds to try for each mutant.",
)
@click.option(
    "--mutant",
    "names",
    multiple=True,
    metavar="NAME",
    help="Test only this mutant. The option may be repeated.",
)
@click.option(
    "--floor",
    type=click.Choice(list(SIMULATORS)),
    default="core",
    show_default=True,
    help="The simulation level; see `gong simulate --help`.",
)
@jobs_option
@scheduler_options
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(
    *,
    protocols: tuple[str, ...],
    budget: int,
    names: tuple[str, ...],
    floor: str,
    jobs: int | None,
    scheduler: str | None,
    send: tuple[Path, ...],
    as_json: bool,
) -> ExitCode:
    """Check that the simulator detects injected bugs (mutants).

    Each mutant removes one rule from the protocol, the storage or a client. gong simulates the
    default scenarios with each mutant until a seed fails. It then runs that seed without the
    mutant, and counts the mutant as detected only if the failure disappears. Client mutants apply
    to the simulated clients, so they require --floor core.
    """
    with as_input_error(UnknownSimulator, where="--floor"):
        find_simulator(floor)
    chosen = _choose(list(dict.fromkeys(protocols or PROTOCOLS)), names, floor)
    begun = time.perf_counter()
    pool = open_simulators(scheduler, send, protocols=protocols, jobs=jobs, floor=floor)
    with pool as (executor, at_a_time):
        scores = _run(chosen, floor, executor, budget=budget, jobs=at_a_time)
    seconds = time.perf_counter() - begun
    survivors = [score.name for score in scores if not score.found]
    if as_json:
        result = {"mutants": scores, "survivors": survivors, "seconds": round(seconds, 3)}
        click.echo(msgspec.json.encode({**result, "floor": floor, "budget": budget}))
    else:
        _print(scores, survivors, seconds)
    return ExitCode.NOT_VALID if survivors else ExitCode.VALID


def _choose(protocols: list[str], names: tuple[str, ...], floor: str) -> list[tuple[str, Mutant]]:
    """Return the protocol and the mutant for each row of the table."""
    all_of_them = [
        (protocol, mutant)
        for protocol in protocols
        for mutant in simulated(find_protocol(protocol)).mutants
    ]
    known = [mutant.name for _, mutant in all_of_them]
    strange = [name for name in names if name not in known]
    if strange:
        of = f" of {protocols[0]}" if len(protocols) == 1 else ""
        expected = f"expected one of {', '.join(known)}" if known else "it has none"
        raise click.UsageError(f"--mutant: no mutant{of} is called {strange[0]!r}; {expected}")
    chosen = [each for each in all_of_them if not names or each[1].name in names]
    chosen = [each for each in chosen if each[1].shows(floor)]
    if not chosen:
        raise click.UsageError(
            f"{', '.join(protocols)}: none of the selected mutants can run with --floor {floor}"
        )
    return chosen


def _run(
    mutants: list[tuple[str, Mutant]], floor: str, executor: Executor, *, budget: int, jobs: int
) -> list[_Score]:
    campaigns = [
        Campaign(Plan(floor=floor, size=Size(protocol=protocol, mutant=each.name), end=budget))
        for protocol, each in mutants
    ]

    def count() -> tuple[int, str]:
        done = [campaign for campaign in campaigns if campaign.is_done]
        found = sum(bool(campaign.tally.failures) for campaign in done)
        seeds = sum(campaign.finished for campaign in campaigns)
        return len(done), f"mutants, {found} found, {seeds:,} seeds"

    with showing_progress(len(mutants), count) as show:
        run_campaigns(campaigns, executor, jobs=jobs, on_progress=show)
    return [
        _score(mutant, campaign, executor)
        for (_, mutant), campaign in zip(mutants, campaigns, strict=True)
    ]


def _score(mutant: Mutant, campaign: Campaign, executor: Executor) -> _Score:
    tally, floor, protocol = campaign.tally, campaign.plan.floor, campaign.plan.size.protocol
    failure, fails_without, repeat = None, False, None
    if tally.failures and (failure := tally.failures[0].failure) is not None:
        seed = tally.failures[0].seed
        world = find_simulator(floor).draw_world(seed, Size(protocol=protocol))
        without = result_of(executor.submit(run_world, floor, world))
        fails_without = is_same_class(without.failure, failure)
        other = f" --protocol {protocol}" if protocol != Size().protocol else ""
        other += f" --floor {floor}" if floor != "core" else ""
        repeat = f"gong simulate --seeds {seed}:{seed + 1}{other} --mutant {mutant.name}"
    return _Score(
        name=mutant.name,
        protocol=protocol,
        found=failure is not None and not fails_without,
        seeds=tally.seeds,
        by=None if failure is None else failure.kind.value,
        number=mutant.number,
        removes=mutant.removes,
        rule="" if failure is None else failure.rule,
        fails_without=fails_without,
        seconds=round(tally.worker_seconds, 3),
        repeat=repeat,
    )


def _print(scores: list[_Score], survivors: list[str], seconds: float) -> None:
    table = Table(box=None, pad_edge=False, header_style="dim")
    table.add_column("")
    table.add_column("mutant", no_wrap=True)
    table.add_column("rule removed")
    table.add_column("found by")
    table.add_column("seeds", justify="right")
    table.add_column("seconds", justify="right")
    for score in scores:
        by = f"{score.by}: {score.rule}" if score.by else "SURVIVED"
        if score.fails_without:
            by += " (also fails without the mutant)"
        table.add_row(
            score.number,
            score.name,
            score.removes,
            by,
            f"{score.seeds:,}",
            f"{score.seconds:.1f}",
        )
    console = Console(highlight=False, markup=False)
    if not console.is_terminal:
        console.width = WIDTH
    console.print(table)
    found = len(scores) - len(survivors)
    console.print(f"\n{found} of {len(scores)} found in {seconds:.1f} s")
    if survivors:
        console.print(f"survivors: {', '.join(survivors)}", style="bold red")
