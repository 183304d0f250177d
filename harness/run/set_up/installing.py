"""Execute an adapter's `init_data_command` once, and keep its files in the cache.

The command runs under the supervisor with a fixed seed, so an empty cache is filled with the same
bytes again, unless a thread has spun and had to be preempted. An entry counts only while every file that the command has used is unchanged.
"""

import os
import time
from dataclasses import dataclass
from datetime import date, timedelta
from pathlib import Path
from typing import Final

import msgspec

from gong.harness.cluster import initial_data
from gong.harness.concurrency.shared_cache import unnamed_file
from gong.harness.files import archives
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.set_up import cache
from gong.harness.run.set_up.sources import UsedFiles, digest_of, read_used_files, state_of
from gong.harness.virtual import supervisor
from gong.harness.virtual.snapshot import Program
from gong.harness.virtual.supervised import is_sandboxed

_SEED: Final = int.from_bytes(b"install")
_START_TIME, _LIMIT_S = "23:50:00", 600
"""The command runs at the end of the day before the run, so that no timestamp lies in its future."""


class _Description(msgspec.Struct, frozen=True):
    used: UsedFiles
    state: str
    is_repeatable: bool


class _NotReusable(Exception):
    """The run must execute the command itself. The argument says why."""


def supply_initial_data(
    run: PreparedRun, runner: Program | None, directory: Path, notes: list[str]
) -> list[UsedFiles]:
    """Put the archives that a run needs into its directory, and return what each depends on."""
    commands = run.system.init_data_commands(run.options)
    if not commands or is_sandboxed() or supervisor.why_not():
        return []
    variables = initial_data.variables_of(runner.variables if runner else supervisor.environment())
    day = runner.day if runner else supervisor.next_date() - timedelta(days=1)
    supplied = []
    for command, timeout_s in commands.items():
        installation = _Installation(command, variables, day, min(timeout_s, _LIMIT_S))
        archive = initial_data.archive_of(command, directory)
        try:
            description = _load_or_produce(installation, run, archive, notes)
        except _NotReusable as why:
            archive.unlink()
            notes.append(f"Each run repeats init_data_command, because {why}.")
            continue
        supplied.append(description.used)
        if runner and not description.is_repeatable:
            notes.append(
                "The result of init_data_command depends on real time, so a replay is identical "
                "only while gong's cache has these files."
            )
    return supplied


@dataclass(frozen=True, slots=True)
class _Installation:
    """All that decides the result of a command, apart from the user and the machine's files."""

    command: initial_data.Command
    variables: dict[str, str]
    day: date
    timeout_s: float

    def produce(self, archive: Path) -> tuple[UsedFiles, bool]:
        """Execute the command, and write the archive. Raises _NotReusable.

        Return the files that the command has used, and whether it would give the same result again.
        """
        with cache.scratch_directory() as scratch, unnamed_file() as output:
            (inside := scratch / "run").mkdir()
            inside.chmod(0o755)  # the command may become another user
            with supervisor.start(
                initial_data.words_of(self.command, supervisor.MOUNT_POINT / "data"),
                seed=_SEED,
                output=output,
                day=self.day - timedelta(days=1),
                start_time=_START_TIME,
                cwd=Path("/"),
                variables=self.variables,
                stop_at=supervisor.START + int(self.timeout_s * 1e9),
                directory=inside,
                report=scratch / "report",
                used=scratch / "used",
            ) as process:
                try:
                    process.wait()
                finally:
                    process.kill()
            report = supervisor.read_report(scratch / "report")
            if report is None or report.status:
                raise _NotReusable((report and report.problem) or "it has failed in virtual time")
            try:
                archives.pack(inside / "data", archive)
            except OSError as error:
                raise _NotReusable(f"gong cannot store its files: {error}") from error
            programs = [each for each in report.programs if scratch.name not in each]
            used = read_used_files(scratch / "used", programs, skips_containers=False)
            return used, not report.preempted


def _load_or_produce(
    installation: _Installation, run: PreparedRun, archive: Path, notes: list[str]
) -> _Description:
    out, secrets = run.options.out.resolve(), sorted(run.secrets.values)
    entry = cache.Entry(ascii((installation, os.getegid(), secrets)).encode())
    archive.touch(0o600)
    with archive.open("rb") as file:
        if description := _load(entry, file.fileno(), out):
            return description
        with cache.taking_turns():  # the workers of a search all get here at once
            if description := _load(entry, file.fileno(), out):
                return description
            began_ns = time.time_ns()
            used, is_repeatable = installation.produce(archive)
            state = state_of((), out, used)
            if outside := sorted(state.keys() & map(os.fsdecode, used.written)):
                raise _NotReusable(f"it writes to {outside[0]}, which is outside its directory")
            description = _Description(used, digest_of(state), is_repeatable)
            # The command may have read a file before the user edited it.
            if all(changed_ns < began_ns for _, changed_ns in state.values()):
                with cache.noting_errors("initial data", notes):
                    entry.store(msgspec.json.encode(description), file.fileno())
            return description


def _load(entry: cache.Entry, archive: int, out: Path) -> _Description | None:
    try:
        found = msgspec.json.decode(entry.load(archive) or b"", type=_Description)
    except msgspec.DecodeError:  # it is missing, or is from another version of gong
        return None
    return found if digest_of(state_of((), out, found.used)) == found.state else None
