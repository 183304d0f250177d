"""Doubt a violation that the torn end of a file could explain.

A file of events that is cut anywhere is still the beginning of its history. A list of finished
operations is not: the record that is lost may be the write whose value an earlier line has read.
"""

from collections.abc import Iterator, Sequence
from math import inf

from msgspec import structs

lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.input.reading import Reading
lazy from gong.checker.stages.case import Case
lazy from gong.checker.stages.readings import doubt_from
lazy from gong.checker.verdict import Invalid, NotLinearizable
lazy from gong.findings import Finding, Kind
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.errors import Torn, TruncatedFile, Unterminated
lazy from gong.history.formats.merge import FILES


def of_torn_end(
    case: Case, history: History, verdict: NotLinearizable | Invalid
) -> Iterator[Finding]:
    """Yield a doubt if a record that is lost, or may be cut, could have caused this violation."""
    has_one_end = history.has_invocations and FILES not in history.header
    for note in history.warnings:
        if isinstance(note, Torn | TruncatedFile) and not (has_one_end and history.has_issue_order):
            yield _doubt(f"{note}, and a missing operation could explain the violation")
        elif isinstance(note, Unterminated):
            text = f"{note}, which could explain the violation; if it is whole, add the newline"
            doubt = _of_last_line(case, history, verdict, text) if has_one_end else _doubt(text)
            yield from filter(None, [doubt])


def _doubt(text: str) -> Finding:
    return Finding.doubt(Kind.TRUNCATED_FILE, text, invalidates=True)


def _of_last_line(
    case: Case, history: History, verdict: NotLinearizable | Invalid, text: str
) -> Finding | None:
    """Return the doubt, unless the history has a violation before the operation of its last line began."""
    operations = history.operations
    if history.has_issue_order:  # if the last line is an invocation, no result rests on it
        began = max(operations, key=lambda o: -inf if o.return_ is None else o.return_).call
    else:
        began = max(operations, key=lambda o: (o.line or 0, -o.call)).call
    returns = (operations[index].return_ for index in verdict.counterexample.operations)
    if max((each for each in returns if each is not None), default=inf) < began:
        return None
    if isinstance(case.model, GuaranteeModel):
        return _doubt(text)
    earlier = History(operations=_until(case.operations, began))
    reading = Reading(Kind.TRUNCATED_FILE, earlier, case.model, lambda _: text, keeps_facts=False)
    return doubt_from([reading], verdict, case)


def _until(operations: Sequence[Operation], rank: int) -> list[Operation]:
    """Return the history as it was at this moment."""
    return [
        structs.replace(o, index=index)
        if o.return_ is not None and o.return_ < rank
        else structs.replace(o, index=index, outcome=Outcome.UNKNOWN, return_=None, output=None)
        for index, o in enumerate(each for each in operations if each.call < rank)
    ]
