"""`gong convert`: convert a history to another format, and report what is lost."""

import sys
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from pathlib import Path
from typing import BinaryIO, Final

import click
from msgspec.structs import replace

from gong.checker.support.garbage import without_gc
from gong.harness.cli.files import (
    FIELDS,
    KEY_FIELDS,
    READER,
    STDIN,
    TOGETHER,
    HistoryFile,
    format_option,
    keep_apart,
    keyed_option,
    load_history,
    reader_file,
)
from gong.history.formats import cbor, jepsen_edn, jsonl as gong, operations as finished
lazy from gong.checker.answers import is_number, reports_failure
lazy from gong.checker.support.places import place_of
lazy from gong.harness.cli import ExitCode, InputError
lazy from gong.harness.formatting.terminal import echo
lazy from gong.history import History, HistoryError, Operation, Outcome
lazy from gong.history.errors import NilAfterWrite
lazy from gong.history.files.atomic_file import written_whole
lazy from gong.history.files.opening import CBOR_SUFFIX
lazy from gong.history.formats.jepsen import is_nil_unknown, number_twice, reports_written_value
lazy from gong.history.formats.saving import with_json_values, write
lazy from gong.history.history import Completion
lazy from gong.history.marks import Marks, marks_of
lazy from gong.history.operation import is_log_transaction
lazy from gong.history.schema.fields import describe_fields as listed, plain
lazy from gong.history.schema.header import DEADLINE, facts_in
lazy from gong.history.schema.readings import for_any_model
lazy from gong.history.values import check_value

_TARGETS: Final = (gong.FORMAT, finished.NAME, jepsen_edn.NAME, cbor.NAME)

_WITH_ANNOTATIONS: Final = frozenset({gong.FORMAT, cbor.NAME})
"""gong's own formats, which can also store annotations and a header."""

_SAMPLED: Final = 100

_EPILOG: Final = """\b
Examples:
  gong convert history.edn history.jsonl
  gong convert --to operations history.jsonl finished.jsonl
  gong convert --to gong history.edn - | gong check --model register -
  gong convert --together client-1.jsonl client-2.jsonl history.jsonl
\b
Without --to, the extension of OUT selects the format: .edn for jepsen-edn,
.operations.jsonl for operations, .cbor for cbor, and .jsonl for gong.
\b
Exit status: 0 success, 254 invalid arguments or input (nothing is written).
"""


@click.command("convert", epilog=_EPILOG)
@click.argument("sources", metavar="IN", nargs=-1, required=True, type=HistoryFile())
@click.argument(
    "target", metavar="OUT", type=click.Path(dir_okay=False, allow_dash=True, path_type=Path)
)
@READER
@format_option()
@click.option("--to", "target_name", type=click.Choice(_TARGETS), help="The format of OUT.")
@keyed_option
@KEY_FIELDS
@FIELDS
@TOGETHER
@click.option(
    "--lossy", is_flag=True, help="Write OUT even if the conversion could change the verdict."
)
@without_gc()  # operations have no cycles, and each pass would traverse all of them
def command(
    *,
    sources: tuple[str, ...],
    target: Path,
    format_name: str,
    target_name: str | None,
    keyed: bool | None,
    key_fields: tuple[str, ...],
    fields: tuple[str, ...],
    reader: str | None,
    together: bool,
    lossy: bool,
) -> ExitCode:
    """Convert the history IN to another format, and write it to OUT.

    Information that the new format cannot store is listed on stderr. If losing it could change the
    verdict, nothing is written unless you pass --lossy.
    """
    if len(sources) > 1 and not together:
        raise click.UsageError(
            "expected IN and OUT; pass --together to merge several input files into one history"
        )
    name = target_name or _by_ending(target)
    if str(target) not in {*sources, STDIN}:  # one name twice asks for a conversion in place
        keep_apart([*sources, reader_file(reader)], {"OUT": target})
    source = " + ".join(sources)
    history = load_history(
        sources[0] if len(sources) == 1 else sources,
        format_name=format_name,
        keyed=keyed,
        key_fields=key_fields,
        fields=fields,
        reader=reader,
    )
    history = for_any_model(history)
    nil_reads = [note for note in history.notes if isinstance(note, NilAfterWrite)]
    for note in (note for note in history.notes if note not in nil_reads):
        echo(f"{source}: note: {note}", err=True)
    decisive = [
        f"{name} cannot keep this doubt: {doubt}" for doubt in (*history.doubts, *nil_reads)
    ]
    decisive += _decisive_losses(history, name)
    try:
        marks = marks_of(history)
    except HistoryError as why:
        marks = {}
        decisive.append(f"marks such as `final` cannot be kept: {why.message}")
    if decisive and not lossy:
        raise InputError(f"{source}: {'; '.join(decisive)}; pass --lossy to convert it anyway")
    for loss in (*decisive, *_losses(history, name, marks)):
        echo(f"{source}: lost: {loss}", err=True)
    try:
        with (
            written_whole(target)
            if str(target) != STDIN
            else nullcontext(sys.stdout.buffer) as file
        ):
            _write(file, name, history, marks)
    except OSError as why:
        raise InputError(f"{target}: {why.strerror}") from why
    except (ValueError, TypeError) as why:
        raise InputError(f"{source}: {why}") from why
    echo(f"{target}: {len(history.operations)} operations as {name}", err=True)
    return ExitCode.VALID


def _by_ending(target: Path) -> str:
    if target.suffix == ".edn":
        return jepsen_edn.NAME
    if target.suffix == ".jsonl":
        return finished.NAME if ".operations" in target.suffixes else gong.FORMAT
    if target.suffix == CBOR_SUFFIX:
        return cbor.NAME
    raise click.UsageError(
        f"cannot tell the format from the name {target.name}; expected --to with one of "
        f"{', '.join(_TARGETS)}"
    )


def _write(file: BinaryIO, name: str, history: History, marks: Marks) -> None:
    match name:
        case gong.FORMAT:
            write(file, history, is_lossy=True, marks=marks)
        case cbor.NAME:
            write(file, history, cbor.NAME, marks=marks)
        case finished.NAME:
            finished.write(file, _in_json(history), marks, facts_in(history.header))
        case _:
            # Jepsen pairs events by process alone. Once the sessions are removed, the writer gives
            # overlapping operations separate process numbers.
            operations = [
                o if o.session is None and o.seq is None else replace(o, session=None, seq=None)
                for o in _in_json(history)
            ]
            jepsen_edn.write(file, operations, marks, facts_in(history.header))


def _in_json(history: History) -> Sequence[Operation]:
    return (
        with_json_values(history.operations) if history.format == cbor.NAME else history.operations
    )


def _may_lose_completions(history: History) -> bool:
    if history.completions is None:
        return False
    partial = (
        o for o in history.operations if is_log_transaction(o.value) or o.f.lower() == "watch"
    )
    try:
        return any(history.completions(o, iter) != Completion() for o in partial)
    except HistoryError:  # what cannot be read cannot be kept
        return True


def _decisive_losses(history: History, name: str) -> Iterator[str]:
    """Describe the losses that could change the verdict."""
    if not history.has_invocations:
        yield f"the history has no invocations, so {name} would give it a real-time order"
    if name not in _WITH_ANNOTATIONS and history.header.get("initial") is not None:
        yield f"{name} has no header for the initial state"
    has_deadline = DEADLINE in history.header and name == finished.NAME
    if has_deadline and not finished.times_determine_order(history.operations):
        yield f"{name} cannot keep the times for the deadline, which contradict the line order"
    if _may_lose_completions(history):
        yield "rebalances, and the results of operations that did not succeed, are not kept"
    if name == cbor.NAME:
        return
    if history.format == cbor.NAME and (strange := _non_json_value(history.operations)) is not None:
        yield f"{name} cannot hold every value: {strange}"
    if name != jepsen_edn.NAME:
        # Columns do not hold the numbers that could differ in this way.
        if history.columns is None and (number := number_twice(history.operations)) is not None:
            yield (
                f"{name} treats {number} and {int(number)} as the same number, but Clojure "
                "distinguishes them"
            )
        return
    empty = [
        o
        for o in history.operations
        if o.f.lower() == "read" and o.outcome is Outcome.OK and o.output is None
    ]
    if empty and is_nil_unknown(history):
        yield (
            f"{name} cannot say that a read found nothing ({_places(empty)}), only that its "
            f"result is unknown"
        )
    if results := _writes_with_results(history):
        yield (
            f"{name} cannot hold the result of a {results[0].f} ({_places(results)}), as it can "
            "for an operation named swap or set"
        )
    sessions = [o for o in history.operations if o.session is not None]
    if sessions:
        yield (
            f"{name} has no sessions ({_places(sessions)}), which determine lock owners and issue "
            "order"
        )
    keys = {o.key is None for o in history.operations}
    if len(keys) == 2:
        without = [o for o in history.operations if o.key is None]
        yield f"{name} requires a key on all operations or on none (no key at {_places(without)})"


def _writes_with_results(history: History) -> list[Operation]:
    """Return the writes whose result Jepsen's format drops: a version, a sum, a value or an error."""
    operations = history.operations
    dropped = [
        o
        for o in operations
        if o.f.lower() != "cas" and reports_written_value(o.f, o.value, o.output)
    ]
    if history.header.get("model") == "swap-register":  # here every result is a value
        return dropped
    values = {repr(o.value) for o in operations} if dropped else ()
    return [
        o
        for o in dropped
        if is_number(o.output) or repr(o.output) in values or reports_failure(o.output)
    ]


def _non_json_value(operations: Sequence[Operation]) -> str | None:
    """Describe the first value that JSON cannot represent, if there is one."""
    for operation in operations:
        try:
            for value in (operation.key, operation.value, operation.output):
                check_value(value)
        except (ValueError, TypeError) as why:
            return f"{_places([operation])}: {why}"
    return None


def _losses(history: History, name: str, marks: Marks) -> Iterator[str]:
    """Describe the losses that cannot change the verdict of a built-in model."""
    is_foreign = name not in _WITH_ANNOTATIONS
    if is_foreign and (calls := [o for o in history.operations if o.pycall is not None]):
        yield (
            f"the types of arguments and exceptions ({_places(calls)}), without which a class may "
            "give another verdict"
        )
    kept = {plain(flag) for flag in marks.values()}
    if ignored := [field for field in _ignored_fields(history) if plain(field) not in kept]:
        yield f"{listed(ignored)}; pass --key-fields if one of them is part of the key"
    if history.annotations and not (name in _WITH_ANNOTATIONS and history.has_times):
        yield f"{len(history.annotations)} annotations (such as faults)"
    fields = [key for key in history.header if key not in ("history", *facts_in(history.header))]
    if name not in _WITH_ANNOTATIONS and fields:
        yield f"the header: {', '.join(fields)}"
    failed = [o for o in history.operations if finished.is_dropped(o)]
    if name == finished.NAME and failed:
        yield f"operations that failed ({_places(failed)}), which had no effect"
    named = [o for o in history.operations if isinstance(o.process, str)]
    if name == jepsen_edn.NAME and named:
        yield f"names of processes ({_places(named)}), which become numbers"
    nodes = [o for o in history.operations if o.node is not None]
    if name == jepsen_edn.NAME and nodes:
        yield f"nodes ({_places(nodes)})"


def _ignored_fields(history: History) -> list[str]:
    """Return the names of the fields that a sample of the operations has and gong does not read."""
    if history.extra_fields is None:
        return list(history.omitted.fields)
    operations = history.operations
    try:
        records = history.extra_fields(operations[:: max(1, len(operations) // _SAMPLED)], iter)
    except HistoryError:
        return []  # a long pipe cannot be read twice, which does not hinder the conversion
    names = dict.fromkeys(name for record in records for name in record)
    return [name for name in names if name not in history.key_fields]


def _places(operations: Sequence[Operation]) -> str:
    first = operations[0]
    where = place_of(first)
    more = len(operations) - 1
    return f"{where} and {more} more" if more else where
