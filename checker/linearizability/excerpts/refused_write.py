"""Explain a value that was never written with the write of that value that reported a failure.

Engines ignore what such a write asked for, so their counterexample has only the read.
"""

from dataclasses import replace
from itertools import chain

lazy from gong.checker.counterexamples import counterexample_of
lazy from gong.checker.input.beginning import row_of
lazy from gong.checker.input.guards import cited_by, ended_with
lazy from gong.checker.input.suspect_answers import written_pair
lazy from gong.checker.input.value_flow import flow_of
lazy from gong.checker.limits import watched
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.names import GETS, an_operation
lazy from gong.checker.models.swaps import Swapped
lazy from gong.checker.values import Value, show, token
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import History, Operation, Outcome


def with_refused_write(found: Counterexample, history: History, model: Model) -> Counterexample:
    """Show the latest write of the value before the read, if all writes of that value were refused."""
    read = next(o for o in cited_by(history, found) if o.index == found.operation)
    values = _observed(read, model) if read.outcome is Outcome.OK else []
    if len(values) != 1 or values[0] is None or read.return_ is None:
        return found
    name, value = (token(read.key), token(values[0])), show(values[0])
    refused = chain(
        ended_with(history, Outcome.OK, lambda output: output is False, {"cas"}),
        ended_with(history, Outcome.FAILED, lambda _: True),
    )
    if not any(
        written_pair(o) == name for o in watched(refused)
    ):  # this avoids reading all operations
        return found
    writes = [o for o in watched(history.operations) if written_pair(o) == name]
    earlier = [o for o in writes if o.call < read.return_]
    if not earlier or not all(o.is_mismatch or o.outcome is Outcome.FAILED for o in writes):
        return found
    write = max(earlier, key=lambda o: o.call)
    ending = "reported a mismatch" if write.is_mismatch else "failed"
    error = "" if write.is_mismatch or write.error is None else f" with {show(write.error)}"
    request = f"{an_operation(_name(write))} of {value}"
    if _name(write) == "cas":
        request = f"a cas from {show(write.value[0])} to {value}"
    shown = counterexample_of(
        found.anomaly,
        found.key,
        f"{value} was found, although the {_name(write)} that would have written it {ending}",
        [
            (write, f"{request} {ending}{error}"),
            (read, f"{an_operation(_name(read))} found {value}"),
        ],
        f"No other operation wrote {value}. If the client or the server retried the request, its "
        "first attempt may have taken effect.",
    )
    assert shown.details is not None
    cited = tuple(sorted({*found.operations, write.index}))
    return replace(found.explained(shown.details), operations=cited)


def _name(operation: Operation) -> str:
    return "put" if isinstance(operation.value, Swapped) else operation.f


def _observed(read: Operation, model: Model) -> list[Value]:
    if (flow := flow_of(model)) is not None:
        return [value for _, value in flow.read(row_of(read))]
    if not traits_of(model).returns_values:
        return []
    if read.f == "cas":
        return [] if read.is_mismatch else [read.value[0]]
    return [read.output] if read.f in GETS else []
