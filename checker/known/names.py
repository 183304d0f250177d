"""The names by which `--known-failure` can refer to the findings of a check."""

from typing import Final

from gong.checker.causal import explain as causal
from gong.checker.doubts import DoubtKind
from gong.checker.explain.explanation import Anomaly
from gong.checker.guarantees import bank, counter_bounds, echo, eventual_counter, unique_ids
from gong.checker.guarantees.kafka import contents, delivery, order
from gong.checker.known.declarations import NOT_CHECKED, VIOLATION
from gong.checker.models import isolation
from gong.checker.mvcc import findings as mvcc

NAMES: Final = (
    VIOLATION,
    NOT_CHECKED,
    *DoubtKind,
    *Anomaly,
    *isolation.ANOMALIES,
    *causal.ANOMALIES,
    bank.NEGATIVE_BALANCE,
    bank.NULL_BALANCE,
    bank.UNEXPECTED_ACCOUNT,
    counter_bounds.OUT_OF_BOUNDS,
    echo.WRONG_ECHO,
    eventual_counter.WRONG_TOTAL,
    unique_ids.DUPLICATE_ID,
    contents.ABORTED_READ,
    contents.INCONSISTENT_OFFSET,
    contents.PRECOMMITTED_READ,
    delivery.TORN_TRANSACTION,
    order.NONMONOTONIC_POLL,
    order.NONMONOTONIC_SEND,
    order.SKIPPED_MESSAGE,
    order.UNCOMMITTED_OFFSET,
    mvcc.DUPLICATE_EVENT,
    mvcc.DUPLICATE_REVISION,
    mvcc.INCONSISTENT_SNAPSHOT,
    mvcc.MALFORMED_RANGE,
    mvcc.MISSED_EVENT,
    mvcc.REORDERED_EVENTS,
    mvcc.SKIPPED_REVISION,
    mvcc.UNREQUESTED_EVENT,
    mvcc.WRONG_COMPARISON,
    mvcc.WRONG_PREVIOUS,
    mvcc.WRONG_PROGRESS,
)
"""A name that is missing here cannot be declared, so a test compares these with the sources of the models."""
