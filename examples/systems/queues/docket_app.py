"""A Docket worker whose tasks share concurrency limits. Every third task is delayed."""

import asyncio
import logging
import sys
from datetime import UTC, datetime, timedelta

from docket import ConcurrencyLimit, Docket, Retry, Worker
from redis.asyncio import Redis

ONE_FOR_EACH_CUSTOMER = ConcurrencyLimit("customer", max_concurrent=1)
# Without retries, a task fails before it has run if its limit cannot reach Redis.
RETRY = Retry(attempts=100, delay=timedelta(seconds=1))


async def task(job, customer, limit=ONE_FOR_EACH_CUSTOMER, retry=RETRY):
    await asyncio.sleep(0.5)
    await ledger.rpush("done", job)


def submit(url, job):
    async def add():
        when = datetime.now(UTC) + timedelta(seconds=2) if job % 3 == 0 else None
        async with Docket(url=url) as docket:
            await docket.add(task, when=when)(job, customer=job % 4)

    asyncio.run(add())


async def work(url):
    async with (
        Docket(url=url) as docket,
        Worker(docket, redelivery_timeout=timedelta(seconds=10)) as worker,
    ):
        docket.register(task)
        await worker.run_forever()


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    ledger = Redis.from_url(sys.argv[1])
    asyncio.run(work(sys.argv[1]))
