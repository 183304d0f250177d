"""`gong maelstrom test` with the example nodes, and with nodes that break the rules."""

import json
import shlex
import sys
from pathlib import Path
from typing import Any

import pytest

from gong.harness.faults.plan import PlannedFault
from gong.harness.loading.jobs import prepare_replay
from gong.harness.maelstrom import running
from gong.harness.run.phases import load as load_phase
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.workloads import limit
from tests.support.command_line import caller
from tests.support.paths import ROOT
from tests.support.processes import processes_naming

pytestmark = pytest.mark.process

EXAMPLES = ROOT / "examples" / "maelstrom"
OPERATIONS = 80
WRONG_ECHO = {"type": "echo_ok", "echo": "something else"}

SCRIPTED = """
import json, sys
responses = json.loads(sys.argv[1])
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    response = {"init": {"type": "init_ok"}, **responses}[body["type"]]
    response = {**response, "in_reply_to": body["msg_id"]}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
"""
"""A node that gives a fixed response to each type of request, and crashes on any other type."""


@pytest.fixture
def run(tmp_path, capsys, monkeypatch):
    """Runs a test of a fixed number of operations, however long they take."""
    monkeypatch.setattr(load_phase, "_paced", lambda load, *_: limit(load, OPERATIONS))
    monkeypatch.setattr(running.Running, "stop_loading", lambda _: None)

    def call(options: str, *node: str) -> dict[str, Any]:
        common = ("--time-limit", "0.05", "--seed", "1", "--json", "--out", tmp_path)
        program = ("--bin", sys.executable, "--", *node)
        done = caller(capsys)("maelstrom", "test", *common, *options.split(), *program)
        assert done.out.count("\n") == 1, done.err
        assert processes_naming(tmp_path) == {}
        result = json.loads(done.out)
        assert done.code == ("passed", "failed", "undecided").index(result["outcome"])
        return result | {"stderr": done.err}

    return call


def example(name: str, *arguments: str) -> tuple[str, ...]:
    return str(EXAMPLES / f"{name}.py"), *arguments


def scripted(**responses: object) -> tuple[str, ...]:
    return "-c", SCRIPTED, json.dumps(responses)


ALONE = "--node-count 1 --recovery-time 0"
PAIR = "--node-count 2 --recovery-time 0"
LEVELS = "--consistency-models read-uncommitted,read-committed --availability total"


@pytest.mark.parametrize(
    ("workload", "node", "options", "guarantee"),
    [
        ("echo", "echo", ALONE, "faithful"),
        ("unique-ids", "unique_ids", PAIR, "unique"),
        ("broadcast", "broadcast", ALONE, "eventually-consistent"),
        ("g-set", "g_set", "--node-count 2 --recovery-time 1", "eventually-consistent"),
        ("g-counter", "counter", ALONE, "eventually-consistent"),
        ("pn-counter", "counter", ALONE, "eventually-consistent"),
        ("kafka", "kafka", f"{PAIR} --key-count 2", "log-consistent"),
        ("lin-kv", "lin_kv", PAIR, "linearizable"),
        ("txn-list-append", "txn_list_append", PAIR, "strict-serializable"),
        (
            "txn-rw-register",
            "txn_rw_register",
            f"{PAIR} {LEVELS}",
            "read-uncommitted,read-committed+wfr-keys",
        ),
    ],
)
def test_the_correct_node_passes_and_the_broken_node_fails(run, workload, node, options, guarantee):
    passed = run(f"-w {workload} {options}", *example(node))
    assert (passed["outcome"], passed["consistency"]) == ("passed", guarantee), passed["reason"]
    failed = run(f"-w {workload} {options} --recovery-time 0", *example(node, "broken"))
    assert failed["counterexample"], failed["reason"]


def test_nodes_have_maelstroms_names_and_their_messages_are_counted(run, tmp_path, capsys):
    result = run("-w lin-kv --node-count 2 --log-stderr --log-net-send", *example("lin_kv"))
    assert result["messages"]["servers"] == {"sent": 160, "received": 160, "per_operation": 2.0}
    assert result["messages"]["clients"]["sent"] == 2 * OPERATIONS + 4, "with init and init_ok"
    assert "n0 started as n0\n" in result["stderr"]
    assert 'send {"src":"n1","dest":"lin-kv"' in result["stderr"]
    directory = tmp_path / "latest"
    assert (directory / "logs" / "n0.log").read_text() == "started as n0\n"
    assert 'href="messages.html"' in (directory / "report.html").read_text()
    assert '"hosts":["clients","n0","n1","lin-kv"]' in (directory / "messages.html").read_text()
    assert shlex.split(result["replay"]) == ["gong", "replay", result["run"]]
    again = json.loads(caller(capsys)("run", "--replay", directory, "--json").out)
    assert again["messages"] == result["messages"]
    assert (tmp_path / "latest" / "logs" / "n1.log").read_text() == "started as n1\n"


AMNESIC = """
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body, own = message["body"], {}
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    for f, key, value in body.get("txn", ()):
        own |= {key: value} if f == "w" else {}
        response.setdefault("txn", []).append([f, key, own.get(key)])
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
"""
"""A node on which each transaction sees only its own writes."""


def test_every_level_that_is_named_must_hold(run):
    levels = "--consistency-models read-committed,strict-serializable"
    result = run(f"-w txn-rw-register --node-count 1 {levels}", "-c", AMNESIC)
    assert result["verdict"] == "invalid"
    assert result["consistency"].endswith("strict-serializable+wfr-keys")


def test_a_partition_of_nodes_that_never_talk_is_harmless(run):
    # On a busy machine, the usual time limit can pass before the fault has begun.
    options = "-w unique-ids --node-count 2 --nemesis partition --time-limit 2"
    result = run(options, *example("unique_ids"))
    assert (result["outcome"], sum(result["faults"].values())) == ("passed", 1)


@pytest.mark.parametrize("mix", ["all", "swarm"])
def test_a_mix_of_faults_leaves_out_what_maelstrom_nodes_need_not_survive(run, mix):
    result = run(f"-w unique-ids --node-count 2 --nemesis {mix}", *example("unique_ids"))
    assert result["outcome"] == "passed"
    assert "add kill" in result["faults_skipped"]["kill-new-leaders"]
    assert "never duplicates" in result["faults_skipped"]["duplicate"]
    options = RunDirectory(Path(result["run"])).read_options()
    assert prepare_replay(Path(result["run"]), {}).options == options


@pytest.mark.parametrize(("share", "outcome"), [("0.1", "undecided"), ("total", "failed")])
def test_availability_is_the_share_of_operations_that_succeed(run, share, outcome):
    # No add succeeds, so the test proves nothing unless it fails for that reason.
    node = scripted(read={"type": "read_ok", "value": 0}, add={"type": "error", "code": 11})
    result = run(f"-w g-counter {ALONE} --availability {share}", *node)
    assert result["outcome"] == outcome, result["reason"]
    assert 0.1 < result["availability"]["ok_fraction"] == result["ok"] / (OPERATIONS + 1) < 1


def test_echo_may_fail_while_a_fault_of_any_name_kills_a_node(tmp_path, capsys):
    (tmp_path / "faults.py").write_text(
        "from gong.harness.faults import KINDS\nclass Evict(KINDS['kill']): pass\n"
    )
    options = f"-w echo --time-limit 3 --rate 30 --nemesis {tmp_path}/faults.py:Evict --json"
    program = ("--bin", sys.executable, "--", *example("echo"))
    done = caller(capsys)("maelstrom", "test", *options.split(), "--out", tmp_path, *program)
    result = json.loads(done.out)
    assert (result["outcome"], result["availability"]["required"]) == ("passed", None)
    assert result["faults"]["evict"] > 0


COUNT = {"type": "read_ok", "value": 7}
UNSUPPORTED = {"type": "error", "code": 10}


@pytest.mark.parametrize(
    ("workload", "responses", "evidence"),
    [
        ("lin-kv", {"read": COUNT, "write": UNSUPPORTED, "cas": UNSUPPORTED}, '"code":10'),
        ("g-set", {"read": COUNT, "add": {"type": "add_ok"}}, "Expected `array`, got `int`"),
        ("broadcast", {"topology": UNSUPPORTED}, "to the topology request"),
    ],
)
def test_a_node_for_another_workload_is_not_a_violation(run, workload, responses, evidence):
    result = run(f"-w {workload} {ALONE}", *scripted(**responses))
    assert (result["outcome"], result["counterexample"]) == ("undecided", None)
    assert result["reason"].startswith(f"the node does not implement the workload {workload}: ")
    assert evidence in result["reason"]


@pytest.mark.parametrize(("workload", "kind"), [("echo", "echo"), ("broadcast", "topology")])
def test_a_crash_at_the_first_request_fails_the_test_and_shows_its_cause(run, workload, kind):
    result = run(f"-w {workload} {ALONE}", *scripted())
    assert result["outcome"] == "failed"
    assert f"KeyError: '{kind}'" in result["reason"]
    assert f'n0 exited after it was sent {{"type":"{kind}"' in " ".join(result["notes"])


def test_an_exception_that_a_node_survives_is_shown_if_the_test_does_not_pass(run):
    flag, script, responses = scripted(echo={"type": "error", "code": 13})
    thread = "import threading; t = threading.Thread(target=lambda: 1 / 0); t.start(); t.join()"
    result = run(f"-w echo {ALONE}", flag, thread + script, responses)
    assert "ZeroDivisionError" in " ".join([result["reason"], *result["notes"]])


DURABLE = """
import json, sys
stored = open("messages", "a+")
for line in sys.stdin:
    message = json.loads(line)
    assert isinstance(message["id"], int)
    body = message["body"]
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "topology":
        topology = body["topology"]
    elif body["type"] == "broadcast" and topology:
        print(body["message"], file=stored, flush=True)
    elif body["type"] == "read" and topology:
        response["messages"] = [int(word) for word in open("messages")]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
"""
"""A single broadcast node that stores its messages. It crashes without a topology or an `id`."""


@pytest.mark.parametrize(("mode", "code"), [("a+", 0), ("w", 1)])
def test_only_a_durable_node_survives_a_kill(tmp_path, capsys, monkeypatch, mode, code):
    kill = PlannedFault(kind="kill", start_s=1.0, length_s=0.1, seed=1)
    monkeypatch.setattr("gong.harness.maelstrom.exercise.plan_faults", lambda *_: (kill,))
    options = f"-w broadcast {ALONE} --nemesis kill --time-limit 2 --rate 200 --seed 1 --json"
    node = ("--bin", sys.executable, "--", "-c", DURABLE.replace("a+", mode))
    done = caller(capsys)("maelstrom", "test", *options.split(), "--out", tmp_path, *node)
    result = json.loads(done.out)
    assert (done.code, result["reason"], result["faults"]) == (code, None, {"kill": 1})


def test_a_response_without_its_result_fails_the_test(run):
    result = run(f"-w unique-ids {ALONE}", *scripted(generate={"type": "generate_ok"}))
    assert result["outcome"] == "failed"
    assert result["reason"].endswith('with {"type":"generate_ok"}: expected the field id')


def test_a_node_that_returns_its_integers_as_strings_fails_the_test(run):
    result = run(f"-w broadcast {ALONE}", "-c", DURABLE.replace("int(word)", "word.strip()"))
    assert result["outcome"] == "failed"
    assert result["counterexample"]["anomaly"] == "lost write"


@pytest.mark.parametrize(
    ("kind", "field", "problem"),
    [
        ("broadcast", "message", 'the extra field "message"; Maelstrom allows only type, '),
        ("topology", "topology", 'the extra field "topology"'),
        ("read", "msg_id", "the msg_id null"),
    ],
)
def test_a_field_that_maelstrom_rejects_fails_the_test(run, kind, field, problem):
    extend = f"    response |= {{{field!r}: None}} if body['type'] == {kind!r} else {{}}\n"
    node = DURABLE.replace("    print(json", extend + "    print(json")
    result = run(f"-w broadcast {ALONE}", "-c", node)
    assert result["outcome"] == "failed"
    assert result["reason"].startswith(f"n0 sent {kind}_ok with {problem}")


def test_gong_run_does_not_take_a_counter_for_a_store(tmp_path, capsys):
    system = f"maelstrom:{sys.executable} {EXAMPLES / 'counter.py'}"
    done = caller(capsys)("run", "--system", system, "--replicas", "1", "--out", tmp_path)
    assert done.code == 2
    assert "n1 does not implement lin-kv: it returned 0 for a key that was never" in done.out


def test_a_failed_test_can_be_shrunk_and_repeated_in_a_suite(tmp_path, capsys):
    gong, node = caller(capsys), shlex.join([sys.executable, *scripted(echo=WRONG_ECHO)])
    cell = ("--system", f"maelstrom:{node}", "--workload=echo", "--replicas=1", "--rate=50")
    suite = gong("suite", *cell, "--time-limit=0.3", "--out", tmp_path, "--json")
    (record,) = json.loads(suite.out)["runs"]
    assert (suite.code, record["outcome"]) == (1, "failed")
    failed = shlex.split(record["replay"])[-1]
    shrunk = gong("shrink", failed, "--attempts=1", "--measure=1", "--out", tmp_path, "--json")
    assert json.loads(shrunk.out)["anomaly"] == record["anomaly"]
    assert shrunk.code == 1, "the failure was reproduced"
