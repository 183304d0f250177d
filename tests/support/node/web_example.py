"""Use the FastAPI example under uvicorn, as its docstring describes."""

import json
import os
import signal
from contextlib import AsyncExitStack, closing
from http.client import HTTPConnection
from random import Random

import trio

from gong.harness.cluster.network.ports import free_ports
from tests.support.paths import ROOT
from tests.support.processes import TIMEOUT_S, started, wait_until


def ask(port, method, path):
    """Return the status and the body, or None if the server does not listen yet."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)) as connection:
        try:
            connection.request(method, path)
        except ConnectionRefusedError:
            return None
        response = connection.getresponse()
        return response.status, json.load(response)


async def sell_seats(python, directory):
    """Book seats while each member in turn is down, and then stop all members with Ctrl-C."""
    ports = free_ports(6, Random())
    members = ",".join(f"127.0.0.1:{ports.pop()}" for _ in range(3))
    uvicorn = [python, "-B", "-m", "uvicorn", "--app-dir", ROOT / "examples/replicated", "web:app"]

    async def start(index):
        variables = {**os.environ, "MEMBERS": members, "ME": str(index + 1), "DATA": "data"}
        with (directory / f"{index}.log").open("w") as log:
            command = [*uvicorn, "--port", ports[index]]
            return await stack.enter_async_context(
                started(command, cwd=directory, env=variables, stderr=log)
            )

    async def wait_serves(index):
        free = (200, {"holder": None})
        await wait_until(lambda: ask(ports[index], "GET", "/seats/free") == free, what="it serves")

    async with AsyncExitStack() as stack:
        servers = [await start(index) for index in range(3)]
        for index in range(3):
            await wait_serves(index)
        for index in range(3):
            servers[index].kill()
            await servers[index].wait()
            await wait_serves(index - 1)
            assert ask(ports[index - 1], "PUT", f"/seats/{index}?name=Ann")[0] == 200
            assert ask(ports[index - 2], "PUT", f"/seats/{index}?name=Bob")[0] == 409
            servers[index] = await start(index)
            await wait_serves(index)
            assert ask(ports[index], "GET", f"/seats/{index}") == (200, {"holder": "Ann"})
        for index, server in enumerate(servers):
            server.send_signal(signal.SIGINT)
            with trio.fail_after(TIMEOUT_S):
                assert await server.wait() == 0
            said = (directory / f"{index}.log").read_text()
            assert "Application shutdown complete" in said
            assert "Traceback" not in said
