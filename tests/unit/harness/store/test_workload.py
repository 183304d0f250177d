"""The workload of gong's own store uses all operations, and old runs keep their requests."""

import json
from itertools import islice
from random import Random

import pytest

from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.store.bursts import in_bursts
from gong.harness.store.requests import ListingClient
from gong.harness.store.workload import store_workload
from gong.harness.workloads import find_workload
from gong.harness.workloads.load import Context
from gong.node.wire.kv import Append, Cas, Delete, Get, Put
from tests.support.node.streams import fake_network
from tests.unit.clients.scripted import ScriptedReplica, client_of, serving


def requests(workload, count=300):
    load, context = workload.load, Context(0, Random(1), (0,), (0,))

    def endless():
        nonlocal load
        while True:
            request, load = load.next(context)
            yield request

    return list(islice(endless(), count))


def test_all_operations_are_sent_but_no_key_gets_both_cas_and_append():
    by_key = {}
    for request in requests(store_workload(2, appends_and_deletes=True)):
        by_key.setdefault(request.key, set()).add(request.f)
    assert by_key == {"k0": {"get", "put", "cas"}, "k1": {"get", "put", "append", "delete"}}


@pytest.mark.parametrize("keys", [1, 10])
def test_sessions_send_all_operations(keys):
    kv = store_workload(keys, appends_and_deletes=True)
    bursts = requests(in_bursts(kv, keys, appends_and_deletes=True))
    sent = {type(operation) for burst in bursts for operation in burst.value}
    assert sent == {Get, Put, Cas, Append, Delete}


def test_the_replay_of_an_old_run_sends_the_requests_of_that_run(tmp_path):
    stored = RunDirectory.create(prepare({"seed": 1, "out": tmp_path}).options)
    options = prepare_replay(stored.path, {}).options
    assert (options.appends_and_deletes, options.lists_keys) == (True, True)
    run = json.loads((stored.path / "run.json").read_text())
    del run["options"]["appends_and_deletes"], run["options"]["lists_keys"]
    (stored.path / "run.json").write_text(json.dumps(run))
    options = prepare_replay(stored.path, {}).options
    assert (options.appends_and_deletes, options.lists_keys) == (False, False)
    old = find_workload("kv", methods=("get", "put", "cas"), keys=10)
    assert requests(store_workload(10, appends_and_deletes=False)) == requests(old)


async def test_a_listing_stands_in_for_a_get(monkeypatch):
    replica = ScriptedReplica(serving(["k1", "k10", "k20"]))
    async with client_of(fake_network(monkeypatch), a=replica) as client:
        found = [await ListingClient(client).perform(Get(key)) for key in ("k1", "k2", "k3")]
    assert [each.value for each in found] == ["K1", None, None]
