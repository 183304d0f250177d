"""Run a transaction on a key-value store that has transactions and a range scan.

The store evaluates the range of a predicate, and gong filters the rows by the other conditions.
"""

from collections.abc import Sequence
from typing import Any, Final

from gong.checker.models.predicates import predicate_of
from gong.harness.adapters import NotExecuted
from gong.harness.adapters.json_lines import RemoteError

METHODS: Final = ("begin", "get", "put", "delete", "scan", "commit", "rollback")
"""The methods of a connection from which gong builds `txn`."""


def transact(connection: Any, micro_operations: Sequence[Sequence[Any]]) -> list[list[Any]]:  # noqa: ANN401 - it has `METHODS`
    """Run one transaction, and return its micro-operations with the results of the reads.

    Raises:
        NotExecuted: the store raised an error before `commit` was called. Other errors propagate.
    """
    try:
        connection.begin()
        completed = [[f, key, _perform(connection, f, key, v)] for f, key, v in micro_operations]
    except (NotExecuted, RemoteError) as error:
        # If this fails too, its error leaves the outcome unknown, and the connection is replaced.
        connection.rollback()
        raise NotExecuted(str(error)) from error
    connection.commit()
    return completed


def _perform(connection: Any, f: str, key: Any, value: object) -> object:  # noqa: ANN401 - as above
    match f:
        case "r":
            return connection.get(key)
        case "w" | "insert":
            connection.put(key, value)
        case "append":
            connection.put(key, [*(connection.get(key) or ()), value])
        case "delete":
            if connection.delete(key) is False:
                raise NotExecuted("the row to delete does not exist")
        case "rp" if predicate := predicate_of(key):
            ranges = [one[1:] for one in predicate.conditions if one.name == "range"]
            rows = connection.scan(*(ranges[0] if ranges else (None, None)))
            if not isinstance(rows, list) or any(
                type(row) is not list or len(row) != 2 for row in rows
            ):
                raise TypeError(f"scan must return a list of (key, value) pairs, not {rows!r}")
            # A row outside the range is kept, so that the checker reports it.
            others = predicate.conditions[1:] if ranges else predicate.conditions
            return [row for row in rows if all(one.holds(*row) for one in others)]
        case _:
            raise TypeError(f"cannot execute {[f, key, value]!r}")
    return value
