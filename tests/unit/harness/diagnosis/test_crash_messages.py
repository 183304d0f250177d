"""The words by which a fingerprint names a crash."""

import pytest

from gong.harness.diagnosis.crash_messages import message_of
from gong.harness.diagnosis.fingerprint import Fingerprint, Signature


@pytest.mark.parametrize(
    ("line", "message"),
    [
        (
            "panic: runtime error: index out of range [-2]",
            "panic: runtime error: index out of range [#]",
        ),
        ('panic: no key "abc" in /tmp/data [recovered]', "panic: no key # in #"),
        ("00:06 http: panic serving 127.0.0.1:327: commit:0 < 1", "panic: commit:# < #"),
        ("fatal error: concurrent map writes", "fatal error: concurrent map writes"),
        ("thread 'main' panicked at src/raft.rs:12:5:", "panic in raft.rs"),
        ("kv: log.c:7: put: Assertion `size > used' failed.", "assertion size > used"),
        ("terminate called after throwing an instance of 'std::out_of_range'", "std::out_of_range"),
        ("KeyError: 'k3'", "KeyError"),
        ("error: cannot reach the leader", ""),
    ],
)
def test_a_message_has_nothing_that_varies(line, message):
    assert message_of(f"n1.log says:\n    {line}\n    goroutine 7 [running]:") == message


def test_two_panics_are_different_failures():
    first, second, unknown = (
        Fingerprint("crash", "", Signature(message=each)) for each in ("panic: a", "panic: b", "")
    )
    assert (first.matches(second), first.matches(unknown)) == (False, True)
    assert str(first) == "crash (panic: a)"
