"""An adapter whose `leads` only reads logs is asked without a thread, and when a log has grown."""

from dataclasses import replace
from random import Random

import pytest
import trio

import gong
from gong.harness.adapters import etcd
from gong.harness.cluster.leadership import wait_leaders
from gong.harness.cluster.node_log import NodeLog
from gong.harness.cluster.nodes import open_system
from tests.support.harness.nodes import nodes_below


class ByLog(gong.System):
    nodes, async_library, leads_by_log = 2, "trio", True

    def __init__(self):
        self.is_on_trio = []

    async def client(self, node):
        return object()

    async def is_healthy(self, node):
        return True

    def leads(self, node):
        self.is_on_trio.append(trio.lowlevel.in_trio_task())
        return node.last_logged("won")


class Asking(ByLog):
    def leads(self, node):
        return super().leads(node)


class Inheriting(ByLog):
    pass


@pytest.mark.parametrize(
    ("adapter", "has_thread"), [(ByLog, False), (Inheriting, False), (Asking, True)]
)
async def test_a_subclass_with_another_leads_may_block(tmp_path, adapter, has_thread):
    system = adapter()
    async with open_system(system, directory=tmp_path, random=Random(1)) as cluster:
        await cluster.start_all()
        cluster.log_of(2).write_text("won\n")
        assert await cluster.leaders() == [2]
    assert {*system.is_on_trio} == {not has_thread}


async def test_a_new_line_is_noticed_promptly_with_few_questions(tmp_path, nursery, mock_clock):
    async def elect():
        await trio.sleep(2.5)
        cluster.log_of(2).write_text("won\n")

    system = ByLog()
    async with open_system(system, directory=tmp_path, random=Random(1)) as cluster:
        await cluster.start_all()
        mock_clock.autojump_threshold = 0
        nursery.start_soon(elect)
        assert await wait_leaders(cluster, bool) == [2]
        assert trio.current_time() == pytest.approx(2.5, abs=0.03)
    assert len(system.is_on_trio) <= 2 * 5


def test_etcd_is_asked_for_its_role_only_while_it_logs_none(tmp_path, monkeypatch):
    system, paths = etcd.System(), []
    node = replace(nodes_below(tmp_path)[0], output=NodeLog(tmp_path / "n1.log"))
    status = {"leader": "7", "header": {"member_id": "7"}}
    monkeypatch.setattr(etcd, "_try_asking", lambda _, path, __: paths.append(path) or status)
    assert (system.leads(node), system.leads_by_log) == (True, False)
    for role, answer in ("leader", gong.Term(3)), ("follower", False), ("pre-candidate", False):
        with node.output.path.open("a") as log:
            print(f'{{"msg":"8e9e05c52164694d became {role} at term 3"}}', file=log)
        assert (system.leads(node), system.leads_by_log) == (answer, True)
    assert len(paths) == 1
