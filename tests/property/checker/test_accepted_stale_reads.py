"""The checks after a known failure leave results out. That must not invent another anomaly."""

from itertools import count
from random import Random

import pytest

import gong
from gong.history import Recorder

pytestmark = pytest.mark.medium


def record_lagging_reads(path, random):
    """Only the reads lag. As in a run, a cas expects the value that was read last."""
    values, seen = [None], None
    with Recorder(path, count(0, 10**6).__next__, header={"model": "kv"}) as recorder:
        for new in range(24):
            f = random.choice(("get", "get", "put", "cas"))
            value = {"get": None, "put": new, "cas": [seen, new]}[f]
            call = recorder.invoke(new % 3, f, value, key="x")
            if f == "get":
                recorder.ok(call, seen := random.choice(values[-3:]))
            elif f == "cas" and seen != values[-1]:
                recorder.fail(call, "mismatch")
            else:
                values.append(new)
                recorder.ok(call, value)
        recorder.ok(recorder.invoke(0, "get", None, key="x"), values[-1])


@pytest.mark.parametrize("seed", range(24))
def test_a_register_whose_reads_lag_has_only_stale_reads(seed, tmp_path):
    record_lagging_reads(tmp_path / "history.jsonl", Random(seed))
    verdict = gong.check(gong.load(tmp_path / "history.jsonl"), "kv", known_failure="stale read")
    assert verdict.outcome == "passed", verdict.counterexample.explanation
