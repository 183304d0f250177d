"""`gong run` as a script sees it: exit codes, the JSON object, the run directory, and its end."""

import json
import os
import re
import signal
from pathlib import Path
from typing import Any

import pytest
import trio

from gong.history import Outcome, load
from tests.support.processes import (
    Background,
    Finished,
    background,
    gong,
    processes_naming,
    wait_until,
)
from tests.support.tries import report_extra_try

pytestmark = pytest.mark.process

SMALL = ("--replicas", 3, "--clients", 12, "--rate", 300, "--json")
KILLING = (*SMALL, "--nemesis", "kill-leader", "--nemesis-interval", 1.5, "--time-limit", 3)


async def hurt(*options: object, interval: float, time_limit: float, out: Path) -> Finished:
    """Run `gong run` with faults. If a busy machine makes it inconclusive, repeat it more slowly."""

    async def at_pace(slower: int) -> Finished:
        pace = ("--nemesis-interval", slower * interval, "--time-limit", slower * time_limit)
        return await gong("run", *options, *pace, "--out", out)

    run = await at_pace(1)
    if "too quiet" not in run.out:
        return run
    report_extra_try(f"the run of {time_limit} s was inconclusive")
    return await at_pace(5)


def result_of(run: Finished) -> dict[str, Any]:
    assert run.out.count("\n") == 1, f"one object on one line: {run.out!r}, {run.err}"
    result = json.loads(run.out)
    assert isinstance(result, dict)
    return result


async def test_a_run_that_kills_leaders_is_checked_and_stores_all_its_files(
    tmp_path: Path,
) -> None:
    run = await hurt(*KILLING, "--seed", 7, interval=4, time_limit=9, out=tmp_path)
    assert run.code == 0, run.out + run.err
    result = result_of(run)
    assert result["verdict"] == "linearizable"
    assert result["reason"] is None
    assert result["ok"] + result["fail"] + result["info"] == result["operations"] > 300
    assert result["seconds"] >= 9
    assert 0 < result["throughput"] < result["ok"] / result["seconds"], "without the final reads"
    assert 0 < result["latency_ms"]["p50"] <= result["latency_ms"]["p99"]
    assert result["latency_ms"]["p99"] <= result["latency_ms"]["max"]
    assert result["faults"] == {"kill-leader": len(result["kills"])}
    assert result["faults"]["kill-leader"] == 2
    assert result["leader_changes"] >= 2
    assert result["unavailable_s"] >= result["longest_unavailable_s"] >= 0
    assert all(kill["in_flight"] >= 10 for kill in result["kills"])
    assert all(kill["new_leader_s"] > 0 for kill in result["kills"])
    assert_complete(Path(result["run"]), result)
    operations = load(Path(result["run"]) / "history.jsonl").operations
    final = [each.key for each in operations if each.process == 12]
    assert final == 2 * sorted({each.key for each in operations}), "read, and then listed"
    assert processes_naming(tmp_path) == {}
    await check_agrees(tmp_path / "latest" / "history.jsonl", result)


def assert_complete(place: Path, result: dict[str, Any]) -> None:
    """The run directory holds what the contract says, under the name it says."""
    assert (place.parent / "latest").resolve() == place.resolve()
    assert place.name.startswith("kv-")
    assert place.name.endswith("-7")
    files = {"history.jsonl", "run.json", "result.json", "report.html", "logs"}
    assert files <= {path.name for path in place.iterdir()}
    assert {path.name for path in (place / "logs").iterdir()} == {
        "master.log",
        *(f"replica-{number}.log" for number in (1, 2, 3)),
    }
    assert json.loads((place / "result.json").read_text()) == result
    assert json.loads((place / "run.json").read_text())["options"]["seed"] == 7
    served = [o for o in load(place / "history.jsonl").operations if o.outcome is Outcome.OK]
    assert {o.node for o in served} <= {"replica-1", "replica-2", "replica-3"}


async def check_agrees(history: Path, result: dict[str, Any]) -> None:
    checked = await gong("check", "--model", "kv", "--json", history)
    assert checked.code == 0, checked.err
    assert json.loads(checked.out)["verdict"] == result["verdict"]
    assert json.loads(checked.out)["operations"] == result["operations"]


async def test_a_run_that_kills_all_replicas_at_once_passes(tmp_path: Path) -> None:
    run = await hurt(*SMALL, "--nemesis", "kill-all", interval=2, time_limit=2, out=tmp_path)
    assert run.code == 0, run.out + run.err
    assert result_of(run)["faults"] == {"kill-all": 1}


async def test_a_leaderless_protocol_survives_kills_of_any_replica(tmp_path: Path) -> None:
    options = (*SMALL, "--nemesis", "kill,kill-all", "--protocol", "epaxos")
    run = await hurt(*options, interval=1.5, time_limit=8, out=tmp_path)
    assert run.code == 0, run.out + run.err
    assert set(result_of(run)["faults"]) == {"kill", "kill-all"}
    assert processes_naming(tmp_path) == {}


@pytest.mark.parametrize("nemesis", ["kill-leader", "kill", "kill-all"])
async def test_a_run_whose_nemesis_injected_no_fault_is_inconclusive(
    tmp_path: Path, nemesis: str
) -> None:
    options = (*SMALL, "--nemesis", nemesis, "--nemesis-interval", 10, "--time-limit", 1)
    run = await gong("run", *options, "--out", tmp_path)
    result = result_of(run)
    assert (run.code, result["verdict"]) == (2, "undecided"), run.err
    assert "too quiet" in result["reason"]


async def test_without_a_nemesis_a_quiet_cluster_is_enough(tmp_path: Path) -> None:
    run = await gong("run", *SMALL, "--time-limit", 1, "--out", tmp_path)
    assert run.code == 0, run.out + run.err
    assert result_of(run)["faults"] == {}
    assert result_of(run)["leader_changes"] == 0
    assert processes_naming(tmp_path) == {}


async def test_concurrent_runs_with_the_same_seed_do_not_interfere(tmp_path: Path) -> None:
    """Drawn from the seed, their ports would be the same: clients of one, replicas of the other."""
    runs: list[Finished] = []

    async def one(name: str) -> None:
        options = (*SMALL, "--time-limit", 1, "--seed", 10**70)
        runs.append(await gong("run", *options, "--out", tmp_path / name))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(one, "a")
        nursery.start_soon(one, "b")
    assert [run.code for run in runs] == [0, 0], runs
    a, b = (
        set(re.findall(r"127.0.0.1:\d+", (tmp_path / name / "latest/cluster.toml").read_text()))
        for name in ("a", "b")
    )
    assert len(a) == len(b) == 7
    assert a.isdisjoint(b)


async def wait_loading(run: Background, tmp_path: Path) -> Path:
    """Wait until clients are being answered; returns the history."""
    history = tmp_path / "latest" / "history.jsonl"
    await wait_until(
        lambda: (
            (history.exists() and history.read_bytes().count(b'"type":"ok"') > 50)
            or run.process.poll() is not None
        ),
        what="fifty answers in the history",
    )
    assert run.process.poll() is None, run.said
    return history


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
async def test_a_run_that_is_interrupted_stops_its_cluster_and_keeps_its_history(
    tmp_path: Path, number: signal.Signals
) -> None:
    options = (*KILLING, "--time-limit", 60)
    async with background("run", *options, "--out", tmp_path, log=tmp_path / "err") as run:
        history = await wait_loading(run, tmp_path)
        os.kill(run.pid, number)
        assert await run.wait_end() == 2, run.said
        assert processes_naming(tmp_path) == {}
        result = json.loads((tmp_path / "err.out").read_text())
        assert result["verdict"] == "undecided"
        assert result["reason"] == f"interrupted by {number.name}"
        assert len(load(history).operations) == result["operations"] > 50
        assert (tmp_path / "latest" / "report.html").exists()


async def test_a_run_that_is_interrupted_while_it_starts_ends_like_any_other(
    tmp_path: Path,
) -> None:
    async with background("run", *KILLING, "--out", tmp_path, log=tmp_path / "err") as run:
        await wait_until((tmp_path / "latest" / "logs").exists, what="a cluster is laid out")
        os.kill(run.pid, signal.SIGINT)
        assert await run.wait_end() == 2, run.said
        result = json.loads((tmp_path / "err.out").read_text())
        assert result["verdict"] == "undecided"
        assert result["reason"] == "interrupted by SIGINT"
        assert "Traceback" not in run.said
        assert processes_naming(tmp_path) == {}


async def test_an_impatient_second_interrupt_leaves_no_process_behind_either(
    tmp_path: Path,
) -> None:
    """It may cut the judging short, but not the end of the cluster."""
    async with background("run", *KILLING, "--out", tmp_path, log=tmp_path / "err") as run:
        history = await wait_loading(run, tmp_path)
        servers = len(processes_naming(tmp_path))
        os.kill(run.pid, signal.SIGINT)
        await wait_until(lambda: len(processes_naming(tmp_path)) < servers, what="servers end")
        os.kill(run.pid, signal.SIGINT)
        assert await run.wait_end() == 2, run.said
        assert processes_naming(tmp_path) == {}
        assert "Traceback" not in run.said
    assert len(load(history).operations) > 50


async def test_a_run_that_is_killed_takes_its_cluster_with_it_and_leaves_its_history(
    tmp_path: Path,
) -> None:
    async with background("run", *KILLING, "--out", tmp_path, log=tmp_path / "err") as run:
        history = await wait_loading(run, tmp_path)
        assert len(processes_naming(tmp_path)) >= 4
        os.kill(run.pid, signal.SIGKILL)
        await wait_until(
            lambda: processes_naming(tmp_path) == {},
            what=f"every process ends: {processes_naming(tmp_path)}",
        )
    checked = await gong("check", "--model", "kv", "--json", history)
    assert checked.code == 0, checked.err
    assert json.loads(checked.out)["operations"] > 50


async def test_an_unusable_output_directory_is_an_invalid_argument(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    run = await gong("run", "--out", tmp_path / "file" / "runs")
    assert run.code == 254
    assert run.err.startswith("gong: --out: ")
    assert run.err.count("\n") == 1


async def test_a_custom_protocol_runs_over_real_sockets(tmp_path: Path) -> None:
    """One without a leader, which nothing but its own file knows."""
    options = (
        *SMALL,
        "--protocol",
        "tests.support.node.toy_protocol:TOY",
        "--rate",
        60,
        "--clients",
        4,
    )
    run = await hurt(*options, "--nemesis", "kill-all", interval=2, time_limit=3, out=tmp_path)
    result = result_of(run)
    assert (run.code, result["verdict"]) == (0, "linearizable"), run.err
    assert result["faults"]["kill-all"] >= 1
    assert result["ok"] > 20
    refused = await gong("run", *options, "--nemesis", "kill-leader", "--out", tmp_path)
    assert refused.code == 254
    assert "has no leader" in refused.err
