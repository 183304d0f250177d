"""Tests that users write in one file, run against a counter in memory."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import fields, replace
from pathlib import Path

import pytest
from click.testing import CliRunner

import gong
from gong.harness.cli.run import command, command as run_command
from gong.harness.errors import InputError
from gong.harness.faults.interface import FaultStats
from gong.harness.faults.selection import never_injected
from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.planning.options import OPTIONS, Options
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.stored.replay import replay_notices
from gong.harness.run.user_tests.references import load_reference
from gong.harness.testing.errors import RunFailed
from gong.harness.testing.evidence import Evidence
from gong.harness.testing.failures import Failures
from gong.harness.testing.systems import Systems
from tests.support.command_line import caller
from tests.support.pages import blocks, read

INJECT = "def inject(self, cluster, random):"
SOURCE = """\
import gong
from gong.harness.workloads import limit

class Store(gong.System):
    nodes, count = 1, 0

    def client(self, node):
        return Client(self)

class Client:
    def __init__(self, store):
        self.store = store

    def take(self):
        self.store.count += 1
        return self.store.count

class Tickets(gong.Model):
    name, initial = "tickets", 0

    def step(self, state, action):
        return state + 1 if action.output in (state + 1, gong.UNKNOWN) else gong.ILLEGAL

class Reset(gong.Fault):
    def inject(self, cluster, random):
        cluster.system.count = -10**6

def take(context):
    return gong.Request("take")

def positive(history):
    for operation in history.operations:
        if operation.output < 1:
            yield operation, "a ticket is not positive"

workload = gong.Workload(limit(take, 20), model=Tickets(), invariants=[positive])
test = gong.Test(Store, workload, clients=1, time_limit_s=60)
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    yield
    sys.modules.pop("tickets", None)


def write(old="", new=""):
    """Write the test with one change, and return the place of that change."""
    Path("tickets.py").write_text(SOURCE.replace(old, new, 1))
    return f"tickets.py, line {len(SOURCE[: SOURCE.index(old) + 1].splitlines())}"


def loaded():
    return load_reference("tickets.py", gong.Test)


def run(*arguments):
    done = CliRunner().invoke(command, [*arguments, "--json"], catch_exceptions=False)
    return json.loads(done.stdout), done.stderr


def stored(given):
    prepared = prepare(given)
    directory = RunDirectory.create(prepared.options)
    directory.write_plan(prepared.plan)
    return directory.path


def change_options(path, **options):
    description = json.loads((path / "run.json").read_text())
    description["options"] |= options
    (path / "run.json").write_text(json.dumps(description))


def test_options_override_the_fields_of_a_test():
    write()
    options = prepare({"test": "tickets.py", "clients": 7}).options
    assert (options.system, options.clients, options.time_limit_s) == ("tickets.Store", 7, 60)


def test_a_replay_loads_a_workload_and_a_fault_from_their_files():
    write()
    parts = {"system": "Store", "workload": "workload", "faults": "Reset"}
    again = prepare_replay(stored({part: f"tickets.py:{parts[part]}" for part in parts}), {})
    assert again.options.workload == "custom"
    assert {fault.kind for fault in again.plan} == set(again.kinds) == {"reset"}


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("def take(context):", "def take(context)", "SyntaxError"),
        ("operation.output < 1", "operation.outcome == 'ok'", "compares `outcome` with 'ok'"),
        ("clients=1", "client=1", "unexpected keyword argument 'client'"),
        ("clients=1", "clients=0", "expected an integer from 1 to 1,000"),
        ("clients=1", "faults=[take]", "each fault must be a name or a gong.Fault"),
        ("(Store, workload", "(Client, workload", "system= must be"),
        ("limit(take, 20)", "lambda: 1", "a function of the context"),
        (", model=Tickets(), invariants=[positive]", "", "nothing would be checked"),
        ("model=Tickets()", "name='../x'", "must consist of letters"),
        ("time_limit_s=60)", "time_limit_s=60); gong.run(test)", "call gong.run in a function"),
    ],
)
def test_a_mistake_in_the_file_is_refused_with_its_line(old, new, message):
    place = write(old, new)
    with pytest.raises(InputError, match=f"{message}.*{place}"):
        prepare({"test": "tickets.py"})


@pytest.mark.slow
@pytest.mark.parametrize(
    "old", ['gong.Request("take")', "state + 1 if", "operation.output < 1", "self.store.count += 1"]
)
def test_a_mistake_during_the_run_is_undecided_and_names_its_line(old):
    place = write(old, f"typo.{old}")
    finished = gong.run(loaded())
    assert finished.outcome == "undecided"
    assert f"NameError: name 'typo' is not defined ({place})" in finished.result["reason"]
    assert finished.result["findings"][0]["kind"] == "mistake in the test"  # it ends a search


KV = """
import gong

class Store(gong.System):
    nodes, values = 1, {}

    def client(self, node):
        return Client()

class Client:
    def put(self, key, value):
        Store.values[key] = value

    def get(self, key):
        return Store.values.get(key)

test = gong.Test(Store, "kv", clients=1, keys=1, rate=100, time_limit_s=3600)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        (".get(key)", ".get(key, '').encode()", "TypeError: get returned b'"),
        ("return Store.values", "Store.values", "the check needs the result of get"),
        ("{}", "{}\n    def leads(self, node): typo", "the adapter's leads() raised NameError"),
    ],
)
def test_a_bug_in_the_adapter_ends_the_load_at_once(old, new, message):
    Path("tickets.py").write_text(KV.replace(old, new))
    result = gong.run(loaded()).result
    assert result["reason"].startswith(f"the adapter has a bug: {message}")
    assert result["findings"][0]["kind"] == "mistake in the test"
    assert result["operations"] < 1000


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("operation.output < 1", "operation.outptu < 1", "the invariant positive raised Attr"),
        ("action.output in", "action.outptu in", "the model tickets raised AttributeError"),
        ("return state + 1", "return state + '1'", "the model tickets raised TypeError"),
        ("model=", "final=gong.Request('totl'), model=", "the load requested 'totl'"),
        ("model=", "final=lambda _: gong.Request('totl'), model=", "the load requested 'totl'"),
    ],
)
def test_a_typo_in_a_part_that_runs_last_ends_the_load_at_once(old, new, reason):
    Path("tickets.py").write_text(SOURCE.replace(old, new).replace("limit(take, 20)", "take"))
    result = gong.run(loaded(), rate=100, time_limit_s=3600).result
    assert result["reason"].startswith(reason)
    assert result["findings"][0]["kind"] == "mistake in the test"
    assert result["operations"] < 1000


@pytest.mark.slow
@pytest.mark.parametrize("delay", ["__import__('time').sleep(3600)", "while True: pass"])
def test_a_run_does_not_wait_for_the_early_try_of_its_model(delay):
    early = f"if os.getpid() != PID:\n            {delay}\n        return state + 1"
    source = SOURCE.replace("return state + 1", early)
    Path("tickets.py").write_text(f"import os\nPID = os.getpid()\n{source}")
    gong.run(loaded(), rate=20).assert_passed()


@pytest.mark.slow
@pytest.mark.parametrize(("made", "starts"), [("Client()", False), ("[Client()][0]", True)])
def test_a_workload_that_the_client_lacks_is_an_error_in_the_arguments(made, starts):
    health = "\n    def is_healthy(self, node): return open('started', 'w').close() or True"
    Path("tickets.py").write_text(KV.replace("Client()", made + health))
    words = "--workload: workload set needs a client with add; this one has get, put"
    with pytest.raises(InputError, match=words):
        gong.run(loaded(), workload="set")
    assert Path("started").exists() == starts
    with pytest.raises(InputError, match=words):
        run("tickets.py", "--workload", "set")


class ShopClient(gong.StackClient):
    def order(self):
        self.api.post("/orders")


@pytest.mark.slow
def test_a_stack_is_not_started_for_a_workload_that_its_client_lacks():
    stack = gong.Stack(api=gong.Service("false {port}"), client=ShopClient)
    with pytest.raises(InputError, match="kv needs a client with get or read; this one has order"):
        gong.run(gong.Test(stack, "kv"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "outcome", "message"),
    [
        ('("take")', '("tkae")', "undecided", "line 29), but the client has only the methods take"),
        ('("take")', '("take", value=object())', "undecided", "is invalid"),
        ('gong.Request("take")', "None", "undecided", "line 28) returned None, not a Request"),
        ('("take")', '("take", "key")', "undecided", "2 were given (tickets.py, line 14)"),
        ("return self.store.count", "", "undecided", "has no `return` (tickets.py, line 14)"),
        ("1, 0\n", "1, 0\n    def set_up(self): ...", "undecided", "given (tickets.py, line 6)"),
        ("else gong.ILLEGAL", "else None", "undecided", "or gong.ILLEGAL (tickets.py, line 21)"),
        (
            "return self.store.count",
            "return str(self.store.count)",
            "undecided",
            "returned '1' (tickets.py, line 14)",
        ),
        (
            "if action.output",
            "if action.f == 'tkae' and action.output",
            "undecided",
            "'tkae' (tickets.py, line 22), but the operation is 'take'",
        ),
        (
            "if action.output",
            "if action.f == 'skip' and action.output",
            "failed",
            "NOT LINEARIZABLE",
        ),
        ("state + 1 if", "True if", "undecided", "or ILLEGAL (tickets.py, line 21)"),
        ("take, 20", "take, 0", "undecided", "the load sent no request"),
        ("[positive]", "[lambda _: 3]", "undecided", "reported 3; expected a message"),
        ("[positive]", "[lambda _: False]", "failed", "it returned False"),
        ("if operation.output < 1:", "assert 0, 'no'\n        if 0:", "failed", "no (tickets.py"),
        ("count += 1", "count += 2", "failed", "NOT LINEARIZABLE"),
        ("count += 1", "count -= 1", "failed", "1. take returned -1 (process 0"),
    ],
)
def test_a_run_that_does_not_pass_says_why(old, new, outcome, message):
    write(old, new)
    finished = gong.run(loaded())
    assert finished.outcome == outcome
    with pytest.raises(AssertionError) as raised:
        finished.assert_passed()
    assert message in str(raised.value)


@pytest.mark.slow
def test_an_invariant_about_a_misspelled_operation_leaves_the_run_undecided():
    place = write("operation.output < 1", "operation.f == 'tkae'")
    assert f"looks for 'tkae' ({place})" in gong.run(loaded()).result["reason"]


@pytest.mark.slow
def test_a_violation_that_rests_on_a_misspelled_operation_is_undecided():
    place = write("operation.output < 1", "operation.f != 'tkae'")
    finished = gong.run(loaded())
    assert finished.outcome == "undecided"
    assert f"looks for 'tkae' ({place})" in finished.result["reason"]


@pytest.mark.slow
async def test_the_fixture_has_the_same_guard_against_a_misspelled_operation(tmp_path):
    place = write("operation.output < 1", "operation.f != 'tkae'")
    test, evidence = loaded(), Evidence("test_it", Failures(tmp_path / "failures"))
    with Systems(evidence, lambda _: tmp_path) as system:
        async with system.open(test.system) as store, store.load(test.workload, clients=1):
            pass
        with pytest.raises(RunFailed, match=rf"^UNDECIDED: .* 'tkae' \({place}\)"):
            evidence.judge()


@pytest.mark.slow
async def test_a_saved_failure_of_an_invariant_does_not_pass_a_check(tmp_path, capsys):
    write("operation.output < 1", "operation.output > 1")
    test, evidence = loaded(), Evidence("test_it", Failures(tmp_path / "failures"))
    with Systems(evidence, lambda _: tmp_path) as system:
        async with system.open(test.system) as store, store.load(test.workload, clients=1):
            pass
        with pytest.raises(RunFailed):
            evidence.judge()
        evidence.finish(has_failed=True)
        evidence.describe_runs(has_failed=True)
    done = caller(capsys)("check", evidence.failures.of("test_it"), "--model", "tickets.py:Tickets")
    assert (done.code, "broke an invariant" in done.out) == (1, True)


@pytest.mark.slow
def test_the_fault_and_the_pytest_function_of_the_guides_work(tmp_path):
    write(
        "    def take(self):",
        "    def compact(self): open('called', 'w').close()\n    def take(self):",
    )
    guides = {}
    exec(blocks(read("faults/custom-faults.md"), "python")[0], guides)
    exec(blocks(read("running/writing-tests.md"), "python")[1].replace("=30", "=2"), guides)
    endless = gong.Workload(lambda _: gong.Request("take"), invariants=[lambda _: True])
    faults = [guides["Compact"]()]
    guides["test"] = replace(
        loaded(), workload=endless, faults=faults, rate=50, fault_interval_s=0.2
    )
    guides["test_tickets"](tmp_path)
    assert Path("called").exists()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("new", "message"),
    [
        ("def inject(self):", "given (tickets.py, line 25)"),
        (f"async {INJECT}\n        cluster.sleep(1)", "`await` (tickets.py, line 26)"),
        (f"async {INJECT}\n        cluster.client(1).take()", "`await` (tickets.py, line 26)"),
    ],
)
def test_a_fault_that_cannot_work_is_reported_with_its_line(new, message):
    write(INJECT, new)
    endless = gong.Workload(lambda _: gong.Request("take"), invariants=[lambda _: True])
    test = replace(loaded(), workload=endless, faults=["tickets.py:Reset"], rate=100)
    finished = gong.run(test, fault_interval_s=0.2)
    assert finished.outcome == "undecided"
    assert message in finished.result["reason"]


@pytest.mark.slow
def test_a_client_that_always_returns_bytes_gets_one_message_with_the_right_remedy():
    write("return self.store.count", "return bytes(self.store.count)")
    result, _ = run("tickets.py", "--nemesis", "tickets.py:Reset", "--time-limit", "2")
    assert result["reason"].count("take returned") == 1
    assert "must be a JSON value" in result["reason"]
    assert (result["outcome"], result["faults"]) == ("undecided", {})


def test_a_run_without_a_success_says_why_it_has_injected_nothing():
    skipped = never_injected(["reset"], FaultStats(), has_success=False)
    assert "no operation succeeded" in skipped["reset"]


@pytest.mark.slow
def test_the_command_replays_a_run_that_was_started_in_another_thread():
    write()
    with ThreadPoolExecutor() as threads:
        finished = threads.submit(gong.run, loaded(), seed=7).result()
    finished.assert_passed()
    result, stderr = run("--replay", str(finished.path))
    assert (result["outcome"], result["ok"]) == ("passed", 20)
    assert f"will run the Python file {Path('tickets.py').absolute()}" in stderr


@pytest.mark.slow
def test_a_test_without_a_name_is_replayed_only_from_python():
    write()
    local = replace(loaded(), seed=3)
    path = gong.run(local).path
    with pytest.raises(InputError, match=r"gong.run\(test, replay=RUN\)"):
        prepare_replay(path, {})
    assert gong.run(local, replay=path).outcome == "passed"


@pytest.mark.slow
def test_an_own_fault_breaks_an_invariant():
    write("limit(take, 20), model=Tickets()", "take, final=gong.Request('take')")
    faults = ("--nemesis", "tickets.py:Reset", "--nemesis-interval", "0.2")
    result, _ = run("tickets.py", *faults, "--time-limit", "2", "--rate", "100")
    assert result["counterexample"]["anomaly"] == "broken invariant positive"


def test_a_replay_names_all_stored_code_without_running_it():
    path = stored({})
    assert replay_notices(path, {}) == []
    files = {"test": "a.py", "workload_file": "b.py:w", "fault_files": ["c.py:F"]}
    change_options(path, **files, protocol="my.module:P", transport="enter {host}")
    notices = "\n".join(replay_notices(path, {}))
    for name in ("/a.py", "/b.py", "/c.py", "module my.module", "command enter {host}"):
        assert name in notices


@pytest.mark.medium
@pytest.mark.parametrize(
    ("name", "value"),
    {
        **dict.fromkeys(("clients", "keys", "shards", "rate", "time_limit_s"), 0),
        **dict.fromkeys(("protocol", "coordination", "workload"), "other"),
        "nodes": 10**9,
        "fault_interval_s": -1,
        "seed": -1,
    }.items(),
)
def test_a_replay_refuses_options_that_the_command_line_refuses(name, value):
    path = stored({})
    change_options(path, **{name: value})
    with pytest.raises(InputError, match=f"(cannot replay|run.json:) .*{name}"):
        prepare_replay(path, {})


def test_a_replay_refuses_a_fault_that_lasts_for_years():
    path = stored({})
    fault = {"kind": "pause", "start_s": 1, "length_s": 1e12}
    (path / "plan.json").write_text(json.dumps({"faults": [fault]}))
    with pytest.raises(InputError, match="fault 1 lasts 1e"):
        prepare_replay(path, {})


def test_every_option_of_a_test_is_a_flag_with_the_same_default():
    flags = {parameter.name for parameter in run_command.params}
    shared = {each.name for each in fields(Options)}
    assert shared <= flags & {each.name for each in fields(gong.Test)}
    assert gong.Test().options == {"system": "gong"}, "a default must not override a recommendation"
    options = prepare({}).options
    for name in shared - {"seed"}:
        assert getattr(options, name) == OPTIONS[name].default, name
