"""A read that misses a write is a lost write only if the rest of the history shows the loss."""

import json

import pytest
from click.testing import CliRunner

from gong.checker import check, find_model
from gong.harness.cli.check import command as check_command
from gong.harness.cli.verify import command as verify
from gong.harness.timeline.fault_context import with_faults
from gong.history import Recorder, load

pytestmark = pytest.mark.medium

CRASH = "kill n1; restart n1"
OPEN = "whether step 1 was lost or only step 2 was out of date."


def write(path, script, **header):
    """Record steps such as `put 1`, `get null n2`, `cas [1,2]`, `wait 9` and `kill n1`.

    A put that overlaps others has the steps `start 1` and `end 1`.
    """
    now, started = [0], {}

    def tick():
        now[0] += 1_000_000
        return now[0]

    with Recorder(path, tick, header={"model": "kv", **header}) as recorder:
        for process, step in enumerate(script.split("; ")):
            f, argument, node, *_ = (*step.split(), None, None)
            if f == "wait":
                now[0] += int(argument) * 10**9
            elif f == "get":
                recorder.ok(recorder.invoke(process, f, key="x"), json.loads(argument), node=node)
            elif f == "start":
                started[argument] = recorder.invoke(process, "put", int(argument), key="x")
            elif f == "end":
                recorder.ok(started[argument], int(argument))
            elif f == "put?":
                recorder.invoke(process, "put", json.loads(argument), key="x")
            elif f in ("put", "cas", "delete"):
                value = json.loads(argument or "null")
                result = json.loads(node) if header.get("model") else value
                recorder.ok(recorder.invoke(process, f, value, key="x"), result, node=node)
            else:
                recorder.mark(f, argument and {"node": argument})
    return path


def explained(tmp_path, script, engine="auto", **header):
    history = load(write(tmp_path / "history.jsonl", script, **header))
    model = find_model(history.header["model"])
    found = with_faults(check(history, model, engine=engine), history, model).counterexample
    assert found.explanation.startswith(str(found.details))
    assert found.explanation.lower().startswith(found.anomaly)
    return found


RUN = {"nemesis": ["kill"], "nodes": 3}


@pytest.mark.parametrize(
    ("script", "header", "closing"),
    [
        (f"put 1; {CRASH}; heal; get null n1", RUN, "last read of the key, and it ran during"),
        (f"put 1; put 2; get 2 n2; {CRASH}; get 1; heal; get 1 n2", RUN, "during the final reads"),
        (f"put 1; delete; {CRASH}; heal; get 1", RUN, "during the final reads"),
        (f"put 1; {CRASH}; get null; put? 2; heal; get null", RUN, "during the final reads"),
        (f"put 1; {CRASH}; get null; get null", {}, "after the faults had ended"),
        (f"put 1 n1; {CRASH}; get null n1", {}, "last read of the key, and it ran after"),
        ("put 1; get null; wait 9; get null", {}, "long after the write"),
        ("put 1; wait 9; heal; get null", RUN, "during the final reads"),
        ("put 1; put 2; get 1; cas [1,3]; get 3", {"engine": "reference"}, "A later cas succeeded"),
        (f"put 1 1; {CRASH}; heal; get [null,0]", {**RUN, "model": "versioned-kv"}, "final reads"),
    ],
)
def test_a_write_that_stays_missing_is_lost(tmp_path, script, header, closing):
    found = explained(tmp_path, script, **header)
    assert found.anomaly == "lost write"
    assert closing in found.details.reason


@pytest.mark.parametrize(
    ("script", "header", "closing"),
    [
        (f"put 1; {CRASH}; get null; heal; get 1", RUN, "not been lost, because a get found 1"),
        # Nothing shows whether the write of 2 was lost.
        ("put 1; put 2; put 3; get 1; get 3", {}, "write of 3 had also completed before step 3"),
        (f"put 1; {CRASH}; get null; put 2; heal; get 2", RUN, f"history does not show {OPEN}"),
        # Another write explains the later read of 1.
        (f"put 1; {CRASH}; get null; put 1; get 1", RUN, OPEN),
        # One node still has the write.
        (f"put 1; {CRASH}; heal; get 1 n1; get null n2; get null n3", RUN, "was out of date."),
        # The fault never ended, or the reads came before it did.
        ("put 1; partition n1; get null; wait 9; get null", {}, f"reads do not show {OPEN}"),
        ("put 1; partition n1; get null; get null; heal", RUN, OPEN),
        # Only one replica was asked, or it was asked only once.
        (f"put 1 n1; {CRASH}; get null n2; get null n2", {}, OPEN),
        (f"put 1 n2; {CRASH}; get null n2; get null n2", {"nodes": 3}, OPEN),
        ("put 1; partition n1; heal; get null", {}, OPEN),
        # A cache or a replica may just be a little behind.
        ("put 1; heal; get null; get null", RUN, OPEN),
        # A put with unknown outcome may have restored the old value before the last read.
        (f"put 1; put 2; {CRASH}; get 1; put? 1; heal; get 1", RUN, "was out of date."),
        # The missing write was never acknowledged.
        (f"put 1; put? 2; get 2; {CRASH}; heal; get 1; get 1", RUN, "was never acknowledged"),
        ("put 1; put 2; get 1", {}, "Nothing wrote 1 again."),
    ],
)
def test_any_other_read_of_an_old_value_is_stale(tmp_path, script, header, closing):
    found = explained(tmp_path, script, **header)
    assert found.anomaly == "stale read"
    assert closing in found.details.reason
    assert closing != "Nothing wrote 1 again." or found.details.reason.endswith(closing)


def test_the_follow_up_is_about_the_read_that_the_explanation_shows(tmp_path):
    puts = "start 0; start 1; end 0; start 2; end 1; end 2"
    found = explained(
        tmp_path, f"{puts}; get 1; get 2; put 3; put 4; get 1; put 5; partition n1; get 1"
    )
    shown = [step.operation for step in found.timeline]
    assert found.operation not in shown
    assert found.culprit == shown[-1]
    assert "not been lost, because a get found 1 later" in found.details.reason


@pytest.mark.parametrize("faults", [f"{CRASH}; heal", "wait 9; get null"])
def test_the_command_names_a_lost_write_and_its_certificate_holds(tmp_path, faults):
    path = str(write(tmp_path / "history.jsonl", f"put 1; {faults}; get null", nemesis=[]))
    certificate = str(tmp_path / "certificate.json")
    done = CliRunner().invoke(check_command, [path, "--json", "--certificate", certificate])
    found = json.loads(done.stdout)["counterexample"]
    assert found["anomaly"] == "lost write"
    assert found["explanation"].startswith(
        'Lost write on key "x": the write of 1 was acknowledged, but its effect is missing later.\n'
    )
    assert CliRunner().invoke(verify, [path, certificate]).exit_code == 0
