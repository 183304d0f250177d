"""The table and the exit status of the scoreboard, for given outcomes of its searches."""

import sys

import pytest

from benchmarks.scoreboard import __main__ as scoreboard
from benchmarks.scoreboard.__main__ import Score

PASSED, UNDECIDED = Score("passed"), Score("undecided")
FAILED = [Score("failed", n, n * n) for n in range(9)]


@pytest.mark.parametrize(
    ("name", "scores", "ending"),
    [
        ("raft", [PASSED] * 10, "| 0 of 10 | - | - | met |"),
        ("paxos", [PASSED] * 9 + [UNDECIDED], "| 0 of 10, 1 undecided | - | - | missed |"),
        ("early-ack", [*FAILED, PASSED], "| 9 of 10 | 4 | 16 s | met |"),
        ("early-ack", FAILED[:7] + [UNDECIDED] * 3, "| 7 of 10, 3 undecided | 3 | 9 s | missed |"),
    ],
)
def test_a_row_says_whether_it_meets_its_target(name, scores, ending, monkeypatch, capsys):
    monkeypatch.setattr(scoreboard, "search", lambda _python, _name, n, _options: scores[n - 1])
    monkeypatch.setattr(sys, "argv", ["scoreboard", name])
    assert scoreboard.main() == (1 if "missed" in ending else 0)
    assert capsys.readouterr().out.splitlines()[-1].endswith(ending)


def test_another_installation_has_its_own_columns_and_no_target(monkeypatch, capsys):
    monkeypatch.setattr(scoreboard, "search", lambda py, *_: PASSED if py == "old" else FAILED[2])
    monkeypatch.setattr(sys, "argv", ["scoreboard", "--compare", "old", "early-ack"])
    assert scoreboard.main() == 0
    assert capsys.readouterr().out.endswith("| 10 of 10 | 2 | 4 s | 0 of 10 | - | - | met |\n")


def test_zero_searches_are_refused(monkeypatch, capsys):
    monkeypatch.setattr(sys, "argv", ["scoreboard", "--searches", "0"])
    with pytest.raises(SystemExit):
        scoreboard.main()
    assert "must be at least 1" in capsys.readouterr().err
