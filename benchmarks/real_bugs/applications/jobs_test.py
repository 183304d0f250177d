"""Every job that a queue has accepted is done. Each `*_worker.py` has a worker and its client."""

from importlib import import_module

import gong


def calling(module, function):
    program = f"import sys, {module}; {module}.{function}(sys.argv[1])"
    return ["python", "-c", program, "{store.url}"]


def jobs_test(worker, store, **options):
    class Jobs(gong.StackClient):
        def submit(self, job):
            import_module(worker).submit(self.store.url, job)

        def done(self):
            return import_module(worker).done(self.store.url)

    workers = gong.Service(calling(worker, "work"), count=2)
    jobs = gong.Workload(
        lambda context: gong.Request("submit", value=context.serial),
        invariants=gong.at_least_once("submit", "done"),
    )
    return gong.Test(gong.Stack(store=store, worker=workers, client=Jobs, **options), jobs)


celery = jobs_test("celery_worker", gong.Redis(), settle_s=150)
# A worker that dies with RQ's maintenance lock delays the recovery of jobs by 899 s.
rq = jobs_test("rq_worker", gong.Redis())
huey = jobs_test(
    "huey_worker", gong.Postgres(), migrate=gong.Service(calling("huey_worker", "record_task"))
)
