"""The planted conditions of the scoreboard are counted, and reach the right cells of the table."""

import json
import sys
from contextlib import closing
from pathlib import Path

import pytest

from benchmarks.scoreboard import conditions, lsm, probed_paxos, probes

WRITE, READ, STALE = ["acknowledged", "k", 2], ["read", "r", "k"], ["response", "r", {"told": 1}]


@pytest.mark.parametrize(
    ("reports", "expected"),
    [
        ([WRITE, READ, STALE, STALE], 1),
        ([READ, WRITE, STALE], 0),
        ([WRITE, ["new cluster"], READ, STALE], 0),
        ([WRITE, READ, ["response", "r", {"told": 2}]], 0),
    ],
)
def test_a_read_is_stale_once_and_only_after_a_write_of_its_run(reports, expected):
    assert probes.count(map(json.dumps, reports))["told"] == expected


def test_the_predicted_damage_is_what_the_bug_does(tmp_path):
    for name in "correct", "buggy":
        (tmp_path / name).mkdir()
        with closing(lsm.Store(tmp_path / name, "none")) as store:
            for key, value in ("a", 1), ("b", 1), ("c", "x" * lsm.BUFFER_BYTES), ("a", 2):
                store.put(key, value)
    with (
        closing(probed_paxos.Store(tmp_path / "correct", "none")) as correct,
        closing(lsm.Store(tmp_path / "buggy", "large-record")) as buggy,
    ):
        assert correct.values["a"] == 2
        assert correct.damage == {key: {"large-record": buggy.values.get(key)} for key in "ac"}


def test_each_variant_has_a_column_with_a_rate_for_each_seed(tmp_path, monkeypatch, capsys):
    def search(record, arguments, *, environment, seed, **_):
        record.runs, record.cpu_s = 1, 30
        hits = seed // 10_000 if "--faults=kill" in arguments else 0
        Path(environment[probes.VARIABLE]).write_text(
            '["hit", "storage: a node recovers"]\n' * hits
        )

    words = ["paxos", f"--out={tmp_path}", "--variant=Default", "--variant=Kills --faults=kill"]
    monkeypatch.setattr(conditions, "search", search)
    monkeypatch.setattr(sys, "argv", ["conditions", *words])
    assert conditions.main() == 0
    assert "| storage: a node recovers | 0, 0, 0 | 2, 4, 6 |" in capsys.readouterr().out
