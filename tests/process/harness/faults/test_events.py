"""Faults that wait for events, against real processes."""

import json
import shlex
import sys

import pytest

from gong.harness.run.stored.directory import RunDirectory
from tests.support.command_line import caller
from tests.support.harness.fault_schedule import fault

pytestmark = pytest.mark.process

COMPACTING = """
import json, os, sys, time
if os.path.exists("started"):
    os.remove("started")
    print("recovering", file=sys.stderr, flush=True)
    time.sleep(60 * ("slow" in sys.argv))
elif not os.path.exists("set"):
    open("started", "w")
stored = open("set", "a")
for line in sys.stdin:
    message = json.loads(line)
    body, elements = message["body"], [int(word) for word in open("set")]
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "read":
        response["value"] = elements
    elif body["type"] == "add":
        if len(elements) == 20 and "compacts" in sys.argv and os.path.exists("started"):
            stored.truncate(0)
            print("compacting 20 entries", file=sys.stderr, flush=True)
            time.sleep(60)
        print(body["element"], file=stored, flush=True)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
"""
"""A durable set that can stop in its first compaction or its first recovery, until it is killed."""


@pytest.fixture
def run(tmp_path, capsys):
    def call(nemesis, *arguments, options=()):
        common = shlex.split("-w g-set --node-count 1 --recovery-time 0 --rate 100 --time-limit 3")
        node = ("--bin", sys.executable, "--", "-c", COMPACTING, *arguments)
        own = ("--nemesis", nemesis, "--json", "--out", tmp_path, *options)
        return json.loads(caller(capsys)("maelstrom", "test", *common, *own, *node).out)

    return call


def test_a_finding_names_its_event(run):
    result = run("kill@log:compacting", "compacts")
    explanation = result["counterexample"]["explanation"]
    assert '(after n0 logged "compacting 20 entries")' in explanation


def test_an_event_that_never_occurs_makes_the_run_undecided(run):
    result = run("kill@log:compacting", options=("--time-limit", "1"))
    assert result["outcome"] == "undecided"
    assert "no node logged a matching line" in result["reason"]


def test_a_kill_during_the_restart_of_another_fault_is_not_a_failure(run, tmp_path):
    names = ("kill", "kill@log:recovering")
    RunDirectory(tmp_path).write_plan((fault(names[0], 0.5, 0), fault(names[1], 0, 0)))
    result = run(",".join(names), "slow", options=("--replay", tmp_path, "--time-limit", "4"))
    assert (result["outcome"], result["faults"]) == ("passed", dict.fromkeys(names, 1))
