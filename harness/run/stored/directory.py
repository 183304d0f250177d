"""The run directory, whose files are written in an order that survives a crash.

    runs/<workload>-<utc time>-<seed>/
        run.json         options, versions and machine; written before anything starts
        plan.json        the planned faults; written again if the run lengthens them
        history.jsonl    written during the run
        data/            the nodes' files, which other users cannot read
        logs/            one file for each server process
        assertions.jsonl what the servers reported through the Antithesis SDKs, if anything
        calls.json       the calls between the services of an application
        virtual-time/    for a run in virtual time, what a replay starts from and is compared with
        observations.json what else the checks read; written before the check
        result.json      written after the check
        report.html      built from the files above; `gong report` rebuilds it
    runs/latest          a link to the newest run

A crash during the check therefore loses nothing, and `gong judge` can repeat the check.
"""

import os
import platform
import re
import shutil
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from importlib.metadata import version
from pathlib import Path
from typing import Any, Final

import msgspec

from gong.harness.errors import InputError, as_input_error
from gong.harness.faults.plan import Plan
from gong.harness.files.stored_json import checksum_of, converted
from gong.harness.files.upgrade import EXPECTED, read_description, read_plan, read_result
from gong.harness.planning.options import RunOptions
from gong.harness.run.result import RunResult
from gong.harness.run.stored.relocation import Relocation, relocation_for
from gong.history.files.atomic_file import written_whole

_NAME_MAX: Final = 40
_REFERENCE: Final = re.compile(r"(?P<file>[^/]+)\.py(?::(?:test|workload)|(?P<variable>:\w+))?$")
_PYTEST_FUNCTION: Final = re.compile(r"[^\[]*::(?P<function>\w+)")


class _StoredRun(msgspec.Struct):
    options: dict[str, Any]
    directory: Path | None = None


class _StoredPlan(msgspec.Struct):
    faults: Plan


def stored_options(stored: Mapping[str, object], path: Path) -> RunOptions:
    """Return the options that this file of a run has. Raises InputError."""
    try:
        return RunOptions.from_json(stored)
    except msgspec.ValidationError as error:
        raise InputError(f"{path}: in its options, {error!s:.300}; expected {EXPECTED}") from error


def _encoded(content: Mapping[str, Any]) -> bytes:
    return msgspec.json.format(msgspec.json.encode(content, enc_hook=str), indent=2) + b"\n"


def _name_of(options: RunOptions) -> str:
    """Return the name of the workload, or that of its test if the user has not named it."""
    if options.workload != "custom":
        return options.workload
    return re.sub(r"\W", "-", _name_of_test(options))[:_NAME_MAX]


def _name_of_test(options: RunOptions) -> str:
    """Return the name of the test's file, and that of its variable unless that is the default."""
    for reference in (options.workload_file, options.test):
        if found := _REFERENCE.search(reference or ""):
            return found["file"] + (found["variable"] or "")
    running = _PYTEST_FUNCTION.match(os.environ.get("PYTEST_CURRENT_TEST", ""))
    return running["function"] if running else "test"


def new_directory(out: Path, name: str) -> Path:
    """Create a directory. Its name gets a number if a run with this seed began in the same second."""
    path, number = out / name, 1
    while True:
        try:
            path.mkdir(parents=True)
        except FileExistsError:
            if not out.is_dir():  # another name would not help
                raise
            number += 1
            path = out / f"{name}-{number}"
        else:
            return path


class RunDirectory:
    """One run's files. `create` makes a new one."""

    def __init__(self, path: Path) -> None:
        self.path = path

    @classmethod
    def create(cls, options: RunOptions, *, model: str = "kv") -> RunDirectory:
        """Create the directory, write `run.json`, and point `latest` at it.

        `model` names the model against which the history will be checked.
        """
        started = datetime.now(UTC)
        name = f"{_name_of(options)}-{started:%Y%m%dT%H%M%SZ}-{options.seed}"
        run = cls(new_directory(options.out, name))
        run._write("run.json", run._description(options, model, started))
        # Only root can start a server under another account, which must pass through until the end.
        (run.path / "data").mkdir(0o711 if os.geteuid() == 0 else 0o700)
        run._link_latest()
        return run

    @property
    def history(self) -> Path:
        """The history file."""
        return self.path / "history.jsonl"

    @property
    def observations(self) -> Path:
        """The file with the run's `Observed`."""
        return self.path / "observations.json"

    @property
    def virtual_inputs(self) -> Path:
        """The file from which a run in virtual time was started."""
        return self.path / "virtual-time" / "inputs.json"

    def write_plan(self, plan: Plan) -> None:
        """Store the plan of faults."""
        checksum = checksum_of(msgspec.to_builtins(plan))
        self._write("plan.json", {"faults": plan, "checksum": checksum})

    def read_plan(self) -> Plan | None:
        """Return the stored plan, or None if the run has none. Raises InputError."""
        if not (path := self.path / "plan.json").exists():
            return None
        return converted(read_plan(self.path), _StoredPlan, path=path, expected=EXPECTED).faults

    def has_edited_plan(self) -> bool:
        """Return whether the plan of a run in virtual time has been edited. Raises InputError."""
        if self.read_plan() is None or not self.virtual_inputs.exists():
            return False
        stored = read_plan(self.path)
        return bool(stored["checksum"] != checksum_of(stored["faults"]))

    def relocation(self) -> Relocation:
        """Return the run's working directory, and where its test is now. Raises InputError."""
        return self._read_description()[1]

    def read_options(self) -> RunOptions:
        """Return the stored options, with the present paths of their files. Raises InputError."""
        options, relocation = self._read_description()
        return relocation.options(options)

    def _read_description(self) -> tuple[RunOptions, Relocation]:
        path = self.path / "run.json"
        stored = converted(read_description(self.path), _StoredRun, path=path, expected=EXPECTED)
        options = stored_options(stored.options, path)
        return options, relocation_for(self.path, options, stored.directory or Path.cwd())

    def read_result(self) -> RunResult:
        """Return the stored result. Raises InputError."""
        with as_input_error(msgspec.ValidationError, where=str(self.path / "result.json")):
            return RunResult.of(read_result(self.path))

    def write_result(self, result: RunResult) -> None:
        """Store the object that `gong run --json` prints."""
        # A search rewrites the result of its last run, which another program may be reading.
        with written_whole(self.path / "result.json") as file:
            file.write(_encoded(result.as_json()))

    def move_into(self, out: Path, *, is_latest: bool = True) -> RunDirectory:
        """Move the directory within its file system, and by default point `latest` in `out` at it."""
        moved = RunDirectory(new_directory(out, self.path.name))
        self.path.replace(moved.path)
        if is_latest:
            moved._link_latest()
        return moved

    def close_data(self) -> None:
        """Keep other users from the data, whose secrets gong cannot mask. The servers have stopped."""
        with suppress(FileNotFoundError):
            (self.path / "data").chmod(0o700)

    def remove_data(self) -> None:
        """Remove the replicas' data directories, which are not needed after a run has passed."""
        shutil.rmtree(self.path / "data")

    def _write(self, name: str, content: Mapping[str, Any]) -> None:
        (self.path / name).write_bytes(_encoded(content))

    @staticmethod
    def _description(options: RunOptions, model: str, started: datetime) -> dict[str, Any]:
        return {
            "options": options.as_json(),
            "directory": os.fsencode(Path.cwd()).decode(errors="replace"),
            "model": model,
            "started": started.isoformat(),
            "versions": {
                "gong": version("gong"),
                "python": platform.python_version(),
                "trio": version("trio"),
            },
            "machine": {
                "system": platform.platform(),
                "processors": os.cpu_count(),
            },
        }

    def _link_latest(self) -> None:
        link = self.path.parent / "latest"
        # gong's link names a sibling. Anything else, such as the link of a Jepsen store, is the user's.
        if len(link.readlink().parts) > 1 if link.is_symlink() else link.exists():
            return
        fresh = self.path.parent / f".latest-{os.getpid()}"
        fresh.unlink(missing_ok=True)
        fresh.symlink_to(self.path.name)
        fresh.replace(link)
