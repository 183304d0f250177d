"""A PgQueuer worker on a pool of connections. Some jobs are slow, and some ask to be retried."""

import asyncio
import sys
from datetime import timedelta

import asyncpg
from pgqueuer import AsyncpgDriver, PgQueuer, Queries
from pgqueuer.errors import RetryRequested

SECOND = timedelta(seconds=1)


def submit(url, job):
    async def enqueue():
        connection = await asyncpg.connect(url)
        try:
            await Queries(AsyncpgDriver(connection)).enqueue("task", str(job).encode())
        finally:
            await connection.close()

    asyncio.run(enqueue())


async def work(url):
    pool = await asyncpg.create_pool(url, min_size=2, max_size=4)
    queuer = PgQueuer.from_asyncpg_pool(pool)

    @queuer.entrypoint("task", concurrency_limit=20, on_failure="hold")
    async def task(job):
        await asyncio.sleep(8 if int(job.payload) % 4 == 0 else 0.3)
        if int(job.payload) % 2 and job.attempts == 0:
            raise RetryRequested(delay=SECOND, reason="rate limited")
        try:
            await pool.execute("INSERT INTO done VALUES ($1)", int(job.payload))
        except Exception as error:
            raise RetryRequested(delay=SECOND, reason=repr(error)) from error

    # A job fails if its retry cannot be written. This does what an operator would do.
    @queuer.schedule("requeue", "* * * * * */2")
    async def requeue(_):
        held = await queuer.queries.list_failed_jobs()
        await queuer.queries.requeue_jobs([job.id for job in held])

    await queuer.run(dequeue_timeout=5 * SECOND, heartbeat_timeout=10 * SECOND)


if __name__ == "__main__":
    asyncio.run(work(sys.argv[1]))
