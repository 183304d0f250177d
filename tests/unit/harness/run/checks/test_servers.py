"""Followers that have never answered may be silent by design, so they are not called stuck."""

from random import Random
from types import SimpleNamespace

import pytest
import trio

from gong.findings import Level
from gong.harness.adapters import System
from gong.harness.cluster.nodes import open_system
from gong.harness.run.checks.servers import check_servers
from gong.harness.testing.errors import NoAnswer
from gong.harness.timeline.timeline import Timeline
from tests.support.harness.manual_runs import running_system


class Nodes(System):
    unique_keys = False

    def __init__(self, habits):
        self.habits = habits

    async def client(self, node):
        habit = self.habits[node.number - 1]

        async def answer(*_):
            await trio.sleep(2 if habit == "silent" else 0.1)
            if habit != "serves":
                raise OSError("not the leader")

        return SimpleNamespace(get=answer, put=answer, close=trio.lowlevel.checkpoint)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("second", "level"),
    [("silent", Level.INCONCLUSIVE), ("refuses", Level.FAILURE), ("serves", Level.FAILURE)],
)
async def test_a_silent_node_is_stuck_only_if_other_followers_answer(
    tmp_path, mock_clock, second, level
):
    system = Nodes(["serves", second, "silent"])
    async with open_system(system, directory=tmp_path, nodes=3, random=Random()) as cluster:
        await cluster.start_all()
        mock_clock.autojump_threshold = 0  # not earlier, because starting waits for threads
        running = running_system(cluster, tmp_path)
        with pytest.raises(NoAnswer):
            async with running.load("register", clients=3):
                await trio.sleep(3)
    context = running.run.context
    history = context.history()
    run = SimpleNamespace(
        observed=running.run.observe(),
        test=context.test,
        history=history,
        timeline=Timeline(history),
        verdict=None,
    )
    assert [each.level for each in check_servers(run)] == [level]
