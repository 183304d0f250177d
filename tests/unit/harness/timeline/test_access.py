"""One function says whether an operation is a read."""

import json

import pytest

import gong
from gong.harness.timeline.access import Access, Accesses
from gong.harness.timeline.successes import classified
from gong.history import load


class Bank(gong.Model):
    name, initial = "bank", 0

    def step(self, state, action):
        return state

    def is_observer(self, action):
        return action.f == "balance"


@pytest.mark.parametrize(
    ("known", "balance", "deposit"),
    [
        ({}, Access.UNKNOWN, Access.UNKNOWN),
        ({"reads": ["balance"]}, Access.READ, Access.WRITE),
        ({"reads": []}, Access.WRITE, Access.WRITE),
        ({"model": Bank}, Access.READ, Access.WRITE),
    ],
)
def test_a_workload_or_its_model_can_name_the_reads(known, balance, deposit):
    accesses = gong.Workload(gong.Request("x"), invariants=lambda _: True, **known).accesses
    found = [accesses.of(f) for f in ("balance", "deposit", "get", "put")]
    assert found == [balance, deposit, Access.READ, Access.WRITE]


def test_some_operations_read_only_at_times():
    queue = Accesses.of_history({"model": "priority-queue"}, ["insert", "poll"])
    log = Accesses.of_history({}, ["send", "poll"])
    assert [each.is_read("poll") for each in (queue, log)] == [False, True]
    assert [log.is_read("txn", [[f, "x", 1]]) for f in "rw"] == [True, False]
    assert log.is_read("txn", (("r", "x", None),))
    assert log.of("cas", [1, 2], output=False) is Access.READ


@pytest.mark.parametrize(
    ("value", "output", "expected"),
    [
        ([["r", 1, None], ["rp", ["range", 0, 8], None]], None, Access.READ),
        ([["r", ["users", 1], None]], None, Access.READ),
        ([["r", 1, ["a", "b"]]], None, Access.READ),
        ([["read", 1, None]], None, Access.READ),
        ([["w", 1, 2]], False, Access.READ),
        ([["r", 1, None], ["w", 1, 2]], None, Access.WRITE),
        ([["mod", 1, 2]], None, Access.WRITE),
        ({"from": 1, "to": 2}, None, Access.WRITE),
        ("UPDATE accounts SET balance = 0", None, Access.WRITE),
    ],
)
def test_a_transaction_has_one_kind_however_its_history_is_held(value, output, expected, tmp_path):
    record = {"process": 0, "call": 0, "return": 1, "f": "txn", "value": value, "output": output}
    path = tmp_path / "history.jsonl"
    path.write_text(json.dumps(record) + "\n")
    operations = load(path).operations
    assert classified(operations, Accesses()) == bytes([expected])
    assert classified(list(operations), Accesses()) == bytes([expected])


def test_reads_must_be_a_list_of_names():
    with pytest.raises(TypeError, match="reads= must be a list of names"):
        gong.Workload(gong.Request("x"), model="kv", reads="balance")
