"""The table and the exit status of the scoreboard, for given outcomes of its runs."""

import sys

import pytest

from benchmarks.scoreboard import __main__ as scoreboard


@pytest.mark.parametrize(
    ("bug", "outcomes", "ending"),
    [
        ("none", ["passed"] * 10, "| 0 | 10 | 0 | met |"),
        ("none", ["passed"] * 9 + ["other"], "| 0 | 9 | 1 | missed |"),
        ("early-ack", ["violation"] * 9 + ["passed"], "| 9 | 1 | 0 | met |"),
        ("early-ack", ["violation"] * 8 + ["other"] * 2, "| 8 | 0 | 2 | missed |"),
        ("forgotten-vote", ["passed"] * 10, "| 0 | 10 | 0 | missed |"),
    ],
)
def test_a_row_says_whether_it_meets_its_target(bug, outcomes, ending, monkeypatch, capsys):
    monkeypatch.setattr(scoreboard, "run", lambda _bug, seed, _options: outcomes[seed - 1])
    monkeypatch.setattr(sys, "argv", ["scoreboard", bug])
    assert scoreboard.main() == (1 if "missed" in ending else 0)
    assert capsys.readouterr().out.splitlines()[-1].endswith(ending)


def test_zero_runs_are_refused(monkeypatch, capsys):
    monkeypatch.setattr(sys, "argv", ["scoreboard", "--runs", "0"])
    with pytest.raises(SystemExit):
        scoreboard.main()
    assert "must be at least 1" in capsys.readouterr().err
