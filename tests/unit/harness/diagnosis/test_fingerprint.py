"""Two failures differ only if a part differs that is known for both."""

from itertools import count

import pytest

from gong.checker import check, find_model
from gong.harness.diagnosis.fingerprint import Fingerprint, Signature
from gong.harness.diagnosis.stale_reads import place_of, signature_of_read
from gong.harness.timeline.bands import Leader
from gong.harness.timeline.faults import Fault
from gong.harness.timeline.timeline import Timeline
from gong.history import Recorder, load

S = 10**9
LOST = Fingerprint("lost write")


def stale(**parts):
    return Fingerprint("stale read", signature=Signature(**parts))


@pytest.mark.parametrize(
    ("first", "second", "matches"),
    [
        (LOST, stale(), True),
        (LOST, stale(reappears=True), False),
        (LOST, Fingerprint("G1c"), False),
        (stale(place="follower"), stale(), True),
        (stale(place="follower"), stale(place="restarted follower"), True),
        (stale(place="follower"), stale(place="deposed leader"), False),
        (stale(needs=()), stale(), True),
        (stale(needs=()), stale(needs=("a crash",)), False),
    ],
)
def test_only_known_parts_tell_failures_apart(first, second, matches):
    assert first.matches(second) == second.matches(first) == matches


def test_a_shrunk_run_must_still_show_that_the_write_is_lost():
    assert not LOST.is_kept_by(stale())
    assert stale().is_kept_by(LOST)
    assert stale(reappears=True).is_kept_by(stale())


def test_a_failure_of_which_little_is_known_does_not_join_two_others():
    known = stale().completed_by(stale(place="follower"))
    assert not known.matches(stale(place="new leader"))
    assert not stale().completed_by(LOST).matches(stale(reappears=True))


def test_a_fingerprint_has_words():
    found = stale(place="deposed leader", needs=("a partition",))
    assert str(found) == "stale read at a deposed leader; needs a partition"
    assert str(stale(needs=())) == "stale read; needs no fault"


@pytest.mark.parametrize(
    ("node", "at_s", "is_crash", "place"),
    [
        ("n1", 5, False, "settled leader"),
        ("n3", 5, False, "follower"),
        ("n1", 12, False, "deposed leader"),
        ("n2", 12, False, "new leader"),
        ("n3", 12, False, ""),
        ("n1", 16, True, "restarted follower"),
        ("n1", 30, False, "follower"),
    ],
)
def test_the_place_of_a_stale_read_is_the_role_of_its_node(tmp_path, node, at_s, is_crash, place):
    with Recorder(tmp_path / "history.jsonl", lambda: at_s * S) as recorder:
        recorder.ok(recorder.invoke(0, "read", node=node), 1)
    (read,) = load(tmp_path / "history.jsonl").operations
    times = {"start": 10 * S, "in_place": 10 * S, "end": 15 * S}
    fault = Fault(name="any", nodes=("n1",), value={}, is_crash=is_crash, **times)
    leaders = [Leader(name="n1", time=0), Leader(name="n2", time=11 * S)]
    assert place_of(read, leaders, [fault]) == place
    if place == "deposed leader":  # gong may see late that it leads again
        assert place_of(read, [*leaders, Leader(name="n1", time=13 * S)], [fault]) == ""


@pytest.mark.parametrize(
    ("nodes", "fault", "reappears"), [(3, "kill", False), (1, "kill", True), (3, "pause", True)]
)
def test_a_write_that_survives_a_crash_on_another_node_may_as_well_have_been_lost(
    tmp_path, nodes, fault, reappears
):
    path, model = tmp_path / "history.jsonl", find_model("register")
    with Recorder(path, count(S, S).__next__, header={"nodes": nodes}) as recorder:
        for value in (1, 2):
            recorder.ok(recorder.invoke(0, "write", value))
        recorder.annotate("nemesis", fault, {"node": "n1", "starts": 1})
        recorder.annotate("nemesis", "heal", {"node": "n1", "ends": 1})
        for value in (1, 2):
            recorder.ok(recorder.invoke(0, "read"), value)
    history = load(path)
    found = check(history, model).counterexample
    assert signature_of_read(found, Timeline(history), model).reappears == reappears
