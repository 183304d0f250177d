"""A network that is whole again: nobody waits for TCP, which waits as long again as the partition has lasted."""

from itertools import permutations
from pathlib import Path
from random import Random
from typing import Final

import pytest
import trio

from gong.clients import KvClient, open_client
from gong.clients.connection import ask_status
from gong.clients.errors import ClientError
from gong.harness.cluster.network.namespaces import why_not
from gong.harness.cluster.network.opening import open_network
from gong.harness.store.cluster import LocalCluster, open_cluster
from tests.support.processes import TIMEOUT_S

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(bool(why_not()), reason=f"no network namespaces: {why_not()}"),
]

PARTITION_S: Final = 13.5
"""TCP tries again after 12.6 s and after 25.4 s."""
SOON_S: Final = 11.0
"""Usually less than one; all that matters is that it is before TCP's next try."""


async def _all_say_that_they_hear_nobody(cluster: LocalCluster) -> None:
    for address in cluster.client_addresses:
        while True:
            status = await ask_status(address, "test", timeout_s=TIMEOUT_S)
            if not any(peer.is_sending for peer in status.peers):
                break
            await trio.sleep(0.1)


async def test_fully_partitioned_replicas_serve_soon_after_healing(tmp_path: Path) -> None:
    random = Random(1)
    async with (
        open_network("namespaces", nodes=3, random=random) as network,
        open_cluster(
            replicas=3, directory=tmp_path, cluster="test", random=random, network=network
        ) as cluster,
    ):
        await cluster.start_all()
        async with open_client(cluster="test", replicas=cluster.client_addresses) as client:
            store = KvClient(client)
            with trio.fail_after(TIMEOUT_S):
                await store.put("k", "before")
            for source, target in permutations(cluster.replicas, 2):
                # Not `cut`, which delivers afterwards what it has dropped last.
                network.disturb(source, target, lose=1.0)
            heals_at = trio.current_time() + PARTITION_S
            with trio.fail_after(PARTITION_S):
                await _all_say_that_they_hear_nobody(cluster)
            await trio.sleep_until(heals_at)
            network.heal()
            with trio.fail_after(SOON_S):
                written = False
                while not written:
                    try:
                        await store.put("k", "after")
                        written = True
                    except ClientError:
                        continue
            assert await store.get("k") == "after"
