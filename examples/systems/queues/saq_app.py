"""A SAQ worker on Redis. Jobs have 100 attempts, and every third job is delayed."""

import asyncio
import logging
import sys
import time

from saq import Queue, Worker


async def task(context, *, job):
    await asyncio.sleep(0.5)
    await context["worker"].queue.redis.rpush("done", job)


def submit(url, job):
    async def enqueue():
        queue = Queue.from_url(url)
        scheduled = int(time.time()) + 2 if job % 3 == 0 else 0
        try:
            await queue.enqueue("task", job=job, key=str(job), retries=100, scheduled=scheduled)
        finally:
            await queue.redis.aclose()

    asyncio.run(enqueue())


async def work(url):
    await Worker(Queue.from_url(url), [task], concurrency=2, timers={"sweep": 10}).start()


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO)
    asyncio.run(work(sys.argv[1]))
