"""Write the optional output files of `gong check`: the certificate and the report."""

import shlex
from collections.abc import Sequence
from pathlib import Path

from msgspec import UNSET

lazy from gong.checker.assumptions import Assumptions, flags_for
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.verifier.certificate import CertificateError, certify, write
lazy from gong.harness.cli import InputError
lazy from gong.harness.cli.file_check import Checked
lazy from gong.harness.cli.files import FileReport
lazy from gong.harness.cli.models import Specification, initial_value
lazy from gong.harness.errors import as_input_error
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.report import ReportError, write_history_report
lazy from gong.harness.report.excerpt import Excerpt
lazy from gong.harness.report.linearization import source_of


def write_files(
    judged: Checked,
    report: FileReport,
    files: Sequence[str],
    certificate_path: Path | None,
    html_path: Path | None,
    *,
    reading: Sequence[str],
    excerpt: Excerpt | None = None,
) -> None:
    """Write the files that have a path. `files` and `reading` are the command's arguments."""
    specified = judged.specification
    if specified is None:
        echo("no file was written, because the history was not loaded", err=True)
        return
    if certificate_path is not None:
        _write_certificate(certificate_path, judged, specified.initial)
    if html_path is not None:
        if run := report.result.get("run"):
            judged.result["notes"].append(f"the run did not pass: {run['reason']}")
        _write_html(html_path, judged, specified, files, reading=reading, excerpt=excerpt)


def _write_certificate(path: Path, judged: Checked, initial: str | None) -> None:
    """Write the certificate for a verdict, or print a notice if the verdict cannot be certified."""
    history, verdict, result = judged.history, judged.verdict, judged.result
    try:
        certificate = certify(
            history.operations,
            verdict,
            model=result["model"],
            initial=UNSET if initial is None else initial_value(initial),
            consistency=result["consistency"],
            key_fields=history.key_fields,
        )
    except CertificateError as why:
        echo(f"no certificate was written: {why}", err=True)
        return
    try:
        write(path, certificate)
    except OSError as why:
        raise InputError(f"{path}: {why.strerror}") from why


def _write_html(
    path: Path,
    judged: Checked,
    specified: Specification,
    files: Sequence[str],
    *,
    reading: Sequence[str],
    excerpt: Excerpt | None,
) -> None:
    """Write a report of the history and its verdict."""
    history, result = interpreted(judged.history, specified.model), judged.result
    again = ["gong", "check", *files, "--model", result["model"]]
    again += ["--together"] if len(files) > 1 else []
    again += ["--initial", specified.initial] if specified.initial is not None else []
    if result["consistency"] != "linearizable":
        again += ["--consistency", result["consistency"]]
    again += flags_for(Assumptions(**result.get("assumptions") or {}), history.header)
    again += reading
    with as_input_error(ReportError):
        write_history_report(
            path,
            history,
            result,
            model=result["model"],
            command=shlex.join(again),
            orders=source_of(history, specified.model, result, judged.verdict),
            excerpt=excerpt,
        )
