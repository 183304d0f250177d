"""A Dramatiq worker on Redis. The messages of a worker that has died return to the queue."""

import logging
import signal
import time
from functools import cache

import dramatiq
from dramatiq.brokers.redis import RedisBroker
from dramatiq.middleware import Retries
from redis import Redis


@cache
def record_actor(url):
    broker = RedisBroker(
        url=url, middleware=[Retries()], heartbeat_timeout=5000, maintenance_chance=100_000
    )

    @dramatiq.actor(broker=broker, max_backoff=2000, min_backoff=500)
    def record(job):
        time.sleep(0.1)
        broker.client.rpush("done", job)

    return record


def submit(url, job):
    record_actor(url).send(job)


def done(url):
    return [int(job) for job in Redis.from_url(url).lrange("done", 0, -1)]


def work(url):
    logging.basicConfig(level=logging.INFO)
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    worker = dramatiq.Worker(record_actor(url).broker, worker_threads=2)
    worker.start()
    signal.sigwait([signal.SIGTERM])
    worker.stop()
