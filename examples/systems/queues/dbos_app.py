"""A DBOS worker. A queued workflow sends its job to a child, which records it in a transaction."""

import sys
from functools import cache
from threading import Event

from dbos import DBOS, DBOSClient, SQLAlchemyDatasource
from sqlalchemy import text


@cache
def client(url):
    return DBOSClient(system_database_url=url, retry_connection_errors=False)


def submit(url, job):
    options = {"queue_name": "jobs", "workflow_name": "parent", "workflow_id": f"job-{job}"}
    client(url).enqueue(options, job)


def launch(url, name):
    # A worker recovers the workflows that have its executor ID when it starts.
    DBOS(config={"name": "jobs", "system_database_url": url, "executor_id": name})
    database = SQLAlchemyDatasource.create(url)

    @database.transaction(isolation_level="READ COMMITTED")
    def record(job):
        database.sql_session().execute(text("INSERT INTO done VALUES (:job)"), {"job": job})

    @DBOS.workflow(name="child")
    def child():
        record(DBOS.recv(timeout_seconds=3600))

    @DBOS.workflow(name="parent")
    def parent(job):
        DBOS.send(DBOS.start_workflow(child).workflow_id, job)

    DBOS.launch()
    DBOS.register_queue("jobs", global_concurrency=10)


if __name__ == "__main__":
    launch(*sys.argv[1:])
    if sys.argv[2] == "migrate":
        DBOS.destroy()
    else:
        Event().wait()
