"""The native proof for stores with revisions accepts only what Python accepts, with the same figures.

`test_brute_force.py` compares Python with trying every log. `GONG_SEEDS=30000` runs a larger sweep.
"""

import json
import os
from collections import Counter
from io import BytesIO
from random import Random

import pytest
from msgspec.structs import replace

import gong
from gong.checker.errors import OperationError
from gong.checker.formal import check
from gong.checker.linearizability.columnar.operations import IS_NATIVE
from gong.checker.mvcc import mvcc_kv
from gong.history.formats import jsonl
from tests.support.checker.mvcc_histories import Store, history_of, with_wrong_result

pytestmark = pytest.mark.skipif(not IS_NATIVE, reason="no native engines in this build")

SEEDS = int(os.environ.get("GONG_SEEDS", "200"))
CHECKS = [("mvcc-kv", "strict-serializable"), ("mvcc-kv", "serializable"), ("watch", "reliable")]
ODD_VALUES = (
    None, True, False, 0, -1, 7, "", "a", 'a"]', [], [1, 2], [1, []], [[]], [["a", 1]], [1, [], -1],
    [["a", 1], ["a", 2]], [[["a", 1, 0]]], {}, {"start": 1}, {"start": "a"}, {"end": ""},
    {"limit": 1}, {"limit": -1}, {"revision": 1}, {"initial": True}, {"other": 1},
)  # fmt: skip


@pytest.fixture
def proofs(monkeypatch):
    """Count the histories that the native code proves, under True, and the others."""
    counts, prove = Counter(), mvcc_kv.prove_natively

    def counted(*arguments, **options):
        coverage = prove(*arguments, **options)
        counts[coverage is not None] += 1
        return coverage

    monkeypatch.setattr(mvcc_kv, "prove_natively", counted)
    return counts


def loaded(operations):
    """Return the operations as a file gives them, which is on columns."""
    events = []
    for o in operations:
        common = {"process": o.index, "f": o.f, "key": o.key}
        events.append((o.call, {"type": "invoke", **common, "value": o.value}))
        if o.return_ is not None:
            kind = "ok" if o.outcome is gong.Outcome.OK else "fail"
            events.append((o.return_, {"type": kind, **common, "value": o.output}))
    events.sort(key=lambda pair: pair[0])
    records = (event | {"index": at, "time": at} for at, (_, event) in enumerate(events))
    lines = (json.dumps(record, ensure_ascii=False) for record in records)
    history = jsonl.read(BytesIO("\n".join(['{"history":1}', *lines, ""]).encode()))
    assert history.columns is not None
    return history


def result_of(history, name, guarantee, engine):
    try:
        verdict = check(history, gong.find_model(name), consistency=guarantee, engine=engine)
    except OperationError as why:
        return str(why)
    return type(verdict), verdict.findings.summary, verdict.findings.figures


def small_history(random):
    keys = random.choice((["a", "b"], ["a", "ab", "é"], [-1, 2, 10]))
    store = Store(random, keys=keys, values=random.choice((2, None)), gaps=0.2)
    return history_of(
        store, operations=random.randint(3, 16), clients=random.randint(1, 3),
        unknown=random.choice((0, 0.25, 0.5)),
    )  # fmt: skip


def require_agreement(operations, name, guarantee, seed):
    history = loaded(operations)
    expected = result_of(history, name, guarantee, "reference")
    assert result_of(history, name, guarantee, "auto") == expected, seed


@pytest.mark.slow
@pytest.mark.parametrize(("name", "guarantee"), CHECKS)
def test_histories_with_wrong_results_get_the_same_verdict(name, guarantee, proofs):
    for seed in range(SEEDS):
        random = Random(seed)
        operations = small_history(random)
        for _ in range(seed % 4):
            operations = with_wrong_result(operations, random)
        require_agreement(operations, name, guarantee, seed)
    assert min(proofs[True], proofs[False]) > SEEDS // 10


@pytest.mark.slow
def test_histories_with_a_field_of_another_form_get_the_same_verdict_or_error(proofs):
    for seed in range(2 * SEEDS):
        random = Random(seed)
        operations = small_history(random)
        at, field = random.randrange(len(operations)), random.choice(("key", "value", "output"))
        odd = random.choice((None, 1, "a") if field == "key" else ODD_VALUES)
        operations[at] = replace(operations[at], **{field: odd})
        require_agreement(operations, *random.choice(CHECKS), seed)
    assert min(proofs[True], proofs[False]) > SEEDS // 10


@pytest.mark.medium
@pytest.mark.parametrize("keys", [8, 300])
@pytest.mark.parametrize("gaps", [0, 0.5])
def test_a_long_history_with_timeouts_is_proved_natively(keys, gaps, proofs):
    for seed in range(1 + SEEDS // 1000):
        store = Store(Random(seed), keys=[*range(keys)], gaps=gaps)
        history = loaded(history_of(store, operations=1000, clients=20, unknown=0.03))
        assert check(history, gong.find_model("mvcc-kv"))
    assert not proofs[False]


@pytest.mark.parametrize("kind", ["info", "fail"])
@pytest.mark.parametrize(("first", "is_valid"), [(1, True), (2, False)])
def test_the_events_of_a_watch_that_broke_are_checked(kind, first, is_valid, proofs, tmp_path):
    events = [["a", number, number] for number in (1, 2)]
    steps = [("put", "ok", number, number) for number in (1, 2)]
    steps.append(("watch", kind, {"revision": 1}, [events[first - 1 :]]))
    records = [
        {"type": type_, "process": 0, "f": f, "key": "a", "value": value}
        for f, end, argument, result in steps
        for type_, value in (("invoke", argument), (end, result))
    ]
    path = tmp_path / "history.jsonl"
    path.write_text("".join(json.dumps(one, separators=(",", ":")) + "\n" for one in records))
    assert bool(check(gong.load(path), gong.find_model("watch"))) == is_valid
    assert proofs == {is_valid: 1}
