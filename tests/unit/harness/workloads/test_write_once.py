"""Write-once keys, and adapters that cannot store them."""

from random import Random

import pytest

import gong
from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.planning.options import RunOptions
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.workloads import Request, find_workload
from gong.harness.workloads.load import Answered, Context
from gong.harness.workloads.per_client import seeded
from gong.harness.workloads.write_once import with_writes, writes_of
from gong.history import Ok, load


@pytest.mark.parametrize(
    ("given", "keys"),
    [
        ({}, (10, 100)),
        ({"protocol": "mdl", "time_limit_s": 600}, (10, 300)),
        ({"rate": 10}, (10, 14)),
        ({"keys": 7}, (7, None)),
        ({"keys": 41}, (21, 20)),
    ],
)
def test_the_number_of_keys_suits_the_run_and_respects_a_bound(given, keys):
    options = prepare(given).options
    assert (options.keys, options.write_once_keys) == keys


def test_the_replay_of_a_run_without_write_once_keys_has_none(tmp_path):
    stored = RunDirectory.create(RunOptions(seed=1, keys=50, out=tmp_path))
    options = prepare_replay(stored.path, {}).options
    assert (options.keys, options.write_once_keys) == (50, 0)


def requests(*, timing, recovers_every):
    time, random, sent = 0, Random(timing), []
    rest = with_writes(
        seeded(find_workload("register", keys=2).load, seed=1, clients=2),
        [(5 * number, Request("write", f"k{number}", "v")) for number in range(2, 22)],
        read="read",
        clients=2,
        recoveries=lambda: time // recovers_every,
    )
    for time in range(600):
        context = Context(time, random, (random.randrange(2),), (0, 1))
        request, rest = rest.next(context)
        rest = rest.update(Answered(request, Ok(process=0, f=request.f)), context)
        sent.append(request)
    return sent


def test_each_key_is_written_once_and_read_after_each_recovery():
    sent = requests(timing=1, recovers_every=200)
    for number in range(2, 22):
        assert [each.f for each in sent if each.key == f"k{number}"] == ["write", "read", "read"]


@pytest.mark.parametrize("operations", [("get", "put", "append"), ("read", "write", "cas")])
def test_some_keys_show_a_log_that_is_replayed_twice(operations):
    def replayed(log):
        values = {}
        for request in log:
            old = values.get(request.key)
            if request.f == "append":
                values[request.key] = (old or "") + request.value
            elif request.f != "cas":
                values[request.key] = request.value
            elif request.value[0] == old:
                values[request.key] = request.value[1]
        return values

    log = [write for n in range(8) for write in writes_of(f"k{n}", n, 100, operations)]
    assert len(replayed(log)) == 8
    assert replayed(log * 2) != replayed(log)


def test_timing_does_not_change_the_requests_of_a_client():
    first, second = (
        [(r.f, r.key, r.value) for r in requests(timing=n, recovers_every=1000) if r.client][:200]
        for n in (1, 2)
    )
    assert first == second


@pytest.mark.slow
@pytest.mark.parametrize(
    ("stored", "note"),
    [
        (lambda _, value: value, None),
        (lambda _, value: value[:255], "Values of 1,000 bytes were not tested"),
        (lambda _, value: f"v{int(value[1:])}", "Values of 100 bytes were not tested"),
        (lambda key, value: value if int(key[1:]) < 10 else None, "no write-once keys"),
    ],
    ids=["anything", "short column", "integers", "fixed rows"],
)
def test_an_adapter_gets_only_the_keys_and_values_that_it_can_store(stored, note, tmp_path):
    rows = {}

    class Client:
        def get(self, key):
            return rows.get(key)

        def put(self, key, value):
            rows[key] = stored(key, value)

    class Table(gong.System):
        nodes, unique_keys = 1, False

        def client(self, node):
            return Client()

    finished = gong.run(gong.Test(system=Table, time_limit_s=2, clients=2, rate=100), out=tmp_path)
    finished.assert_passed()
    notes = [each for each in finished.result["notes"] if "no fault was injected" not in each]
    assert note in notes[0] if note else not notes
    keys = {operation.key for operation in load(finished.path / "history.jsonl").operations}
    assert ("k10" in keys) == (note != "no write-once keys")
