"""`gong run --system maelstrom:PROGRAM`: real processes that talk on standard input and output."""

import json
import os
import signal
import sys
from pathlib import Path
from random import Random
from typing import Any

import pytest
import trio

from gong.harness.cluster.nodes import open_system
from gong.harness.errors import StartError
from gong.harness.maelstrom.protocol import System
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Progress
from gong.harness.run.runner import run_cluster
from gong.harness.run.stored.directory import RunDirectory
from tests.support.harness.prepared import prepared
from tests.support.paths import ROOT
from tests.support.processes import (
    TIMEOUT_S,
    Finished,
    background,
    gong,
    processes_naming,
    wait_until,
)

pytestmark = pytest.mark.process

NODES = f"{sys.executable} {ROOT / 'tests' / 'support' / 'programs' / 'maelstrom_nodes.py'}"
SMALL = ("--clients", 8, "--keys", 3, "--json")


async def run(tmp_path: Path, program: str, *options: object) -> tuple[Finished, dict[str, Any]]:
    system = ("--system", f"maelstrom:{program}")
    done = await gong("run", *system, *SMALL, *options, "--out", tmp_path, cwd=ROOT)
    assert done.out.count("\n") == 1, done.err
    assert processes_naming(tmp_path) == {}
    result = json.loads(done.out)
    assert isinstance(result, dict)
    return done, result


COPYING = """\
#!/usr/bin/env python3
import json
import sys

values = {}


def send(target, **body):
    print(json.dumps({"src": me, "dest": target, "body": body}), flush=True)


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    key, value = body.get("key"), body.get("value")
    match body["type"]:
        case "init":
            me, nodes = body["node_id"], body["node_ids"]
            answer = {"type": "init_ok"}
        case "read" if key in values:
            answer = {"type": "read_ok", "value": values[key]}
        case "read":
            answer = {"type": "error", "code": 20, "text": "there is no such key"}
        case "write":
            values[key] = value
            for node in nodes:
                send(node, type="copy", key=key, value=value)
            answer = {"type": "write_ok"}
        case "copy":
            values[key] = value
            continue
        case _:
            answer = {"type": "error", "code": 10, "text": "there is no such operation"}
    send(message["src"], **answer, in_reply_to=body["msg_id"])
"""


async def test_a_node_that_does_not_wait_for_its_copies_fails_during_a_partition(
    tmp_path: Path,
) -> None:
    node = tmp_path / "node.py"
    node.write_text(COPYING)
    node.chmod(0o755)
    faults = ("--nemesis", "partition", "--nemesis-interval", 2, "--time-limit", 4)
    done, result = await run(tmp_path, str(node), "--workload", "register", *faults)
    assert (done.code, result["verdict"]) == (1, "not-linearizable"), done.out
    assert result["bites"]["partition"] > 0


async def test_nodes_that_use_lin_kv_stay_linearizable_during_kills_and_pauses(
    tmp_path: Path,
) -> None:
    faults = ("--nemesis", "pause,kill", "--nemesis-interval", 1, "--time-limit", 4)
    done, result = await run(tmp_path, f"{NODES} lin-kv", *faults)
    assert (done.code, result["verdict"]) == (0, "linearizable"), done.out
    assert set(result["faults"]) == {"kill", "pause"}
    assert result["ok"] > 0


@pytest.mark.parametrize(("service", "verdict"), [("seq-kv", "valid"), ("lww-kv", "invalid")])
async def test_a_run_checks_causal_consistency(tmp_path, service, verdict):
    options = ("--consistency", "causal", "--time-limit", 2, "--rate", 500)
    done, result = await run(tmp_path, f"{NODES} {service}", *options)
    assert (result["verdict"], result["figures"]["ambiguous_count"]) == (verdict, 0), done.out


async def test_nodes_that_use_lww_kv_are_not_linearizable(tmp_path: Path) -> None:
    done, result = await run(tmp_path, f"{NODES} lww-kv", "--time-limit", 2)
    assert (done.code, result["verdict"]) == (1, "not-linearizable"), done.out


@pytest.mark.parametrize(
    ("how", "reason"),
    [
        ("prints", "printed a line that is not JSON, 'here we go': use stdout only for messages"),
        ("mute", "did not answer init with init_ok within 1 s"),
        ("ends", "did not start: there is no license"),
        ("echo", "does not implement lin-kv, which gong needs: it answered a read with"),
    ],
)
async def test_a_protocol_violation_is_explained(tmp_path: Path, how: str, reason: str) -> None:
    system = System(f"{NODES} {how}")
    system.init_timeout_s = 1.0 if how == "mute" else TIMEOUT_S  # type: ignore[misc]
    async with (
        system.network(2, Random(1)) as network,
        open_system(system, directory=tmp_path, nodes=2, random=Random(), network=network) as two,
    ):
        with pytest.raises(StartError) as raised:
            await two.start_all()
    assert reason in str(raised.value)


async def test_a_run_ends_if_no_node_ever_serves_a_read(tmp_path: Path) -> None:
    options = RunOptions(nodes=1, clients=4, keys=1, time_limit_s=2, seed=1, out=tmp_path)
    directory = RunDirectory.create(options, model="kv")
    run = prepared(options, System(f"{NODES} busy"))
    with trio.fail_after(TIMEOUT_S):
        observed = await run_cluster(run, directory, Progress())
    assert (observed.healing.stuck, "has never worked" in observed.problem) == (None, True)


async def test_a_run_that_is_killed_takes_the_nodes_with_it(tmp_path: Path) -> None:
    system = ("--system", f"maelstrom:{NODES} lin-kv")
    options = (*system, *SMALL, "--time-limit", 60, "--out", tmp_path)
    async with background("run", *options, log=tmp_path / "err") as running:
        history = tmp_path / "latest" / "history.jsonl"
        await wait_until(
            lambda: history.exists() and history.read_bytes().count(b'"ok"') > 20,
            what="answers in the history",
        )
        assert processes_naming(tmp_path)
        os.kill(running.pid, signal.SIGKILL)
        await wait_until(lambda: processes_naming(tmp_path) == {}, what="all ends")


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        (("--system", "maelstrom:./nothing.py"), "there is no program ./nothing.py"),
        (("--system", "maelstrom:pyproject.toml"), "chmod +x"),
        (
            ("--system", f"maelstrom:{NODES}", "--nemesis", "break"),
            "network cannot break connections",
        ),
        (("--system", f"maelstrom:{NODES}", "--network", "proxies"), "has a network of its own"),
        (("--workload", "broadcast"), "run it with `gong maelstrom test -w broadcast"),
        (
            ("--system", f"maelstrom:{NODES}", "--workload", "echo", "--setting", "latency=soon"),
            "--setting latency=soon: Expected `float`",
        ),
    ],
)
async def test_an_unsupported_option_is_refused(options: tuple[str, ...], reason: str) -> None:
    done = await gong("run", *options, cwd=ROOT)
    assert done.code == 254
    assert reason in done.err
