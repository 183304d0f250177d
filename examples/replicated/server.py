"""Run a member for a test, whose clients send a line of JSON for each request and get one back."""

import asyncio
import json
import os
from contextlib import asynccontextmanager, closing, suppress

import gong
from gong.node.errors import Removed
from gong.node.replicated import Snapshots, Timing

TIMEOUT_S = 3


def second_release(kind):
    """Add an attribute and a method. The members of the first release have neither."""

    class Upgraded(kind):
        def __init__(self):
            super().__init__()
            self.upgraded = {}

        def note_upgrade(self, member):
            self.upgraded[member] = True

    return Upgraded


async def use_second_release(kind, replica, address):
    """Call the new method at once, also as a client. That is rejected until all members have it."""
    async with gong.connect_replicated(kind, [address], timeout_s=TIMEOUT_S) as client:
        for caller in (client, replica) if replica.me % 2 else (replica, client):
            while True:
                with suppress(gong.Rejected, gong.Indeterminate):
                    await caller.object.note_upgrade(replica.me)
                    break
                await asyncio.sleep(1)
    print("the second release is in use", flush=True)


@asynccontextmanager
async def open_member(kind):
    """Run the member that the environment describes, until it is removed."""
    me, members = int(os.environ["ME"]), dict(json.loads(os.environ["MEMBERS"]))
    is_upgraded = os.environ["RELEASE"] == "2"
    kind = second_release(kind) if is_upgraded else kind
    opening = gong.open_replicated(
        kind,
        members,
        me=me,
        directory=os.environ["DATA"],
        trusted_network=True,  # a test's nodes have a network of their own
        join=os.environ.get("JOIN"),
        snapshots=Snapshots(slots=10, slots_kept=2),  # so that a short test has many
        # Fewer ticks make a search cheaper.
        timing=Timing(tick_ms=100, heartbeat_ticks=1, election_timeout_ticks=5),
        timeout_s=TIMEOUT_S,
    )
    with suppress(Removed):
        async with opening as replica, asyncio.TaskGroup() as tasks:
            if is_upgraded:
                tasks.create_task(use_second_release(kind, replica, members[me]))
            yield replica


async def serve(replica):
    async def respond(method, *arguments):
        if method == "leads":
            return {"result": replica.leader == replica.me}
        try:
            if method == "remove_member":
                return {"result": await replica.remove_member(*arguments)}
            return {"result": await replica.call(method, *arguments)}
        except (gong.Rejected, gong.Indeterminate, Removed) as error:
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
