"""A recorder that many threads and tasks use at once, and the clients that it hands out."""

import os
import subprocess
import sys
import threading  # noqa: TID251 - the subject of these tests
from itertools import pairwise
from pathlib import Path

import pytest
import trio

from gong.checker import VerdictKind, check, find_model
from gong.history import Info, Outcome, Recorder, load

THREADS = 8
EACH = 200


def test_threads_write_one_file_in_the_order_of_its_times(tmp_path: Path) -> None:
    path = tmp_path / "load.jsonl"
    cell = [0]
    lock = threading.Lock()

    def work(recorder: Recorder, number: int) -> None:
        client = recorder.client()
        for count in range(EACH):
            if count % 2:
                with client.operation("read") as operation:
                    operation.ok(cell[0])
                continue
            value = number * EACH + count
            with client.operation("write", value) as operation, lock:
                cell[0] = value
                operation.ok()

    with Recorder(path, keep_events=True) as recorder:
        threads = [
            threading.Thread(target=work, args=(recorder, number)) for number in range(THREADS)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        times = [event.time for event in recorder.events if event.time is not None]
        assert len(times) == 2 * THREADS * EACH
        assert all(before < after for before, after in pairwise(times))
        assert [event.index for event in recorder.events] == list(range(len(times)))
    history = load(path)
    assert not history.warnings
    assert [operation.process for operation in history.operations].count(0) == EACH
    assert {operation.process for operation in history.operations} == set(range(THREADS))
    assert check(history, find_model("register")).kind is VerdictKind.LINEARIZABLE


async def test_tasks_of_two_event_loops_have_clients_of_their_own() -> None:
    recorder = Recorder(None, keep_events=True)

    async def task() -> None:
        client = recorder.client("task")
        for _ in range(3):
            with client.operation("read") as operation:
                await trio.lowlevel.checkpoint()
                operation.ok(0)

    async def both() -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(task)
            nursery.start_soon(task)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(task)
        nursery.start_soon(trio.to_thread.run_sync, trio.run, both)
    names = {event.process for event in recorder.events}
    assert names == {"task", "task-2", "task-3"}
    assert recorder.in_flight == 0


def test_an_exception_or_missing_result_is_unknown_and_the_client_continues(tmp_path: Path) -> None:
    path = tmp_path / "load.jsonl"
    with Recorder(path) as recorder:
        client, named = recorder.client(), recorder.client("ann")
        with pytest.raises(TimeoutError), client.operation("write", 1):
            raise TimeoutError
        with client.operation("write", 2):
            pass
        with client.operation("write", 3) as operation:
            operation.fail("refused")
        with named.operation("write", 4) as operation:
            operation.unknown("timeout")
        with named.operation("read") as operation:
            operation.ok(4)
    found = [(o.process, o.outcome, o.error) for o in load(path).operations]
    assert found == [
        (0, Outcome.UNKNOWN, "TimeoutError()"),
        (1, Outcome.UNKNOWN, "the operation ended without a recorded outcome"),
        (2, Outcome.FAILED, "refused"),
        ("ann", Outcome.UNKNOWN, "timeout"),
        ("ann-2", Outcome.OK, None),
    ]


def test_two_threads_that_share_a_process_number_get_an_immediate_error() -> None:
    """Else the file could not be read, which somebody finds out after the run."""
    recorder = Recorder(None, keep_events=True)
    first = recorder.invoke(1, "write", 1)
    with pytest.raises(
        ValueError, match=r"process 1 invokes read while its write is still in flight.*client"
    ):
        recorder.invoke(1, "read")
    recorder.ok(first)
    recorder.invoke(1, "read")


def test_a_manually_chosen_process_number_is_not_assigned_to_a_client() -> None:
    recorder = Recorder(None, keep_events=True)
    recorder.ok(recorder.invoke(0, "read"), None)
    recorder.ok(recorder.invoke("ann", "read"), None)
    assert recorder.client().process == 1
    assert recorder.client("ann").process == "ann-2"
    assert recorder.client("nemesis").process == "nemesis-2"


def test_a_mark_names_its_node(tmp_path: Path) -> None:
    path = tmp_path / "load.jsonl"
    with Recorder(path) as recorder:
        recorder.mark("kill", node="n1")
        recorder.mark("restart", {"attempt": 2}, node="n1")
    kill, restart = load(path).annotations
    assert isinstance(kill, Info)
    assert (kill.process, kill.f, kill.node) == ("nemesis", "kill", "n1")
    assert restart.value == {"attempt": 2}


@pytest.mark.skipif(not hasattr(os, "fork"), reason="the system has no fork")
def test_a_forked_process_leaves_the_file_alone(tmp_path: Path) -> None:
    path = tmp_path / "load.jsonl"
    with Recorder(path) as recorder:
        child = os.fork()
        if not child:
            code = 1
            try:
                recorder.invoke(0, "read")
            except RuntimeError:
                code = 0
            finally:
                os._exit(code)
        assert os.waitpid(child, 0)[1] == 0
        recorder.invoke(0, "write", 1)
    assert [operation.f for operation in load(path).operations] == ["write"]


KILLED = """
import mmap, os, sys, threading
from gong.history import Recorder

done = mmap.mmap(os.open(sys.argv[2], os.O_RDWR), 4096)
recorder = Recorder(sys.argv[1])

def work(number):
    client = recorder.client()
    for count in range(250):
        with client.operation("write", number * 1000 + count) as operation:
            operation.ok()
        done[number] = count + 1
    os.kill(os.getpid(), 9)

for number in range(4):
    threading.Thread(target=work, args=(number,)).start()
"""


@pytest.mark.slow
@pytest.mark.process
def test_events_confirmed_to_a_thread_survive_a_kill(tmp_path: Path) -> None:
    path, done = tmp_path / "load.jsonl", tmp_path / "done"
    done.write_bytes(bytes(4096))
    killed = subprocess.run([sys.executable, "-c", KILLED, str(path), str(done)], check=False)
    assert killed.returncode == -9
    operations = load(path).operations
    for number, count in enumerate(done.read_bytes()[:4]):
        kept = [o for o in operations if o.value // 1000 == number and o.outcome is Outcome.OK]
        assert count <= len(kept) <= count + 1
    assert 250 in done.read_bytes()[:4]
