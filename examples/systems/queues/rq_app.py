"""An RQ worker. Each job depends on a first job, both have retries, and some share a rate limit."""

import sys
import time
from functools import cache

from redis import Redis
from rq import Queue, RateLimit, Retry, Worker, get_current_job


def prepare():
    time.sleep(0.1)


def task(job):
    get_current_job().connection.rpush("done", job)


@cache
def queue(url):
    return Queue(connection=Redis.from_url(url))


def submit(url, job):
    limit = RateLimit(key="customer", concurrency=1) if job % 3 == 0 else None
    first = queue(url).enqueue(prepare, retry=Retry(max=100, interval=job % 2))
    queue(url).enqueue(task, job, depends_on=first, retry=Retry(max=100), rate_limit=limit)


if __name__ == "__main__":
    Worker([queue(sys.argv[1])], maintenance_interval=20, worker_ttl=35).work(with_scheduler=True)
