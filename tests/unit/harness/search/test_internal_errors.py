"""A bug in gong costs a search no failure, and lets none pass."""

import json
from pathlib import Path

import pytest

from tests.support.programs import small_store

pytestmark = pytest.mark.medium

SYSTEM = f"{small_store.__file__}:System"
SEARCH = ("run", "--system", SYSTEM, "--seed=1", "--no-virtual-time", "--jobs=1", "--search=0.05")
RUNNING = "gong.harness.search.running"


@pytest.mark.parametrize(
    "step",
    [
        "gong.harness.search.record.recorder.render_record",
        f"{RUNNING}.write_run_report",
        f"{RUNNING}.Recorder.conclude",
        f"{RUNNING}.CommandLine.after",
    ],
)
def test_a_failure_is_printed_and_stored(runs, gong, break_step, step):
    runs.fields = lambda seed: {"outcome": "failed", "reason": "stuck"} if seed == 3 else {}
    break_step(step)
    done = gong(*SEARCH)
    assert (done.code, done.out.startswith("FAILED: stuck")) == (1, True)
    assert "this is a bug in gong" in done.err
    assert json.loads(Path("runs/latest/result.json").read_text())["outcome"] == "failed"


def test_no_other_run_makes_up_for_one_whose_judging_has_raised(runs, gong):
    found = [{"level": "suspect", "kind": "internal error", "text": "gong could not judge"}]
    broken = {"outcome": "undecided", "reason": "gong could not judge", "findings": found}
    runs.fields = lambda seed: broken if seed == 2 else {}
    done = gong(*SEARCH)
    assert (done.code, "gong could not judge" in done.out) == (2, True)


def test_a_search_that_a_bug_has_ended_is_undecided(runs, gong, break_step):
    runs.fields = lambda seed: {} if seed < 4 else break_step(f"{RUNNING}.Tally.add") or {}
    done = gong(*SEARCH)
    assert (done.code, "could not finish the search" in done.out) == (2, True)
