"""Say what a verdict has left out of a file in its author's own layout."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

from gong.history.clocks import BOOT
from gong.history.marks import FLAGS
from gong.history.operation import WITHOUT_ARGUMENT
from gong.history.schema.fields import IGNORED, Record, describe_fields, plain
lazy from gong.checker import Invalid, Model, NotLinearizable, Verdict
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.values import show
lazy from gong.harness.formatting.plurals import count_of
lazy from gong.harness.formatting.text import name_text
lazy from gong.history import History, HistoryError, Operation, Outcome
lazy from gong.history.columns import OUTCOMES

_OWN_FORMATS: Final = (
    "gong", "operations", "json", "csv", "cbor", "porcupine", "porcupine-structs", "reader",
)  # fmt: skip

_OF_RUNS: Final = frozenset({"system", "maelstrom", BOOT})
"""The header fields that show that gong has recorded the history itself."""

_USED_BY_MODELS: Final = frozenset({*map(plain, FLAGS.values()), "rebalancelog"})

_READS: Final = WITHOUT_ARGUMENT | {"contains"}

_LISTED_MAX: Final = 30
_ERRORS_MAX: Final = 3
_IN_STEP_MAX: Final = 3


def not_checked(history: History, model: Model) -> dict[str, Any] | None:
    """Return the field `not_checked` of a result. It is None for a run of gong, Jepsen or Maelstrom."""
    is_run = history.format in ("gong", "cbor") and not _OF_RUNS.isdisjoint(history.header)
    if is_run or history.is_of_jepsen_run or history.format not in _OWN_FORMATS:
        return None
    names, errors = Counter[str](), Counter[str]()
    # Any operation of a user's model may be a read.
    is_any = not is_built_in(model)
    for f, error in _without_result(interpreted(history, model)):
        if is_any or f.lower() in _READS:
            names[f] += 1
            if error is not None:
                errors[error if isinstance(error, str) else show(error)] += 1
    omitted = history.omitted
    return {
        "fields": _ignored_fields(history),
        "skipped_records": omitted.records,
        "without_result": dict(names),
        "errors": dict(errors.most_common(_LISTED_MAX)),
    }


def _ignored_fields(history: History) -> list[str]:
    return [name for name in history.omitted.fields if plain(name) not in _USED_BY_MODELS]


def _without_result(history: History) -> Iterator[tuple[str, Any]]:
    """Yield the name and the error of each operation that failed or has an unknown outcome."""
    if (columns := history.columns) is None:
        yield from ((o.f, o.error) for o in history.operations if o.outcome is not Outcome.OK)
        return
    native, ok = columns.native, OUTCOMES.index(Outcome.OK)
    names, numbers, errors, outcomes = native.names, native.f, native.error, bytes(native.outcome)
    for outcome in (one for one in range(len(OUTCOMES)) if one != ok):
        at = -1
        while (at := outcomes.find(outcome, at + 1)) >= 0:
            yield names[numbers[at]], None if errors is None else columns.value(errors[at])


def not_checked_text(found: dict[str, Any] | None, history: History) -> list[str]:
    """Return the line that says what `not_checked` has found, unless that is nothing."""
    if found is None:
        return []
    parts = []
    if fields := found["fields"]:
        more = [f"{len(fields) - _LISTED_MAX} more"] if fields[_LISTED_MAX:] else []
        parts.append(describe_fields([*map(name_text, fields[:_LISTED_MAX]), *more]))
    if (skipped := found["skipped_records"]) is None:
        parts.append("any records that the reader has skipped")
    elif skipped and history.format == "reader":  # it may have joined such a record with another
        noun = "line" if history.omitted.are_lines else "record"
        parts.append(f"{count_of(skipped, noun)} that yielded no operation")
    elif skipped:
        parts.append(count_of(skipped, "skipped record"))
    if names := found["without_result"]:
        name, *others = names
        noun = name if not others and name in WITHOUT_ARGUMENT else "operation"
        errors = [f"{show(error)} {count:,}" for error, count in found["errors"].items()]
        listed = ", ".join([*errors[:_ERRORS_MAX], *(["…"] if errors[_ERRORS_MAX:] else [])])
        words = f"{count_of(sum(names.values()), noun)} without a result"
        parts.append(f"{words} ({listed})" if listed else words)
    return [f"Not checked: {'; '.join(parts)}."] if parts else []


def with_ignored_fields(verdict: Verdict, history: History) -> Verdict:
    """Add to the steps of a counterexample the ignored fields in which they differ."""
    read = history.omitted.values or history.extra_fields
    if not isinstance(verdict, NotLinearizable | Invalid) or read is None:
        return verdict
    found = verdict.counterexample
    if found.details is None or not _ignored_fields(history):
        return verdict
    operations: list[Operation] = [history.operations[s.operation] for s in found.details.steps]
    try:
        records = read(operations, iter)
    except HistoryError:  # the file cannot be read again, and the result still names the fields
        return verdict
    names = _differing(records, _ignored_fields(history))
    steps, explanation = [], found.explanation
    for number, (step, record) in enumerate(zip(found.details.steps, records, strict=True), 1):
        text = step.text
        if shown := [f"{name_text(n)}: {show(record[n])}" for n in names if n in record]:
            opening = f"{text[:-2]}; " if text.endswith(").") else f"{text.removesuffix('.')} ("
            text = f"{opening}{', '.join(shown)})."
        explanation = explanation.replace(f"{number}. {step.text}", f"{number}. {text}", 1)
        steps.append(replace(step, text=text))
    details = replace(found.details, steps=tuple(steps))
    return replace(verdict, counterexample=replace(found, explanation=explanation, details=details))


def _differing(records: Sequence[Record], names: Iterable[str]) -> list[str]:
    """Prefer the fields with the fewest values, because a flag says more than an identifier."""
    counts = {name: len({repr(record.get(name)) for record in records}) for name in names}
    differing = [name for name, count in counts.items() if count > 1]
    differing.sort(key=lambda name: (plain(name) in IGNORED, counts[name]))
    return differing[:_IN_STEP_MAX]
