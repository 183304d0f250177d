"""Claim: whatever stands in the fields of records, they are a history or are refused by a `HistoryError`."""

import random
from typing import Any

import pytest

from gong.history import HistoryError
from gong.history.schema.fields import (
    ANSWER,
    ARGUMENT,
    CALL,
    ERROR,
    KEY,
    NAME,
    PROCESS,
    RETURN,
    STATUS,
    TIME,
)
from gong.history.schema.records import read_records

NAMES = [
    *PROCESS, *NAME, *KEY, *ARGUMENT, *ANSWER, *ERROR, *STATUS,
    *sorted(TIME)[::7], *sorted(CALL)[::25], *sorted(RETURN)[::25], "latency", "unknown",
]  # fmt: skip
OURS = [
    "type",
    "process",
    "f",
    "value",
    "key",
    "time",
    "call",
    "return",
    "output",
    "session",
    "seq",
]

VALUES: list[Any] = [
    None, True, False, 0, 1, 2, -1, 10**30, 1.5, 2.0, -0.0, 1e300, 5e-324, "", "a", "1", "12.5",
    "invoke", "ok", "info", "fail", "return", "error", "timeout", "read", "write", "cas", "nemesis",
    "2031-05-24T08:30:00Z", "0001-01-01T00:00:00+14:00", "2031-02-30 00:00:00", "\u0663",
    "9" * 5000, [], [1], [1, 2], {}, {"a": 1},
]  # fmt: skip


def records(rng: random.Random) -> list[dict[str, Any]]:
    """A few events or operations, in which some fields hold anything."""
    is_event = rng.random() < 0.6
    found = []
    for number in range(rng.randrange(1, 7)):
        record: dict[str, Any] = {"process": number // 2, "f": "write", "value": number}
        if is_event:
            record |= {"type": "ok" if number % 2 else "invoke", "time": number}
        else:
            record |= {"call": number, "return": number + 1}
        found.append(record)
    for _ in range(rng.randrange(4)):
        name = rng.choice(NAMES if rng.random() < 0.5 else OURS)
        for record in found if rng.random() < 0.5 else [rng.choice(found)]:
            record[name] = rng.choice(VALUES)
    return found


@pytest.mark.slow
def test_any_record_is_understood_or_refused_by_name() -> None:
    seen = {True: 0, False: 0}
    for seed in range(10_000):
        some = enumerate(records(random.Random(seed)), start=1)
        try:
            read_records(some, source=None, warnings=[], format="here")
        except HistoryError:
            seen[False] += 1
        else:
            seen[True] += 1
    assert min(seen.values()) > 2000, seen
