"""A Huey consumer on PostgreSQL. Huey may lose a task that it has begun, but it must go on."""

import logging
from functools import cache

from huey.contrib.sql_huey import SqlHuey


@cache
def record_task(url):
    huey = SqlHuey(database=url)

    @huey.task(name="record")
    def record(job):
        huey.put(f"done {job}", True)

    return record


def submit(url, job):
    with record_task(url).huey.storage.database.connection_context():
        record_task(url)(job)


def done(url):
    huey = record_task(url).huey
    with huey.storage.database.connection_context():
        return [int(key.split()[1]) for key in huey.all_results() if key.startswith("done ")]


def work(url):
    logging.basicConfig(level=logging.INFO)
    record_task(url).huey.create_consumer(periodic=False, max_delay=1).run()
