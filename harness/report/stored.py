"""Write the report of a history that has no run directory."""

import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from gong.harness.files.log_times import times_file
from gong.harness.report.assembly import write_page
from gong.harness.report.excerpt import Excerpt
from gong.harness.report.linearization import Source
from gong.harness.report.page import Subject, render, table_block
from gong.history.formats.jepsen_store import RUN_NAME
from gong.history.history import History


def write_history_report(
    path: Path,
    history: History,
    verdict: Mapping[str, Any],
    *,
    model: str,
    command: str | None = None,
    logs: Sequence[Path] = (),
    orders: Source | None = None,
    excerpt: Excerpt | None = None,
) -> None:
    """Write the report of `history` to `path`.

    `verdict` is the object that `gong check --json` prints. `command` is shown as the way to check
    the history again; by default it is built from the file, the model and the consistency. `logs`
    are directories with the servers' logs, of which the report shows the lines around a violation.
    `orders` gives the linearization, and `excerpt` chooses the operations of the timeline.

    Raises:
        ReportError: `path` cannot be written, or the excerpt is empty.
    """
    source = history.source or "history"
    said = {
        name: value
        for name, value in verdict.items()
        if name not in ("counterexample", "suspected")
    }
    blocks = [table_block("Result of gong check", said)]
    if history.header:
        blocks.append(table_block("Header of the history", history.header))
    checked = f", checked against the model {model}" if "operations" in verdict else ""
    subject = Subject(
        title=_title(Path(source)) if history.source else source,
        subtitle=f"a history in the {history.format} format{checked}",
        model=model,
        command=command or check_command(source, model, verdict.get("consistency")),
        blocks=blocks,
        logs=logs or _logs_of_a_run(history),
        orders=orders,
        excerpt=excerpt or Excerpt(),
    )
    write_page(path, render(history, verdict, subject))


def _title(file: Path) -> str:
    """Name the run, because all of them have a file of the same name. In a store, add its test."""
    if not file.name.startswith(("history.", "jepsen.log")):
        return file.name
    parts = file.absolute().parent.resolve().parts[1:]
    depth = 2 if "independent" in parts[-2:-1] else 0
    is_in_store = any(RUN_NAME.fullmatch(name) for name in parts[-depth - 1 :][:1])
    return "/".join(parts[-depth - 2 :] if is_in_store else (*parts[-1:], file.name))


def _logs_of_a_run(history: History) -> list[Path]:
    """Return the directory of logs if the history is that of a run directory."""
    if history.source is None:
        return []
    source = Path(history.source)
    logs = (source if source.is_dir() else source.parent) / "logs"
    return [logs] if times_file(logs).is_file() else []


def check_command(path: str, model: str, consistency: object = None) -> str:
    """Return the command that checks a file again."""
    words = ["gong", "check", path, "--model", model]
    if isinstance(consistency, str) and consistency != "linearizable":
        words += ["--consistency", consistency]
    return shlex.join(words)
