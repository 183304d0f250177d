"""Where an adapter's clients run: on one thread each, or on the event loop that they need."""

import threading  # noqa: TID251 - the tests observe threads

import pytest
import trio

from gong.harness.adapters import System
from gong.harness.adapters.catalogue import find_system
from gong.harness.cluster.calling import ask
from gong.harness.cluster.clients import Client
from gong.harness.workloads import Request
from gong.history import Info, Ok, Recorder
from tests.support.harness.nodes import a_node

GET = Request("get", "k")


def client_of(system, tmp_path):
    recorder = Recorder(None, keep_events=True)
    return Client(system, a_node(tmp_path), recorder, number=0, concurrency=1)


class Blocking:
    """Notes the thread of each call. Like pika, it fails an assertion if closed during a call."""

    def __init__(self):
        self.calls = [("create", threading.get_ident())]
        self.entered, self.wake, self.closed = (threading.Event() for _ in range(3))

    def get(self, _key):
        self.calls.append(("get", threading.get_ident()))

    def put(self, _key, _value):
        self.entered.set()
        self.wake.wait()
        assert not self.closed.is_set()

    def close(self):
        self.calls.append(("close", threading.get_ident()))
        self.closed.set()
        self.wake.set()


class Threads(System):
    def command(self, node):
        raise NotImplementedError

    def client(self, node):
        self.made = Blocking()
        return self.made


async def time_out(system, client, clock):
    """Perform a put, and let its time limit pass once it blocks."""
    await client.perform(GET)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(client.perform, Request("put", "k", 1))
        await trio.to_thread.run_sync(system.made.entered.wait)
        clock.jump(system.operation_timeout_s)
        clock.rate = 1
    assert isinstance(client.recorder.events[-1], Info)


async def test_a_client_is_created_used_and_closed_on_one_thread(tmp_path):
    system = Threads()
    client = client_of(system, tmp_path)
    await client.perform(GET)
    release = threading.Event()
    async with trio.open_nursery() as nursery:  # takes any thread that the client has given back
        nursery.start_soon(trio.to_thread.run_sync, release.wait)
        await trio.lowlevel.checkpoint()
        await client.perform(GET)
        await client.close()
        release.set()
    assert [name for name, _ in system.made.calls] == ["create", "get", "get", "close"]
    assert len({thread for _, thread in system.made.calls}) == 1


async def test_a_client_that_hangs_is_closed_on_its_thread_when_the_call_ends(tmp_path, mock_clock):
    system = Threads()
    client = client_of(system, tmp_path)
    await time_out(system, client, mock_clock)
    assert not system.made.closed.is_set()
    system.made.wake.set()
    assert await trio.to_thread.run_sync(system.made.closed.wait, 10)
    assert len({thread for _, thread in system.made.calls}) == 1


async def test_an_interruptible_client_is_closed_at_once_and_its_error_is_not_a_bug(
    tmp_path, mock_clock
):
    system = type("Interruptible", (Threads,), {"interruptible": True})()
    client = client_of(system, tmp_path)
    await time_out(system, client, mock_clock)
    assert system.made.closed.is_set()
    assert client.defects == []


ADAPTER = """
import gong
{imports}

class Client:
    def __init__(self):
        {constructor}
    async def get(self, key):
        {body}
        return "v"

class System(gong.System):
    {setting}
    def command(self, node): return []
    def client(self, node): return Client()
    async def is_healthy(self, node): return await Client().get("k") == "v"
"""
SLEEP = "import asyncio; await asyncio.sleep(0.001)"


def adapter(tmp_path, *, imports="", constructor="pass", body=SLEEP, setting=""):
    path = tmp_path / "adapter.py"
    path.write_text(
        ADAPTER.format(imports=imports, constructor=constructor, body=body, setting=setting)
    )
    return find_system(str(path))


@pytest.mark.parametrize(
    "parts",
    [
        {"imports": "import asyncio"},
        {"imports": "import asyncio", "constructor": "asyncio.get_running_loop()"},
        {"imports": "from a_driver_for_asyncio import connect"},
        {"setting": "async_library = 'asyncio'"},
        {"imports": "import asyncio, trio", "body": "await trio.sleep(0)"},
        {"body": "import trio; await trio.sleep(0)"},
    ],
)
async def test_async_methods_run_on_the_library_that_they_need(tmp_path, monkeypatch, parts):
    (tmp_path / "a_driver_for_asyncio.py").write_text("import asyncio\ndef connect(): pass\n")
    monkeypatch.syspath_prepend(tmp_path)
    system = adapter(tmp_path, **parts)
    client = client_of(system, tmp_path)
    assert isinstance(await client.perform(GET), Ok)
    await client.close()
    assert await ask(system.is_healthy, client.node)


async def test_asyncio_code_that_ran_on_trio_is_reported_with_the_setting_to_use(tmp_path):
    client = client_of(adapter(tmp_path), tmp_path)
    assert isinstance(await client.perform(GET), Info)
    assert 'set async_library = "asyncio"' in client.defects[0]
