"""Whole runs against a primary and its standbys, which live in memory and on a fake clock."""

import pytest
import trio

import gong
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Progress
from gong.harness.run.runner import run_cluster
from gong.harness.run.stored.directory import RunDirectory
from tests.support.harness.prepared import prepared

pytestmark = pytest.mark.medium


@pytest.fixture(autouse=True)
def _without_threads(monkeypatch):
    """The fake clock would jump to the next timeout while a thread works."""

    async def run_sync(function, *arguments, **_):
        await trio.lowlevel.checkpoint()
        return function(*arguments)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_sync)


class NotPrimary(Exception):
    pass


class Client:
    def __init__(self, system):
        self.system = system

    async def get(self, key):
        await self.respond()
        return self.system.values.get(key)

    async def put(self, key, value):
        await self.respond()
        self.system.values[key] = value

    async def close(self):
        pass

    async def respond(self):
        await trio.sleep(0.01)
        if trio.current_time() < self.system.elected_at:
            raise NotPrimary


class Failover(gong.System):
    """n2 is the first primary. After its kill, n3 takes over in `election_s`."""

    async_library, definite, election_s = "trio", (NotPrimary,), 1.0

    def __init__(self):
        self.values, self.primary, self.elected_at, self.polls = {}, 2, 0.0, 0

    async def client(self, node):
        return Client(self)

    async def kill(self, node):
        self.primary, self.elected_at = 3, trio.current_time() + self.election_s

    async def start(self, node):
        pass

    async def is_healthy(self, node):
        return True

    async def leads(self, node):
        is_electing = trio.current_time() < self.elected_at
        self.polls += is_electing and node.number == 3
        return node.number == self.primary and not is_electing


async def run(system, tmp_path, **given):
    options = RunOptions(
        **{"clients": 6, "keys": 2, "rate": 20, "time_limit_s": 8, "fault_interval_s": 5} | given,
        seed=1,
        out=tmp_path,
    )
    directory = RunDirectory.create(options, model="kv")
    observed = await run_cluster(prepared(options, system), directory, Progress())
    assert observed.problem is None
    return observed


async def test_a_standby_may_refuse_to_connect(tmp_path, autojump_clock):
    class Refusing(Failover):
        async def client(self, node):
            if node.number != self.primary:
                raise NotPrimary
            return Client(self)

    observed = await run(Refusing(), tmp_path, time_limit_s=1)
    assert (observed.healing.stuck, observed.ends.defects) == (None, [])


@pytest.mark.slow
@pytest.mark.parametrize("start_timeout_s", [30, 90])
@pytest.mark.parametrize("is_healthy_meanwhile", [True, False])
async def test_a_system_that_may_start_slowly_may_also_recover_slowly(
    tmp_path, autojump_clock, start_timeout_s, is_healthy_meanwhile
):
    class Slow(Failover):
        election_s = 60

        async def is_healthy(self, node):
            is_electing = trio.current_time() < self.elected_at
            return is_healthy_meanwhile or node.number == 2 or not is_electing

    Slow.start_timeout_s = start_timeout_s
    observed = await run(Slow(), tmp_path, faults=("kill-leader",))
    assert (observed.healing.stuck is None) == (start_timeout_s == 90)


@pytest.mark.slow
async def test_a_long_election_is_not_polled_as_often_as_a_short_one(tmp_path, autojump_clock):
    system = type("Slow", (Failover,), {"election_s": 25})()
    observed = await run(system, tmp_path, faults=("kill-leader",))
    assert observed.healing.stuck is None
    assert 0 < system.polls < 350


async def test_a_leader_is_killed_under_load_even_at_a_low_rate(tmp_path, autojump_clock):
    observed = await run(Failover(), tmp_path, faults=("kill-leader",), rate=2)
    assert [kill.in_flight for kill in observed.faults.kills] == [6]


async def test_a_kill_interrupts_requests_although_few_clients_reach_the_primary(
    tmp_path, autojump_clock
):
    class OnlyPrimary(Failover):
        async def client(self, node):
            if node.number != self.primary:
                raise NotPrimary
            return Quick(self)

    class Quick(Client):
        async def respond(self):
            await trio.lowlevel.checkpoint()

    observed = await run(OnlyPrimary(), tmp_path, faults=("kill-leader",), clients=12)
    [kill] = observed.faults.kills
    assert 0 < kill.in_flight < 10
