"""Users' own faults and membership changes, against a fake cluster."""

from importlib import import_module
from unittest.mock import MagicMock

import pytest
import trio

import gong
from gong.harness.cluster.processes import ChangeRefused
from gong.harness.errors import UserCodeError
from gong.harness.faults import Role
from tests.support.harness.fault_schedule import Cluster, Run, fault


def run_of(kind, length_s=0.0, target=None):
    cluster = Cluster()
    cluster.system = MagicMock(is_definite=lambda _: False)
    return Run(cluster, fault(kind.name, 0, length_s, target), kinds={kind.name: kind})


class Raising(gong.Fault):
    def __init__(self, error=None):
        self.error, self.heals = error, 0

    def inject(self, _cluster, _random):
        if self.error:
            raise self.error

    def heal(self, _cluster):
        self.heals += 1


@pytest.mark.parametrize(
    ("library", "method"),
    [
        ("time", "def inject(self, cluster, random): time.sleep(0); cluster.kill(3)"),
        ("trio", "async def inject(self, c, random): await trio.sleep(0); await c.kill(3)"),
        (
            "asyncio",
            "async def inject(self, c, random): await asyncio.sleep(1e-3); await c.kill(3)",
        ),
    ],
)
async def test_a_fault_is_annotated_counted_and_undone(library, method):
    module = {"__name__": "faults"}
    exec(f"import gong, {library}\nclass KillThird(gong.Fault):\n    {method}", module)
    run = run_of(module["KillThird"])
    await run.schedule.run(trio.current_time() + 60)
    assert [f for _, f, _ in run.events] == ["kill-third", "kill", "restart", "heal-kill-third"]
    assert run.stats.faults == {"kill-third": 1}


async def test_a_fault_gets_its_target_and_lasts_as_planned(autojump_clock):
    class Note(gong.Fault):
        role = Role.LEADER

        async def inject(self, cluster, _random):
            cluster.results["saw"] = [*cluster.targets, range(3)]

    run = run_of(Note, 3)
    await run.schedule.run(60)
    assert run.events == [(0, "note", "n2"), (3, "heal-note", "n2")]
    assert run.values[1]["saw"] == [2, "range(0, 3)"]


async def test_a_bug_is_reported_with_its_line_and_the_fault_is_healed():
    kind = Raising(KeyError("x"))
    said = r"inject\(\) of the fault raising raised KeyError.*test_fault.py, line \d+"
    with pytest.RaisesGroup(pytest.RaisesExc(UserCodeError, match=said)):
        await run_of(kind).schedule.run(trio.current_time() + 60)
    assert kind.heals == 1


async def test_a_refused_connection_is_a_failed_attempt():
    run = run_of(Raising(ConnectionRefusedError("down")))
    await run.schedule.run(trio.current_time() + 60)
    (error,) = run.stats.errors["raising"]
    assert error.startswith("ConnectionRefusedError: down")


async def test_an_interrupted_fault_is_healed_once():
    kind = Raising()
    run = run_of(kind, 50)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(run.schedule.run, trio.current_time() + 60)
        while not run.events:  # noqa: ASYNC110
            await trio.sleep(0.001)
        nursery.cancel_scope.cancel()
    assert kind.heals == 1
    await run.schedule.heal()
    assert kind.heals == 1


async def test_a_fault_that_hangs_is_given_up(autojump_clock):
    class Hang(gong.Fault):
        async def inject(self, _cluster, _random):
            await trio.sleep_forever()

    with pytest.RaisesGroup(pytest.RaisesExc(UserCodeError, match="timeout_s of 60 s")):
        await run_of(Hang).schedule.run(10)


async def test_an_asyncio_fault_that_exits_leaves_the_shared_loop_running():
    module = {"__name__": "faults"}
    exec(
        "import asyncio, gong, sys\n"
        "class Exit(gong.Fault):\n"
        "    async def inject(self, cluster, random): sys.exit(3)",
        module,
    )
    for _ in range(2):
        with pytest.RaisesGroup(pytest.RaisesExc(UserCodeError, match="raised SystemExit")):
            await run_of(module["Exit"]).schedule.run(trio.current_time() + 60)


async def test_a_fault_chooses_its_library_as_an_adapter_does():
    class Sleep(gong.Fault):
        async def inject(self, cluster, _random):
            await import_module("asyncio").sleep(1e-3)
            await cluster.kill(3)

    with pytest.RaisesGroup(pytest.RaisesExc(UserCodeError, match='async_library = "asyncio"')):
        await run_of(Sleep).schedule.run(trio.current_time() + 60)
    Sleep.async_library = "asyncio"
    run = run_of(Sleep)
    await run.schedule.run(trio.current_time() + 60)
    assert "kill" in [f for _, f, _ in run.events]


class Changing(Cluster):
    def __init__(self, ready_s):
        super().__init__()
        self.ready_s, self.changes = ready_s, []

    async def remove_node(self, node):
        if trio.current_time() < self.ready_s:
            raise ChangeRefused("unhealthy cluster")
        self.down.add(node)
        self.changes.append((trio.current_time(), "remove"))

    async def add_node(self, node):
        self.down.remove(node)
        self.changes.append((trio.current_time(), "add"))


async def test_a_removal_is_retried_and_no_other_fault_restarts_the_node(autojump_clock):
    cluster = Changing(ready_s=2)
    await Run(cluster, fault("membership", 0, 4, 1), fault("kill", 3, 1, 3)).schedule.run(60)
    assert cluster.changes == [(2, "remove"), (6, "add")]


async def test_a_node_whose_removal_is_never_confirmed_is_not_erased(autojump_clock):
    cluster = Changing(ready_s=99)
    run = Run(cluster, fault("membership", 0, 4, 1))
    with pytest.RaisesGroup(pytest.RaisesExc(UserCodeError, match="30 s: unhealthy cluster")):
        await run.schedule.run(60)
    await run.schedule.heal()
    assert cluster.changes == []
