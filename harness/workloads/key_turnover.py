"""Change how soon a built-in load replaces its keys. Some bugs need new keys, and others old ones."""

from dataclasses import replace
from typing import Final

from gong.harness.workloads.load import Load
from gong.harness.workloads.objects import ObjectsLoad
from gong.harness.workloads.transactions import TransactionsLoad

_SKEW_SHARE: Final = 0.8
_REQUESTS_PER_WRITE: Final = 4
"""The other requests are reads, and comparisons that fail."""


def with_turnover(load: Load, writes_per_key: int, *, has_new_keys: bool) -> Load:
    """Return the load with keys that last for about so many writes, if it can replace them.

    `has_new_keys` says that the system is known to accept keys beyond the first few.
    """
    if isinstance(load, TransactionsLoad):
        # A transaction with several writes would use up a short-lived key before others meet it.
        skew_share = _SKEW_SHARE if writes_per_key <= load.steps_max else 0.0
        return replace(load, writes_per_key=writes_per_key, skew_share=skew_share)
    if isinstance(load, ObjectsLoad) and (load.requests_a_key or has_new_keys):
        requests = _REQUESTS_PER_WRITE * writes_per_key
        # The workload's own limit bounds the work of the checker.
        return replace(load, requests_a_key=min(requests, load.requests_a_key or requests))
    return load
