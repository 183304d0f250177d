"""A late mistake in a class must not reverse a verdict, and a correct class is not doubted."""

from contextlib import nullcontext

import pytest

import gong
from gong.checker.errors import ModelError
from gong.checker.formal import check


class Tokens:
    def __init__(self):
        self.valid = set()

    def issue(self, name):
        is_new = name not in self.valid
        self.valid.add(name)
        return is_new

    def redeem(self, name):
        is_valid = name in self.valid
        self.valid.discard(name)
        return is_valid


class Marked(Tokens):
    @gong.read_only
    def redeem(self, name):
        return super().redeem(name)


ISSUE = ("issue", "a", True)
REDEEM = ("redeem", "a", True)
TIMEOUT = ("redeem", "a", gong.UNKNOWN)
MISSES = [("redeem", "b", gong.UNKNOWN)] * 12 + [("redeem", "b", False)] * 200


@pytest.mark.slow
@pytest.mark.parametrize(
    ("calls", "kind"),
    [
        ([ISSUE, TIMEOUT, ISSUE], "linearizable"),
        ([TIMEOUT, ISSUE, ISSUE], "linearizable"),
        ([ISSUE, REDEEM, REDEEM], "not-linearizable"),
    ],
)
def test_a_mark_that_would_reverse_the_verdict_is_refused(tmp_path, calls, kind):
    with gong.Recorder(tmp_path / "tokens.jsonl") as recorder:
        client = recorder.client()
        for f, name, output in (*MISSES, *calls, MISSES[-1]):
            with client.operation(f, name) as operation:
                if output is not gong.UNKNOWN:
                    operation.ok(output)
    history = gong.load(tmp_path / "tokens.jsonl")
    assert check(history, gong.model_of(Tokens)).kind == kind
    with pytest.raises(ModelError, match=r"Marked\.redeem is marked with"):
        check(history, gong.model_of(Marked))


class Lock:
    def __init__(self):
        self.is_held = False

    def __enter__(self):
        if self.is_held:
            raise RuntimeError("held")
        self.is_held = True

    def __exit__(self, *_):
        self.is_held = False


def test_the_exception_with_which_a_lock_refuses_is_not_doubted():
    recording = gong.record(nullcontext(), Lock)
    with recording.object, recording.object:
        pass
    verdict = check(recording, gong.model_of(Lock))
    assert verdict.kind == "not-linearizable"
    assert "Check the model" not in verdict.caveat
