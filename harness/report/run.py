"""Build the report of a run from the files in its directory."""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Annotated, Any, Final

import msgspec

from gong.harness.errors import InputError
from gong.harness.files.upgrade import read_description, read_result
from gong.harness.report.assembly import ReportError, own_page, write_page
from gong.harness.report.excerpt import Excerpt
from gong.harness.report.explained import read_explained
from gong.harness.report.figures import UNFINISHED, UNNAMED
from gong.harness.report.linearization import source_of_run
from gong.harness.report.lists import REPORT, list_above
from gong.harness.report.page import Subject, render, table_block
from gong.harness.report.stored import check_command
from gong.harness.stats.sources import system_of
from gong.harness.timeline.client_errors import TRACEBACKS_FILE
from gong.history.errors import HistoryError
from gong.history.files.directories import HISTORY_NAMES, history_in
from gong.history.formats import load
from gong.history.history import History

_FEW: Final = msgspec.Meta(max_length=100_000)
"""More remarks or errors than any run has. The page shows all of them."""
_OF_OWN_STORE: Final = frozenset({"protocol", "shards", "coordination", "tls"})
"""The options that every run stores, but that apply only to gong's own store."""
_SHOWN_ELSEWHERE: Final = frozenset(
    {"counterexample", "anomalies", "check", "coverage", "errors", "calls", "story", "cause"}
    | {"failures", "faults_skipped", "warnings", "notes", "suspected"}
    | {"layout", "faults_postponed", "failovers", "violated_keys", "partitions", "rows"}
)
_UNFINISHED: Final = {
    "outcome": UNFINISHED,
    "reason": "The run was killed, or is still going on. This page shows what it has recorded, and "
    "nothing has been checked. A run masks secrets when it ends, so this page may contain some.",
}


class _Limits(msgspec.Struct, frozen=True):
    time_limit_s: float | None = None
    max_unavailable_s: float | None = None


class _Description(msgspec.Struct):
    options: _Limits = _Limits()


class _ErrorGroup(msgspec.Struct):
    message: str
    count: int
    fail: int
    info: int
    label: str = ""


class _Call(msgspec.Struct):
    caller: str
    callee: str
    request: str
    seen: int
    tried: dict[str, int]


class _Calls(msgspec.Struct):
    calls: Annotated[list[_Call], _FEW]


class _Finding(msgspec.Struct):
    kind: str
    text: str
    quotes: dict[str, str] = {}
    time: int = 0


class _Result(msgspec.Struct):
    """The fields of `result.json` whose types the page relies on."""

    reason: str | None = None
    failures: Annotated[list[str], _FEW] = []
    findings: Annotated[list[_Finding], _FEW] = []
    faults_skipped: Annotated[dict[str, str], _FEW] = {}
    warnings: Annotated[list[str], _FEW] = []
    notes: Annotated[list[str], _FEW] = []
    errors: Annotated[list[_ErrorGroup], _FEW] = []
    calls: _Calls | None = None
    throughput: float | None = None
    seconds: float | None = None
    healing_s: float = 0.0
    checking_s: float = 0.0
    latency_ms: dict[str, float | str | None] | None = None


def write_run_report(run_dir: Path, *, excerpt: Excerpt | None = None) -> Path:
    """Write `report.html` into a run directory from its other files, and return its path.

    `result.json` is the object that `gong run --json` printed. A `counterexample`, in that object
    or in its field `check`, has the same form as in `gong check --json`. `excerpt` chooses the
    operations of the timeline, and its page is `report-part.html`. A run without a result is shown
    as far as it got.

    Raises:
        ReportError: a file is missing or invalid, the excerpt is empty, or the report cannot be written.
    """
    if not run_dir.is_dir():
        raise ReportError(f"{run_dir}: no such run directory")
    excerpt = excerpt or Excerpt()
    report = own_page(excerpt.page_for(run_dir / REPORT))
    was_finished = (run_dir / "result.json").exists()
    write_page(report, render_run_report(run_dir, excerpt))
    if not was_finished and (run_dir / "result.json").exists():
        # The run has ended meanwhile, so the page may have replaced its own, which masks secrets.
        write_page(report, render_run_report(run_dir, excerpt))
    return report


def render_run_report(run_dir: Path, excerpt: Excerpt) -> str:
    """Return the page that `write_run_report` writes. Raises ReportError."""
    place = run_dir.resolve()  # `runs/latest` is a link; the page says which run it is
    options = _read_description(run_dir)
    name = (history_in(run_dir) or run_dir / HISTORY_NAMES[0]).name
    is_finished = (run_dir / "result.json").exists()
    has_begun = (run_dir / name).is_file() and (run_dir / name).stat().st_size
    history = _read_history(run_dir / name) if is_finished or has_begun else History(operations=[])
    model = _model(history, options)
    command = check_command(_from_here(place / name), model)
    judged = _read_result(run_dir, command) if is_finished else _UNFINISHED
    limits = _validated(options, _Description, run_dir / "run.json").options
    said = {name: value for name, value in judged.items() if name not in _SHOWN_ELSEWHERE}
    try:
        explained = read_explained(run_dir, history, judged)
        orders = source_of_run(run_dir, history, judged) if is_finished else None
    except InputError as error:
        raise ReportError(str(error)) from error
    subject = Subject(
        title=place.name,
        subtitle=_subtitle(history, options),
        model=model,
        command=""
        if model == UNNAMED
        else check_command(_from_here(place / name), model, judged.get("consistency")),
        blocks=[
            table_block("Options, versions and machine (run.json)", _applicable(options)),
            *([table_block("Result (result.json)", said)] if is_finished else []),
        ],
        files=_files(run_dir),
        back=list_above(run_dir),
        logs=[run_dir / "logs"],
        time_limit_s=limits.time_limit_s,
        max_unavailable_s=limits.max_unavailable_s,
        moments=explained.moments,
        explained=explained,
        orders=orders,
        excerpt=excerpt,
    )
    return render(history, judged, subject)


def _read_description(run: Path) -> dict[str, Any]:
    try:
        return read_description(run, expected="the options of the run")
    except InputError as error:
        raise ReportError(str(error)) from error


def _read_result(run: Path, command: str) -> Mapping[str, Any]:
    try:
        result = read_result(run, expected=f"the verdict; to check the history, run: {command}")
    except InputError as error:
        raise ReportError(str(error)) from error
    _validated(result, _Result, run / "result.json")
    return result


def _validated[T](content: Mapping[str, Any], kind: type[T], path: Path) -> T:
    try:
        return msgspec.convert(content, kind)
    except msgspec.ValidationError as error:
        raise ReportError(f"{path}: {error}") from error


def _read_history(path: Path) -> History:
    try:
        return load(path)
    except FileNotFoundError as error:
        raise ReportError(f"{path} is missing: expected the history of the run") from error
    except OSError as error:
        raise ReportError(f"{path}: {error.strerror}") from error
    except HistoryError as error:
        raise ReportError(str(error)) from error


def _model(history: History, options: Mapping[str, Any]) -> str:
    for source in (history.header, options, options.get("options")):
        if isinstance(source, Mapping) and isinstance(source.get("model"), str):
            return str(source["model"])
    return "kv"


def _applicable(stored: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the content of `run.json` without the options that do not apply to its system."""
    options = stored.get("options")
    if not isinstance(options, Mapping) or options.get("system", "gong") == "gong":
        return stored
    kept = {name: each for name, each in options.items() if name not in _OF_OWN_STORE}
    return {**stored, "options": kept}


def _subtitle(history: History, options: Mapping[str, Any]) -> str:
    """`gong · multipaxos · 5 replicas · 20 clients · kill-leader`, as far as it is known."""
    nested = options.get("options")
    known = {**history.header, **options, **(nested if isinstance(nested, Mapping) else {})}
    is_own = known.get("system", "gong") == "gong"
    # The options always have a protocol, but it applies only to gong's own store.
    workload = None if known.get("workload") == "custom" else known.get("workload")
    words = [system_of(known), known.get("protocol") if is_own else None, workload]
    for name, noun in (("replicas", "replica" if is_own else "node"), ("clients", "client")):
        count = known.get(name)
        if isinstance(count, int):
            words.append(f"{count} {noun}{'' if count == 1 else 's'}")
    nemesis = known.get("nemesis")
    if isinstance(nemesis, list) and isinstance(drawn := known.get("drawn_faults"), list) and drawn:
        named = [name for name in nemesis if name not in ("all", "swarm") and name not in drawn]
        nemesis = [*drawn, *named]  # a run of a search has only these kinds of its mix
    nemesis = ", ".join(map(str, nemesis)) if isinstance(nemesis, list) else nemesis
    words.append(f"--faults {nemesis}" if nemesis in ("all", "swarm") else nemesis)
    return " · ".join(str(word) for word in words if word)


def _from_here(path: Path) -> str:
    """Return a relative path if `path` is below the current directory, else the full path."""
    relative = os.path.relpath(path)
    return str(path) if relative.startswith("..") else relative


def _files(run_dir: Path) -> list[str]:
    """List the other files of the run that the report links to."""
    names = (
        *("history.jsonl", "history.cbor", "run.json", "result.json", "certificate.json"),
        *(TRACEBACKS_FILE, "messages.html", "messages.jsonl", "calls.json"),
    )
    found = [name for name in names if (run_dir / name).is_file()]
    logs = filter(Path.is_file, (*run_dir.glob("*.log"), *run_dir.glob("logs/*")))
    return found + sorted(log.relative_to(run_dir).as_posix() for log in logs)
