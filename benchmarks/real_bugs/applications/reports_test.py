"""Of several workers, at most one writes the report of each minute."""

import gong


class Reports(gong.StackClient):
    def reports(self):
        return self.redis.command("LRANGE", "reports", 0, -1)


def no_report_is_repeated(history):
    first = {}
    for job, at in map(str.split, history.operations[-1].output):
        if job in first:
            yield f"the job {job} ran again after {float(at) - first[job]:.1f} s"
        first.setdefault(job, float(at))


reports = gong.Stack(
    redis=gong.Redis(),
    worker=gong.Service("arq reports.WorkerSettings", count=3),
    env={"REDIS_URL": "{redis.url}"},
    client=Reports,
    settle_s=5,
)
read = gong.Request("reports")
test = gong.Test(
    reports, gong.Workload(lambda _: read, final=read, invariants=no_report_is_repeated)
)
