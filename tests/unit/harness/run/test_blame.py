"""gong blames the adapter for its own errors, with their line, and the servers for theirs.

The servers live in memory and on a fake clock, so each case knows who is at fault.
"""

import inspect
import re
from dataclasses import replace
from random import Random

import pytest
import trio

import gong
from gong.harness.errors import InputError
from gong.harness.loading.jobs import prepare
from gong.harness.planning.options import RunOptions
from gong.harness.run.job import Allowance
from gong.harness.run.observations import Progress
from gong.harness.run.runner import run_cluster
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.verdicts import judge
from tests.support.harness.prepared import prepared

pytestmark = pytest.mark.medium


@pytest.fixture(autouse=True)
def _without_threads(monkeypatch):
    """The fake clock would jump to the next timeout while a thread works."""

    async def run_sync(function, *arguments, **_):
        await trio.lowlevel.checkpoint()
        return function(*arguments)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_sync)


class Refused(Exception):
    pass


def fail(error):
    raise error


PLACE = f"test_blame.py, line {inspect.getsourcelines(fail)[1] + 1})"


class Client:
    def __init__(self, system):
        self._system = system

    async def get(self, key):
        await self._system.serve("get")
        return self._system.values.get(key)

    async def put(self, key, value):
        await self._system.serve("put")
        self._system.values[key] = value

    async def close(self):
        pass


class Store(gong.System):
    """The operation `broken` raises `error` until `works_at`, or else from the first kill on."""

    async_library, definite, nodes = "trio", (Refused,), 1
    broken, error, works_at, breaks_at_kill = "", Refused, float("inf"), False

    def __init__(self):
        self.values, self.was_killed = {}, False

    async def serve(self, f):
        await trio.sleep(0.01)
        is_due = self.was_killed if self.breaks_at_kill else trio.current_time() < self.works_at
        if f == self.broken and is_due:
            fail(self.error("x"))

    async def client(self, node):
        return Client(self)

    async def kill(self, node):
        self.was_killed = True

    async def start(self, node):
        pass

    async def is_healthy(self, node):
        return True


async def result_of(attributes, out, workload=None, *, is_in_search=False, **given):
    options = {"clients": 3, "keys": 2, "rate": 10, "time_limit_s": 8, "fault_interval_s": 5}
    options = RunOptions(**options | given, nodes=1, seed=1, out=out)
    run = prepared(options, type("Changed", (Store,), attributes)(), workload=workload)
    run = replace(run, allowance=Allowance(is_in_search=is_in_search))
    directory = RunDirectory.create(options, model="kv")
    return judge(run, directory, await run_cluster(run, directory, Progress()))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(18))
async def test_only_an_operation_that_has_worked_can_fail_the_servers(
    tmp_path, autojump_clock, seed
):
    random, truth = Random(seed), ("never works", "starts late", "breaks")[seed % 3]
    f = random.choice(["get", "put"])
    error = random.choice([KeyError, ValueError, RuntimeError, ConnectionError, Refused])
    attributes = {"broken": f, "error": error, "breaks_at_kill": truth == "breaks"}
    if truth == "starts late":
        attributes["works_at"] = 2 if error in (KeyError, ValueError) else random.uniform(2, 12)
    faults = ("kill",) if truth == "breaks" or random.random() < 0.5 else ()
    result = await result_of(attributes, tmp_path, faults=faults, time_limit_s=25)
    expected = {"never works": "undecided", "starts late": "passed", "breaks": "failed"}
    assert result.outcome == expected[truth], (attributes, result.reason)
    if truth == "never works" and error is not Refused:
        assert result.reason.startswith(f"{f} has never worked")
        assert PLACE in result.reason
        assert result.findings[0].kind == "no success"  # by which a search gives up
        assert trio.current_time() < (8 if error in (KeyError, ValueError) else 20)


@pytest.mark.parametrize("error", [KeyError, Refused, TimeoutError])
async def test_a_short_run_does_not_blame_the_servers_for_reads_that_never_worked(
    tmp_path, autojump_clock, error
):
    result = await result_of({"broken": "get", "error": error}, tmp_path, time_limit_s=2)
    assert (result.outcome, PLACE in result.reason) == ("undecided", True)


async def test_an_operation_that_never_works_hides_no_crash(tmp_path, autojump_clock):
    crashed = {"broken": "get", "error": KeyError, "complaints": lambda self: ["n1 crashed"]}
    result = await result_of(crashed, tmp_path)
    assert (result.outcome, result.reason) == ("failed", "n1 crashed")


@pytest.mark.parametrize("error", [TimeoutError, ConnectionError, KeyError, SystemExit])
@pytest.mark.parametrize("hook", ["set_up", "begin", "kill", "is_definite", "complaints"])
async def test_an_exception_in_a_hook_names_its_line(tmp_path, autojump_clock, hook, error):
    def method(self, *_):
        fail(error("x"))

    method.__code__ = method.__code__.replace(co_name=hook)
    method.__name__ = hook
    attributes = {hook: method, "broken": "put", "works_at": 0.5}
    result = await result_of(attributes, tmp_path, faults=("kill",) if hook == "kill" else ())
    assert result.outcome == "undecided"
    assert re.search(
        rf"adapter's {hook}\(\) raised {error.__name__}: .*{PLACE[:-1]}", result.reason
    )


async def test_a_node_that_is_never_healthy_names_the_line_of_the_last_error(
    tmp_path, autojump_clock
):
    async def is_healthy(self, node):
        fail(ConnectionError("x"))

    result = await result_of({"is_healthy": is_healthy, "start_timeout_s": 1}, tmp_path)
    assert (result.outcome, PLACE in result.reason) == ("undecided", True)


def test_an_exception_before_the_run_is_wrong_input():
    class Broken(Store):
        def missing(self):
            fail(OSError("x"))

    with pytest.raises(InputError, match=rf"missing\(\) raised OSError: x .*{PLACE[:-1]}"):
        prepare({}, test=gong.Test(Broken))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("error", "outcome"), [(KeyError, "undecided"), (ConnectionRefusedError, "failed")]
)
async def test_a_hook_that_misreads_after_a_restart_does_not_fail_the_servers(
    tmp_path, autojump_clock, error, outcome
):
    async def after_start(self, node):
        if self.was_killed:
            fail(error("x"))

    result = await result_of({"after_start": after_start}, tmp_path, faults=("kill",))
    assert result.outcome == outcome, result.reason
    assert any(PLACE in each.text for each in result.findings)


class Card:
    """A reward needs 60 stamps."""

    def __init__(self):
        self.stamps = 0

    def stamp(self):
        self.stamps += 1

    def redeem(self):
        if self.stamps < 60:
            raise ValueError("too few stamps")
        self.stamps -= 60


@pytest.mark.slow
@pytest.mark.parametrize(("error", "outcome"), [(None, "passed"), (KeyError, "undecided")])
async def test_an_operation_may_be_refused_at_first_if_its_model_says_so(
    tmp_path, autojump_clock, error, outcome
):
    card = Card()

    class Customer(Client):
        async def stamp(self):
            card.stamp()

        async def redeem(self):
            if error:
                fail(error("x"))
            card.redeem()

    async def client(self, node):
        return Customer(self)

    def request(context):
        return gong.Request(context.random.choice(["stamp", "stamp", "redeem"]))

    workload = gong.Workload(request, model=Card)
    result = await result_of({"client": client}, tmp_path, workload, time_limit_s=12)
    assert result.outcome == outcome, result.reason
    assert (trio.current_time() < 12) == bool(error)


@pytest.mark.parametrize(
    ("is_in_search", "broken", "outcome"),
    [(True, "", "passed"), (False, "", "undecided"), (True, "put", "undecided")],
)
async def test_a_run_of_a_search_needs_only_one_kind_of_write(  # noqa: PLR0917
    tmp_path, autojump_clock, monkeypatch, is_in_search, broken, outcome
):
    async def delete(_self, _key):
        raise Refused

    monkeypatch.setattr(Client, "delete", delete, raising=False)
    given = {"is_in_search": is_in_search, "time_limit_s": 3}
    assert (await result_of({"broken": broken}, tmp_path, **given)).outcome == outcome
