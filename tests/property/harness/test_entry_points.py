"""The same history and the same declarations have one outcome at every entry point."""

import json
from itertools import count
from pathlib import Path
from random import Random
from tempfile import gettempdir

import pytest
import trio
from trio.testing import MockClock

import gong
from gong.checker import ConsistencyError
from gong.harness.cluster.disk import mount
from gong.harness.concurrency import shared_cache
from gong.harness.run.result import RunResult
from gong.harness.testing.evidence import Evidence
from gong.harness.testing.failures import Failures
from gong.history import Recorder
from tests.support.command_line import caller
from tests.support.harness import fake_run
from tests.support.harness.prepared import observed_with
from tests.support.programs import small_store

OUTCOMES = ("passed", "failed", "undecided")
"""In the order of their exit statuses."""

FINDINGS = {
    "none": None,
    "some timeouts": None,
    "missing before the first write": None,
    "leader not found": None,
    "every get raises": "no success",
    "every put is refused": "no success",
    "no get is sent": "no result",
    "missing after a write": "not found",
    "missing with an unknown outcome": "not found",
    "a key is left out": "unclear keys",
    "a stale read": "stale read",
}
"""What a store or its client does, and the name that accepts it."""


def play(recorder, oddity, seed):
    """Record a correct store, apart from the oddity."""
    random, data, processes = Random(seed), {}, count()

    def get(key, end="ok", result=None):
        invocation = recorder.invoke(next(processes), "get", key=key)
        getattr(recorder, end)(invocation, data.get(key) if end == "ok" else result)

    def put(key, value):
        invocation = recorder.invoke(next(processes), "put", value, key=key)
        if oddity == "every put is refused":
            recorder.fail(invocation, "read-only")
        else:
            recorder.ok(invocation, data.__setitem__(key, value))

    odd_round = random.randrange(2, 12)
    for number in range(random.randint(12, 30)):
        key = random.choice("xyz")
        if oddity == "missing before the first write" and key not in data:
            get(key, "fail", "key not found")
        put(key, f"old {number}")
        put(key, f"new {number}")
        match oddity, number == odd_round:
            case "no get is sent", _:
                continue
            case "every get raises", _:
                get(key, "info", "500 internal error")
                continue
            case "some timeouts", _ if random.random() < 0.5:
                get(key, "info", "timeout")
            case "leader not found", True:
                get(key, "fail", "leader not found")
            case "missing after a write", True:
                get(key, "fail", "key not found")
            case "missing with an unknown outcome", True:
                get(key, "info", "NoSuchKey")
            case "a key is left out", True:
                get(None)
            case "a stale read", True:
                recorder.ok(recorder.invoke(next(processes), "get", key=key), f"old {number}")
        get(key)


@pytest.fixture(scope="module")
def probes():
    with shared_cache.open_cache() as cache:
        yield cache


@pytest.fixture(autouse=True)
def _probe_the_machine_once(monkeypatch, probes):
    monkeypatch.setattr(shared_cache, "_joined", list(probes))
    monkeypatch.setattr(mount, "_existing_ancestor", lambda _: Path(gettempdir()))


def of_run(monkeypatch, write, flags):
    async def perform(run, directory, *_):
        directory.write_plan(run.plan)
        header = run.system.header(run.options)
        with Recorder(directory.history, count(0, 10**6).__next__, header=header) as recorder:
            write(recorder)
        return observed_with(asked=(), load_s=1.0)

    done, code = fake_run.run(monkeypatch, perform, "--json", "--faults", "none", *flags)
    result = json.loads(done.stdout)
    assert result["outcome"] == OUTCOMES[code]
    return result


def of_search(monkeypatch, command, result, flags):
    """Each run of the search has this result."""

    async def perform(job, out):
        if job.options["seed"] > 5:
            await trio.sleep_forever()
        (run := out / f"kv-{job.options['seed']}").mkdir()
        return RunResult.of(result | {"run": str(run), "faults": {"kill": 2}})

    def in_virtual_time(*arguments, real=trio.run):
        return real(*arguments, clock=MockClock(autojump_threshold=0))

    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", perform)
    monkeypatch.setattr("gong.harness.search.running.write_run_report", lambda _: None)
    monkeypatch.setattr(trio, "run", in_virtual_time)
    system = f"--system={small_store.__file__}:System"
    options = "--seed=1", "--jobs=1", "--no-virtual-time", *flags
    return OUTCOMES[command("search", system, *options).code]


def of_assertion(assertion):
    try:
        assertion()
    except ConsistencyError as error:
        return error.verdict.outcome
    return "passed"


def of_fixture(write, declared):
    class Client:
        def get(self, key):
            raise NotImplementedError

    evidence = Evidence("test", Failures(Path()))
    evidence.recording(Client(), model="kv", known_failure=declared)
    write(evidence.recording.load)
    return of_assertion(evidence.judge)


@pytest.mark.slow
@pytest.mark.parametrize("declaration", ["none", "its name", "another name"])
@pytest.mark.parametrize("oddity", FINDINGS)
def test_a_history_has_one_outcome(oddity, declaration, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    command, name = caller(capsys), FINDINGS[oddity]
    declared = {"none": None, "its name": name, "another name": "blind model"}[declaration]
    flags = ["--known-failure", declared] if declared else []
    expected = "failed" if name == "stale read" else "undecided"
    expected = "passed" if name in (None, declared) else expected

    def write(recorder):
        play(recorder, oddity, seed=f"{oddity}, {declaration}")

    run = of_run(monkeypatch, write, flags)
    file = Path(run["run"], "history.jsonl")
    history = gong.load(file)
    checked = command("check", file, "--json", *flags)
    outcomes = {
        "run": run["outcome"],
        "judge": OUTCOMES[command("judge", run["run"]).code],
        "gong check": OUTCOMES[checked.code],
        "its JSON": json.loads(checked.out)["outcome"],
        "gong.check": gong.check(history, "kv", known_failure=declared).outcome,
        "a list": gong.check([*history.operations], "kv", known_failure=declared).outcome,
        "assertion": of_assertion(
            lambda: gong.assert_linearizable(history, "kv", known_failure=declared)
        ),
        "fixture": of_fixture(write, declared),
        "search": of_search(monkeypatch, command, run, flags),
    }
    assert outcomes == dict.fromkeys(outcomes, expected)
    assert json.loads(checked.out)["valid"] is (name != "stale read")
    assert expected != "passed" or not (run["warnings"] or json.loads(checked.out)["warnings"])
