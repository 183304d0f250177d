"""Shared code leaves to the topology the decisions in which stacks and replicas differ."""

import re
from types import SimpleNamespace

import pytest

import gong
from gong.harness.applications.run.factory import Stacked
from gong.harness.loading.jobs import prepare
from gong.harness.loading.kinds import topology_of
from gong.harness.run.topology import REPLICAS, Topology
from gong.harness.timeline.fault_context import faults_in_words
from gong.harness.timeline.faults import faults_of
from gong.history import Recorder, load
from tests.support.paths import ROOT

HARNESS = ROOT / "harness"
OF_STACKS = (
    "applications/",
    "search/rounds/stacks.py",
    "loading/kinds.py",
    "run/stored/masking.py",  # it lists the names of all stored fields
)
QUESTIONS = re.compile(
    r"(?<!class )WithRoles|is(?:instance|subclass)\(.*Stack\b|(?:is|is not|==|!=) REPLICAS"
    r"""|"roles"|"gong\.(?:Stack"|harness\.applications)|is_(?:stack|application)\b""",
    re.MULTILINE,
)


class Shop(gong.Stack):
    def __init__(self):
        super().__init__(api=gong.Service("api {port}", count=3))


@pytest.mark.medium
def test_shared_code_does_not_ask_whether_the_system_is_a_stack():
    found = [
        f"{path}: {line}"
        for path in HARNESS.rglob("*.py")
        if not path.relative_to(HARNESS).as_posix().startswith(OF_STACKS)
        for line in path.read_text().splitlines()
        if "tack" in line or "oles" in line or "application" in line or "REPLICAS" in line
        if QUESTIONS.search(line)
    ]
    assert found == []


def test_a_flag_of_the_topology_decides_only_one_thing():
    """A flag that several modules read has become another name for the kind of system."""
    sources = [path.read_text() for path in HARNESS.rglob("*.py")]
    flags = [name for name, value in vars(Topology).items() if isinstance(value, bool)]
    readers = {name: sum(f"topology.{name}" in text for text in sources) for name in flags}
    # One module installs the clocks that the other advances.
    assert readers == {
        "errors_spread": 1,
        "advances_clocks": 2,
        "has_short_operations": 1,
        "is_resizable": 1,
        "serves_when_healthy": 1,
    }


def test_a_stack_is_run_as_one_however_it_is_named():
    for system in (Shop, Shop(), f"{__name__}:Shop"):
        assert isinstance(prepare({}, test=gong.Test(system)).system, Stacked)


def test_stored_runs_find_their_stack_by_its_name():
    assert gong.Test(gong.Stack(api=gong.Service("api {port}"))).options["system"] == "gong.Stack"
    assert gong.Test(Shop).options["system"] == "test_topology.Shop"


def test_only_replicas_must_serve_without_a_minority():
    assert [REPLICAS.spare_nodes(nodes) for nodes in range(1, 6)] == [0, 0, 1, 1, 2]
    assert topology_of(Shop()).spare_nodes(3) == 0


def test_a_fault_that_is_known_to_have_hit_the_request_is_listed_first(tmp_path):
    with Recorder(path := tmp_path / "history.jsonl") as recorder:
        call = recorder.invoke(0, "order", value=7)
        for node in range(1, 9):
            recorder.annotate("nemesis", "kill", {"node": f"n{node}"})
            recorder.annotate("nemesis", "restart", {"node": f"n{node}"})
        recorder.ok(call, None)
    found = SimpleNamespace(timeline=(), culprit=0)
    _, first, *_, last = faults_in_words(found, load(path), is_of_state=True)
    assert (first, last) == ("  - kill on n1", "  - 2 other faults, which the report lists")
    blamed = faults_of(load(path))[-1:]
    lines = faults_in_words(found, load(path), is_of_state=True, blamed=blamed)
    assert lines[1:4] == ["  - kill on n8", "Other faults active at that time:", "  - kill on n1"]


def test_a_kill_between_two_steps_is_not_hidden_by_the_many_faults_during_them(tmp_path):
    with Recorder(path := tmp_path / "history.jsonl") as recorder:
        call = recorder.invoke(0, "put", value=7)
        for node in range(1, 9):
            recorder.annotate("nemesis", "pause", {"node": f"n{node}"})
            recorder.annotate("nemesis", "resume", {"node": f"n{node}"})
        recorder.ok(call, None)
        recorder.annotate("nemesis", "kill", {"node": "n2"})
        recorder.annotate("nemesis", "restart", {"node": "n2"})
        recorder.ok(recorder.invoke(0, "get"), None)
    steps = [SimpleNamespace(operation=number) for number in (0, 1)]
    lines = faults_in_words(SimpleNamespace(timeline=steps, culprit=1, core=None), load(path))
    assert lines[1].startswith("  - pause on n1")
    assert lines[4].startswith("  - kill on n2")
