"""An ambiguous history of a lock is rejected, because it could cause a false violation."""

import pytest

from gong.checker import Linearizable, NotLinearizable, OperationError, check, find_model
from gong.history import Operation, record
from tests.support.strategies import operation, timeline

MUTEX = find_model("mutex")


def test_a_null_acquire_result_among_explicit_successes_is_ambiguous() -> None:
    for yes in (True, "OK", 33):
        history = timeline(("acquire", None, yes, 0, 1), ("acquire", None, None, 2, 3))
        with pytest.raises(OperationError, match=r"and null \(operation 1\), so null is ambiguous"):
            check(history, MUTEX)
    alike = timeline(("acquire", None, None, 0, 1), ("acquire", None, None, 2, 3))
    assert isinstance(check(alike, MUTEX), NotLinearizable)


def _taken(*names: tuple[int, str]) -> list[Operation]:
    return [
        operation(2 * i + j, f, name, None, call=4 * i + 2 * j, return_=4 * i + 2 * j + 1,
                  process=process)
        for i, (process, name) in enumerate(names)
        for j, f in enumerate(("acquire", "release"))
    ]  # fmt: skip


def test_a_process_that_names_two_locks_without_keys_is_rejected() -> None:
    with pytest.raises(OperationError, match="Record the name of each lock as its key"):
        check(_taken((1, "a"), (1, "b")), MUTEX)
    assert isinstance(check(_taken((1, "ann"), (2, "bob"), (1, "ann")), MUTEX), Linearizable)


def test_an_acquire_timeout_is_not_taken_for_a_lock_name() -> None:
    class Lock:
        """Always free."""

        def acquire(self, blocking: bool = True, timeout: float = -1) -> None:
            """Take it."""

        def release(self) -> None:
            """Give it back."""

    recording = record(Lock(), {"acquire": "acquire", "release": "release"})
    recording.object.acquire(True, 5)
    recording.object.release()
    recording.object.acquire(timeout=3)
    assert check(recording, MUTEX)
    assert {o.value for o in recording.operations} == {None}
