"""The streaming check of `gong run --fail-fast`, without processes."""

import io
from itertools import count

import msgspec
import pytest
import trio
import trio.testing

from gong.checker import StreamingChecker, find_model
from gong.harness.exit_codes import ExitCode
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Streaming
from gong.harness.run.phases import watcher
from gong.harness.run.phases.fail_fast import BEHIND_S, Watch, open_watch
from gong.harness.run.stored.directory import RunDirectory
from gong.history import Recorder
from tests.support.harness.prepared import observed_with, result_of_run, summary_of


def record(target, operations):
    with Recorder(target, count().__next__, header={"model": "kv"}, keep_events=True) as recorder:
        for f, key, value in operations:
            recorder.ok(recorder.invoke(0, f, value if f == "put" else None, key=key), value)
    return recorder.events


STALE = [("put", "x", "a"), ("put", "x", "b"), ("get", "x", "a")]


def test_the_watcher_waits_for_the_rest_of_a_torn_line(tmp_path, monkeypatch):
    monkeypatch.setattr(watcher, "MEMORY_MAX_MB", 1 << 20)  # earlier tests count towards the peak
    record(tmp_path / "whole", STALE)
    whole, growing = (tmp_path / "whole").read_bytes(), tmp_path / "growing"
    growing.write_bytes(whole[:-9])

    def grow():
        with growing.open("ab") as file:
            return file.write(whole[-9:]) > 0

    with growing.open("rb") as file:
        checker = StreamingChecker(find_model("kv"), has_ties=False)
        reports = list(watcher.follow(file, checker, grow))
    assert [report.alarm for report in reports] == [None, "stale read"]
    assert reports[-1].offset == len(whole)


def test_the_watcher_gives_up_at_its_memory_limit(tmp_path, monkeypatch):
    monkeypatch.setattr(watcher, "MEMORY_MAX_MB", 1)
    record(tmp_path / "history", STALE[:1])
    file = io.BytesIO((tmp_path / "history").read_bytes())
    (report,) = watcher.follow(file, StreamingChecker(find_model("kv")), lambda: False)
    assert "memory" in report.gave_up


@pytest.mark.parametrize(
    ("last", "kind"),
    [
        ([("get", "k199", "a")], "linearizable"),
        ([("get", "k0", "a")], "undecided"),  # with a fresh state, this would be a false alarm
        (STALE, "not-linearizable"),
    ],
)
def test_the_checker_forgets_old_keys_without_a_wrong_verdict(last, kind):
    checker, sizes = StreamingChecker(find_model("kv"), objects_max=5), []
    for event in record(None, [*(("put", f"k{n}", "a") for n in range(200)), *last]):
        checker.feed(event)
        sizes.append(checker.size)
    assert max(sizes[100:400]) <= max(sizes[:100])
    assert checker.finish().kind.value == kind


async def test_a_checker_that_falls_behind_is_reported_once(tmp_path, autojump_clock):
    record(tmp_path / "history", STALE)
    state = Streaming()
    watch = Watch(tmp_path / "history", state)
    sending, receiving = trio.testing.memory_stream_one_way_pair()
    async with trio.open_nursery() as nursery:
        nursery.start_soon(watch.listen, receiving)
        await trio.sleep(5 * BEHIND_S)
        assert ["behind" in note for note in state.notes] == [True]
        with watch.until_alarm():  # a late alarm still stops the run
            await sending.send_all(msgspec.json.encode(watcher.Report(alarm="stale read")) + b"\n")
            await trio.sleep_forever()
        await sending.aclose()


@pytest.mark.parametrize(
    ("given", "model"),
    [
        ({"consistency": "mdl"}, "kv"),
        ({"system": "other", "consistency": "sequential"}, "kv"),
        ({"system": "other"}, "txn-list-append"),
        ({"system": "other"}, "eventual-set"),
    ],
)
async def test_other_guarantees_are_left_to_the_final_check(tmp_path, given, model):
    state, options = Streaming(), RunOptions(seed=1, fail_fast=True, **given)
    async with open_watch(options, tmp_path / "absent", {"model": model}, state) as watch:
        await watch.catch_up()
    assert ["checks only linearizability" in note for note in state.notes] == [True]


@pytest.mark.parametrize(
    ("operations", "code"), [(STALE, ExitCode.NOT_VALID), (STALE[:2], ExitCode.UNDECIDED)]
)
def test_an_alarm_counts_only_if_the_full_check_confirms_it(tmp_path, operations, code):
    directory = RunDirectory(tmp_path)
    record(directory.history, operations)
    observed = observed_with(streaming=Streaming(alarm="stale read"), asked=("put",))
    result, got = result_of_run(RunOptions(seed=1, fail_fast=True), directory, observed)
    assert got is code
    assert result["fail_fast"]["confirmed"] is (code is ExitCode.NOT_VALID)
    assert ("did not confirm" in str(result["reason"])) is (code is ExitCode.UNDECIDED)


@pytest.mark.parametrize("hosts", [(), ("a", "b", "c")])
def test_the_summary_names_the_data_directory_only_if_the_nodes_used_it(tmp_path, hosts):
    directory = RunDirectory(tmp_path)
    record(directory.history, STALE)
    observed = observed_with(streaming=Streaming(alarm="stale read"))
    options = RunOptions(seed=1, system="etcd", nodes=3, hosts=hosts, fail_fast=True)
    result, _ = result_of_run(options, directory, observed)
    assert (f"the data is in {tmp_path}/data" in summary_of(result)) is (not hosts)
