"""A Celery worker on Redis, which acknowledges a task after it has run."""

from functools import cache

from celery import Celery
from redis import Redis, RedisError


@cache
def record_task(url):
    app = Celery(broker=url)
    app.conf.update(task_acks_late=True, broker_transport_options={"visibility_timeout": 20})

    @app.task(name="record", autoretry_for=[RedisError], max_retries=None, default_retry_delay=1)
    def record(job):
        Redis.from_url(url).rpush("done", job)

    return record


def submit(url, job):
    record_task(url).delay(job)


def done(url):
    return [int(job) for job in Redis.from_url(url).lrange("done", 0, -1)]


def work(url):
    record_task(url).app.worker_main(["worker", "--concurrency=1"])
