"""Prove in C++ that a history is valid, without creating an object for each operation.

The native code finds a log of writes and validates it. It leaves to Python every violation and input
error, as well as transactions, revocations, initial events, and writes that complete without a revision.
"""

from collections.abc import Callable

import msgspec

lazy from gong.checker.guarantees.rows import Row, RowStream
lazy from gong.checker.limits import Watch
lazy from gong.checker.linearizability.columnar.operations import NativeHistory
lazy from gong.checker.model import Model
lazy from gong.checker.mvcc.summary import Coverage
lazy from gong.checker.support.native_part import native_part
lazy from gong.checker.values import Value


def prove_natively(
    rows: RowStream, model: Model, partial_result: Callable[[Row], Value], *, in_real_time: bool
) -> Coverage | None:
    """Return the figures of a valid history, or None if Python must check it."""
    prove = native_part("prove_by_log")
    if prove is None or rows.columns is None:
        return None
    delivered: dict[int, str] = {}
    for row in rows.named("watch", without_ok=True):
        if batches := row.output or partial_result(row):
            text = msgspec.json.encode(batches)
            if msgspec.json.decode(text) != batches:  # JSON cannot express these values
                return None
            delivered[row.index] = text.decode()
    with Watch() as watch:
        figures = prove(NativeHistory(rows.columns, model), delivered, in_real_time, watch)
    return None if figures is None else Coverage(**figures)
