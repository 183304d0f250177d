"""The explanation of a violation names the places at which threads stalled."""

import json

import gong
from gong.checker import find_model
from gong.harness.run.checks.stalls import with_stalls
from gong.harness.timeline.fault_context import with_faults
from gong.history import load

MS = 1_000_000


def explanation(tmp_path, *stalls, fault="stall-locks"):
    """Explain a stale read, whose write lasts from 100 to 200 ms."""
    recorded = [
        {"node": "n1", "start": start * MS, "end": end * MS, "place": place}
        for start, end, place in stalls
    ]
    events = [
        (0, "info", "nemesis", fault, {"node": "n1", "starts": 1}),
        (100, "invoke", 0, "write", 1),
        (200, "ok", 0, "write", 1),
        (300, "invoke", 1, "read", None),
        (310, "ok", 1, "read", None),
        (500, "info", "nemesis", f"heal-{fault}", {"node": "n1", "ends": 1, "stalls": recorded}),
    ]
    names = ("type", "process", "f", "value")
    path = tmp_path / "history.jsonl"
    path.write_text(
        "".join(
            json.dumps({"time": time * MS, **dict(zip(names, rest, strict=True))}) + "\n"
            for time, *rest in events
        )
    )
    history = load(path)
    verdict = with_faults(gong.check(history, find_model("register")), history)
    return with_stalls(verdict, history).counterexample.explanation


def test_a_stall_within_an_operation_is_named_before_the_faults(tmp_path):
    stalls = [
        (10, 30, "early"),
        (120, 150, "put (db.py:7)"),
        (190, 250, "other"),
        (400, 420, "late"),
    ]
    assert (
        "\nThreads stalled during these operations:\n  - on n1 for 30 ms in put (db.py:7)\n"
        "Until then, they had also stalled at these places:\n"
        "  - on n1 for 60 ms in other\n  - on n1 for 20 ms in early\nFaults"
    ) in explanation(tmp_path, *stalls)


def test_a_long_stall_is_not_hidden_by_many_later_short_ones(tmp_path):
    short = [(150 + number, 151 + number, f"short {number}") for number in range(20)]
    text = explanation(tmp_path, (110, 140, "long"), *short)
    assert "during these operations:\n  - on n1 for 30 ms in long\n" in text
    assert "\n  - and at other places" in text


def test_otherwise_the_last_stalls_before_the_violation_are_named(tmp_path):
    stalls = [(10, 30, "first"), (40, 50, "second"), (400, 420, "late")]
    assert (
        "\nThreads had last stalled at these places:\n"
        "  - on n1 for 10 ms in second\n  - on n1 for 20 ms in first\nFaults"
    ) in explanation(tmp_path, *stalls, fault="stall-locks:api")
