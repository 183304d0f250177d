"""Shared code for the formats that list register transactions by session, without real time."""

from collections.abc import Iterable
from typing import Any, NamedTuple

from gong.history.history import History
from gong.history.operation import TRANSACTION, Operation, Outcome


class Listed(NamedTuple):
    """A transaction, and the line of its first micro-operation."""

    line: int
    session: int
    micro_operations: list[list[Any]]
    outcome: Outcome = Outcome.OK


def history_of_sessions(transactions: Iterable[Listed], name: str, source: str | None) -> History:
    """Return the history of transactions that are in order within each session."""
    operations = [
        Operation(
            index=index, process=session, f=TRANSACTION, value=micros,
            output=micros if outcome is Outcome.OK else None, outcome=outcome, call=2 * index,
            return_=2 * index + 1, call_time=2 * index, return_time=2 * index + 1, line=line,
        )
        for index, (line, session, micros, outcome) in enumerate(transactions)
    ]  # fmt: skip
    return History(
        operations=operations, header={"model": "txn-rw-register"}, source=source, format=name,
        has_times=False, has_invocations=False,
    )  # fmt: skip
