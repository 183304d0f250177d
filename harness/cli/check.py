"""`gong check`: check recorded histories and explain the verdict."""

import gc
import os
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

import click

from gong.checker import (
    ENGINES,
    Budget,
    CheckerError,
    GuaranteeModel,
    Linearizable,
    Model,
    NotLinearizable,
    Valid,
    Verdict,
    VerdictKind,
    check,
    lint,
    peak_resident_mb,
)
from gong.checker.input.interpretation import interpreted
from gong.checker.models.by_name import BUILT_IN_NAMES
from gong.checker.pipeline import tracing
from gong.harness.cli import ExitCode, InputError
from gong.harness.cli.files import (
    FORMAT,
    KEY_FIELDS,
    TOGETHER,
    FileReport,
    HistoryFile,
    keep_apart,
    load_history,
)
from gong.harness.cli.models import Specification, named_model, reporting_errors_of, specification
from gong.harness.cli.numbers import POSITIVE
from gong.harness.cli.scheduler import connect, portable_name, scheduler_options
from gong.harness.cli.verdict_text import as_json, in_words
from gong.history import History

_EXIT_CODES: Final = {
    VerdictKind.LINEARIZABLE: ExitCode.VALID,
    VerdictKind.NOT_LINEARIZABLE: ExitCode.NOT_VALID,
    VerdictKind.VALID: ExitCode.VALID,
    VerdictKind.INVALID: ExitCode.NOT_VALID,
    VerdictKind.UNDECIDED: ExitCode.UNDECIDED,
}

_WORST_FIRST: Final = (ExitCode.WRONG_INPUT, ExitCode.NOT_VALID, ExitCode.UNDECIDED, ExitCode.VALID)

_MEMORY_SHARE: Final = 0.75
"""The default limit as a share of physical memory. "Undecided" is better than an OOM kill."""

_EPILOG: Final = """\b
Examples:
  gong check runs/latest
  gong check --model cas-register --initial 0 --time-limit 60 history.jsonl
\b
Exit status: 0 the guarantee holds, 1 it is violated, 2 undecided, 254 invalid
arguments or input. With several files, the status is the worst one, in the
order 254, 1, 2, 0.
"""


@click.command("check", epilog=_EPILOG)
@click.argument(
    "files",
    metavar="FILE...",
    nargs=-1,
    required=True,
    type=HistoryFile(),
)
@click.option(
    "--format",
    "format_name",
    type=FORMAT,
    default="auto",
    show_default=True,
    help="The format of the history files.",
)
@click.option(
    "--model",
    "model_name",
    metavar="M",
    help=f"The model to check against: {', '.join(BUILT_IN_NAMES)}, or your own as FILE.py:NAME "
    "or package.module:NAME. Without it, the model, the initial state and the consistency come "
    "from the history's header.",
)
@click.option(
    "--initial", metavar="JSON", help="The initial state, if it differs from the model's default."
)
@click.option(
    "--consistency",
    metavar="C",
    help=(
        "The guarantee to check. linearizable: the order respects real time. sequential: it "
        "respects only the order in which each process or session issued its operations. mdl: it "
        "respects both, and an operation takes effect only if all earlier operations of its "
        "session do. Some models have other guarantees instead. For transactions, it is an "
        "isolation level, such as read-committed, snapshot-isolation, serializable or their "
        "default, strict-serializable.  [default: linearizable, or the model's own guarantee]"
    ),
)
@click.option(
    "--engine",
    type=click.Choice(ENGINES),
    default="auto",
    show_default=True,
    help="auto selects the algorithms that suit the model and the history. native and reference "
    "use only the general search, in C++ and in Python respectively.",
)
@click.option(
    "--trace-engines",
    is_flag=True,
    help="Print each engine that runs, with its result and its time, to stderr.",
)
@click.option(
    "--time-limit",
    "time_limit_s",
    metavar="S",
    type=POSITIVE,
    help="The time limit for checking each file, in seconds, not counting loading.  [default: no "
    "limit]",
)
@click.option(
    "--memory-limit",
    "memory_limit_mb",
    metavar="MB",
    type=POSITIVE,
    help="The limit on the resident memory of this process.  [default: 75% of physical memory]",
)
@click.option(
    "--keyed/--no-keyed",
    default=None,
    help="Whether values are [key value] pairs, as in Jepsen.  [default: detected]",
)
@KEY_FIELDS
@click.option(
    "--certificate",
    "certificate_path",
    metavar="PATH",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write a certificate that `gong verify` can check. Requires a single history.",
)
@click.option(
    "--html",
    "html_path",
    metavar="PATH",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write a self-contained HTML report. Requires a single history.",
)
@click.option(
    "--pass-if-no-anomaly",
    "passes_unproved",
    is_flag=True,
    help="For transactions: exit with status 0 if no anomaly was found, as Elle does, even if no "
    "schedule proves the level. The verdict is still printed as undecided.",
)
@TOGETHER
@scheduler_options
@click.option("--json", "is_json", is_flag=True, help="Print the result as one JSON object.")
def command(
    *,
    files: tuple[str, ...],
    format_name: str,
    model_name: str | None,
    initial: str | None,
    consistency: str | None,
    engine: str,
    trace_engines: bool,
    time_limit_s: float | None,
    memory_limit_mb: float | None,
    keyed: bool | None,
    key_fields: tuple[str, ...],
    certificate_path: Path | None,
    html_path: Path | None,
    passes_unproved: bool,
    together: bool,
    scheduler: str | None,
    send: tuple[Path, ...],
    is_json: bool,
) -> ExitCode:
    """Check whether recorded histories are linearizable, or have the guarantee of their model.

    gong looks for an order of the operations that explains every result. For linearizability,
    operations on different keys are checked separately, whatever the model. An operation with an
    unknown outcome may have taken effect at any time after its invocation, or never.

    FILE is a history file (which may be compressed), a run directory, or - for standard input.
    """
    is_one = together or len(files) == 1
    if html_path is not None and not is_one:
        raise click.UsageError("--html takes one history; pass --together, or one file at a time")
    if certificate_path is not None and not is_one:
        raise click.UsageError("--certificate takes one history; run gong check once for each file")
    keep_apart(files, {"--certificate": certificate_path, "--html": html_path})
    options = _Options(
        format_name, keyed, key_fields, model_name, initial, consistency, engine, trace_engines,
        time_limit_s, memory_limit_mb, needs_certificate=certificate_path is not None,
        passes_unproved=passes_unproved,
    )  # fmt: skip
    judge = options.checker()
    if not is_one and scheduler is not None:
        from gong.harness.cli.check_on_workers import on_workers  # noqa: PLC0415 - if asked

        options = options._replace(model_name=model_name and portable_name(model_name))
        with connect(scheduler, [model_name or ""], send) as workers:
            return _print_each(on_workers(workers, options.report, files), is_json=is_json)
    if not is_one:
        return _print_each(map(partial(_report, options, judge), files), is_json=is_json)
    if scheduler is not None:
        click.echo("--scheduler distributes files, so one history is checked here", err=True)
    judged = judge(files)
    options.warn_of_unused(judged)
    history, verdict, result, (model, _, initial, _) = judged
    if is_json:
        _print_json(result)
    else:
        click.echo(judged.in_words())
    # Print the verdict first, so that it is not lost if an output file cannot be written.
    if certificate_path is not None:
        from gong.harness.cli.outputs import write_certificate  # noqa: PLC0415 - if asked

        write_certificate(certificate_path, history, verdict, result, initial=initial)
    if html_path is not None:
        from gong.harness.cli.outputs import write_html  # noqa: PLC0415 - if asked

        write_html(
            html_path, files, interpreted(history, model), result, keyed=keyed, initial=initial
        )
    return options.exit_code(judged)


def _certifiable(header: Mapping[str, Any], source: str, **arguments: Any) -> Specification:  # noqa: ANN401
    """Like `specification`, but refuse a model that has no certificates before the check starts."""
    specified = specification(header, source, **arguments)
    model = specified.model
    if isinstance(model, GuaranteeModel) and not model.has_certificates:
        raise InputError(f"--certificate: there are no certificates for the model {model.name}")
    return specified


class _Checked(NamedTuple):
    history: History
    verdict: Verdict
    result: dict[str, Any]
    """What `--json` prints."""
    specification: Specification

    def in_words(self) -> str:
        result = self.result
        return in_words(
            self.verdict, result["consistency"], result["seconds"], self.history.operations
        )


class _Options(NamedTuple):
    """The options that determine how a history is checked."""

    format_name: str
    keyed: bool | None
    key_fields: tuple[str, ...]
    model_name: str | None
    initial: str | None
    consistency: str | None
    engine: str
    trace_engines: bool
    time_limit_s: float | None
    memory_limit_mb: float | None
    needs_certificate: bool
    passes_unproved: bool

    def checker(self) -> Callable[[Sequence[str]], _Checked]:
        """Load the model, and return a function that checks the history in some files."""
        name, initial = self.model_name, self.initial
        return partial(
            _check_files,
            load=partial(
                load_history,
                format_name=self.format_name,
                keyed=self.keyed,
                key_fields=self.key_fields,
            ),
            specify=partial(
                _certifiable if self.needs_certificate else specification,
                model=None if name is None else named_model(name, initial),
                model_name=name,
                initial=initial,
                consistency=self.consistency,
            ),
            engine=self.engine,
            trace=_print_trace if self.trace_engines else None,
            budget=Budget(
                time_limit_s=self.time_limit_s,
                memory_limit_mb=self.memory_limit_mb or _default_memory_limit_mb(),
            ),
        )

    def report(self, file: str) -> FileReport:
        """Check one of several files."""
        return _report(self, self.checker(), file)

    def warn_of_unused(self, judged: _Checked) -> None:
        """Name the options that the model does not use. Another file's model may use them."""
        model = judged.specification.model
        if self.trace_engines and isinstance(model, GuaranteeModel):
            click.echo(f"--trace-engines has no effect on the model {model.name}", err=True)
        if self.passes_unproved:
            from gong.checker.transactions.model import TransactionModel  # noqa: PLC0415 - if asked

            if not isinstance(model, TransactionModel):
                click.echo(
                    f"--pass-if-no-anomaly has no effect on the model {model.name}", err=True
                )

    def exit_code(self, judged: _Checked) -> ExitCode:
        """Return the exit status for one history."""
        is_passed = self.passes_unproved and judged.result.get("unproved")
        return ExitCode.VALID if is_passed else _EXIT_CODES[judged.verdict.kind]


def _report(options: _Options, judge: Callable[[Sequence[str]], _Checked], file: str) -> FileReport:
    """Check one of several files. A file that cannot be read does not affect the others."""
    from gong.history.formats.merge import span_of  # noqa: PLC0415 - only for several files

    try:
        judged = judge([file])
    except InputError as why:
        click.echo(f"gong: {why}", err=True)
        return FileReport(ExitCode.WRONG_INPUT, {"file": file, "verdict": None, "error": str(why)})
    options.warn_of_unused(judged)
    code, result = options.exit_code(judged), {"file": file, **judged.result}
    return FileReport(code, result, judged.in_words(), span_of(judged.history))


def _print_each(reports: Iterable[FileReport], *, is_json: bool) -> ExitCode:
    from gong.history.formats.merge import are_of_one_time  # noqa: PLC0415 - as above

    results, codes, spans = [], set(), []
    for report in reports:
        results.append(report.result)
        codes.add(report.code)
        if report.span is not None:
            spans.append(report.span)
        if report.words and not is_json:
            click.echo(f"{report.result['file']}: {report.words}")
    if are_of_one_time(spans):
        click.echo(
            "hint: some of the files were recorded at the same time on one machine; if they come "
            "from the same system, pass --together to check them as one history",
            err=True,
        )
    if is_json:
        _print_json({"files": results})
    return next(code for code in _WORST_FIRST if code in codes)


def _print_trace(line: str) -> None:
    click.echo(f"engine {line}", err=True)


def _print_json(result: dict[str, Any]) -> None:
    import json  # noqa: PLC0415 - if asked

    from gong.history.rich_values import spelled  # noqa: PLC0415

    click.echo(json.dumps(result, ensure_ascii=False, default=spelled))


def _check_files(
    files: Sequence[str],
    *,
    load: Callable[[str | Sequence[str]], History],
    specify: Callable[[Mapping[str, Any], str], Specification],
    engine: str,
    trace: Callable[[str], None] | None,
    budget: Budget,
) -> _Checked:
    """Load one history and check it. Warnings go to stderr."""
    started = time.perf_counter()
    name = " + ".join(files)
    with _without_gc():
        history = load(files[0] if len(files) == 1 else files)
        loaded = time.perf_counter()
        specified = specify(history.header, name)
        model, model_name, _, consistency = specified
        try:
            with reporting_errors_of(model):
                checking, begun = time.perf_counter(), time.monotonic()
                with tracing(trace):
                    verdict = check(
                        history, model, engine=engine, budget=budget, consistency=consistency,
                        shrink=False,
                    )  # fmt: skip
                ended = time.perf_counter()
                if isinstance(verdict, NotLinearizable):
                    verdict = _analyse_violation(
                        history,
                        verdict,
                        model,
                        consistency=consistency,
                        engine=engine,
                        budget=budget,
                        started=begun,
                    )
                verdict = _with_faults(verdict, history)
                cut = time.perf_counter()
                warnings = _warnings(history, model, verdict)
        except CheckerError as why:
            raise InputError(f"{name}: {why}") from why
    for warning in warnings:
        click.echo(f"{name}: warning: {warning}", err=True)
    result = {
        **as_json(verdict),
        "model": model_name,
        "consistency": consistency,
        "load_seconds": round(loaded - started, 6),
        "seconds": round(ended - checking, 6),
        "evidence_seconds": round(cut - ended, 6),
        "total_seconds": round(cut - started, 6),
        "peak_rss_mb": round(peak_resident_mb(), 1),
        "warnings": warnings,
        **({"key_fields": list(history.key_fields)} if history.key_fields else {}),
        **({"together": list(files)} if len(files) > 1 else {}),
    }
    return _Checked(history, verdict, result, specified)


def _with_faults(verdict: Verdict, history: History) -> Verdict:
    if not history.annotations:
        return verdict
    from gong.harness.report.fault_context import with_faults  # noqa: PLC0415 - only with faults

    return with_faults(verdict, history)


def _warnings(history: History, model: Model, verdict: Verdict) -> list[str]:
    warnings = [*history.warnings, *lint(history, model, verdict)]
    if history.annotations and isinstance(verdict, Linearizable | Valid):
        from gong.harness.run.fault_coverage import fault_warnings  # noqa: PLC0415 - only with faults

        warnings += fault_warnings(interpreted(history, model))
    return warnings


@contextmanager
def _without_gc() -> Iterator[None]:
    """Disable the cyclic garbage collector, because operations contain no reference cycles.

    A pass over millions of operations takes half a second, during which the time limit cannot be
    enforced.
    """
    was_on = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_on:
            gc.enable()


def _analyse_violation(
    history: History,
    verdict: NotLinearizable,
    model: Model,
    *,
    consistency: str,
    engine: str,
    budget: Budget,
    started: float,
) -> NotLinearizable:
    """Shrink the counterexample, and check the weaker orders and the other keys.

    `operations` may be a view of columns. If the columnar engine has already found the core, this
    function does not create an object for every operation.
    """
    from gong.checker import cut_down, with_weaker_orders  # noqa: PLC0415 - of a violation only
    from gong.checker.other_keys import with_violated_keys  # noqa: PLC0415

    operations = history.operations
    if consistency == "linearizable" and not verdict.counterexample.core:
        verdict = cut_down(operations, verdict, model, budget=budget, started=started)
    if consistency != "sequential":
        verdict = with_weaker_orders(
            operations, verdict, model, budget=budget, started=started, engine=engine
        )
    if consistency == "linearizable":  # under the other conditions, keys are not independent
        verdict = with_violated_keys(history, verdict, model, budget=budget, started=started)
    return verdict


def _default_memory_limit_mb() -> float:
    return os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**20 * _MEMORY_SHARE
