"""`gong explain`: branch from a failing run to find when its failure became inevitable."""

import shutil
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from textwrap import fill
from typing import Any, Final

import click
import msgspec

from gong.harness.cli.common_options import jobs_option
from gong.harness.cli.numbers import SECONDS
lazy from gong.harness.cli import ExitCode
lazy from gong.harness.concurrency.futures import processors
lazy from gong.harness.diagnosis.story import Story
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.formatting.text import visible
lazy from gong.harness.report.explained import Branching
lazy from gong.harness.shrink.branching import explain

_EPILOG = """\b
Example:
  gong explain runs/latest --branches 20
\b
Exit status: 1 the branches were measured, 2 none was completed or they did not
repeat the run, 254 invalid arguments or a run that did not fail.
"""
_BAR: Final = 20


@click.command("explain", epilog=_EPILOG)
@click.argument("run", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option(
    "--branches",
    type=click.IntRange(2, 1000),
    default=10,
    show_default=True,
    help="The number of branches from a moment that must all fail.",
)
@click.option(
    "--resolution",
    "resolution_s",
    type=SECONDS,
    metavar="S",
    help="How precisely to find the moment, in virtual seconds.  [default: 1% of the run]",
)
@click.option(
    "--budget",
    "budget_s",
    type=SECONDS,
    default=600.0,
    show_default=True,
    metavar="S",
    help="The time for all branches together, in real seconds.",
)
@jobs_option
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(*, run: Path, jobs: int | None, as_json: bool, **limits: Any) -> ExitCode:  # noqa: ANN401
    """Find the moment at which the failure of a run in virtual time became inevitable.

    gong replays the run up to several moments, continues from each with other seeds, and adds the
    result to the report of RUN. Ctrl-C prints the result so far.
    """
    report = run.resolve() / "report.html"
    show_progress = partial(echo, err=True)
    found, stories = explain(run, jobs=jobs or processors(), show_progress=show_progress, **limits)
    is_measured = any(each.branches for each in found.moments)
    if as_json:
        windows = {f"{word}_between_s": [a.at_s, b.at_s] for word, a, b in found.windows()}
        absent = {"likely_between_s": None, "inevitable_between_s": None}
        echo(msgspec.json.encode(msgspec.to_builtins(found) | absent | windows))
    else:
        echo("\n".join(summary(found, stories)))
        if is_measured:
            echo(f"\n  report       {report}")
    is_decided = is_measured and found.stopped_by != "divergence"
    return ExitCode.NOT_VALID if is_decided else ExitCode.UNDECIDED


def summary(found: Branching, stories: Sequence[tuple[str, Story]]) -> Iterator[str]:
    """Format the result for a terminal."""
    width = min(shutil.get_terminal_size().columns, 120)
    yield from (fill(sentence, width) for sentence in found.sentences())
    yield f"\n  {'moment':>10}  branches with the failure ({visible(found.anomaly)})"
    for moment in found.moments:
        bar = ("█" * round(_BAR * moment.share)).ljust(_BAR, "·")
        other = f", {moment.failed_otherwise} failed otherwise" if moment.failed_otherwise else ""
        diverged = f"; {moment.diverged} more diverged" if moment.diverged else ""
        count = f"{moment.failed} of {moment.branches}"
        yield f"  {moment.at_s:8.3f} s  {bar}  {count}{other}{diverged}"
    for title, story in stories:
        yield f"\n  {title}:"
        sources = max((len(row.source) for row in story), default=0)
        for row in story:
            line = f"  {row.at:>10}  {row.source:<{sources}}  {row.text}"
            yield line if len(line) <= width else f"{line[: width - 1]}…"
        if not story:
            yield "  There was no fault, request, new message or new log line."
