"""The final reads accept a secondary that refuses them, but not a node that is silent."""

from fnmatch import fnmatchcase
from random import Random

import pytest
import trio

from gong.harness.adapters import System
from gong.harness.cluster.clients import Client
from gong.harness.cluster.final_reads import Service, read_each_node
from gong.harness.cluster.nodes import open_system
from gong.harness.workloads import find_workload, play
from gong.history import Recorder


class NotPrimary(Exception):
    pass


async def serves(_key):
    return None


async def refuses(_key):
    raise NotPrimary


async def is_down(_key):
    raise ConnectionRefusedError


async def times_out(_key):
    await trio.sleep(2)
    raise RuntimeError("the driver gave up")


class Nodes(System):
    definite = (NotPrimary, ConnectionRefusedError)

    def __init__(self, gets):
        self.gets = gets

    async def client(self, node):
        return type("Client", (), {"get": staticmethod(self.gets[node.number - 1])})()


@pytest.mark.medium
@pytest.mark.parametrize(
    ("gets", "has_secondaries", "problem"),
    [
        ((refuses, serves), True, ""),
        ((refuses, refuses), True, "every node refused the final reads *: NotPrimary*"),
        ((serves, is_down), True, "n2 did not serve the final reads *: ConnectionRefusedError*"),
        ((serves, times_out), True, "n2 did not serve the final reads *: the driver gave up"),
        ((serves, refuses), False, "n2 did not serve the final reads *: NotPrimary*"),
    ],
)
async def test_final_reads_identify_the_stuck_nodes(
    tmp_path, autojump_clock, gets, has_secondaries, problem
):
    system, final = Nodes(gets), find_workload("kv").final(["k0"])
    async with open_system(system, directory=tmp_path, nodes=2, random=Random()) as cluster:
        recorder = Recorder(None, keep_events=True)
        clients = [
            Client(system, node, recorder, number=node.number, concurrency=5)
            for node in cluster.places
        ]
        said = await read_each_node(
            clients,
            lambda client: play(final, [client.perform], random=Random(0)),
            limit_s=11,
            has_secondaries=has_secondaries,
        )
    assert fnmatchcase(said or "", problem)


@pytest.mark.parametrize(
    ("early", "later", "may_refuse"),
    [
        ("WR", "rW", False),
        ("Wr", "", True),
        ("W", "rW", True),
        ("W", "rw", False),
        ("W", "W", True),
        ("", "WR", True),
    ],
)
def test_the_load_shows_whether_a_node_may_refuse_reads(early, later, may_refuse):
    """A capital letter is a write or a read that was served, and a small one has failed."""
    service = Service()
    for letters, is_early in ((early, True), (later, False)):
        for each in letters:
            service.note(1, is_write=each in "Ww", is_ok=each.isupper(), is_early=is_early)
    assert service.has_secondaries(1) == may_refuse
