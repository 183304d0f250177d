"""Store the evidence of failed tests: histories, reports, logs and the seeds to try first.

gong-failures/
    README.md
    test_store.py-test_reads/       one folder for each test
        history.jsonl               what its clients observed
        report.html                 the report, for a browser
        run.json, result.json       the options and the result of its system's run
        logs/n1.log                 the end of each server's log
        seeds.txt                   the seeds of `simulate_seeds` that failed, one per line

The folder is not hidden, because users open the reports and some CI systems omit hidden files from
artefacts. Histories, reports and seeds are written atomically. Each test has its own folder, so
that parallel test processes do not interfere with each other.
"""

import re
import shutil
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from hashlib import sha256
from pathlib import Path
from typing import Final

from gong.bugs import surviving
from gong.checker import Model, Verdict
from gong.checker.input.given import HasOperations
from gong.harness.run.user_tests.references import UNNAMED, model_name
from gong.history import History, Operation
from gong.history.files.atomic_file import written_whole
from gong.history.formats.saving import save
lazy from gong.harness.formatting.verdict_json import as_json
lazy from gong.harness.report import ReportError, write_history_report
lazy from gong.harness.report.linearization import source_of
lazy from gong.harness.timeline.fault_context import with_faults

TESTS_MAX: Final = 50
"""The number of test folders to keep. Older ones are removed, so that a run in which every test
fails does not fill the disk."""
BYTES_MAX: Final = 200 * 2**20
"""The limit for all folders together. The newest folder is kept whatever its size."""
LOG_BYTES_MAX: Final = 2**20
"""How much of the end of each log is kept."""
SEEDS_MAX: Final = 20
"""The number of seeds kept per test. All of them are run first, and seeds that fail for the same
reason add no information."""

_NAME_MAX: Final = 100
_OF_RUN: Final = ("history.jsonl", "report.html", "run.json", "result.json")

_NOT_JUDGED: Final = {
    "verdict": "undecided",
    "reason": "the history was not checked, because no model was specified",
}

_README: Final = """\
# Evidence from failed tests

Each folder belongs to a test that failed. Open its `report.html` in a browser to see what the
clients observed and why that is a violation. `history.jsonl` holds the same history for programs;
`gong check` can check it again.

When the test runs again, the seeds in `seeds.txt` are tried first, and are removed once they pass.
A history cannot be reproduced, so it is only checked again. It is kept even if the test passes,
because a race does not occur in every run, and it is removed once the test's model accepts it.

Only the 50 most recent tests are kept. Git ignores this folder, and no test needs it to run.
"""


def _history(operations: History | HasOperations | Iterable[Operation], model: str) -> History:
    if isinstance(operations, History):
        return operations
    found = operations if isinstance(operations, Iterable) else operations.operations
    return History(operations=list(found), header={"model": model})


class Failures:
    """The folder of failures, which is created when there is something to save."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def of(self, test: str) -> Path:
        """Return the folder of the test with this pytest node ID."""
        return self.path / folder_name(test)

    def keep_history(
        self,
        path: Path,
        operations: History | HasOperations | Iterable[Operation],
        verdict: Verdict | None,
        *,
        model: Model | None,
        consistency: str = "linearizable",
        logs: Sequence[Path] = (),
    ) -> None:
        """Write the history to `path` and its report next to it.

        `verdict` is None if the history was not checked. `logs` are the directories of server logs.

        Raises:
            OSError, ReportError: a file cannot be written.
        """
        self._make(path.parent)
        name = "MODEL" if model is None else model.name
        history = _history(operations, model_name(model) or UNNAMED)
        if facts := getattr(verdict, "assumptions", None):  # the file must get the same verdict
            history = replace(history, header={**history.header, **facts.header})
        try:
            save(path, history)
        except ValueError, TypeError:  # JSON cannot represent every Python value
            path = path.with_suffix(".cbor")
            save(path, history)
        with surviving("write the report", unless=lambda why: isinstance(why, ReportError)):
            said = _NOT_JUDGED if verdict is None else as_json(with_faults(verdict, history, model))
            judged = {**said, "model": name, "consistency": consistency}
            if judged.get("valid"):
                judged["reason"] = "The test failed, although its history has the guarantee."
            write_history_report(
                report_of(path),
                replace(history, source=shown(path)),
                judged,
                model=name,
                logs=logs,
                orders=None if model is None else source_of(history, model, judged, verdict),
            )
        self._forget_old(path.parent)

    def keep_run(self, path: Path, run: Path) -> None:
        """Copy the history of a run to `path`, and its report, result and logs next to it."""
        self._make(path.parent)
        for name in (
            each for each in _OF_RUN if (run / each).exists()
        ):  # the report may have failed
            with written_whole(_beside(path, name)) as file:
                file.write((run / name).read_bytes())
        self.keep_logs(path, run / "logs")
        self._forget_old(path.parent)

    def take_over(self, test: str, evidence: Path) -> None:
        """Copy the folder that another process has filled for a test."""
        self._make(folder := self.of(test))
        shutil.copytree(evidence, folder, dirs_exist_ok=True, copy_function=shutil.copyfile)
        self._forget_old(folder)

    def keep_logs(self, history: Path, logs: Path) -> None:
        """Copy the end of each log of a system that has this history."""
        for log in (each for each in logs.glob("*.log") if each.stat().st_size):
            self._make(folder := _beside(history, "logs"))
            with log.open("rb") as file:
                file.seek(max(0, log.stat().st_size - LOG_BYTES_MAX))
                (folder / log.name).write_bytes(file.read())

    def seeds(self, test: str) -> list[int]:
        """Return the test's failing seeds, newest first."""
        try:
            words = (self.of(test) / "seeds.txt").read_text().split()
        except OSError:
            return []
        return [int(word) for word in words if word.isdecimal()]

    def keep_seeds(self, test: str, *, failed: Collection[int], passed: Collection[int]) -> None:
        """Put the seeds that failed at the front of the list, and remove those that passed."""
        known = self.seeds(test)
        left = [*failed, *(seed for seed in known if seed not in failed and seed not in passed)]
        if left == known:
            return
        folder = self.of(test)
        if left:
            self._make(folder)
            with written_whole(folder / "seeds.txt") as file:
                file.write("".join(f"{seed}\n" for seed in left[:SEEDS_MAX]).encode())
            self._forget_old(folder)
        else:
            (folder / "seeds.txt").unlink(missing_ok=True)
            self._remove_if_empty(folder)

    def forget(self, path: Path) -> None:
        """Remove a history and its report."""
        shutil.rmtree(_beside(path, "logs"), ignore_errors=True)
        # Earlier versions kept the logs next to the history.
        for file in (*path.parent.glob("*.log"), *(_beside(path, name) for name in _OF_RUN)):
            file.unlink(missing_ok=True)
        self._remove_if_empty(path.parent)

    def _make(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        for name, text in (("README.md", _README), (".gitignore", "*\n")):
            if not (self.path / name).exists():
                with written_whole(self.path / name) as file:
                    file.write(text.encode())

    @staticmethod
    def _remove_if_empty(folder: Path) -> None:
        if folder.is_dir() and not any(folder.iterdir()):
            folder.rmdir()

    def _forget_old(self, newest: Path) -> None:
        """Enforce the limits. Another process may be removing the same folders concurrently."""
        others = [each for each in self.path.iterdir() if each.is_dir() and each != newest]
        left = BYTES_MAX - _age_and_size(newest)[1]
        found = sorted(((*_age_and_size(folder), folder) for folder in others), reverse=True)
        for number, (_, size, folder) in enumerate(found, start=2):
            left -= size
            if number > TESTS_MAX or left < 0:
                shutil.rmtree(folder, ignore_errors=True)


def _age_and_size(folder: Path) -> tuple[float, int]:
    """Return the modification time of the folder's newest file, and its total size in bytes."""
    age, size = 0.0, 0
    with suppress(FileNotFoundError):
        for file in folder.rglob("*"):
            found = file.stat()
            age, size = max(age, found.st_mtime), size + found.st_size
    return age, size


def report_of(history: Path) -> Path:
    """Return `report.html` for `history.jsonl`, and `report-2.html` for `history-2.jsonl`."""
    return _beside(history, "report.html")


def _beside(history: Path, name: str) -> Path:
    """Return the path of another file of a history, which has the same number."""
    return history.with_name(history.stem.replace("history", Path(name).stem) + Path(name).suffix)


def shown(path: Path) -> str:
    """Return the path relative to the working directory if it lies under that directory."""
    here = Path.cwd()
    return str(path.relative_to(here) if path.is_relative_to(here) else path)


def folder_name(test: str) -> str:
    """Return a readable folder name, with a hash appended if it could match another test."""
    plain = re.sub(r"[^\w.]+", "-", test).strip("-")
    if len(plain) <= _NAME_MAX and re.fullmatch(r"[\w./]+\.py(::\w+)+", test):
        return plain
    return f"{plain[:_NAME_MAX]}-{sha256(test.encode()).hexdigest()[:8]}"
