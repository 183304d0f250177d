"""The first twenty runs of typical searches, so that any change of the plan is a visible diff."""

import platform

import pytest

import gong
from tests.support.harness.planned_searches import kinds_in_time, planned_search, recipe
from tests.support.harness.varied_systems import (
    STACK,
    Cluster,
    Harmless,
    Leaderless,
    Single,
    capable_machine,
)

__all__ = ["capable_machine"]  # an automatic fixture


NAMED = (
    *("thin-quorums", "kill-voters", "kill-new-leaders", "partition-new-leaders"),
    *("pause-leader", "kill-all", "partition-leader", "lag"),
)
TESTS = {
    "leader": ("A cluster with a leader, maintenance and membership changes", gong.Test(Cluster)),
    "leaderless": ("A cluster without a leader", gong.Test(Leaderless)),
    "single-node": ("A single node", gong.Test(Single)),
    "transactions": ("A single node with transactions", gong.Test(Single, "txn-list-append")),
    "own-store": ("gong's own store", gong.Test()),
    "stack": ("An application with a database", gong.Test(STACK, "kv")),
    "added-fault": ("A fault beside `all`", gong.Test(Cluster, "kv", ["all", Harmless()])),
    "named-faults": ("More named faults than fit into a run", gong.Test(Cluster, "kv", NAMED)),
    "time-limit": ("A time limit of 15 seconds", gong.Test(Cluster, time_limit_s=15)),
}


def line_of(run):
    options, faults = run.options, ", ".join(dict.fromkeys(kinds_in_time(run)))
    length = f"{options.trials} trials" if options.trials else f"{options.time_limit_s:g} s"
    load = f"{options.nodes:>5} {options.clients:>7} {options.rate:>5g} {length:>10}"
    return f"{recipe(run):<24}{load}  {faults or 'none'}\n"


@pytest.mark.slow
@pytest.mark.parametrize("name", TESTS)
def test_a_search_begins_with_these_runs(name, golden_root, rewrite, monkeypatch):
    monkeypatch.setattr(platform, "machine", lambda: "x86_64")
    subject, test = TESTS[name]
    text = f"# {subject}: the first runs of a search, with the costs of a small server.\n"
    text += f"{'recipe':<24}nodes clients  rate     length  faults\n"
    text += "".join(map(line_of, planned_search(test, 20).runs))
    file = golden_root / "searches" / f"{name}.txt"
    if rewrite:
        file.write_text(text)
    assert text == file.read_text()
