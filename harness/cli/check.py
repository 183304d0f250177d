"""`gong check`: check recorded histories and explain the verdict."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from pathlib import Path
from typing import Any, Final, NamedTuple
lazy import json

import click

from gong.checker import ENGINES, Budget, GuaranteeModel, Model, OperationError
from gong.harness.cli import ExitCode, InputError
from gong.harness.cli.common_options import (
    is_verbose,
    list_option,
    notes_option,
    print_notes,
    single_option,
)
from gong.harness.cli.files import (
    FIELDS,
    KEY_FIELDS,
    READER,
    TOGETHER,
    FileReport,
    HistoryFile,
    format_option,
    is_store,
    keep_apart,
    keyed_option,
    load_history,
    offering_reader,
    reader_file,
)
from gong.harness.cli.numbers import POSITIVE, SECONDS, Seconds
from gong.harness.cli.scheduler import connect, portable_name, scheduler_options
lazy from gong.bugs import surviving
lazy from gong.checker.budget import default_memory_limit_mb
lazy from gong.checker.linearizability.shrink.explaining import Explaining
lazy from gong.checker.transactions.model import TransactionModel
lazy from gong.harness.cli import stores
lazy from gong.harness.cli.check_on_workers import on_workers
lazy from gong.harness.cli.file_check import INTERRUPTED, Checked, check_files, without_history
lazy from gong.harness.cli.inferred import infer
lazy from gong.harness.cli.models import Specification, named_model, specification
lazy from gong.harness.cli.outcome import Acceptance
lazy from gong.harness.cli.outputs import write_files
lazy from gong.harness.cli.stored_run import with_run_result
lazy from gong.harness.exit_codes import report_crash, show_input_error
lazy from gong.harness.formatting.terminal import echo
lazy from gong.history import History
lazy from gong.history.formats.merge import span_of, spans_overlap
lazy from gong.history.rich_values import canonical_text

_EXIT_CODES: Final = {
    "passed": ExitCode.VALID,
    "failed": ExitCode.NOT_VALID,
    "undecided": ExitCode.UNDECIDED,
}

_WORST_FIRST: Final = (
    ExitCode.DEFECT,
    ExitCode.WRONG_INPUT,
    ExitCode.NOT_VALID,
    ExitCode.UNDECIDED,
    ExitCode.VALID,
)

type _Command = Callable[..., ExitCode]

_REGISTERS: Final = "txn-rw-register"

_TIME_LIMIT_OF_RUN_S: Final = 60.0

_EPILOG: Final = """\b
Examples:
  gong check runs/latest
  gong check store
  gong check --model cas-register --initial 0 --time-limit 60 history.jsonl
\b
Exit status: 0 passed, 1 the guarantee is violated or the run has failed in
another way, 2 undecided, 254 invalid arguments or input. With several files,
the status is the worst one, in the order 254, 1, 2, 0.
"""

_MODEL: Final = single_option(
    "--model",
    "model_name",
    metavar="M",
    help="The model to check against: a name from `gong list models`, such as register or kv, or "
    "your own as FILE.py:NAME or package.module:NAME. Without it, the model, the initial state and "
    "the consistency come from the history's header, or else gong chooses the built-in model that "
    "fits the operations.",
)
_INITIAL: Final = click.option(
    "--initial", metavar="JSON", help="The initial state, if it differs from the model's default."
)
_CONSISTENCY: Final = list_option(
    "--consistency",
    metavar="C",
    help=(
        "The guarantee to check. linearizable: the order respects real time. sequential: it "
        "respects only the order in which each process or session issued its operations. mdl: it "
        "respects both, and an operation takes effect only if all earlier operations of its "
        "session do. causal (for registers and kv): no read misses a write that causally precedes "
        "it. Some models have other guarantees instead. For transactions, it is an "
        "isolation level, such as read-committed, snapshot-isolation, serializable or their "
        "default, strict-serializable. To check several, repeat the option or separate them "
        "with commas.  "
        "[default: linearizable, or the model's own guarantee]"
    ),
)
_TIME_LIMIT: Final = click.option(
    "--time-limit",
    "time_limit_s",
    metavar="S",
    type=SECONDS,
    help="The time limit for checking each file, in seconds, not counting loading.  [default: no "
    "limit, or 60 for each run of a store]",
)


def history_options(function: _Command) -> _Command:
    """Add the options that say how to read a history, and what to check it against."""
    reading = READER, format_option(), keyed_option, KEY_FIELDS, FIELDS, notes_option
    for option in reversed((_MODEL, _INITIAL, _CONSISTENCY, _TIME_LIMIT, *reading)):
        function = option(function)
    return function


class _Deadline(Seconds):
    """A time in seconds, or `inf`."""

    def convert(
        self,
        value: Any,  # noqa: ANN401 - the signature is click's
        param: click.Parameter | None,
        ctx: click.Context | None,
    ) -> float:
        return inf if value == "inf" else super().convert(value, param, ctx)


def _assumption(name: str, claim: str) -> Callable[[_Command], _Command]:
    return click.option(f"--{name}", is_flag=True, help=f"For {_REGISTERS}: assume that {claim}.")


@click.command("check", epilog=_EPILOG)
@click.argument(
    "files",
    metavar="FILE...",
    nargs=-1,
    required=True,
    type=click.Path(exists=True, allow_dash=True),
)
@history_options
@click.option(
    "--trust-stamps/--no-trust-stamps",
    default=None,
    help="Declare that the stamp of a response gives its place in the order of its shard. An "
    "update has its own number, and a read has that of the last update before it. Numbers may have "
    "gaps.  [default: as the history's header declares]",
)
@click.option(
    "--effect-within",
    "effect_within_s",
    metavar="S",
    type=_Deadline(min=0, min_open=True),
    help="Declare that an operation with an unknown outcome takes effect within this many seconds "
    "of its call, or never. inf withdraws the declaration of a header.  [default: as the history's "
    "header declares]",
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
    "--memory-limit",
    "memory_limit_mb",
    metavar="MB",
    type=POSITIVE,
    help="The limit on the resident memory of this process, also while a file loads.  "
    "[default: 75% of the memory of the machine or container]",
)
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
    help="Write a self-contained HTML report of a single history, or the index of a store.",
)
@click.option(
    "--pass-if-no-anomaly",
    "passes_unproved",
    is_flag=True,
    help="For transactions: exit with status 0 if no anomaly was found, as Elle does, even if no "
    "schedule proves the level. The verdict is still printed as undecided.",
)
@click.option(
    "--known-failure",
    metavar="NAME",
    multiple=True,
    help="Accept the doubt or the anomaly that has this name, such as 'no result' or 'stale read'. "
    "NAME: REGEX accepts it only if its text matches. Repeat the option for several findings.",
)
@_assumption("wfr-keys", "a transaction's write to a key follows the version that it read")
@_assumption("sequential-keys", "each process sees the versions of a key in order")
@_assumption("linearizable-keys", "the versions of a key are seen in real-time order")
@TOGETHER
@scheduler_options
@click.option("--json", "is_json", is_flag=True, help="Print the result as one JSON object.")
def command(
    *,
    files: tuple[str, ...],
    certificate_path: Path | None,
    html_path: Path | None,
    together: bool,
    scheduler: str | None,
    send: tuple[Path, ...],
    is_json: bool,
    **given: Any,  # noqa: ANN401 - the fields of `CheckOptions`, and the assumptions
) -> ExitCode:
    """Check whether recorded histories are linearizable, or have the guarantee of their model.

    gong looks for an order of the operations that explains every result. For linearizability,
    operations on different keys are checked separately, whatever the model. An operation with an
    unknown outcome may have taken effect at any time after its invocation, or never.

    FILE is a history file (which may be compressed), a run directory, or - for standard input. A
    store of Jepsen or Maelstrom, or any other directory of runs, gets one line for each run.
    """
    assumed = {name: given.pop(name) for name in list(given) if name not in CheckOptions._fields}
    assumptions = tuple(name.replace("_", "-") for name in assumed if assumed[name])
    options = CheckOptions(
        **given,
        needs_certificate=bool(certificate_path),
        assumptions=assumptions,
        shows_routine=is_json or is_verbose() or html_path is not None,
    )
    if any(map(is_store, files)):
        if together or certificate_path or scheduler:
            raise click.UsageError(
                "--together, --certificate and --scheduler take files, not a directory of runs"
            )
        return _check_store(files, options.with_time_limit(), html_path, is_json=is_json)
    files = tuple(HistoryFile().convert(file, None, None) for file in files)
    is_one = together or len(files) == 1
    if html_path is not None and not is_one:
        raise click.UsageError("--html takes one history; pass --together, or one file at a time")
    if certificate_path is not None and not is_one:
        raise click.UsageError("--certificate takes one history; run gong check once for each file")
    keep_apart(
        [*files, reader_file(options.reader)],
        {"--certificate": certificate_path, "--html": html_path},
    )
    judge = options.checker()
    if not is_one and scheduler is not None:
        model_name = options.model_name
        options = options._replace(model_name=model_name and portable_name(model_name))
        options = options._replace(reader=options.reader and portable_name(options.reader))
        with connect(scheduler, [model_name or "", options.reader or ""], send) as workers:
            return _print_each(files, on_workers(workers, options.report, files), is_json=is_json)
    if not is_one:
        reports = (_report(options, judge, file, announces=not is_json) for file in files)
        return _print_each(files, reports, is_json=is_json)
    if scheduler is not None:
        echo("--scheduler distributes files, so one history is checked here", err=True)
    judged = judge(files, explaining=options.explaining(), announce=None if is_json else echo)
    report = options.report_of(judged, files)
    if is_json:
        options.print_notes(" + ".join(files), judged)
        _print_json(report.result)
    else:
        options.print_report(" + ".join(files), judged, report.words)
    # Print the verdict first, so that it is not lost if an output file cannot be written.
    if certificate_path or html_path:
        _write_files(options, judged, report, files, (certificate_path, html_path))
    return report.code


class CheckOptions(NamedTuple):
    """The options that determine how a history is checked."""

    format_name: str = "auto"
    keyed: bool | None = None
    key_fields: tuple[str, ...] = ()
    model_name: str | None = None
    initial: str | None = None
    consistency: str | None = None
    engine: str = "auto"
    trace_engines: bool = False
    time_limit_s: float | None = None
    memory_limit_mb: float | None = None
    needs_certificate: bool = False
    passes_unproved: bool = False
    known_failure: tuple[str, ...] = ()
    assumptions: tuple[str, ...] = ()
    trust_stamps: bool | None = None
    effect_within_s: float | None = None
    fields: tuple[str, ...] = ()
    reader: str | None = None
    shows_routine: bool = True
    """Whether any output has the routine notes."""

    def with_time_limit(self) -> CheckOptions:
        """Return options with which one hard history cannot hold up other work for ever."""
        return self._replace(time_limit_s=self.time_limit_s or _TIME_LIMIT_OF_RUN_S)

    def load(self, files: str | Sequence[str]) -> History:
        """Read the one history that these files hold."""
        return load_history(
            files,
            format_name=self.format_name,
            keyed=self.keyed,
            key_fields=self.key_fields,
            fields=self.fields,
            reader=self.reader,
        )

    def reading(self) -> list[str]:
        """Return the flags with which another command reads the history in the same way."""
        flags = [] if self.format_name == "auto" else ["--format", self.format_name]
        if self.reader is not None:
            flags += ["--reader", self.reader]
        if self.key_fields:
            flags += ["--key-fields", ",".join(self.key_fields)]
        for rule in self.fields:
            flags += ["--field", rule]
        if self.keyed is not None:
            flags.append("--keyed" if self.keyed else "--no-keyed")
        return flags

    def _flags(self) -> list[str]:
        """Return the flags of `reading`, and those that declare facts about the system."""
        flags = [*self.reading(), *(f"--{name}" for name in self.assumptions)]
        if self.trust_stamps is not None:
            flags.append("--trust-stamps" if self.trust_stamps else "--no-trust-stamps")
        if self.effect_within_s is not None:
            flags += ["--effect-within", str(self.effect_within_s)]
        return flags

    def explaining(self) -> Explaining:
        """Return how the command explains one history."""
        return Explaining(needs_core=self.needs_certificate, catches_interrupt=True)

    def checker(self, loaded: History | None = None) -> Callable[..., Checked]:
        """Load the model, and return a function that checks the history in some files.

        A caller that has already read that history passes it as `loaded`.
        """
        name, initial = self.model_name, self.initial
        check = partial(
            check_files,
            load=self.load if loaded is None else lambda _: loaded,
            specify=partial(self._specify, None if name is None else named_model(name, initial)),
            engine=self.engine,
            acceptance=Acceptance(self.known_failure, self.passes_unproved),
            shows_routine=self.shows_routine,
            trust_stamps=self.trust_stamps,
            effect_within_s=self.effect_within_s,
            trace=_print_trace if self.trace_engines else None,
            budget=Budget(
                time_limit_s=self.time_limit_s,
                memory_limit_mb=self.memory_limit_mb or default_memory_limit_mb(),
            ),
        )

        def check_with_advice(files: Sequence[str], **given: Any) -> Checked:  # noqa: ANN401 - of `check_files`
            with offering_reader(files, OperationError):
                return check(files, **given)

        return check if self.reader else check_with_advice

    def _completed(
        self, named: Model | None, history: History, source: str, files: Sequence[str]
    ) -> Specification:
        """Complete the options from the header or, if that names no model, from the operations."""
        header, inference = history.header, None
        if named is None and header.get("model") is None:
            inference = infer(
                history,
                source,
                files,
                self._flags(),
                initial=self.initial,
                consistency=self.consistency,
            )
            level = header.get("consistency") or inference.level
            header = {**header, "model": inference.model_name, "consistency": level}
        specified = specification(
            header, source, model=named, model_name=self.model_name, initial=self.initial,
            consistency=self.consistency,
        )  # fmt: skip
        is_default = not (self.consistency or header.get("consistency"))
        return specified._replace(inference=inference, is_guarantee_default=is_default)

    def _specify(
        self, named: Model | None, history: History, source: str, files: Sequence[str]
    ) -> Specification:
        """Complete the options, and refuse those that the model cannot follow."""
        specified = self._completed(named, history, source, files)
        model = specified.model
        Acceptance(self.known_failure).declared(model)  # refuse a misspelt name before the check
        if (
            self.needs_certificate
            and isinstance(model, GuaranteeModel)
            and not model.has_certificates
        ):
            raise InputError(f"--certificate: there are no certificates for the model {model.name}")
        if self.needs_certificate and specified.others:
            raise InputError("--certificate takes one guarantee; run gong check once for each")
        is_causal = specified.consistency == "causal" and not isinstance(model, GuaranteeModel)
        if self.needs_certificate and is_causal:
            raise InputError("--certificate: causal has certificates only for transactions")
        if not self.assumptions:
            return specified
        if model.name != _REGISTERS:
            raise InputError(f"--{self.assumptions[0]} applies only to the model {_REGISTERS}")
        first, *others = (
            model.guarantee("+".join((guarantee, *self.assumptions)))
            for guarantee in (specified.consistency, *specified.others)
        )
        return specified._replace(consistency=first, others=tuple(others))

    def report(self, file: str) -> FileReport:
        """Check one of several files."""
        return _report(self, self.checker(), file)

    def report_of(self, judged: Checked, files: Sequence[str]) -> FileReport:
        """Return the verdict on one history, with that of its run."""
        report = FileReport(self.exit_code(judged), judged.result, judged.in_words())
        for file in files:
            report = with_run_result(report, file)
        return report

    def print_report(self, name: str, judged: Checked, words: str) -> None:
        """Print what is left of the words. No note comes between a verdict and its explanation."""
        if judged.is_announced:
            echo(words.partition("\n")[2])
            self.print_notes(name, judged)
        else:
            self.print_notes(name, judged)
            echo(words)

    def print_notes(self, name: str, judged: Checked) -> None:
        """Print the notes about the file, and name the options that its model does not use."""
        print_notes(name, judged.remarks.shown, judged.remarks.routine)
        if judged.specification is None:
            return
        model = judged.specification.model
        if self.trace_engines and isinstance(model, GuaranteeModel):
            echo(f"--trace-engines has no effect on the model {model.name}", err=True)
        if self.passes_unproved and not isinstance(model, TransactionModel):
            echo(f"--pass-if-no-anomaly has no effect on the model {model.name}", err=True)

    def exit_code(self, judged: Checked) -> ExitCode:
        """Return the exit status for one history."""
        return _EXIT_CODES[judged.result["outcome"]]


def _write_files(
    options: CheckOptions,
    judged: Checked,
    report: FileReport,
    files: Sequence[str],
    paths: tuple[Path | None, Path | None],
) -> None:
    """Write the certificate and the page. Ctrl-C leaves the exit status to the verdict."""
    if not judged.result.get("is_interrupted"):
        with suppress(KeyboardInterrupt):
            with surviving("write the files of the check"):
                write_files(judged, report, files, *paths, reading=options.reading())
            return
    names = " and ".join(str(path) for path in paths if path)
    echo(f"Ctrl-C came before gong had written {names}.", err=True)


def _report(
    options: CheckOptions, judge: Callable[..., Checked], file: str, *, announces: bool = False
) -> FileReport:
    """Check one of several files. A file that cannot be read does not affect the others."""
    announce = (lambda line: echo(f"{file}: {line}")) if announces else None
    try:
        judged = judge([file], explaining=options.explaining(), announce=announce)
    except InputError as why:
        show_input_error(why)
        return refusal(file, why)
    words = judged.in_words()
    if judged.is_announced:
        options.print_report(file, judged, words)
        words = ""
    else:
        options.print_notes(file, judged)
    code, result = options.exit_code(judged), {"file": file, **judged.result}
    return FileReport(code, result, words, span_of(judged.history))


def _until_interrupt(files: Sequence[str], reports: Iterable[FileReport]) -> Iterator[FileReport]:
    """Yield the report of each file. After Ctrl-C, the remaining files are undecided."""
    done = 0
    with suppress(KeyboardInterrupt):
        for report in reports:
            done += 1
            yield report
            if report.result.get("is_interrupted"):
                break
    for file in files[done:]:
        result = {"file": file, **without_history(INTERRUPTED).result, "is_interrupted": True}
        yield FileReport(ExitCode.UNDECIDED, result, f"undecided: {INTERRUPTED}")


def quiet_report(options: CheckOptions, judged: Checked, file: str) -> FileReport:
    """Return the verdict on one run of a store, without printing its notes."""
    result = {"file": file, **judged.result}
    return with_run_result(FileReport(options.exit_code(judged), result, judged.in_words()), file)


def refusal(file: str, why: InputError) -> FileReport:
    """Return the report on a file that could not be checked."""
    return FileReport(ExitCode.WRONG_INPUT, {"file": file, "verdict": None, "error": str(why)})


def _check_store(
    arguments: Sequence[str], options: CheckOptions, html_path: Path | None, *, is_json: bool
) -> ExitCode:
    files, skipped = stores.runs_of(arguments)
    keep_apart(files, {"--html": html_path})
    judge, reports = options.checker(), []

    def report_of_run(file: str) -> FileReport:
        try:
            return quiet_report(options, judge([file], explaining=options.explaining()), file)
        except InputError as why:
            return refusal(file, why)
        except MemoryError:
            return quiet_report(options, without_history("the check ran out of memory"), file)
        except Exception as error:  # the other runs still get their verdicts
            return refusal(file, InputError(repr(error)))._replace(code=report_crash(error))

    for report in _until_interrupt(files, map(report_of_run, files)):
        reports.append(report)
        echo(stores.line_of(report), err=is_json)
    for line in stores.last_lines(reports, skipped):
        echo(line, err=is_json)
    if is_json:
        others = [{"name": run.name, "reason": run.reason} for run in skipped]
        _print_json({"files": [report.result for report in reports], "skipped": others})
    if html_path is not None:
        with surviving("write the index"):
            stores.write_index(html_path, ", ".join(arguments), reports, skipped)
    codes = {report.code for report in reports}
    if any(run.has_history for run in skipped):
        codes.add(ExitCode.WRONG_INPUT)
    return next(code for code in _WORST_FIRST if code in codes)


def _print_each(files: Sequence[str], reports: Iterable[FileReport], *, is_json: bool) -> ExitCode:
    results, codes, spans = [], set(), []
    for report in map(with_run_result, _until_interrupt(files, reports), files):
        results.append(report.result)
        codes.add(report.code)
        if report.span is not None:
            spans.append(report.span)
        if report.words and not is_json:
            echo(f"{report.result['file']}: {report.words}")
    if spans_overlap(spans):
        echo(
            "hint: some of the files were recorded at the same time on one machine; if they come "
            "from the same system, pass --together to check them as one history",
            err=True,
        )
    if is_json:
        _print_json({"files": results})
    return next(code for code in _WORST_FIRST if code in codes)


def _print_trace(line: str) -> None:
    echo(f"engine {line}", err=True)


def _print_json(result: dict[str, Any]) -> None:
    echo(json.dumps(result, ensure_ascii=False, default=canonical_text))
