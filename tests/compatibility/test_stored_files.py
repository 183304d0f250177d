"""gong reads the histories, certificates, runs, suites and searches of released versions."""

import json
import re
import runpy
from pathlib import Path

import msgspec
import pytest

from gong.checker.models import trusted_files
from gong.harness.cluster.assertions import read_assertions
from gong.harness.cluster.calls.journal import StoredCalls
from gong.harness.files.log_times import read_arrivals
from gong.harness.files.stored_json import read_json
from gong.harness.loading.jobs import prepare_replay
from gong.harness.report.explained import Branching
from gong.harness.report.linearization import Linearization
from gong.harness.run.stored.changes import Changes, Sent
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.supervised.child import Inputs
from gong.harness.search.record.contents import Record
from gong.harness.search.stored import StoredFailure, read_failures
from gong.harness.suite.store import SuiteState
from gong.harness.timeline.shards import shards_of
from gong.harness.timeline.timeline import Timeline
from gong.harness.virtual.fingerprint import Fingerprint
from gong.harness.virtual.shell import Shell
from gong.harness.virtual.supervisor import Report, why_not
from gong.history import load
from tests.compatibility.samples import STORED, files_of, with_samples
from tests.support import processes
from tests.support.command_line import caller

JSON_FILES = {
    "branches.json": Branching,
    "calls.json": StoredCalls,
    "failures/*.json": StoredFailure,
    "linearization.json": Linearization,
    "search.json": Record,
    "suite.json": SuiteState,
    "virtual-time/changes.json": Changes,
    "virtual-time/fingerprint.json": Fingerprint,
    "virtual-time/inputs.json": Inputs,
    "virtual-time/report.json": Report,
    "virtual-time/requests.json": list[Sent],
    "virtual-time/shell.json": Shell,
}


def stored_files():
    for archive in sorted(STORED.glob("*/*.tar.xz")):
        for name, data in files_of(archive).items():
            yield archive.relative_to(STORED) / name, data


def runs_in(sample):
    return [RunDirectory(path.parent) for path in sorted(sample.rglob("run.json"))]


def lost_values(stored, read, place=""):
    """Yield the places of the values that reading has dropped or changed, as after a renaming."""
    if isinstance(stored, list) and isinstance(read, list):
        stored, read = dict(enumerate(stored)), dict(enumerate(read))
    if isinstance(stored, dict) and isinstance(read, dict):
        for key, value in stored.items():
            yield from lost_values(value, read.get(key), f"{place}/{key}")
    elif stored != read and (stored or read):
        yield place


@pytest.mark.medium
@pytest.mark.parametrize("pattern", JSON_FILES)
def test_reading_a_json_file_loses_nothing(pattern, tmp_path):
    found = [(path, data) for path, data in stored_files() if path.match(pattern)]
    assert found
    for path, data in found:
        (tmp_path / path.name).write_bytes(data)
        value = read_json(tmp_path / path.name, JSON_FILES[pattern], expected=str(path))
        read = json.loads(msgspec.json.encode(value, enc_hook=str))
        assert list(lost_values(json.loads(data), read)) == [], path


@pytest.mark.medium
@with_samples("*.certificate")
def test_a_history_keeps_its_verdict_and_its_certificate(sample, capsys):
    gong = caller(capsys)
    for certificate in sample.glob("*.certificate"):
        history = certificate.with_suffix(".jsonl")
        model = "txn-rw-register" if load(history).operations[0].f == "txn" else "kv"
        expected = 0 if history.name.startswith("valid") else 1
        assert gong("check", history, "--model", model).code == expected, history.name
        assert gong("verify", history, certificate).code == 0, history.name


@pytest.mark.medium
@with_samples("late.certificate")
def test_stamps_and_declared_facts_are_read_from_every_format(sample, capsys):
    gong = caller(capsys)
    assert json.loads(Path("late.certificate").read_text())["evidence"]["type"] == "facts"
    assert "within 2 s" in gong("verify", "late.jsonl", "late.certificate").out
    for name in ("late.jsonl", "late.operations.jsonl", "late.edn", "late.cbor"):
        assert [o.stamp for o in load(name).operations] == [("a", 4), None, ("a", 4), ("a", 5)]
        found = json.loads(gong("check", name, "--model", "kv", "--json").out)
        assert found["valid"] is False, name
        assert found["assumptions"] == {"trust_stamps": True, "effect_within_s": 2}, name


@with_samples("heap.cbor")
def test_a_recorded_call_keeps_its_types_and_its_exception(sample, capsys):
    for name in ("heap.jsonl", "heap.cbor"):
        checked = caller(capsys)("check", name, "--model", "recorded_calls.py:Heap")
        assert "3 ok, 0 failed, 0 unknown" in checked.out, name
        assert checked.code == 0, name


@with_samples("frozen.cbor")
def test_a_recorded_frozendict_is_still_hashable(sample, capsys):
    for name in ("frozen.jsonl", "frozen.cbor"):
        assert caller(capsys)("check", name, "--model", "frozen_calls.py:Seen").code == 0, name


@with_samples("counted.jsonl")
def test_a_recording_keeps_its_caller_and_what_it_knows_about_the_object(sample, capsys):
    history = load("counted.jsonl")
    assert {each.process for each in history.operations} == {0}
    assert history.header["outside_state"] == ["the class attribute Counted.calls"]
    assert history.header["instance"]["unseen_changes"][0]["attribute"] == "items"
    checked = caller(capsys)("check", "counted.jsonl", "--model", "recorded_calls.py:Counted")
    assert "The recording must have missed something" in " ".join(checked.err.split())


@with_samples("entries.proof")
def test_a_certificate_about_the_entries_of_a_class_is_verified(sample, capsys):
    assert '"rule": "entries"' in Path("entries.proof").read_text()
    model = "--model=separate_entries.py:Store"
    assert caller(capsys)("verify", "entries.jsonl", "entries.proof", model).code == 0


@pytest.mark.medium
@with_samples("Revisions.proof")
@pytest.mark.parametrize(
    ("name", "step"),
    [
        ("Store", '"rule": "values"'),
        ("Total", '"rule": "after"'),
        ("Revisions", '"named_max": 4'),
        ("Falling", '"rule": "versions"'),
    ],
)
def test_a_local_proof_about_a_class_is_verified(sample, capsys, name, step):
    assert step in Path(f"{name}.proof").read_text()
    model = f"--model=local_proofs.py:{name}"
    assert caller(capsys)("verify", f"{name}.jsonl", f"{name}.proof", model).code == 0


@pytest.mark.medium
@with_samples("StoreStep.proof")
def test_a_local_proof_about_a_step_is_verified(sample, capsys):
    assert '"rule": "values"' in Path("StoreStep.proof").read_text()
    model = "--model=local_proofs.py:StoreStep"
    assert caller(capsys)("verify", "StoreStep.jsonl", "StoreStep.proof", model).code == 0


@with_samples("shards.jsonl")
def test_a_history_has_the_shards_of_its_keys_and_their_leaders(sample):
    history = load("shards.jsonl")
    assert {*shards_of(history)} == {"0", "1", "2"}
    leaders = {each.shard: each.name for each in Timeline(history).leaders}
    assert leaders == {"0": "n1", "1": "n2", "2": "n3"}


@with_samples("phantom.cbor")
def test_a_cbor_file_has_the_operations_of_its_source(sample):
    converted, source = (
        [(each.process, each.f, each.value, each.output) for each in load(name).operations]
        for name in ("phantom.cbor", "phantom.jsonl")
    )
    assert converted == source != []


@pytest.mark.slow
@with_samples("run.json")
def test_runs_and_their_overview_get_reports(sample, capsys):
    for run in runs_in(sample):
        assert run.read_options().seed == 1
        assert not run.has_edited_plan()
        stored = json.loads((run.path / "result.json").read_text())
        assert run.read_result().outcome == stored.get("outcome", "passed")  # 0.1.0 has none
        assert caller(capsys)("report", run.path).code == 0
        assert (run.path / "report.html").exists()
    assert caller(capsys)("report", "runs").code == 0


@with_samples("runs/kv-*/observations.json")
def test_a_stored_run_is_judged_again(sample, capsys):
    (run,) = runs_in(sample)
    again = json.loads(caller(capsys)("judge", run.path, "--json").out)
    stored = run.read_result()
    assert (again["outcome"], again["faults"]) == (stored.outcome, stored.faults)


@pytest.mark.medium
@with_samples("runs/kv-*/observations.json")
def test_a_stored_failover_keeps_its_times(sample):
    (run,) = runs_in(sample)
    stored = json.loads((run.path / "result.json").read_text()).get("failovers", [])
    failovers = run.read_result().failovers
    # The upgrade of an earlier result fills in times that were null.
    known = [{name: each[name] for name in each if each[name] is not None} for each in stored]
    assert list(lost_values(known, json.loads(msgspec.json.encode(failovers)))) == []
    timeline = Timeline(load(run.history))
    for each in failovers:
        start = timeline.faults[each.number].start
        gap_s = timeline.gap_s(start, start + each.seconds * 1e9)
        assert gap_s == pytest.approx(each.gap_s, abs=0.002)


@pytest.mark.medium
@with_samples("runs/kv-*/plan.json")
def test_a_replay_has_the_stored_plan(sample):
    (run,) = runs_in(sample)
    stored = json.loads((run.path / "plan.json").read_text())["faults"]
    assert stored
    plan = json.loads(msgspec.json.encode(run.read_plan()))
    assert list(lost_values(stored, plan)) == []
    options = json.loads((run.path / "run.json").read_text())["options"]
    if options.get("virtual_time") and (problem := why_not()):
        pytest.skip(problem)
    replayed = prepare_replay(run.path, {}).plan
    assert [fault.seed for fault in replayed] == [fault["seed"] for fault in stored]


@pytest.mark.process
@with_samples("changes.json")
async def test_a_shrunk_run_still_fails_in_virtual_time(sample):
    if problem := why_not():
        pytest.skip(problem)
    (changes,) = sample.rglob("changes.json")
    done = await processes.gong("replay", changes.parents[1], "--json", cwd=sample)
    assert done.code == 1, done.err
    assert json.loads(done.out)["counterexample"]["anomaly"] == "duplicate effect"


@with_samples("failures/*.json")
def test_a_search_accepts_a_stored_failure(sample):
    (failure,) = read_failures(sample / "failures").values()
    assert failure.anomaly == "duplicate effect"


@with_samples("runs/kv-*/log-times.jsonl")
def test_the_times_of_logs_are_read(sample):
    (run,) = runs_in(sample)
    assert read_arrivals(run.path / "logs")["replica-1.log"][-1].size > 0


@with_samples("image-id")
def test_a_run_of_containers_keeps_its_assertions_and_the_id_of_its_image(sample):
    (run,) = runs_in(sample)
    assert [(each.message, each.result) for each in read_assertions(run.path)] == [
        ("sums", "broken")
    ]
    assert (sample / "image-id").read_text() in str(run.read_options().image_ids)


@with_samples("program_client.py")
def test_a_client_program_gets_the_same_requests(sample):
    requests = sample / "requests.jsonl"
    before = [json.loads(line) for line in requests.read_text().splitlines()]
    requests.unlink()
    runpy.run_path("program_client.py")
    assert [json.loads(line) for line in requests.read_text().splitlines()] == before


@with_samples("gong/models/*")
def test_a_model_is_still_remembered(sample, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(sample))
    monkeypatch.setattr(trusted_files, "files_of", lambda name: [Path(name)])  # as for the sample
    assert trusted_files.is_remembered("own_model.py")


@pytest.mark.medium
def test_no_sample_has_a_path_of_the_machine_that_wrote_it():
    private = re.compile(rb"(?<![\w%.-])/(home|root|work|var/tmp|tmp(?!/sample-))/")
    assert [str(path) for path, data in stored_files() if private.search(data)] == []
