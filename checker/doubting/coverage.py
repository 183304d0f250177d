"""Doubt a history that shows too little, because operations never succeeded or had no results."""

from collections.abc import Hashable, Iterator, Sequence
from typing import Final

lazy from gong.checker.answers import Answer, is_number
lazy from gong.checker.budget import Meter
lazy from gong.checker.doubting.dependence import OPERATIONS_MIN, has_evidence
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.input.beginning import InputRow, first_rows
lazy from gong.checker.input.coverage import describe_failures, unsuccessful_kinds
lazy from gong.checker.input.value_flow import flow_of
lazy from gong.checker.limits import LimitReached, limited
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.rows import recorded_calls
lazy from gong.checker.stages.case import Case
lazy from gong.checker.stages.doubts import guarding
lazy from gong.checker.values import Value, token
lazy from gong.checker.verdict import Findings, Linearizable, Undecided, Valid
lazy from gong.findings import Finding, Kind
lazy from gong.history import History, Operation, Outcome

ATTEMPTS_MIN: Final = 10
"""If half of all requests fail, so many fail in a row once in a thousand histories."""

_REFUSALS_MIN: Final = 50
"""The same for an operation that a correct system refuses seven times in eight, such as Jepsen's cas."""

_CONDITIONAL: Final = frozenset({"acquire", "cas", "release"})


def without_success(history: History, model: Model | None) -> Iterator[Finding]:
    """Yield a doubt for each kind of operation that has failed too often for chance, and always."""
    for f, attempts in unsuccessful_kinds(history, model).items():
        if len(attempts) >= (_REFUSALS_MIN if _are_refusals(f, attempts) else ATTEMPTS_MIN):
            text = f"{describe_failures(f, attempts)}, so the history does not show that {f} works"
            yield Finding.doubt(Kind.NO_SUCCESS, text, subject=f)


def _are_refusals(f: str, attempts: Sequence[Operation]) -> bool:
    return f in _CONDITIONAL and any(each.outcome is Outcome.FAILED for each in attempts)


def without_result(
    case: Case, history: History, verdict: Linearizable | Valid | Undecided
) -> Finding | None:
    """Doubt a pass that a system would get although it discards all updates."""
    if isinstance(verdict, Undecided) and verdict.doubt is Kind.NO_RESULT:
        return None  # that is its own reason
    findings = None if isinstance(verdict, Linearizable) else verdict.findings
    model, is_short = case.model, len(history.operations) < OPERATIONS_MIN
    if isinstance(model, GuaranteeModel):
        return _of_guarantee(history, model, findings)
    if traits_of(model).is_lock:
        return None
    if is_short:
        return _without_reads(history, model)
    try:
        with limited(Meter(case.meter.budget)), guarding(case):
            if _returns_object_again(history, model) or has_evidence(history, model, verdict):
                return None
    except LimitReached as why:
        return Finding.doubt(
            Kind.NOT_CHECKED, f"{why} before gong found a result that depends on an update"
        )
    return _without_reads(history, model) or Finding.doubt(
        Kind.NO_RESULT,
        "no result depends on an update, so a system that discards all updates would pass too. "
        "Check that the history has updates, and that later reads use the same keys",
    )


def _of_guarantee(history: History, model: Model, findings: Findings | None) -> Finding | None:
    if isinstance(findings, Tally) and findings.lacking is not None:  # another reason came first
        return Finding.doubt(Kind.NO_RESULT, findings.lacking)
    if traits_of(model).is_transactional:
        return _without_flow(history, model)
    # Only a user's `decide` knows what its results are.
    if len(history.operations) < OPERATIONS_MIN or not is_built_in(model) or findings is None:
        return None
    return _without_change(history, model, findings)


def _returns_object_again(history: History, model: Model) -> bool:
    """A registry that discards its updates would create a new object each time, with the same attributes."""
    if is_built_in(model) or class_model(model) is None:
        return False
    recorded = recorded_calls(history.operations)
    numbers = [n for o in recorded if o.pycall for n in {*(o.pycall.objects or ())} if n]
    return len(set(numbers)) < len(numbers)


def _without_reads(history: History, model: Model) -> Finding | None:
    """Doubt a pass of a built-in model if only updates without a result have succeeded."""
    if not is_built_in(model) or not model.answers or history.nil_reads:
        return None
    succeeded = _succeeded(history)
    kinds = {model.answers.get(f) for f in succeeded}
    if None in kinds or Answer.SWAPPED in kinds:
        return None
    rows = first_rows(history, len(history.operations)) if kinds - {Answer.DONE} else ()
    if any(row.outcome is Outcome.OK and _says_more(row, model.answers[row.f]) for row in rows):
        return None
    return no_result(history, sorted(succeeded))


def no_result(history: History, succeeded: Sequence[str]) -> Finding:
    """Say that only these kinds of operation have succeeded, none of which has a result."""
    failed = unsuccessful_kinds(history, None)
    failures = "; ".join(describe_failures(f, failed[f]) for f in failed)
    return Finding.doubt(
        Kind.NO_RESULT,
        f"no result could have been wrong, because only {' and '.join(succeeded)} succeeded. A "
        "system that discards all updates would pass too. "
        + (f"Find out why {failures}" if failed else "Add operations that read the data"),
    )


def _succeeded(history: History) -> set[str]:
    if (columns := history.columns) is None:
        return {o.f for o in history.operations if o.outcome is Outcome.OK}
    return columns.succeeded


def _says_more(row: InputRow, kind: Answer) -> bool:
    """Whether the result of an update depends on the state."""
    if kind is Answer.SUM:
        return is_number(row.output) and row.output != row.value
    return kind is not Answer.DONE and isinstance(row.output, bool)


def _without_change(history: History, model: Model, findings: Findings) -> Finding | None:
    """The other guarantees require a write to be seen, or have no updates."""
    if model.name == "bank" and _has_constant_balances(history):
        text = "all reads returned the same balances, although transfers succeeded between them"
    elif model.name == "mvcc-kv" and not _has_seen_rows(history, findings):
        text = "no read or watch returned a row"
    else:
        return None
    text += ", so a system that discards all updates would pass too"
    return Finding.doubt(Kind.NO_RESULT, text)


def _has_constant_balances(history: History) -> bool:
    balances: dict[Hashable, Value] = {}
    changed: set[Hashable] = set()
    should_differ = False
    for row in first_rows(history, len(history.operations)):
        key = token(row.key)
        if row.outcome is not Outcome.OK:
            continue
        if row.f == "transfer":
            changed |= {key} if key in balances else set()
        elif row.output:
            if balances.setdefault(key, row.output) != row.output:
                return False
            should_differ |= key in changed
    return should_differ


def _has_seen_rows(history: History, findings: Findings) -> bool:
    """A delete may return the rows that it found, and a transaction's condition may need one."""
    figures = findings.as_json()["figures"]
    if any(figures.get(f"{name}_count") for name in ("rows", "events", "initial_events")):
        return True
    for row in first_rows(history, len(history.operations)):
        match row.f, row.output if row.outcome is Outcome.OK else None:
            case ("txn", [*_]) | ("delete" | "delete-range", [_, [_, *_]]):
                return True
            case _:
                pass
    return False


def _without_flow(history: History, model: Model) -> Finding | None:
    """Weak isolation levels allow every read to be empty."""
    flow = flow_of(model)
    if flow is None or any(
        token(value) not in (None, model.initial) and (key, value) not in flow.written(row)
        for row in first_rows(history, len(history.operations))
        if row.outcome is Outcome.OK
        for key, value in flow.read(row)
    ):
        return None
    text = (
        "no transaction read a value that another one wrote, so a database that discards all "
        "writes would pass too"
    )
    if not any(map(_has_result, history.operations)):
        text += ". Check that the completions have the results of the reads"
    return Finding.doubt(Kind.NO_RESULT, text)


def _has_result(transaction: Operation) -> bool:
    """Return whether a read returned something other than null, such as an empty list."""
    steps = transaction.output if transaction.outcome is Outcome.OK else None
    for step in steps if isinstance(steps, list | tuple) else ():
        match step:
            case [str(f), _, result] if f.removeprefix(":") in ("r", "read", "rp"):
                if result is not None:
                    return True
    return False
