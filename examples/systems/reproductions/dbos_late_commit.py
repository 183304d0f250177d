"""DBOS 3.9.0 never starts a queued workflow if its claim commits after the connection broke.

The exit status is 1 if the bug shows. This needs `pip install dbos==3.9.0`, and an empty database
on the local port PGPORT, which `pg_virtualenv python SCRIPT` provides on Debian.
As a control, pass --no-fault to let the commit finish before the connection breaks.
"""

import asyncio
import os
import sys
import time
from contextlib import suppress
from functools import partial

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

from dbos import DBOS  # noqa: E402

FAULT = "--no-fault" not in sys.argv
broken = asyncio.Event()


async def relay(client_reader, client):
    """Relay a connection to PostgreSQL, and break it at the first COMMIT of a claim."""
    server_reader, server = await asyncio.open_connection("127.0.0.1", os.environ["PGPORT"])
    responses, is_claim = asyncio.create_task(copy(server_reader, client)), False
    with suppress(ConnectionError, asyncio.CancelledError):
        while request := await client_reader.read(1 << 16):
            is_claim |= b"recovery_attempts + " in request
            if is_claim and b"COMMIT" in request and not broken.is_set():
                broken.set()
                responses.cancel()
                steps = [client.transport.abort, partial(server.write, request)]
                first, second = steps if FAULT else reversed(steps)
                first()
                await asyncio.sleep(1)
                second()
                break
            server.write(request)
    server.close()


async def copy(reader, writer):
    with suppress(ConnectionError):
        while data := await reader.read(1 << 16):
            writer.write(data)
    writer.close()


@DBOS.workflow()
def workflow():
    pass


def enqueue_two(port):
    url = f"postgresql://{os.environ['PGUSER']}@127.0.0.1:{port}/postgres?sslmode=disable"
    DBOS(config={"name": "example", "system_database_url": url, "log_level": "ERROR"})
    DBOS.launch()
    DBOS.register_queue("jobs", global_concurrency=1)
    handles = [DBOS.enqueue_workflow("jobs", workflow) for _ in range(2)]
    time.sleep(30)
    statuses = [handle.get_status().status for handle in handles]
    print(f"After 30 s, the two workflows are {statuses}.")
    DBOS.destroy()
    return statuses != ["SUCCESS", "SUCCESS"]


async def main():
    proxy = await asyncio.start_server(relay, "127.0.0.1", 0)
    is_stuck = await asyncio.to_thread(enqueue_two, proxy.sockets[0].getsockname()[1])
    assert broken.is_set(), "the proxy saw no claim"
    return is_stuck


sys.exit(asyncio.run(main()))
