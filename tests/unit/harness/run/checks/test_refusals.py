"""A final read that the model refuses too shows neither lost data nor a system that is stuck."""

from itertools import count
from types import SimpleNamespace

import pytest

import gong
from gong.findings import Level
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.final_reads import check_final_reads
from gong.harness.run.checks.refusals import predictions_of
from gong.harness.run.checks.servers import check_servers
from gong.harness.run.observations import FinalReads
from gong.history import Recorder, load
from tests.support.harness.prepared import observed_with


class Locker:
    def __init__(self):
        self.items = []

    def store(self, item):
        self.items.append(item)

    def take(self):
        return self.items.pop()

    @gong.read_only
    def look(self):
        return self.items[0]


@pytest.mark.parametrize("stuck", [None, "n1 did not serve the final reads"])
@pytest.mark.parametrize(
    ("is_taken", "error", "fails"),
    [(True, "IndexError: ", False), (False, "IndexError: ", True), (True, "OSError: EIO", True)],
)
def test_only_the_models_own_error_is_excused(tmp_path, stuck, is_taken, error, fails):
    path, clock = tmp_path / "history.jsonl", count(1)
    with Recorder(path, clock.__next__) as recorder:
        recorder.info(recorder.invoke(0, "look"), "IndexError: ")
        recorder.ok(recorder.invoke(1, "store", 7), None)
        if is_taken:
            recorder.ok(recorder.invoke(1, "take"), 7)
        began = next(clock)
        for process in range(2, 5):
            recorder.info(recorder.invoke(process, "look"), error)
    history, workload = load(path), gong.Workload(gong.Request("look"), model=Locker)
    run = SimpleNamespace(
        test=SimpleNamespace(own_workload=workload),
        options=RunOptions(),
        observed=observed_with(
            final_reads=FinalReads(began, next(clock), has_failures=True), stuck=stuck
        ),
        history=history,
        verdict=gong.check(history, workload.model),
        is_violated=False,
    )
    levels = [each.level for each in (*check_servers(run), *check_final_reads(run))]
    excused = [Level.INCONCLUSIVE] if stuck else []
    assert levels == ([Level.FAILURE] if fails else excused)


@pytest.mark.parametrize("outcome", ["fail", "info"])
@pytest.mark.parametrize("are_empty", [(True, False, True), (False, True, False)])
def test_each_error_of_one_name_is_judged_in_its_own_state(tmp_path, outcome, are_empty):
    path, truth = tmp_path / "history.jsonl", []
    with Recorder(path, count(1).__next__) as recorder:
        for is_empty in are_empty:
            if not is_empty:
                recorder.ok(recorder.invoke(0, "store", 7), None)
            for _ in range(3):
                truth.append(is_empty)
                getattr(recorder, outcome)(recorder.invoke(len(truth), "take"), "IndexError: ")
            if not is_empty:
                recorder.ok(recorder.invoke(0, "take"), 7)
    history, workload = load(path), gong.Workload(gong.Request("look"), model=Locker)
    predictions = predictions_of(workload, history, gong.check(history, workload.model))
    failed = [each for each in history.operations if each.error]
    assert [*map(predictions.is_predicted, failed)] == truth
    assert [*map(predictions.is_predicted, failed[::-1])] == truth[::-1]
