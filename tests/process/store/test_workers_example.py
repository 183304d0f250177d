"""Claim: the workers of gunicorn share a replicated object, as the example's docstring describes."""

import os
import signal
import sys
from contextlib import AsyncExitStack
from itertools import count
from random import Random

import pytest
import trio

from gong.harness.cluster.network.ports import free_ports
from tests.support.node.web_example import ask
from tests.support.paths import ROOT
from tests.support.processes import TIMEOUT_S, gong, started, wait_until

pytestmark = pytest.mark.process

EXAMPLES = ROOT / "examples/replicated"


@pytest.mark.parametrize("options", [[], ["--preload"]], ids=["plain", "preload"])
async def test_four_workers_sell_each_seat_once_before_and_after_a_leader_is_killed(
    tmp_path, options
):
    pytest.importorskip("gunicorn")
    port, *ports = free_ports(4, Random())
    endpoints = ",".join(f"127.0.0.1:{each}" for each in ports)
    variables = os.environ | {"MEMBERS": endpoints, "DATA": "data", "HOME": str(tmp_path)}
    seats, sold = count(), {}

    async def start(name, *command, **more):
        with (tmp_path / f"{name}.log").open("w") as log:
            process = started(
                [sys.executable, *command], cwd=tmp_path, env=variables | more, stderr=log
            )
            return await stack.enter_async_context(process)

    async def compete_until_all_workers_have_served():
        workers = set()

        async def book(seat, name, responses):
            path = f"/seats/{seat}?name={name}"
            responses[name] = await trio.to_thread.run_sync(ask, port, "PUT", path)

        with trio.fail_after(TIMEOUT_S):
            while len(workers) < 4:
                seat, responses = next(seats), {}
                async with trio.open_nursery() as buyers:
                    for name in "ABCDEFGH":
                        buyers.start_soon(book, seat, name, responses)
                assert sorted(status for status, _ in responses.values()) == [200, *[409] * 7]
                sold[seat] = next(name for name in responses if responses[name][0] == 200)
                workers |= {body["worker"] for _, body in responses.values()}

    def serves():
        return (ask(port, "GET", "/seats/free") or [None])[0] == 200

    async with AsyncExitStack() as stack:
        members = {me: await start(me, EXAMPLES / "workers.py", ME=str(me)) for me in (1, 2, 3)}
        options = [*options, f"--chdir={EXAMPLES}", "--workers=4", f"--bind=127.0.0.1:{port}"]
        server = await start("gunicorn", "-m", "gunicorn", *options, "workers:app")
        try:
            await wait_until(serves, what="gunicorn serves")
            await compete_until_all_workers_have_served()
            moved = await gong("admin", "transfer", 1, f"--endpoints={endpoints}", "--timeout=60")
            assert moved.code == 0, moved
            members[1].kill()
            await compete_until_all_workers_have_served()
            for seat, name in sold.items():
                assert ask(port, "GET", f"/seats/{seat}")[1]["holder"] == name
        finally:
            server.send_signal(signal.SIGTERM)  # SIGKILL would leave the workers behind
            with trio.move_on_after(TIMEOUT_S) as stopping:
                stopping.shield = True
                await server.wait()
    said = (tmp_path / "gunicorn.log").read_text()
    assert (server.returncode, said.count("Booting worker"), "Traceback" in said) == (0, 4, False)
