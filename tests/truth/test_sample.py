"""The seeds that CI tries: one for each system and flaw."""

import json
import shutil
import subprocess
import sys
from itertools import count
from random import Random

import pytest

from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing
from tests.support.paths import ROOT
from tests.truth.runs import draw_run

pytestmark = pytest.mark.process

SAMPLE = {
    "small kv healthy": "passed",
    "small fifo-queue healthy": "passed",
    "small set drops": "failed",
    "small register lags": "failed",
    "small append-list forgets": "failed",
    "etcd kv healthy": "passed",
    "etcd:serializable register stale": "failed",
    "gong kv healthy": "passed",
}
"""Each has an outcome, because runs that were all undecided would break no property either."""


def first_seed(name):
    """Return that of a plain run whose fault is sure to have an effect."""
    for seed in count():
        run = draw_run(Random(seed))
        is_plain = run.options.keys().isdisjoint(("known-failure", "consistency", "vary"))
        faults = "partition-leader" if run.flaw == "stale" else "kill-all"
        is_long = run.options["time-limit"] >= 8 and run.options["clients"] >= 5
        if str(run) == name and is_plain and is_long and run.options["faults"] == faults:
            return seed
    raise AssertionError


@pytest.mark.parametrize("name", SAMPLE)
def test_the_commands_of_a_seed_tell_the_truth(name):
    if problem := why_not():
        pytest.skip(problem)
    if name.startswith("etcd") and not shutil.which("etcd"):
        is_missing("apt install etcd-server")
    seed = first_seed(name)
    command = [sys.executable, "-m", "tests.truth", str(seed), "--json"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    repeat = f"To repeat it: python -m tests.truth {seed} --keep kept"
    assert done.stdout, f"{done.stderr}\n{repeat}"
    record = json.loads(done.stdout)
    assert (record["findings"], record["outcome"]) == ([], SAMPLE[name]), repeat
