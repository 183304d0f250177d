"""Faults at calls, against real processes."""

import re
import sys

import pytest

import gong
from gong.harness.faults.plan import CallFault, PlannedFault
from gong.harness.loading.jobs import prepare, prepare_job, prepare_replay
from gong.harness.run.job import Job
from gong.harness.run.launch import launch
from gong.harness.search.scenario import Attempt, scenario_of
from gong.harness.timeline.faults import faults_of
from gong.harness.virtual.supervisor import why_not
from gong.history import load
from tests.support.needed import is_missing
from tests.support.programs import ledger

pytestmark = pytest.mark.process


class Client(gong.StackClient):
    def order(self, number):
        ledger.ask(self.store.address, f"ORDER {number}")

    def charges(self):
        return ledger.ask(self.store.address, "GET charges")


def shop(charge):
    program = [sys.executable, "-I", "-S", ledger.__file__]
    stack = gong.Stack(
        store=gong.Service([*program, "store", "{port}"]),
        worker=gong.Service([*program, "work", "{store.address}"], count=2),
        env={"CHARGE": charge},
        client=Client,
        settle_s=2,
    )
    orders = gong.Workload(
        lambda context: gong.Request("order", value=context.serial),
        invariants=gong.exactly_once("order", "charges"),
    )
    return gong.Test(stack, orders, clients=2)


careless, idempotent = shop("CHARGE"), shop("UPSERT")


def run(test, out, plan=None, **options):
    return launch(prepare({"test": f"{__file__}:{test}", "out": out, **options}, plan=plan))


def planned(action, request, at="response", seconds=0.0):
    call = CallFault(action=action, call=f"worker → store: {request}", at=at, seconds=seconds)
    return (PlannedFault(kind=action, start_s=0.5, length_s=0.1, call=call),)


CHARGE = '"CHARGE #"'


@pytest.mark.parametrize(
    ("plan", "words"),
    [
        (planned("lose-response", CHARGE), "the response was lost"),
        (planned("kill-caller", CHARGE), "killed after worker-"),
        (planned("pause-caller", CHARGE, seconds=2.5), "paused for 2.5 s after worker-"),
        (planned("hold-request", CHARGE, "request", 2.5), "held back for 2.5 s"),
        (planned("late-request", CHARGE, "request", 2.5), "it arrived 2.5 s later"),
    ],
)
def test_each_fault_hits_a_stored_call_and_the_finding_names_it(plan, words, tmp_path):
    result = (finished := run("careless", tmp_path, plan, time_limit_s=4)).result
    assert result["outcome"] == "failed"
    assert words in result["counterexample"]["explanation"]
    assert words in result["coverage"][0]["moment"]
    explanation = result["counterexample"]["explanation"]
    assert re.search(f"calls that mentioned \\d+:\n.*sent {CHARGE} to store", explanation)
    row = next(each for each in result["story"] if "FAULT" in each)
    assert f"{plan[0].kind} on worker-" in row
    assert words.replace("worker-", "this call") in row
    assert " sent " not in row
    assert sum("→ store  CHARGE" in each for each in result["story"]) == 2, result["story"]
    assert result["story"][0] in str(finished)
    assert "calls that mentioned" not in str(finished)
    assert 'class="is-fault' in (finished.path / "report.html").read_text()


def test_a_request_before_which_the_caller_is_killed_never_arrives(tmp_path):
    finished = run("careless", tmp_path, planned("kill-caller", CHARGE, "request"), time_limit_s=3)
    finished.assert_passed()
    assert finished.result["faults"] == {"kill-caller": 1}


def test_a_correct_shop_passes_and_its_replay_has_the_calls_that_were_tried(tmp_path):
    finished = run("idempotent", tmp_path, faults="calls:worker-store", time_limit_s=8)
    finished.assert_passed()
    calls = finished.result["calls"]["calls"]
    assert {each["caller"] for each in calls} == {"clients", "worker"}
    assert {each["caller"] for each in calls if each["tried"]} == {"worker"}
    stored = [fault.steps[0] for fault in prepare_replay(finished.path, {}).plan]
    assert {f"call: {each.kind} at {each.at.point}" for each in stored} == {
        *finished.result["tried"]
    }
    assert "UPSERT #" in (finished.path / "report.html").read_text()


def test_the_recorded_steps_hit_the_same_calls_even_after_the_time_limit(tmp_path):
    if problem := why_not():
        is_missing(problem)

    def hit(finished):
        faults = faults_of(load(finished.path / "history.jsonl"))
        return [(each.event, each.value["ids"]) for each in faults]

    options = {"faults": "lose-response:clients-store", "virtual_time": True, "seed": 1}
    first = run("idempotent", tmp_path, time_limit_s=8, **options)
    attempt = Attempt(scenario_of(first.path, {"time_limit_s": 3.0}), 0)
    assert len(hit(first)) > 1
    job = attempt.job(Job(options={"seed": 1, "out": tmp_path}))
    assert hit(launch(prepare_job(job))) == hit(first)


def test_a_run_avoids_the_calls_that_its_search_has_tried(tmp_path):
    others = [f'call: lose-response at worker → store: "{word} #"' for word in ("LOCK", "DONE")]
    options = {"faults": "lose-response:worker", "already_tried": tuple(others), "time_limit_s": 6}
    tried = run("idempotent", tmp_path, **options).result["tried"]
    assert tried[0] == 'call: lose-response at worker → store: "UPSERT #"'


def test_a_replay_warns_of_a_call_that_did_not_come(tmp_path):
    result = run("idempotent", tmp_path, planned("lose-response", CHARGE), time_limit_s=2).result
    assert result["outcome"] == "undecided"
    assert f"did not reach the call worker → store: {CHARGE}" in str(result["warnings"])


def test_any_fault_can_wait_for_a_call(tmp_path):
    options = {"faults": "kill:worker@call:CHARGE", "fault_interval_s": 2, "time_limit_s": 3}
    result = run("careless", tmp_path, **options).result
    assert result["outcome"] == "failed"
    assert result["coverage"][0]["moment"].endswith(f"worker → store: {CHARGE}")
