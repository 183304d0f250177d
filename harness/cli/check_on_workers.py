"""`gong check --scheduler`: check each file on a worker, and report them in the order given."""

import io
import os
import sys
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import redirect_stderr
from itertools import islice
from pathlib import Path

lazy from gong.harness.cli.files import STDIN, FileReport
lazy from gong.harness.concurrency.futures import result_of
lazy from gong.harness.errors import InputError, WorkLost
lazy from gong.harness.exit_codes import ExitCode
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.workers.dask.workers import Workers


def on_workers(
    workers: Workers, check: Callable[[str], FileReport], files: Sequence[str]
) -> Iterator[FileReport]:
    """Yield the report of each file. Only a few files for each worker are in memory at a time."""

    def submit(file: str) -> tuple[str, Future[tuple[FileReport, str]]]:
        try:
            data = sys.stdin.buffer.read() if file == STDIN else Path(file).read_bytes()
        except OSError as error:
            raise InputError(f"{file}: {error.strerror}") from error
        return file, workers.submit(_check_copy, check, _on_worker(file), data)

    waiting = map(submit, files)
    in_flight = deque(islice(waiting, 4 * workers.threads))
    while in_flight:
        file, future = in_flight.popleft()
        try:
            report, warnings = result_of(future)
        except WorkLost as error:
            result = {"verdict": "undecided", "valid": None, "reason": str(error)}
            report, warnings = FileReport(ExitCode.UNDECIDED, result, f"undecided: {error}"), ""
        in_flight.extend(islice(waiting, 1))
        echo(warnings.replace(_on_worker(file), file), err=True, nl=False)
        yield report._replace(result={**report.result, "file": file})


def _on_worker(file: str) -> str:
    return "standard-input" if file == STDIN else os.path.relpath(file)


def _check_copy(
    check: Callable[[str], FileReport], file: str, data: bytes
) -> tuple[FileReport, str]:
    path = Path(file)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
    try:
        with redirect_stderr(io.StringIO()) as warnings:
            return check(file), warnings.getvalue()
    finally:
        path.unlink()
