"""The drill `thin-quorums` against the scoreboard's Raft server in virtual time."""

import pytest

from benchmarks.scoreboard import adapter, probes
from gong.harness.faults.plan import PlannedFault, Step
from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.run.launch import launch
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing
from tests.support.paths import ROOT

pytestmark = pytest.mark.process

OPTIONS = {"reach": "just enough", "writes": 2, "is_one_way": True, "resets": True}
LOST_RESPONSES = tuple(
    Step(kind="limit", start_s=0.3, seed=seed, options=OPTIONS, stays=True) for seed in range(1, 25)
)


@pytest.fixture(autouse=True)
def _can_run():
    if problem := why_not():
        is_missing(problem)


def run(out, name, plan=None, **more):
    options = {"system": f"{adapter.__file__}:{name}", "faults": "thin-quorums", "out": out}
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


@pytest.mark.parametrize(("drawn", "outcome"), [(("thin-quorums",), "passed"), ((), "undecided")])
def test_maelstrom_nodes_must_talk_only_if_the_user_has_named_the_drill(tmp_path, drawn, outcome):
    system = f"maelstrom-test:{ROOT}/examples/maelstrom/lin_kv.py"
    finished = run(
        tmp_path, "", system=system, workload="lin-kv", nodes=3, vary=True, drawn_faults=drawn
    )
    assert finished.result["outcome"] == outcome
    assert '"k1000000"' in (finished.path / "history.jsonl").read_text()
