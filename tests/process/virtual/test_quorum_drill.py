"""The drill `thin-quorums` against the scoreboard's Raft server in virtual time."""

import pytest

from benchmarks.scoreboard import adapter, probes
from gong.harness.faults.plan import PlannedFault, Step
from gong.harness.run.launch import launch
from gong.harness.run.preparation import prepare, prepare_replay
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

OPTIONS = {"reach": "just enough", "writes": 2, "is_one_way": True, "resets": True}
LOST_RESPONSES = tuple(
    Step(kind="limit", start_s=0.3, seed=seed, options=OPTIONS, stays=True) for seed in range(1, 25)
)


def run(out, name, plan=None, **more):
    if problem := why_not():
        is_missing(problem)
    options = {"system": f"{adapter.__file__}:{name}", "nemesis": "thin-quorums", "out": out}
    options |= {"virtual_time": True, "seed": 1, "rate": 20, "clients": 18, "time_limit_s": 100}
    return launch(prepare(options | {"trials": 1} | more, plan=plan))


def test_a_lost_response_reveals_a_second_application(tmp_path):
    plan = (PlannedFault(kind="thin-quorums", start_s=1, length_s=0.1, steps=LOST_RESPONSES),)
    explanation = run(tmp_path, "double-apply", plan).result["counterexample"]["explanation"]
    assert "thin-quorums" in explanation


def test_the_correct_server_passes_many_elections_and_the_run_repeats(tmp_path, monkeypatch):
    (reports := tmp_path / "probes").touch()
    monkeypatch.setenv(probes.VARIABLE, str(reports))
    finished = run(tmp_path, "raft", trials=2)
    finished.assert_passed()
    assert finished.result["warnings"] == []
    hits = probes.count(reports.read_text().splitlines())
    assert hits["elections: a leader is elected"] > 5
    assert hits["logs: an entry is replaced"]
    reports.write_text("")
    assert launch(prepare_replay(finished.path, {})).result["replay"] == "identical"
