"""A limit neither passes nor fails on the strength of an action whose effect is unknown."""

import json
from pathlib import Path

import pytest

from tests.support.command_line import caller
from tests.support.harness.jepsen_histories import nemesis, operation, text_of

N1, THROWN = '{"n1" ""}', 'nil, :error "indeterminate"'
PARTITION = (
    (1, "start-partition", '[:isolated {"n1" #{"n2"}}]'),
    (3, "stop-partition", ":network-healed"),
)


@pytest.fixture
def stats(capsys, monkeypatch, tmp_path):
    """Limit the recovery to 2 s, in a history whose writes fail during the seconds `down`."""
    monkeypatch.chdir(tmp_path)

    def judged(down, actions, *flags):
        ends = ("fail" if n // 5 in down else "ok" for n in range(70))
        writes = (operation(200 * n, "write", n, end=end) for n, end in enumerate(ends))
        Path("history.edn").write_text(text_of(*writes, *(nemesis(*each) for each in actions)))
        return caller(capsys)("stats", "history.edn", "--max-recovery=2", *flags)

    return judged


@pytest.mark.parametrize(
    ("result", "argument", "code"),
    [
        ("nil", "nil", 2),
        ("nil", ":one", 2),
        (":one", ":one", 2),
        ('{"n1" nil}', ":one", 0),
        ("nil", '["n1"]', 0),
        (":done", ":one", 0),
    ],
)
def test_a_fault_without_a_result_passes_no_limit(stats, result, argument, code):
    actions = (1, "kill", result, argument), (3, "start", "nil")
    found = stats((), actions)
    assert (found.code, "may have done nothing" in found.err) == (code, bool(code))
    assert stats((), actions, "--pair", "kill=start").code == 0
    assert stats(range(1, 9), actions).code == 1


@pytest.mark.parametrize("flags", [(), ("--pair", "kill=start")])
@pytest.mark.parametrize(
    ("killed", "started", "code", "after_end"),
    [
        (0, 2, 1, {"seconds": 6, "has_ended": True}),
        (2, 9, 2, None),
        (4, 9, 2, {"seconds": 1, "has_ended": False}),
        (7, 9, 1, {"seconds": 4, "has_ended": False}),
        (11, 12, 1, {"seconds": 6, "has_ended": True}),
    ],
)
def test_a_kill_that_threw_may_last_until_its_restart(
    stats, *, flags, killed, started, code, after_end
):
    actions = *PARTITION, (killed, "kill", THROWN), (started, "start", N1)
    found = stats(range(1, 9), actions, "--json", *flags)
    (fault,) = json.loads(found.out)["histories"][0]["faults"]
    assert (found.code, fault["after_end"]["writes"]) == (code, pytest.approx(after_end, abs=0.1))


@pytest.mark.parametrize(("served", "code"), [(7, 0), (11, 2)])
@pytest.mark.parametrize(
    "actions",
    [
        [(4, "bump-clock", '{"n1" 5}'), (5, "kill", N1), (6, "start", N1)],
        [(4, "pause", N1), (5, "kill", N1), (6, "start", N1), (12, "resume", N1)],
        [(5, "kill", N1), (6, "start", THROWN)],
    ],
)
def test_a_late_recovery_that_cannot_be_measured_is_no_pass(stats, actions, served, code):
    assert stats(range(5, served), [*PARTITION, *actions]).code == code


def test_an_outage_is_left_to_the_fault_that_ends_it(stats):
    actions = (1, "pause", '{"n2" ""}'), (2, "kill", N1), (3, "start", N1), (9, "resume", "nil")
    assert stats(range(1, 10), actions).code == 0
    assert stats(range(1, 12), actions).code == 1
