"""Bugs in the replicated streams of NATS 2.15.1. Pass the name of one case.

rejection   A publish with a wrong Nats-Expected-Last-Msg-Id stops the stream on all replicas.
catch-up    After a catch-up, a replica rejects a correct Nats-Expected-Last-Msg-Id.
replay      With `sync_interval: always`, all replicas reject a correct ID after a kill, and stop.
purge       With `sync_interval: always`, purged messages return after a kill.

The script exits with status 1 if the bug is present. As a control, add `--no-fault`. This needs
`nats-server` and `pip install nats-py`.
"""

import asyncio  # noqa: TID251 (nats-py needs it)
import json
import logging
import signal
import socket
import subprocess
import sys
import tempfile
from contextlib import ExitStack, suppress
from pathlib import Path

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import nats  # noqa: E402

HAS_FAULT = "--no-fault" not in sys.argv
STREAM = {"name": "S", "subjects": ["s"], "num_replicas": 3}
NOT_READY = (10005, 10008)  # the cluster lacks peers or a leader


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


class Server:
    def __init__(self, name, route, routes):
        self.name, self.address = name, f"127.0.0.1:{free_port()}"
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        sync = "sync_interval: always" if sys.argv[1] in ("replay", "purge") else ""
        (self.directory / "server.conf").write_text(f"""
            server_name: {name}, listen: "{self.address}", log_file: log
            jetstream {{ store_dir: ".", {sync} }}
            cluster {{ name: c, listen: "{route}", routes: {[f"nats://{r}" for r in routes]} }}
        """)
        self.start()
        stack.callback(self.stop, signal.SIGKILL)

    def start(self):
        self.process = subprocess.Popen(["nats-server", "-c", "server.conf"], cwd=self.directory)

    def stop(self, how=signal.SIGTERM):
        self.process.send_signal(how)
        self.process.wait()


def restart(servers, how=signal.SIGTERM):
    for server in servers:
        server.stop(how)
    for server in servers:
        server.start()


async def send(subject, body=None, headers=None):
    """Return the response, or None if the stream has not answered for half a minute."""
    with suppress(TimeoutError):
        async with asyncio.timeout(30):
            while True:
                with suppress(nats.errors.NoRespondersError, nats.errors.TimeoutError):
                    async with await nats.connect([s.address for s in servers]) as client:
                        data = json.dumps(body or {}).encode()
                        message = await client.request(subject, data, 3, headers=headers)
                    reply = json.loads(message.data)
                    if reply.get("error", {}).get("err_code") not in NOT_READY:
                        return reply
                await asyncio.sleep(0.5)


async def publish(name, after=None):
    headers = {"Nats-Msg-Id": name} | ({"Nats-Expected-Last-Msg-Id": after} if after else {})
    reply = await send("s", name, headers)
    print(f"Publish {name}{f', expecting {after}' if after else ''}: {reply or 'no response'}")
    return reply is not None and "error" not in reply


async def wait_for_replicas():
    """Return the stream's description once all replicas are up to date."""
    for _ in range(60):
        info = await send("$JS.API.STREAM.INFO.S")
        if [replica["current"] for replica in info["cluster"].get("replicas", ())] == [True] * 2:
            return info
        await asyncio.sleep(0.5)
    raise TimeoutError


async def count_messages(moment):
    count = (await send("$JS.API.STREAM.INFO.S"))["state"]["messages"]
    print(f"Messages {moment}: {count}")
    return count


async def rejection():
    await publish("a")
    await publish("b", after="x" if HAS_FAULT else "a")
    await publish("c")
    print("Restarting all servers")
    restart(servers)
    return await publish("d")


async def catch_up():
    await publish("a")
    await wait_for_replicas()
    if HAS_FAULT:
        servers[2].stop()
    await publish("b")
    restart(servers[:2])  # a clean shutdown replaces the Raft log with a snapshot
    await count_messages("after the restart")
    if HAS_FAULT:
        servers[2].start()
    while (await wait_for_replicas())["cluster"]["leader"] != "n3":
        await send("$JS.API.STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": "n3"}})
        await asyncio.sleep(2)
    is_accepted = await publish("c", after="b")
    await asyncio.sleep(1)
    await count_messages("at the end")
    return is_accepted


async def replay():
    await send("$JS.API.STREAM.UPDATE.S", STREAM | {"max_msgs": 2})
    await publish("a")
    await wait_for_replicas()
    restart(servers)  # this takes a snapshot, whose last message the limit then removes
    await publish("b", after="a")
    await publish("c", after="b")
    await wait_for_replicas()
    restart(servers, signal.SIGKILL if HAS_FAULT else signal.SIGTERM)
    return await publish("d")


async def purge():
    for name in "abcd":
        await publish(name)
    print("Purge:", (await send("$JS.API.STREAM.PURGE.S", {"keep": 1}))["purged"], "removed")
    await publish("e")
    await wait_for_replicas()
    before = await count_messages("before the restart")
    restart(servers, signal.SIGKILL if HAS_FAULT else signal.SIGTERM)
    await wait_for_replicas()
    return await count_messages("after the restart") == before


async def main(steps):
    await send("$JS.API.STREAM.CREATE.S", STREAM)
    return await steps()


logging.getLogger("nats").addHandler(logging.NullHandler())  # it logs every refused connection
steps = {"rejection": rejection, "catch-up": catch_up, "replay": replay, "purge": purge}[
    sys.argv[1]
]
with ExitStack() as stack:
    routes = [f"127.0.0.1:{free_port()}" for _ in range(3)]
    servers = [Server(f"n{number}", route, routes) for number, route in enumerate(routes, 1)]
    sys.exit(not asyncio.run(main(steps)))
