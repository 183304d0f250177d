"""A declaration of stale reads accepts no write that the final reads of all nodes miss."""

import json
from itertools import count

import pytest

import gong
from gong.history import Recorder, load

pytestmark = pytest.mark.medium


class Cell:
    def __init__(self):
        self.value = 0

    def store(self, value):
        self.value = value

    @gong.read_only
    def fetch(self):
        return self.value


def outcome(path, model, script):
    """Check the run with steps such as `put 1`, `get null n2` and `heal`, which take no time."""
    with Recorder(path, count(0, 10**6).__next__, header={"nemesis": []}) as recorder:
        for step in script.split("; "):
            f, argument, node, *_ = (*step.split(), "n1", "n1")
            if f == "heal":
                recorder.mark(f)
                continue
            value, is_read = json.loads(argument), f in ("get", "read", "fetch")
            call = recorder.invoke(0, f, None if is_read else value, key="x", node=node)
            recorder.ok(call, None if f == "store" else value)
    return gong.check(load(path), model, known_failure="stale read").outcome


@pytest.mark.parametrize(
    ("model", "before", "lost", "late"),
    [
        ("kv", "put 1; put 2; get 1", "get 1", "get 1; get 2"),
        ("kv", "put 1; put 2; put 3; get 1", "get 1 n1; get 2 n2", "get 1 n1; get 3 n2"),
        ("kv", 'append "a"; put "b"; get "a"', 'get "a"', 'get "a"; get "b"'),
        ("counter", "add 1; read 0; read 1; add 2", "read 1", "read 1; read 3"),
        ("counter", "add 1; read 0; read 1; add 2", "read 1 n1; read 0 n2", "read 1 n1; read 3 n2"),
        (gong.model_of(Cell), "store 1; store 2; fetch 1; fetch 2; store 3", "fetch 2", "fetch 3"),
    ],
)
def test_a_write_must_appear_on_some_node_in_the_end(tmp_path, model, before, lost, late):
    assert outcome(tmp_path / "lost.jsonl", model, f"{before}; heal; {lost}") == "failed"
    assert outcome(tmp_path / "late.jsonl", model, f"{before}; heal; {late}") == "passed"


@pytest.mark.parametrize(
    ("key", "is_late", "doubts"),
    [("y", True, []), ("y", False, ["not found"]), (None, False, ["unclear keys"])],
)
def test_an_accepted_stale_read_hides_no_doubt(tmp_path, key, is_late, doubts):
    path = tmp_path / "history.jsonl"
    with Recorder(path, count(0, 10**6).__next__, header={"nemesis": []}) as recorder:
        for f, value in ("put", 1), ("put", 2), ("get", 1), ("get", 2):
            recorder.ok(recorder.invoke(0, f, value if f == "put" else None, key="x"), value)
        recorder.ok(recorder.invoke(0, "put", 1, key=key), 1)
        recorder.mark("heal")
        if key is not None:
            recorder.fail(recorder.invoke(0, "get", key=key), "not found")
        if is_late:
            recorder.ok(recorder.invoke(0, "get", key=key), 1)
    verdict = gong.check(gong.load(path), "kv", known_failure="stale read")
    assert [each.kind for each in getattr(verdict, "doubts", ())] == doubts
    assert verdict.outcome == ("undecided" if doubts else "passed")
