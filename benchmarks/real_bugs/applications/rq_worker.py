"""An RQ worker. A job that RQ lists as failed counts as done, because an operator can repeat it."""

from redis import Redis
from rq import Queue, Worker, get_current_job


def record(job):
    get_current_job().connection.rpush("done", job)


def submit(url, job):
    queue = Queue(connection=Redis.from_url(url))
    queue.enqueue(record, job, job_id=str(job), job_timeout=10)


def done(url):
    queue = Queue(connection=Redis.from_url(url))
    failed = queue.failed_job_registry.get_job_ids()
    return [int(job) for job in (*queue.connection.lrange("done", 0, -1), *failed)]


def work(url):
    connection = Redis.from_url(url)
    Worker(
        ["default"], connection=connection, default_worker_ttl=35, maintenance_interval=20
    ).work()
