"""The real Antithesis SDK for Python, and a dying thread, in nodes that gong starts."""

import json
import sys

import pytest

from gong.harness.virtual import supervisor
from tests.support.command_line import caller
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

NODE = """
import json, os, signal, sys, threading
from antithesis.assertions import always, reachable, sometimes

def die(*_):
    thread = threading.Thread(target=lambda: {}["bug"])
    thread.start()
    thread.join()

signal.signal(signal.SIGTERM, lambda *_: (die(), os._exit(0)))
starts = len(os.listdir())
open(str(starts), "w").close()
reachable(f"start {starts}")
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    sometimes(body["type"] == "other", "another request")
    if body["type"] == "init" and sys.argv[1] == "thread":
        die()
    always(sys.argv[1] != "assertion" or starts > 0, "first start", {"type": body["type"]})
    body = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
"""


@pytest.fixture
def run(tmp_path, capsys):
    (tmp_path / "node.py").write_text(NODE)

    def call(bug, options):
        common = ("-w", "echo", "--node-count", 1, "--seed", 1, "--json", "--out", tmp_path)
        program = ("--bin", sys.executable, "--", tmp_path / "node.py", bug)
        done = caller(capsys)("maelstrom", "test", *common, *options.split(), *program)
        return json.loads(done.out)

    return call


def test_the_sdk_does_not_disturb_a_correct_node(run):
    result = run("none", "--time-limit 1")
    assert result["outcome"] == "passed", result
    assert (result["satisfied"], result["unsatisfied"]) == (["start 0"], ["another request"])


@pytest.fixture
def virtual_time():
    if problem := supervisor.why_not():
        is_missing(problem)


@pytest.mark.usefixtures("virtual_time")
@pytest.mark.parametrize(("bug", "failures"), [("thread", ["dead thread"]), ("none", [])])
def test_a_search_counts_a_dead_thread_unless_gong_is_stopping_its_node(run, bug, failures):
    result = run(bug, "--virtual-time --vary --time-limit 4 --nemesis pause --nemesis-interval 1")
    assert [each.partition(":")[0] for each in result["failures"]] == failures, result
    (at_shutdown,) = (each for each in result["notes"] if "KeyError: 'bug'" in each)
    assert "an uncaught exception" in at_shutdown


@pytest.mark.usefixtures("virtual_time")
def test_a_broken_assertion_survives_restarts_in_virtual_time(run):
    result = run("assertion", "--virtual-time --time-limit 6 --nemesis kill --nemesis-interval 2")
    assert result["reason"].startswith('broken assertion: Always "first start" was false'), result
    assert 'details: {"type": "init"}' in result["reason"]
    assert {"start 0", "start 1"} <= set(result["satisfied"])
