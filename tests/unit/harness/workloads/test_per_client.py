"""Each client's requests come from its own generator, and standby clients replace hanging ones."""

from collections import defaultdict
from random import Random

import pytest
import trio

from gong.harness.workloads import play
from gong.harness.workloads.catalogue import find_workload
from gong.harness.workloads.pace import stagger, time_limit
from gong.harness.workloads.per_client import STANDBYS_PER_NODE, seeded, with_standbys
from gong.history import Ok

LOAD = find_workload("register").load


async def requests_of(load, clients, latency_s):
    sent = defaultdict(list)

    async def worker(request):
        sent[request.client].append(request)
        await trio.sleep(latency_s(request))
        return Ok(process=request.client, f=request.f, value=request.value)

    await play(time_limit(stagger(load, rate=40), 4), [worker] * clients, random=Random(0))
    return sent


@pytest.mark.slow
async def test_a_clients_requests_do_not_depend_on_timing(autojump_clock):
    async def first_requests(seed, timing):
        sent = await requests_of(
            seeded(LOAD, seed=seed, clients=3), 3, lambda _: timing.random() / 5
        )
        values = [r.value for each in sent.values() for r in each if r.value]
        assert len(set(values)) == len(values)
        return [[(r.f, r.key, r.value) for r in sent[client][:15]] for client in range(3)]

    assert await first_requests(1, Random(1)) == await first_requests(1, Random(2))
    assert await first_requests(1, Random(1)) != await first_requests(2, Random(1))


async def test_standbys_keep_reading_a_node_at_which_writes_hang(autojump_clock):
    nodes = [1, 2] * (2 + STANDBYS_PER_NODE)
    load = with_standbys(LOAD, nodes=nodes, timeout_s=5)
    sent = await requests_of(
        load, len(nodes), lambda r: 5 if nodes[r.client] == 1 and r.f == "write" else 0.01
    )
    late = [r for each in sent.values() for r in each if nodes[r.client] == 1 and r.at > 2]
    assert sum(request.f == "read" for request in late) >= 10
    assert any(request.f == "write" for request in late)
    assert [client for client in sorted(sent) if nodes[client] == 2] == [1, 3]
