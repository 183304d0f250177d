"""Adapters and a machine for which the tests draw varied runs."""

import pytest

import gong
from gong.harness.adapters.settings import Configurable
from gong.harness.faults.fault import Placement
from gong.harness.planning import faults
from gong.harness.run import preparation


class Server(gong.System):
    def command(self, node):
        return ["server"]

    def client(self, node):
        raise NotImplementedError

    def leads(self, node):
        return False


@pytest.fixture(autouse=True)
def capable_machine(monkeypatch):
    for name in ("why_no_disks", "why_no_clocks", "why_not"):
        monkeypatch.setattr(faults, name, lambda *_: None)
    monkeypatch.setattr(preparation, "why_no_virtual_time", lambda: None)


def is_aimed_at_elections(run):
    return any(Placement.AT_ROLE_CHANGES in kind.placement for kind in run.kinds.values())


def needs(run):
    return {need for kind in run.kinds.values() for need in kind.needs}


class Declaring(Configurable, Server):
    settings = {"fixed": "1"}  # noqa: RUF012
    cluster_sizes = (1, 3)
    varied_workloads = ("kv", "set", "counter")
    varied_settings = {"limit": (1, 2), "fixed": (2,)}  # noqa: RUF012
    varied_maintenance = ("leads",)


class Cluster(Declaring):
    cluster_sizes = (3, 3, 5)
    varied_workloads = ("kv",)

    def join_command(self, node):
        return ["server"]

    def add_node(self, node, members):
        pass

    def remove_node(self, node, members):
        pass


class Leaderless(Server):
    leads = gong.System.leads


class Single(Leaderless):
    nodes = 1


class Harmless(gong.Fault):
    def inject(self, cluster, random):
        pass


STACK = gong.Stack(
    db=gong.Service("db {port}"),
    api=gong.Service("api {port} {db.url}"),
    client=type("Client", (gong.StackClient,), {}),
)
