"""`gong search` and `gong replay`, which are forms of `gong run`."""

from collections.abc import Collection
from copy import copy
from pathlib import Path
from typing import Any, Final

import click

from gong.harness.cli.common_options import OneSpelling
from gong.harness.cli.numbers import SECONDS
lazy from gong.harness.cli import ExitCode, run

_SEARCH_EPILOG: Final = """\b
Examples:
  gong search my_test.py --time 5m
  gong search my_test.py --rounds 1 --failures tests/failures
  gong search --system my_adapter.py:System --time 1h --keep-going
"""
_SEARCH_FAULTS_HELP: Final = (
    "The faults that the runs share: names from `gong list faults`, or your own as FILE.py:NAME. "
    "`all,NAME` adds one to the usual faults, and `all,-NAME` leaves one out.  [default: those of "
    "the test, or else chosen for each run]"
)
_REPLAY_EPILOG: Final = """\b
Examples:
  gong replay runs/latest
  gong replay runs/latest --search 2m
  gong replay runs/latest --failures tests/failures
"""


def _options_of_run(*, without: Collection[str], shown: Collection[str]) -> list[click.Parameter]:
    """Return the options of `gong run`. The help lists only those that are `shown`."""
    options: list[click.Parameter] = []
    for option in map(copy, run.command.params):
        if isinstance(option, click.Option) and option.name not in (*without, "help_all"):
            option.hidden = option.name not in shown
            options.append(option)
    return options


def _options_of_search() -> list[click.Parameter]:
    """Return the options of `gong run`. Unlike a single run, a search has faults by default."""
    options = _options_of_run(
        without=("search",),
        shown=(
            *("system", "faults", "virtual_time", "rounds", "cpu", "failures", "record"),
            *("keep_going", "jobs", "scheduler", "send"),
        ),
    )
    for option in options:
        if isinstance(option, click.Option) and option.name == "faults":
            option.help = _SEARCH_FAULTS_HELP
    return options


@click.command("search", epilog=_SEARCH_EPILOG, params=_options_of_search())
@click.argument("file", required=False, metavar="[FILE.py[:NAME] | FILE.yaml]")
@click.option(
    "--time",
    "--search",
    "search",
    cls=OneSpelling,
    type=SECONDS,
    default=120,
    show_default=True,
    metavar="S",
    help="How long to search, in real time. With --cpu or --rounds, the default does not apply.",
)
def search(**parameters: Any) -> ExitCode:  # noqa: ANN401 - those of `gong run`
    """Try different faults on all cores, until a run fails or the time is over.

    It also takes the options in `gong run --help-all`, and each run chooses those that you do not
    give. The runs are in virtual time if possible, and only those that the result names are kept.
    """
    return run.perform(**parameters)


search.params.sort(key=lambda each: each.name != "search")  # the help begins with --time


@click.command(
    "replay",
    epilog=_REPLAY_EPILOG,
    params=_options_of_run(
        without=("replay", "search"), shown=("cpu", "failures", "own_environment")
    ),
)
@click.argument(
    "replay", metavar="RUN", type=click.Path(exists=True, file_okay=False, path_type=Path)
)
@click.option(
    "--search",
    type=SECONDS,
    metavar="S",
    help="Check a fix: try the faults of the run under many schedules, for this much real time.",
)
def replay(**parameters: Any) -> ExitCode:  # noqa: ANN401 - those of `gong run`
    """Repeat a stored run, or check a fix of its failure.

    It also takes the options in `gong run --help-all`, which replace the stored ones.
    """
    return run.perform(file=None, **parameters)
