"""A search may ignore a run that only lacks operations, but not one whose check may hide a bug."""

from types import SimpleNamespace

import pytest

import gong
from gong.checker.guarantees.tally import Tally
from gong.checker.input.guarantee_lists import worst
from gong.harness.planning.options import RunOptions
from gong.harness.run.checks.history import NOTHING_TO_CHECK, check_history, check_run
from gong.harness.run.observations import Quiet
from tests.support.checker.model_samples import SAMPLES, saved
from tests.support.harness.prepared import observed_with

ORDER_WITHOUT_EFFECT = [{"f": "order", "value": 1}, {"f": "charges", "output": []}]
AT_MOST_ONCE = gong.at_most_once("order", effects="charges")


def crashing(history):
    raise RuntimeError("the server is still working, so there is nothing to check")


class Crashing(gong.Model):
    name, operations, initial = "crashing", ("order", "charges"), 0

    def step(self, state, action):
        return crashing(None)


def is_ignored(history, quiet=None, **checks):
    test = gong.Test(workload=gong.Workload(gong.Request("order"), **checks))
    observed = observed_with(quiet=quiet)
    verdict, checked = check_run(test, RunOptions(seed=1), history, observed)
    timeline = SimpleNamespace(timings=SimpleNamespace(has=lambda outcome: b"\1"))
    run = SimpleNamespace(
        is_violated=False, verdict=verdict, observed=observed, timeline=timeline, checked=checked
    )
    [finding] = check_history(run)
    return finding.subject == NOTHING_TO_CHECK


@pytest.mark.medium
@pytest.mark.parametrize("name", SAMPLES)
@pytest.mark.parametrize("ending", [{}, {"return": None, "output": None}], ids=["ok", "unknown"])
def test_a_single_write_passes_or_lacks_operations(tmp_path, name, ending):
    history = saved(tmp_path / "h.jsonl", [SAMPLES[name](5, 5)[0] | ending])
    verdict = gong.check(history, gong.find_model(name))
    assert verdict.lacks_operations if isinstance(verdict, gong.Undecided) else verdict


@pytest.mark.parametrize(
    ("checks", "expected"),
    [
        ({"invariants": [AT_MOST_ONCE]}, True),
        ({"invariants": [crashing]}, False),
        ({"model": Crashing()}, False),
        ({"invariants": [AT_MOST_ONCE, crashing]}, False),
        ({"invariants": [AT_MOST_ONCE], "model": Crashing()}, False),
        ({"invariants": [lambda history: True], "quiet": Quiet("changing")}, True),
        ({"invariants": [lambda history: True], "quiet": Quiet("cut short")}, False),
    ],
)
def test_a_run_is_ignored_only_if_no_check_has_another_obstacle(tmp_path, checks, expected):
    assert is_ignored(saved(tmp_path / "h.jsonl", ORDER_WITHOUT_EFFECT), **checks) is expected


def test_a_key_or_a_guarantee_that_lacks_operations_does_not_hide_a_limit():
    tally = Tally()
    tally.lacks("a", "no read succeeded")
    empty = tally.verdict("valid", 1)
    tally.cannot_pass("b", "there are too many sums")
    limited = tally.verdict("valid", 2)
    assert (empty.lacks_operations, limited.lacks_operations) == (True, False)
    assert limited.reason == 'on key "b", there are too many sums'
    assert worst({"causal": empty, "sequential": limited}) == "sequential"


@pytest.mark.parametrize("is_checked", [False, True], ids=["by the run", "by a test"])
def test_the_finding_of_an_undecided_verdict_has_its_kind(tmp_path, is_checked):
    history = saved(tmp_path / "h.jsonl", [{"f": "add", "value": 1, "output": 5}] * 2)
    model, observed = gong.find_model("counter"), observed_with()
    test = gong.Test(workload=gong.Workload(gong.Request("add"), model=model))
    by_model = gong.check(history, model) if is_checked else None
    verdict, checked = check_run(test, RunOptions(seed=1), history, observed, by_model)
    timeline = SimpleNamespace(timings=SimpleNamespace(has=lambda outcome: b"\1"))
    run = SimpleNamespace(
        is_violated=False, verdict=verdict, observed=observed, timeline=timeline, checked=checked
    )
    assert [each.kind for each in check_history(run)] == ["unchecked result"]
