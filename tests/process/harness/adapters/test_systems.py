"""Systems that are not gong's, by their adapters: real processes, faults, verdicts, and nothing left behind."""

import json
import os
import signal
from contextlib import closing
from pathlib import Path
from random import Random
from typing import Any

import pytest
import trio

from gong.harness.cluster.nodes import SystemCluster, open_system
from gong.harness.errors import StartError
from tests.support.processes import (
    TIMEOUT_S,
    Finished,
    background,
    gong,
    processes_naming,
    wait_until,
)
from tests.support.programs.small_store import Client, Daemon, System

pytestmark = pytest.mark.process

STORE = "tests.support.programs.small_store"
SMALL = ("--clients", 8, "--keys", 3, "--json")


async def run(tmp_path: Path, system: str, *options: object) -> tuple[Finished, dict[str, Any]]:
    done = await gong("run", "--system", system, *SMALL, *options, "--out", tmp_path)
    assert done.out.count("\n") == 1, done.err
    assert processes_naming(tmp_path) == {}
    result = json.loads(done.out)
    assert isinstance(result, dict)
    return done, result


async def test_a_correct_server_passes_under_kills_and_pauses(tmp_path: Path) -> None:
    faults = ("--nemesis", "pause,kill", "--nemesis-interval", 1.5, "--time-limit", 4)
    done, result = await run(tmp_path, f"{STORE}:System", *faults)
    assert (done.code, result["verdict"]) == (0, "linearizable"), done.out + done.err
    assert set(result["faults"]) == {"kill", "pause"}
    assert result["ok"] > 50
    logs = Path(result["run"]) / "logs"
    assert (logs / "n1.log").read_text().count("serves") >= 2, "its output, of each life"


async def test_a_stale_cache_is_found(tmp_path: Path) -> None:
    done, result = await run(tmp_path, f"{STORE}:Stale", "--time-limit", 3)
    assert (done.code, result["verdict"]) == (1, "not-linearizable"), done.out + done.err
    assert "a get started" in result["counterexample"]["explanation"]


async def test_an_adapter_bug_is_reported_and_makes_the_run_inconclusive(tmp_path: Path) -> None:
    done, result = await run(tmp_path, f"{STORE}:Wrong", "--time-limit", 1)
    assert (done.code, result["verdict"]) == (2, "undecided"), done.out
    assert result["reason"].startswith("the adapter has a bug: TypeError: ")


async def test_a_slow_election_after_healing_does_not_count_as_stuck(tmp_path: Path) -> None:
    faults = ("--nemesis", "kill", "--nemesis-interval", 8, "--time-limit", 5)
    done, result = await run(tmp_path, f"{STORE}:Electing", *faults)
    assert (done.code, result["reason"]) == (0, None), done.out


async def test_a_run_that_is_killed_takes_the_servers_and_their_daemons_with_it(
    tmp_path: Path,
) -> None:
    options = ("--system", f"{STORE}:Daemon", *SMALL, "--time-limit", 60, "--out", tmp_path)
    async with background("run", *options, log=tmp_path / "err") as running:
        history = tmp_path / "latest" / "history.jsonl"
        await wait_until(
            lambda: history.exists() and history.read_bytes().count(b'"ok"') > 20,
            what="answers in the history",
        )
        keeper, *_ = (pid for pid, what in processes_naming(tmp_path).items() if "keeper" in what)
        below = set(children(keeper))
        assert len(below) == 2, "the server and its daemon"
        os.kill(running.pid, signal.SIGKILL)
        await wait_until(lambda: processes_naming(tmp_path) == {}, what="all ends")
        await wait_until(lambda: not any(map(is_there, below)), what="the daemon ends")


def children(parent: int) -> list[int]:
    found = Path(f"/proc/{parent}/task/{parent}/children").read_text().split()
    return [each for child in map(int, found) for each in (child, *children(child))]


def is_there(pid: int) -> bool:
    try:
        return "\nState:\tZ" not in Path(f"/proc/{pid}/status").read_text()
    except FileNotFoundError:
        return False


async def lives(cluster: SystemCluster) -> None:
    """From one life to the next: the data stays, and nobody answers in between."""
    await cluster.start_all()
    with closing(Client(cluster.places[0].address())) as client:
        client.put("x", 1)
        cluster.kill(1)
        assert await cluster.healthy() == []
        with pytest.raises(OSError, match=r"refused|reset|closed"):
            client.get("x")
    await cluster.start(1)
    with closing(Client(cluster.places[0].address())) as client:
        assert client.get("x") == 1


async def test_a_kill_ends_a_node_with_all_that_it_started_and_keeps_its_data(
    tmp_path: Path,
) -> None:
    async with open_system(Daemon(), directory=tmp_path, random=Random(1)) as cluster:
        await lives(cluster)
        assert cluster.unexpected_ends == []
    assert processes_naming(tmp_path) == {}


async def test_a_server_that_does_not_start_says_why(tmp_path: Path) -> None:
    class Broken(System):
        def command(self, node: Any) -> list[str]:  # noqa: ANN401
            return ["sh", "-c", "echo no licence >&2; exit 3"]

    async with open_system(Broken(), directory=tmp_path, random=Random(1)) as cluster:
        with (
            trio.fail_after(TIMEOUT_S),
            pytest.raises(StartError, match="n1 did not start: no licence"),
        ):
            await cluster.start_all()


@pytest.mark.parametrize("method", ["set_up", "command", "environment", "begin"])
async def test_an_adapter_exception_is_reported_as_the_cause_of_a_failed_start(
    tmp_path: Path, method: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> None:
        raise LookupError("no bucket")

    fail.__name__ = method
    monkeypatch.setattr(System, method, fail)
    async with open_system(System(), directory=tmp_path, random=Random(1)) as cluster:
        with pytest.raises(StartError, match=rf"{method}\(\) raised LookupError: no bucket"):
            await cluster.start_all()


@pytest.mark.parametrize(
    ("system", "said"),
    [
        ("etdc", "did you mean etcd?"),
        ("nowhere.py:System", "there is no such file"),
        (f"{STORE}:Nobody", "there is no adapter class Nobody; available classes: System, Stale"),
        ("maelstrom:", "specify the program"),
    ],
)
async def test_a_system_that_is_not_there_is_named(tmp_path: Path, system: str, said: str) -> None:
    done = await gong("run", "--system", system, "--out", tmp_path)
    assert done.code == 254
    assert said in done.err
    assert done.err.count("\n") == 1
