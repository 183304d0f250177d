"""Let a test's clients call a member's object, with a line of JSON for each request and response."""

import asyncio
import json
import os
from contextlib import closing, suppress

import gong
from gong.node.replicated import Snapshots, Timing


def member_options():
    return {
        "members": dict(enumerate(os.environ["MEMBERS"].split(","), start=1)),
        "me": int(os.environ["ME"]),
        "directory": os.environ["DATA"],
        "snapshots": Snapshots(slots=10, slots_kept=2),  # so that a short test has many
        # Fewer ticks make a search cheaper.
        "timing": Timing(tick_ms=100, heartbeat_ticks=1, election_timeout_ticks=5),
        "timeout_s": 3,
    }


async def serve(replica):
    async def respond(method, *arguments):
        if method == "leads":
            return {"result": replica.leader == replica.me}
        try:
            return {"result": await replica.call(method, *arguments)}
        except (gong.Rejected, gong.Indeterminate) as error:
            return {"error": str(error), "definite": isinstance(error, gong.Rejected)}

    async def converse(reader, writer):
        with closing(writer), suppress(OSError, asyncio.IncompleteReadError):
            while True:
                request = json.loads(await reader.readuntil())
                writer.write(json.dumps(await respond(*request)).encode() + b"\n")
                await writer.drain()

    server = await asyncio.start_server(converse, *os.environ["LISTEN"].split(":"))
    with closing(server):
        await asyncio.Future()  # until cancelled
