"""`gong inspect`: replay a run up to a moment, and show where the nodes' files are."""

import shutil
import signal
import tempfile
from contextlib import ExitStack, suppress
from pathlib import Path

import click

from gong.harness.cli.numbers import Seconds
lazy from gong.harness.cli import ExitCode, InputError
lazy from gong.harness.concurrency.interrupts import Termination
lazy from gong.harness.errors import as_input_error
lazy from gong.harness.formatting.plurals import count_of
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.formatting.text import visible
lazy from gong.harness.run.stored.directory import RunDirectory
lazy from gong.harness.run.stored.replay import replay_notices
lazy from gong.harness.shrink.stopping import Stop, prepare_stop, replay_until

_EPILOG = """\b
Examples:
  gong inspect runs/latest --at 4.25
  gong inspect runs/latest --at 4.25 --out before
\b
Exit status: 0 the replay reached the moment, 2 it diverged before,
254 invalid arguments.
"""


@click.command("inspect", epilog=_EPILOG)
@click.argument("run", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option(
    "--at",
    "at_s",
    type=Seconds(),
    required=True,
    metavar="S",
    help="The moment in seconds, counted from the first request as in the report.",
)
@click.option(
    "--out",
    type=click.Path(file_okay=False, path_type=Path),
    metavar="DIRECTORY",
    help="Leave the files in this new directory, and exit at once.",
)
def command(*, run: Path, at_s: float, out: Path | None) -> ExitCode:
    """Replay a run in virtual time up to a moment, and show the nodes' files.

    gong prints where the data directories and the logs are, and waits. Ctrl-C removes them. RUN is
    never changed.
    """
    for notice in replay_notices(run, {}):
        echo(notice, err=True)
    stop = prepare_stop(run, at_s)
    with Termination() as termination, ExitStack() as cleanup:
        target = _create_directory(out, run)
        cleanup.callback(shutil.rmtree, target)
        cleanup.callback(termination.begin_clean_up)
        replay_until(stop, target)
        RunDirectory(target).close_data()
        if out is not None:
            cleanup.pop_all()
        with suppress(KeyboardInterrupt):
            echo(_summary(stop, at_s, target))
            if out is None:
                echo("\nPress Ctrl-C to remove these files.")
            while out is None:
                signal.pause()
    return ExitCode.VALID


def _create_directory(out: Path | None, run: Path) -> Path:
    if out is not None and out.exists():
        raise InputError(f"--out: {out} exists; expected the name of a new directory")
    with as_input_error(OSError, where="--out"):
        if out is not None:
            out.mkdir(parents=True)
            return out
        target = Path(tempfile.mkdtemp(prefix="inspect-", dir=run.resolve().parent))
        target.chmod(run.stat().st_mode)  # servers may run under another account
        return target


def _summary(stop: Stop, at_s: float, target: Path) -> str:
    lines = [f"STOPPED at {at_s:.3f} s: the replay was identical up to this moment"]
    lines += [f"  in place     {fault}" for fault in stop.faults or ["no fault"]]
    data = {path.name: path for path in target.glob("data/*")}
    logs = {path.stem: path for path in target.glob("logs/*.log")}
    for name in sorted({*data, *logs}):
        lines += ["", f"  {visible(name)}"]
        if name in data:
            files = count_of(sum(each.is_file() for each in data[name].rglob("*")), "file")
            lines.append(f"    data       {visible(str(data[name]))} ({files})")
        if name in logs:
            lines.append(f"    log        {visible(str(logs[name]))}")
    note = "The files are as the nodes would have read them, including what was not yet synced."
    return "\n".join([*lines, "", note])
