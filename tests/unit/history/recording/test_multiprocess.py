"""One recording of an object that several processes use."""

import gc
import multiprocessing
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest

from gong.checker import VerdictKind, check, find_model
from gong.harness.testing.recording import SharedRecording
from gong.history import Call, Outcome, load, record

pytestmark = pytest.mark.skipif(not hasattr(os, "fork"), reason="the system has no fork")


class FileClient:
    """A client of a store that is shared by all processes: a file for each key."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def put(self, key: str, value: bytes) -> None:
        beside = self._directory / f".{os.getpid()}"
        beside.write_bytes(value)
        beside.replace(self._directory / key)

    def get(self, key: str) -> bytes | None:
        try:
            return (self._directory / key).read_bytes()
        except FileNotFoundError:
            return None

    def hang(self, key: str) -> None:
        time.sleep(60)


def first(key: str, *_: object) -> str:
    return key


def second(_: str, value: object = None) -> object:
    return value


METHODS = {
    "put": Call("put", key=first, value=second),
    "get": Call("get", key=first, value=second),
    "hang": Call("put", key=first, value=second),
}


def work(client: Any, number: int) -> None:  # noqa: ANN401
    for count in range(20):
        client.put("x", b"%d-%d" % (number, count))
        client.get("x")


def forked(task: Callable[[], None]) -> int:
    child = os.fork()
    if not child:
        try:
            task()
        finally:
            os._exit(0)
    return child


@pytest.mark.medium
def test_forked_processes_record_into_one_history(tmp_path: Path) -> None:
    recording = record(FileClient(tmp_path), METHODS)
    work(recording.object, 0)
    children = [forked(partial(work, recording.object, number)) for number in (1, 2)]
    work(recording.object, 3)
    recording.mark("kill", node="n1")
    for child in children:
        os.waitpid(child, 0)
    operations = recording.operations
    assert len(operations) == 4 * 40
    assert {o.process for o in operations} == {0, *(f"{child}/0" for child in children)}
    assert [o.index for o in operations] == list(range(160))
    assert check(recording, find_model("kv")).kind is VerdictKind.LINEARIZABLE
    recording.save(tmp_path / "all.cbor")
    assert len(load(tmp_path / "all.cbor").operations) == 160


def test_a_killed_process_leaves_its_completed_and_pending_operations(tmp_path: Path) -> None:
    recording = record(FileClient(tmp_path), METHODS)

    def put_and_hang() -> None:
        recording.object.put("x", b"1")
        recording.mark("pause")
        recording.object.hang("x")

    child = forked(put_and_hang)
    deadline = time.monotonic() + 30
    while len(recording.operations) < 2 and time.monotonic() < deadline:
        time.sleep(0.001)
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
    assert [o.outcome for o in recording.operations] == [Outcome.OK, Outcome.UNKNOWN]
    assert [event.f for event in recording.annotations] == ["pause"]


@pytest.mark.slow
@pytest.mark.process
def test_the_object_can_be_sent_to_new_processes(tmp_path: Path) -> None:
    recording = record(FileClient(tmp_path), METHODS)
    context = multiprocessing.get_context("spawn")
    processes = [context.Process(target=work, args=(recording.object, n)) for n in range(2)]
    for process in processes:
        process.start()
    for process in processes:
        process.join(60)
        assert process.exitcode == 0
    assert len(recording.operations) == 80
    assert check(recording, find_model("kv"))


def test_a_clock_of_one_process_is_refused_in_another(tmp_path: Path) -> None:
    recording = record(FileClient(tmp_path), METHODS, clock=iter(range(9)).__next__)

    def is_refused() -> None:
        with pytest.raises(RuntimeError, match="omit the `clock` argument"):
            recording.object.get("x")
        (tmp_path / "refused").touch()

    os.waitpid(forked(is_refused), 0)
    assert (tmp_path / "refused").exists()


def test_files_of_other_processes_are_removed_with_the_recording(tmp_path: Path) -> None:
    recording = record(FileClient(tmp_path), METHODS)
    os.waitpid(forked(partial(work, recording.object, 1)), 0)
    directory = recording._log.directory
    assert list(directory.iterdir())
    del recording
    gc.collect()  # the methods of the object lead back to the recording
    assert not directory.exists()


def test_a_child_keeps_its_process_across_an_exception() -> None:
    class Picky:
        def take(self, number):
            return 1 // number

    def take_all():
        for number in (0, 0, 1):
            with suppress(ZeroDivisionError):
                recording.object.take(number)

    recording = record(Picky(), Picky)
    os.waitpid(forked(take_all), 0)
    assert len(recording.operations) == 3
    assert len({one.process for one in recording.operations}) == 1


def test_the_proxy_of_the_pytest_fixture_can_be_sent_to_a_worker(tmp_path):
    recording = SharedRecording()
    store = recording(FileClient(tmp_path), model="kv")
    sender, receiver = multiprocessing.Pipe()
    with sender, receiver:
        sender.send(store)
        received = receiver.recv()
    worker = multiprocessing.get_context("fork").Process(target=received.put, args=("a", b"1"))
    worker.start()
    worker.join()
    assert [(each.key, each.value) for each in recording.operations] == [("a", b"1")]


GLOBAL_RECORDING = """
import multiprocessing, sys
import gong

recording = gong.record([], {"append": "append"})

def create():
    global recording
    recording = gong.record([], {"append": "append"})

if "early" in sys.argv:
    recording.object.append(0)

def work(passed):
    if "creates" in sys.argv:
        create()
    (recording.object if passed is None else passed).append(1)
    if "reads" in sys.argv:
        assert len(recording.operations) == 1
    if "resumes" in sys.argv:
        recording.object.append(2)

if __name__ == "__main__":
    if "creates" in sys.argv:
        create()
    passed = recording.object if "passes" in sys.argv else None
    worker = multiprocessing.get_context(sys.argv[1]).Process(target=work, args=[passed])
    worker.start()
    worker.join()
    if "repeats" in sys.argv:
        create()
    print(len(recording.operations), "operations, and status", worker.exitcode)
    print(recording.header.get("lacks_worker"))
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("fork", "1 operations, and status 0"),
        ("spawn", "main.py:5 again"),
        ("forkserver", "main.py:5 again"),
        ("spawn early", "main.py:5 again"),
        ("forkserver early", "main.py:5 again"),
        ("spawn creates", "main.py:9 again"),
        ("fork creates", "main.py:9 again"),
        ("spawn creates reads", "0 operations, and status 0"),
        ("fork creates repeats", "the recording lacks"),
        ("spawn reads resumes", "main.py:5 again"),
        ("spawn passes", "1 operations, and status 0"),
        ("spawn reads", "the recording lacks"),
    ],
)
def test_the_operations_of_a_worker_are_not_lost_in_silence(tmp_path, arguments, expected):
    (tmp_path / "main.py").write_text(GLOBAL_RECORDING)
    # The path of the fork server's socket must be short.
    with TemporaryDirectory() as scratch:
        done = subprocess.run(
            [sys.executable, tmp_path / "main.py", *arguments.split()],
            env=os.environ | {"TMPDIR": scratch},
            capture_output=True,
            text=True,
            check=False,
        )
        assert expected in done.stdout + done.stderr
        assert bool(done.returncode) == ("again" in expected)
        assert not list(Path(scratch).glob("gong-*"))
