"""PgQueuer 1.6.0 deletes a running job if the queue and then the scheduler lose a connection.

The exit status is 1 if the bug shows. This needs `pip install 'pgqueuer[asyncpg]==1.6.0'`, and an
empty database, which `pg_virtualenv python SCRIPT` provides on Debian.
As a control, pass --no-fault to let the scheduler keep its connection.
"""

import asyncio
import os
import sys
from datetime import timedelta

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import asyncpg  # noqa: E402
from pgqueuer import AsyncpgPoolDriver, PgQueuer, Queries  # noqa: E402

FAULT = "--no-fault" not in sys.argv
DATABASE = {"host": "127.0.0.1", "port": os.environ["PGPORT"]}
END_WAITING = """SELECT pg_terminate_backend(pid) FROM pg_locks
    WHERE NOT granted AND relation = $1::text::regclass"""


async def break_next_query(pool, table):
    """End the connection of the next query that uses a table. The lock only keeps it in flight."""
    async with pool.acquire() as connection, connection.transaction():
        await connection.execute(f"LOCK TABLE {table}")
        while not await connection.fetch(END_WAITING, table):  # noqa: ASYNC110
            await asyncio.sleep(0.1)


async def main():
    pool = await asyncpg.create_pool(**DATABASE)
    queries, queuer = Queries(AsyncpgPoolDriver(pool)), PgQueuer.from_asyncpg_pool(pool)
    await queries.install()
    await queries.enqueue("task", None)
    started, finished = asyncio.Event(), asyncio.Event()

    @queuer.entrypoint("task", on_failure="hold")
    async def task(_):
        started.set()
        await asyncio.sleep(10)
        finished.set()

    @queuer.schedule("tick", "* * * * * *")
    async def tick(_):
        pass

    worker = asyncio.create_task(queuer.run(dequeue_timeout=timedelta(seconds=1)))
    await started.wait()
    await break_next_query(pool, "pgqueuer")
    await asyncio.sleep(1)
    while FAULT and not worker.done():  # A tick's own query may come before the scheduler's.
        breaking = asyncio.create_task(break_next_query(pool, "pgqueuer_schedules"))
        await asyncio.wait([worker, breaking], return_when=asyncio.FIRST_COMPLETED)
        breaking.cancel()
    (error,) = await asyncio.gather(worker, return_exceptions=True)
    log = [row["status"] for row in await pool.fetch("SELECT status FROM pgqueuer_log ORDER BY id")]
    left = await pool.fetchval("SELECT count(*) FROM pgqueuer")
    print(f"The worker raised {type(error).__name__}. The job's log is {log}. Jobs left: {left}.")
    await pool.close()
    return not finished.is_set() and not left


sys.exit(asyncio.run(main()))
