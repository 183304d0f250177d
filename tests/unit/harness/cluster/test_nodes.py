"""What clients are told of nodes."""

from pathlib import Path
from random import Random

from gong.harness.cluster.network.direct import Direct
from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.cluster.nodes import open_system
from tests.support.programs.small_store import System


class Links(Direct):
    """Each way has a port of its own, which says whose it is."""

    def way(self, source: int, target: int, port: int) -> str:
        return f"127.0.0.1:{port + 100_000 * (source + 1)}"


async def test_a_client_reaches_every_node_over_links_not_only_its_own(tmp_path: Path) -> None:
    async with open_system(
        System(), directory=tmp_path, nodes=3, random=Random(1), network=Links()
    ) as cluster:
        for place in cluster.client_places:
            assert len(place.others) == 2
            for node in place.all:
                itself = cluster.places[node.number - 1]
                assert node.port() == itself.port() + 100_000 * (CLIENTS + 1)
