"""One function says whether an operation is a read."""

import pytest

import gong
from gong.harness.timeline.access import Access, Accesses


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
    assert log.of("cas", [1, 2], output=False) is Access.READ


def test_reads_must_be_a_list_of_names():
    with pytest.raises(TypeError, match="reads= must be a list of names"):
        gong.Workload(gong.Request("x"), model="kv", reads="balance")
