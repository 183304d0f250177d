"""Test that job queues and workflow engines run every job that they accept.

pip install --requirement examples/systems/queues/requirements.txt
npm install --prefix examples/systems/queues
gong search examples/systems/queues/tests.py:docket --time 300

Each file named *_app.* is a worker whose jobs record their IDs in the server that holds the queue.
Those in Python also have a function `submit`, with which gong's clients enqueue a job.
"""

from importlib import import_module

import gong

CREATE_TABLE = "psql {store.url} --command 'CREATE TABLE done (job integer)'"


def queue_test(app, store, *, guarantee=gong.at_least_once, **options):
    """Return a test of two workers. A `settle_s` must cover their leases and their recovery."""
    is_python = app.endswith(".py")

    class Jobs(gong.StackClient):
        def submit(self, job):
            if is_python:
                import_module(app.removesuffix(".py")).submit(self.store.url, job)
            else:
                self.worker.post(f"/{job}")

        def done(self):
            if isinstance(store, gong.Redis):
                return self.store.command("LRANGE", "done", 0, -1)
            return self.store.query("SELECT job FROM done")

    if is_python:
        worker = gong.Service(["python", app, "{store.url}", "{name}"], count=2)
    else:
        worker = gong.Service(["node", app, "{store.url}", "{host}", "{port}"], count=2)
    jobs = gong.Workload(
        lambda context: gong.Request("submit", value=context.serial),
        invariants=guarantee("submit", "done"),
    )
    return gong.Test(gong.Stack(store=store, worker=worker, client=Jobs, **options), jobs, rate=2)


docket = queue_test("docket_app.py", gong.Redis(), settle_s=45)
rq = queue_test("rq_app.py", gong.Redis())
saq = queue_test("saq_app.py", gong.Redis(), settle_s=60)
dbos = queue_test(
    "dbos_app.py",
    gong.Postgres(),
    guarantee=gong.exactly_once,
    migrate=[CREATE_TABLE, "python dbos_app.py {store.url} migrate"],
    settle_s=100,
)
pgboss = queue_test(
    "pgboss_app.cjs", gong.Postgres(), guarantee=gong.exactly_once, migrate=CREATE_TABLE
)
pgqueuer = queue_test(
    "pgqueuer_app.py",
    gong.Postgres(),
    migrate=[CREATE_TABLE, "PGDSN={store.url} pgq install"],
    settle_s=45,
)
