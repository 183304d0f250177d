"""A search keeps one run for each cause of a lost effect, and not one for each fault."""

import pytest

import gong
from gong.harness.diagnosis.sequence import RequestStory, Row
from gong.harness.run.result import RunResult, Violation
from gong.harness.run.signatures import signature_of
from gong.harness.search.tally import Tally
from gong.harness.timeline.faults import Fault
from gong.history.history import history_of

ROLES = {"api": "api", "worker-1": "worker", "worker-2": "worker", "queue": "queue"}
ALL_BUT_ONE = [0, *range(2, 20)]


def history(done, *, healed_after=20):
    """Return a history with one order in each second."""
    now = 0
    recorder = gong.Recorder(None, lambda: now * 10**9, keep_events=True)
    for number in range(20):
        now += 1
        recorder.ok(recorder.invoke(0, "order", number), number)
        if number + 1 == healed_after:
            recorder.annotate("nemesis", "heal")
    recorder.ok(recorder.invoke(0, "charges"), [*done])
    events = enumerate(recorder.events, start=1)
    return history_of(events, source=None, format="gong", warnings=(), ranked_by_time=False)


def fault(name, node, action=""):
    is_crash = name in {"kill", "terminate"}
    times = {"start": 1, "in_place": 1, "end": 2}
    return Fault(name=name, nodes=(node,), value={}, is_crash=is_crash, action=action, **times)


def failure(*blamed, worker="worker-1", anomaly="lost effect", done=ALL_BUT_ONE, **more):
    lost = Row(style="lost", at_s=1, source="queue", target=worker, text="job")
    rows = [
        Row(style="call", at_s=1, source="api", target="queue", text="LPUSH"),
        Row(style="call", at_s=1, source=worker, target="queue", text="BRPOP", reply=lost),
    ]
    story = RequestStory(title="", rows=rows, ids=(), faults=blamed, blamed=blamed, remarks=())
    invariants = [gong.exactly_once("order", "charges")]
    signature = signature_of(anomaly, history(done, **more), invariants, story, ROLES)
    return RunResult(
        outcome="failed", counterexample=Violation(anomaly=anomaly), signature=signature
    )


def groups(*results):
    tally = Tally(first_seed=0, limit_s=1, keeps_going=True)
    for result in results:
        tally.add(result)
    return [(each.fingerprint.cause, each.runs) for each in tally.failures]


KILL = fault("kill", "worker-1")


@pytest.mark.parametrize("stall", [{"done": range(10)}, {"done": range(19), "healed_after": 19}])
def test_a_worker_that_has_stopped_is_not_hidden_by_a_lost_job(stall):
    found = groups(failure(KILL), failure(KILL, **stall), failure(fault("pause", "queue"), **stall))
    assert found == [("after a crash or shutdown of worker", 1), ("the work has stopped", 2)]


def test_a_few_jobs_that_the_last_fault_has_lost_are_no_stall():
    assert len(groups(failure(KILL), failure(KILL, done=range(17)))) == 1


def test_one_cause_stays_together_whichever_fault_has_exposed_it():
    found = groups(
        failure(),
        failure(fault("calls", "worker-1", "kill-caller")),
        failure(fault("kill", "worker-2"), worker="worker-2"),
        failure(fault("calls", "worker-1", "lose-response")),
        failure(fault("slow", "api"), KILL),
    )
    assert found == [("after a crash or shutdown of worker", 5)]


def test_a_graceful_restart_is_not_reported_as_a_crash():
    found = groups(failure(fault("terminate", "worker-1")), failure(KILL))
    assert found == [("after a crash or shutdown of worker", 2)]


def test_the_faults_of_other_roles_are_other_causes():
    found = groups(failure(), failure(KILL), failure(fault("kill", "api")))
    assert found == [
        ("after a crash or shutdown of worker", 2),
        ("after a crash or shutdown of api", 1),
    ]


def test_any_disturbance_of_a_worker_is_the_same_cause_of_a_duplicate():
    faults = KILL, fault("pause", "worker-1"), fault("kill", "queue")
    assert len(groups(*(failure(each, anomaly="duplicate effect") for each in faults))) == 1
