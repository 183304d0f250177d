"""`gong judge`: apply the checks to a stored run again."""

import shlex
import sys
from contextlib import chdir
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import click
import msgspec

from gong.harness.cli.common_options import is_verbose, verbose_option
from gong.harness.cli.run_options import given_in, run_options
lazy from gong.conclusion import conclude
lazy from gong.findings import Finding, Kind, Level
lazy from gong.harness.cli import ExitCode
lazy from gong.harness.errors import InputError, as_input_error
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.formatting.text import visible
lazy from gong.harness.loading.from_options import load_system
lazy from gong.harness.planning.options import PartialOptions, partial_options, validate
lazy from gong.harness.run.display import summary
lazy from gong.harness.run.observations import Observed
lazy from gong.harness.run.preparation import PreparedRun
lazy from gong.harness.run.result import CODES, VIOLATED, RunResult
lazy from gong.harness.run.stored import observations
lazy from gong.harness.run.stored.directory import RunDirectory
lazy from gong.harness.run.stored.masking import masked_result
lazy from gong.harness.run.stored.replay import code_named_by, project_of
lazy from gong.harness.run.supervised.inputs import import_path_of
lazy from gong.harness.run.user_tests.references import PYTEST
lazy from gong.harness.run.verdicts import judge_again
lazy from gong.history import HistoryError, load

_EPILOG: Final = """\b
Examples:
  gong judge runs/latest
  gong judge runs/latest --max-unavailable 2
  gong judge runs/latest --check-time-limit 30m

\b
Exit status: as for `gong run`.
"""
_MISLED: Final = (
    "the history has masks in place of secrets, and its check disagrees with the one that the run "
    "made with the real values; see result.json"
)


@click.command("judge", epilog=_EPILOG)
@click.argument("run", type=click.Path(exists=True, file_okay=False, path_type=Path))
@run_options("max_unavailable_s", "check_time_limit_s", "test")
@verbose_option
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(*, run: Path, as_json: bool, **_: Any) -> ExitCode:  # noqa: ANN401 - see `given_in`
    """Check a stored run again, without starting a server or changing a file.

    The options replace those of the run. Like `gong replay`, this loads the Python code of the run's
    test, so use it only for runs that you trust.
    """
    given = partial_options(given_in(click.get_current_context()))
    result = judge_stored(run, given)
    if as_json:
        echo(msgspec.json.encode(result.as_json()))
    else:
        lines, report = (
            summary(result, is_verbose=is_verbose()).split("\n"),
            f"{result.run}/report.html",
        )
        if given or not Path(report).exists():  # the run's page shows only its first result
            lines = [line for line in lines if not line.endswith(report)]
        echo("\n".join(lines))
    return CODES[result.outcome]


def judge_stored(run: Path, given: PartialOptions) -> RunResult:
    """Return the result of a stored run, with the options in `given` replaced. Raises InputError."""
    validate(given)
    if run.is_symlink():  # a result names its run, and `latest` soon names another
        run = run.parent / run.readlink()
    project = project_of(run, given)
    directory = RunDirectory(run.absolute() if project else run)
    observed = observations.read(directory)
    with as_input_error(OSError, HistoryError):
        history = load(directory.history)
        observations.require_whole(history, directory)
    with chdir(project or Path.cwd()):
        observed = _relocated(observed, directory)
        prepared = _load_test(directory, given)
        result = judge_again(prepared, directory, observed, history)
        result = masked_result(result, prepared.secrets)  # an invariant may quote the environment
    if history.header.get("masked") and _contradicts(result, directory):
        found = Finding(Level.MEANINGLESS, _MISLED, kind=Kind.NOT_CHECKED)
        undecided = msgspec.structs.replace(
            result,
            counterexample=None,
            cause=None,
            violated=None,
            checks={},
            summary=[],
            details={},
        )
        return undecided.concluding(conclude([found]))
    return result


def _load_test(directory: RunDirectory, given: PartialOptions) -> PreparedRun:
    """Load what defines the test. Unlike a replay, this needs neither its servers nor a plan."""
    changes: dict[str, Any] = {**given}
    stored = directory.read_options()
    if stored.test == PYTEST:
        check = shlex.join(["gong", "check", str(directory.path)])
        raise InputError(
            f"a pytest fixture made {directory.path}, and gong cannot load the checks of a test "
            f"function; `{check}` checks its history, and result.json has its verdict"
        )
    options = replace(stored, **changes)
    for action in code_named_by(options.as_partial()):
        if "Python" in action:  # no program and no container is started
            echo(visible(f"Judging {directory.path} will {action}"), err=True)
    sys.path += [entry for entry in import_path_of(directory.path) if entry not in sys.path]
    system, loaded = load_system(options.as_partial(), None)
    # As for a replay, the test or the environment may have the secrets that the run has masked.
    options = replace(options, settings=loaded.get("settings", options.settings))
    system.apply(options)
    return PreparedRun(test=system.test, options=options, system=system)


def _relocated(observed: Observed, directory: RunDirectory) -> Observed:
    """Name the present files of the client's code, which may explain a violation."""
    moved = directory.relocation()
    client = {
        name: source and (moved.path(source[0]), source[1], source[2])
        for name, source in observed.start.client.items()
    }
    return replace(observed, start=replace(observed.start, client=client))


def _contradicts(result: RunResult, directory: RunDirectory) -> bool:
    """Return whether only one of the two checks has found a violation."""
    if result.outcome == "undecided":  # it has its own reason, such as a lower time limit
        return False
    if not (directory.path / "result.json").exists():
        return result.verdict in VIOLATED
    return (result.verdict in VIOLATED) != (directory.read_result().verdict in VIOLATED)
