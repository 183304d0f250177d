"""gong hosts an embedded store in a process of its own."""

import runpy
import subprocess
import sys
import threading  # noqa: TID251 - the store reports its thread
from contextlib import asynccontextmanager, closing
from copy import copy
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest

import gong
from gong.harness.adapters.embedded import Embedded
from gong.harness.adapters.json_lines import ClientBug, RemoteError
from gong.harness.cluster.disk.mount import why_not
from gong.harness.cluster.nodes import open_system
from gong.harness.errors import StartError

pytestmark = pytest.mark.process

EXAMPLE = Path(__file__).parents[4] / "examples" / "lmdb_power_cuts.py"


class Files:
    def __init__(self, directory, suffix):
        self._path = lambda key: directory / (key + suffix)
        self._thread = threading.get_ident()

    def put(self, key, value):
        self._path(key).write_text(value)

    def get(self, key):
        return self._path(key).read_text()

    def get_bytes(self, key):
        return self._path(key).read_bytes()

    def is_on_its_thread(self):
        return self._thread == threading.get_ident()


class Hosted(Embedded):
    store = Files
    settings = {"suffix": ".txt"}  # noqa: RUF012
    definite = (FileNotFoundError,)
    operation_timeout_s = 60


@asynccontextmanager
async def started(directory, **attributes):
    system = type("System", (Hosted,), attributes)()
    async with open_system(system, directory=directory, random=Random()) as cluster:
        await cluster.start_all()
        with closing(system.client(cluster.places[0])) as client:
            yield cluster, client


@pytest.mark.parametrize("thread_safe", [False, True])
async def test_a_killed_store_reopens_its_directory(tmp_path, thread_safe):
    async with started(tmp_path, thread_safe=thread_safe) as (cluster, client):
        assert client.is_on_its_thread() != thread_safe
        client.put("k", "two\nlines")
        cluster.kill(1)
        await cluster.start(1)
        with closing(cluster.system.client(cluster.places[0])) as later:
            assert later.get("k") == (tmp_path / "data/n1/k.txt").read_text() == "two\nlines"


async def test_a_client_that_does_not_read_its_response_blocks_no_other(tmp_path):
    async with started(tmp_path) as (cluster, client):
        (tmp_path / "data/n1/k.txt").write_text(value := "v" * 8_000_000)
        with closing(cluster.system.client(cluster.places[0])) as stalled:
            stalled._connection.send(b'{"id": 1, "f": "get", "args": ["k"]}\n')
            stalled._connection.exactly(1)
            assert client.get("k") == value


WITH_ITS_TEST = """
from __future__ import annotations
import sys
import gong
class Store:
    def __init__(self, directory): ...
    def has_gong(self): return "gong" in sys.modules
    def nodes(self): return sys.modules[__name__].System.nodes
class System(gong.Embedded):
    store: Undefined = Store
"""


async def test_a_store_imports_gong_only_when_it_needs_it(tmp_path):
    (file := tmp_path / "with_test.py").write_text(WITH_ITS_TEST)
    async with started(tmp_path, store=f"{file}:Store", settings={}) as (_, client):
        assert [client.has_gong(), client.nodes(), client.has_gong()] == [False, 1, True]


class Forgetful(Files):
    def get(self, key):
        super().get(key)


class Connecting:
    def __init__(self, directory, suffix):
        self._files = Forgetful(directory, suffix)

    def connect(self):
        return self._files


@pytest.mark.parametrize(
    "store", [Forgetful, Connecting, f"{__file__}:Forgetful"], ids=["class", "connect", "file"]
)
def test_a_read_without_return_is_a_mistake_and_not_a_violation(tmp_path, store):
    system = type("System", (Hosted,), {"store": store})
    finished = gong.run(gong.Test(system, keys=1, clients=2, time_limit_s=2), out=tmp_path)
    assert finished.outcome == "undecided"
    assert "get, but the client's method has no `return`" in finished.result["reason"]
    assert f"line {Forgetful.get.__code__.co_firstlineno})" in finished.result["reason"]


class NotConnecting(Files):
    def connect(self):
        pass


async def test_connect_without_return_is_reported_with_its_line(tmp_path):
    with pytest.raises(
        ClientBug, match=r"connect\(\) returned None \(test_embedded_stores.py, line"
    ):
        async with started(tmp_path, store=NotConnecting):
            pass


async def test_errors_are_definite_unknown_or_bugs(tmp_path):
    async with started(tmp_path) as (cluster, client):
        client.put("k", "v")
        with pytest.raises(Exception, match="FileNotFoundError") as listed:
            client.get("absent")
        with pytest.raises(RemoteError, match="NotADirectoryError") as other:
            client.get("k.txt/below")
        assert cluster.system.is_definite(listed.value)
        assert not cluster.system.is_definite(other.value)
        with pytest.raises(ClientBug, match=r"TypeError: .*\(test_embedded_stores.py, line \d+"):
            client.put("k", 7)
        with pytest.raises(ClientBug, match="get_bytes must return a JSON value"):
            client.get_bytes("k")


@pytest.mark.parametrize(
    ("attributes", "message"),
    [
        ({"nodes": 2}, "has one node, but the run has 2"),
        ({"store": ""}, "`store` must be a class"),
        ({"settings": {"colour": "red"}}, "unexpected keyword argument 'colour'"),
    ],
)
async def test_a_mistake_in_the_adapter_is_named(tmp_path, attributes, message):
    with pytest.raises(StartError, match=message):
        async with started(tmp_path, **attributes):
            pass


def test_a_script_without_a_main_guard_does_not_start_runs_recursively(tmp_path):
    (tmp_path / "script.py").write_text(
        "import gong\n"
        "class Store: ...\n"
        "class System(gong.Embedded): store = Store\n"
        "gong.run(gong.Test(System)).assert_passed()\n"
    )
    done = subprocess.run(
        [sys.executable, "script.py"], cwd=tmp_path, capture_output=True, timeout=120, check=False
    )
    assert b'under `if __name__ == "__main__":`' in done.stderr


@pytest.mark.slow
@pytest.mark.parametrize(("sync", "outcome"), [("on", "passed"), ("off", "failed")])
def test_lmdb_survives_power_cuts_only_if_it_syncs(tmp_path, sync, outcome):
    pytest.importorskip("lmdb")
    if reason := why_not():
        pytest.skip(reason)
    test = runpy.run_path(str(EXAMPLE), run_name=EXAMPLE.stem)["test"]
    test = replace(test, settings={"sync": sync}, fail_fast=True)
    assert gong.run(test, out=tmp_path).outcome == outcome


class Unprotected:
    """A store in memory whose transactions see each other's commits at once."""

    def __init__(self, _directory):
        self._rows, self._own = {}, {}

    def connect(self):
        return copy(self)

    def begin(self):
        self._own = {}

    rollback = begin

    def commit(self):
        self._rows.update(self._own)

    def get(self, key):
        return (self._rows | self._own).get(key)

    def put(self, key, value):
        self._own[key] = value

    def delete(self, key):
        self._own[key] = None

    def scan(self, low, high):
        rows = (self._rows | self._own).items()
        return [(key, value) for key, value in rows if low <= key < high and value is not None]


async def test_gong_builds_transactions_from_the_methods_of_a_connection(tmp_path):
    async with started(tmp_path, store=Unprotected, settings={}) as (_, client):
        client.txn([["insert", 1, 1], ["insert", 2, 2], ["w", 3, 4], ["delete", 3, None]])
        even = ["and", ["mod", 2, 0], ["range", 0, 8]]
        assert client.txn([["rp", even, None], ["r", 3, None]]) == [
            ["rp", even, [[2, 2]]],
            ["r", 3, None],
        ]


def test_the_scans_of_lmdb_have_no_phantoms(tmp_path):
    pytest.importorskip("lmdb")
    example = EXAMPLE.with_name("lmdb_scans.py")
    command = [sys.executable, "-m", "gong", "run", example, "--time-limit", "3", "--out", tmp_path]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


async def test_the_file_of_a_store_is_found_from_another_directory(tmp_path, monkeypatch):
    store = f"{Path(__file__).name}:Files"
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(Path(__file__).parent)
    async with started(tmp_path, store=store) as (_, client):
        assert client.is_on_its_thread()
