"""Half-open connections, cut responses and hung requests, against small services in virtual time."""

import sys

import pytest

import gong
from gong.harness.loading.jobs import prepare
from gong.harness.run.launch import launch
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing
from tests.support.programs import job_queue

pytestmark = pytest.mark.process


class Client(gong.StackClient):
    def submit(self, job):
        self.queue.post(f"/submit/{job}")

    def done(self):
        return self.queue.get("/done").json()


def jobs(worker="", queue=""):
    program = [sys.executable, "-I", "-S", job_queue.__file__]
    stack = gong.Stack(
        queue=gong.Service([*program, "serve", "{port}", "{data}", queue or "-"]),
        worker=gong.Service([*program, "work", "{queue.address}", worker or "-"]),
        client=Client,
        settle_s=2,
    )
    load = gong.Workload(
        lambda context: gong.Request("submit", value=context.serial + 1_000_000),
        invariants=gong.at_least_once("submit", "done"),
    )
    return gong.Test(stack, load, clients=2, rate=2, time_limit_s=5, seed=1)


plain, with_keepalives, with_timeout = jobs(), jobs("keepalives"), jobs("timeout")
trusting, hanging, slow = jobs("trusting"), jobs(queue="hanging"), jobs(queue="slow")


def run(test, faults, out):
    if problem := why_not():
        is_missing(problem)
    options = {"test": f"{__file__}:{test}", "faults": faults, "virtual_time": True, "out": out}
    return launch(prepare(options))


@pytest.mark.parametrize("fault", ["half-open", "power-cut:queue"])
def test_a_worker_that_only_reads_never_learns_that_its_connection_is_dead(fault, tmp_path):
    finished = run("plain", fault, tmp_path)
    assert finished.result["outcome"] == "failed"
    assert "still open at the end of the run: worker → queue" in str(finished.result["notes"])


def test_a_worker_passes_with_the_default_keepalives_of_linux(tmp_path):
    (finished := run("with_keepalives", "half-open", tmp_path)).assert_passed()
    assert "would have lasted for up to 120 more minutes" in str(finished.result["notes"])


def test_a_worker_passes_with_a_timeout_that_is_longer_than_settle_s(tmp_path):
    run("with_timeout", "half-open", tmp_path).assert_passed()


def test_a_cut_body_fails_only_a_worker_that_ignores_its_length(tmp_path):
    finished = run("trusting", "cut-response@call:next", tmp_path)
    assert finished.result["outcome"] == "failed"
    assert "of the response had arrived" in (finished.path / "report.html").read_text()
    run("plain", "cut-response@call:next", tmp_path).assert_passed()


def test_a_request_fails_a_run_only_if_it_never_gets_a_response(tmp_path):
    result = run("hanging", "none", tmp_path).result
    assert result["outcome"] == "failed"
    assert result["reason"].startswith("hung request: POST /submit/1000003")
    assert run("slow", "none", tmp_path).result["outcome"] == "undecided"
