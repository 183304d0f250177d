"""What gong makes of the output of the Antithesis SDKs."""

import json
import time
from dataclasses import replace

import pytest
import trio

from gong.harness.cluster.assertions import (
    collecting_assertions,
    is_set_up,
    output_file,
    read_assertions,
)
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from tests.support.harness.ended_runs import CAS, GET, OPTIONS, PUT, observed, write
from tests.support.harness.prepared import result_of_run

KINDS = {
    "Always": ("always", True),
    "AlwaysOrUnreachable": ("always", False),
    "Sometimes": ("sometimes", True),
    "Reachable": ("reachability", True),
    "Unreachable": ("reachability", False),
}
GUIDANCE = json.dumps({"antithesis_guidance": {"message": "x" * 200}}) + "\n"


def line(kind, message, condition=None, details=None):
    """Without a condition, return an entry of the catalog."""
    fields = {
        "assert_type": KINDS[kind][0],
        "must_hit": KINDS[kind][1],
        "display_type": kind,
        "message": message,
        "hit": condition is not None,
        "condition": bool(condition),
        "location": {"file": "raft.go", "function": "step", "begin_line": 7},
        "details": details,
    }
    return json.dumps({"antithesis_assert": fields}) + "\n"


@pytest.fixture
def run(tmp_path):
    directory = RunDirectory.create(replace(OPTIONS, out=tmp_path))
    (directory.path / "logs").mkdir()
    write(directory, PUT, GET, CAS)
    return directory


def output(run, node="n1", launch=1):
    return output_file(run.path / "logs" / f"{node}.log", launch)


def judged(run, *outputs, **options):
    for number, text in enumerate(outputs, start=1):
        output(run, f"n{number}").write_text(text)
    return RunResult.of(result_of_run(replace(OPTIONS, **options), run, observed())[0])


@pytest.mark.parametrize("kind", ["Always", "AlwaysOrUnreachable", "Unreachable"])
def test_a_broken_assertion_fails_the_run_with_its_place_and_details(run, kind):
    broken = line(kind, "one leader", False, {"term": float("nan"), "name": "\ud800"})
    result = judged(run, line(kind, "one leader"), broken, broken)
    assert (result.anomaly, len(result.failures)) == ("broken assertion", 1)
    for part in ('"one leader"', "on n2", "also on n3", "raft.go:7 in step", '"term": NaN'):
        assert part in result.reason
    run.write_result(result)


def test_an_indented_event_is_read_like_any_other(run):
    def indented(condition):
        return json.dumps(json.loads(line("Always", "one leader", condition)), indent=2) + "\n"

    assert judged(run, indented(True) + indented(False)).anomaly == "broken assertion"
    judged(run, indented(True) + indented(True)[:40])
    assert [each.result for each in read_assertions(run.path)] == ["held"]


def test_an_assertion_is_satisfied_by_any_node_and_the_catalog_breaks_none(run):
    catalog = "".join(line(kind, kind) for kind in KINDS)
    first = catalog + line("Sometimes", "a", False) + line("Sometimes", "b", False)
    second = line("Sometimes", "a", True) + line("Reachable", "c", True) + line("Always", "d", True)
    result = judged(run, first, '{"antithesis_sdk": {}}\n' + GUIDANCE + second)
    assert (result.outcome, result.warnings) == ("passed", [])
    assert (result.satisfied, result.unsatisfied) == (["a", "c"], ["Reachable", "Sometimes", "b"])
    assert 'never satisfied "Reachable", "Sometimes", "b".' in result.notes[0]


def test_a_known_failure_is_a_note_and_hides_no_other(run):
    result = judged(run, line("Always", "old", False), known_failure="^old")
    assert (result.outcome, result.notes[0][:27]) == ("passed", 'known failure: Always "old"')
    assert judged(run, "", line("Always", "new", False), known_failure="^old").outcome == "failed"


@pytest.mark.parametrize(("ends_in_s", "failures"), [(60, 0), (-5, 1)])
def test_a_failing_disk_excuses_an_assertion_while_it_lasts(run, ends_in_s, failures):
    end = time.monotonic_ns() + ends_in_s * 10**9
    with run.history.open("a") as history:
        for f, at, value in (
            ("corrupt", 0, {"starts": 1, "node": "n1"}),
            ("heal", end, {"ends": 1}),
        ):
            event = {"process": "nemesis", "type": "info", "f": f, "time": at, "value": value}
            print(json.dumps(event), file=history)
    result = judged(run, line("Always", "checksum", False))
    assert len(result.failures) == failures
    assert any("checksum" in note for note in result.notes) == (not failures)


@pytest.mark.parametrize(
    "text", ['e": 7}}\n', "[]\n", '{"antithesis_assert": {}}\n', "[" * 9999 + "\n"]
)
def test_a_damaged_line_is_a_doubt_and_hides_no_other(run, text):
    result = judged(run, text + line("Reachable", "a", True))
    assert result.satisfied == ["a"]
    assert result.reason.startswith("gong may have missed assertions of n1")


@pytest.mark.parametrize("size", [1, 22, 50])
def test_a_torn_event_hides_no_other_on_its_line(run, size):
    result = judged(run, line("Reachable", "a", True)[:size] + line("Always", "b", False))
    assert result.outcome == "failed"


def test_threads_may_share_a_line_and_a_kill_may_tear_the_last(run):
    both = line("Reachable", "a", True).rstrip() + line("Reachable", "b", True) + "\n"
    result = judged(run, both + line("Always", "c", False)[:50])
    assert (result.satisfied, result.warnings, result.outcome) == (["a", "b"], [], "passed")


async def test_a_file_is_followed_across_a_truncation_and_then_removed(run, autojump_clock):
    async with collecting_assertions(run.path):
        for message in ("a", "longer"):
            output(run).write_text(line("Reachable", message, True))
            await trio.sleep(2)
        output(run, launch=2).write_text(line("Reachable", "last", True))
    assert [each.message for each in read_assertions(run.path)] == ["a", "longer", "last"]
    assert list((run.path / "logs").iterdir()) == []


async def test_guidance_does_not_fill_the_disk(run, autojump_clock):
    async with collecting_assertions(run.path):
        with output(run).open("w", buffering=1) as file:
            for number in range(10):
                file.write(GUIDANCE * 2000 + line("Reachable", str(number), True))
                await trio.sleep(2)
            file.write(line("Reachable", "10", True))
        assert output(run).stat().st_blocks * 512 < 100_000
        assert [int(each.message) for each in read_assertions(run.path)] == list(range(11))


@pytest.mark.parametrize(
    ("event", "is_complete"),
    [
        ({"details": None, "status": "complete"}, True),
        ("complete", True),
        ({"status": "no"}, False),
    ],
    ids=["most SDKs", "JavaScript", "another status"],
)
async def test_the_end_of_the_set_up_is_noticed(tmp_path, event, is_complete):
    async with collecting_assertions(tmp_path):
        output = output_file(tmp_path / "logs" / "n1.log", 1)
        output.write_text(json.dumps({"antithesis_setup": event}) + "\n")
    assert is_set_up(tmp_path) == is_complete
