"""Starved threads, long outages and maintenance, and a search that cannot use virtual time."""

import platform
import signal
import sys
import time

import pytest

import gong
from gong.harness.faults.fault import Need
from gong.harness.virtual.supervisor import why_not
from tests.support.harness.disks import need_disks
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

TICKING = """
import os, time
name = "parent" if os.fork() else "child"
while True:
    before = time.monotonic()
    time.sleep(0.01)
    if time.monotonic() - before > 0.5:
        print(name, flush=True)
"""
"""Each of two processes says when it has overslept."""


class Memory(dict):
    def put(self, key, value):
        self[key] = value


STORE = Memory()


class Ticking(gong.System):
    nodes = 1
    program = TICKING

    def command(self, node):
        return [sys.executable, "-IS", "-c", self.program]

    def is_healthy(self, node):
        return True

    def client(self, node):
        return STORE


class BackingOff(Ticking):
    """After a restart, it is unhealthy for longer than a start may take."""

    program = "import signal; signal.pause()"
    start_timeout_s = 5.0
    healthy_at = None

    def command(self, node):
        self.healthy_at = 0 if self.healthy_at is None else time.monotonic() + 35
        return super().command(node)

    def is_healthy(self, node):
        return time.monotonic() > self.healthy_at


class Maintained(Ticking):
    varied_maintenance = ("forget",)

    def forget(self, node):
        STORE.clear()


class Computing(Ticking):
    """It says when it has stalled between two reads of the clock, or while it unmapped a file."""

    program = """
import mmap, sys, time
file = open(sys.executable, "rb")
while True:
    time.sleep(0.002)
    before = time.monotonic()
    if time.monotonic() - before > 0.001:
        print("clock", flush=True)
    mapped = mmap.mmap(file.fileno(), 1, access=mmap.ACCESS_READ)
    before = time.monotonic()
    mapped.close()
    if time.monotonic() - before > 0.001:
        print("unmap", flush=True)
"""


class Compacting(Ticking):
    """It loses its data in a restart if nothing was written during the last compaction."""

    varied_maintenance = ("compact",)
    is_idle = False

    def compact(self, node):
        before = dict(STORE)
        time.sleep(1)
        self.is_idle = before == STORE

    def command(self, node):
        if self.is_idle:
            STORE.clear()
        return super().command(node)


class Mapping(Ticking):
    """It keeps reading a mapped page that is not in the cache."""

    program = """
import mmap, os, time
file = os.open("file", os.O_RDWR | os.O_CREAT)
os.ftruncate(file, 4096)
while True:
    time.sleep(0.1)
    os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
    if not os.fork():
        os._exit(mmap.mmap(file, 0)[0])
    print(os.waitstatus_to_exitcode(os.wait()[1]), flush=True)
"""


class Populating(Mapping):
    program = Mapping.program.replace(
        "file, 0)[0]", "file, 0, mmap.MAP_SHARED | mmap.MAP_POPULATE)[0]"
    )


class Unreadable(gong.Fault):
    needs = (Need.DISK,)

    async def inject(self, cluster, random):
        await cluster.disks(1)[0].inject("read-error")

    async def heal(self, cluster):
        cluster.count_effect(await cluster.disks(1)[0].heal("read-error"))


class Refused(Ticking):
    """It calls FUTEX_WAIT_REQUEUE_PI, which virtual time does not support."""

    futex = 98 if platform.machine() == "aarch64" else 202
    program = (
        "from ctypes import *; c = CDLL(None); "
        f"c.syscall({futex}, byref(c_int()), 11, 1, 0); c.pause()"
    )


class NeedsAio(Ticking):
    """Like dqlite, it exits if `io_setup` is missing."""

    io_setup = 0 if platform.machine() == "aarch64" else 206
    program = (
        f"from ctypes import *; c = CDLL(None, use_errno=True); c.syscall({io_setup}, 0, 0); "
        "assert get_errno() != 38; open('ready', 'w'); c.pause()"
    )

    def is_healthy(self, node):
        return (node.data / "ready").exists()


class WaitsForAio(NeedsAio):
    program = NeedsAio.program.replace("assert get_errno() != 38", "get_errno() != 38 or c.pause()")


class Broken(NeedsAio):
    program = "raise SystemExit(1)"


@pytest.fixture(autouse=True)
def _needs_the_supervisor():
    if problem := why_not():
        is_missing(problem)


def small(system, *faults, **more):
    return gong.Test(
        system,
        "register",
        faults,
        **{"clients": 2, "keys": 1, "rate": 20, "time_limit_s": 2, "seed": 1} | more,
    )


def test_one_thread_starves_until_the_fault_ends(tmp_path):
    test = small(Ticking, "starve-thread", virtual_time=True, fault_interval_s=4, time_limit_s=5)
    result = gong.run(test, out=tmp_path)
    assert result.outcome == "passed"
    assert (result.path / "logs/n1.log").read_text() in {"parent\n", "child\n"}


def test_a_thread_also_stalls_within_a_computation(tmp_path):
    result = gong.run(
        small(Computing, "stall-threads", virtual_time=True, time_limit_s=8), out=tmp_path
    )
    log = (result.path / "logs/n1.log").read_text()
    assert 0 < 5 * log.count("clock") < log.count("unmap")


def test_an_unreadable_page_ends_in_a_bus_error(tmp_path):
    need_disks()
    test = small(Mapping, Unreadable, virtual_time=True, fault_interval_s=0.6, time_limit_s=0.8)
    log = (gong.run(test, out=tmp_path).path / "logs/n1.log").read_text()
    assert {*map(int, log.split())} == {0, -signal.SIGBUS}


def test_endless_retries_of_a_read_are_slow(tmp_path):
    need_disks()
    test = small(Populating, Unreadable, virtual_time=True, fault_interval_s=0.6, time_limit_s=0.8)
    assert 0 < gong.run(test, out=tmp_path).result["bites"]["unreadable"] < 50


def test_no_request_comes_between_the_maintenance_and_its_kill(tmp_path):
    test = small(Compacting, "kill-after-maintenance", virtual_time=True, keys=5, time_limit_s=5)
    assert gong.run(test, out=tmp_path).result["verdict"] == "not-linearizable"


@pytest.mark.parametrize(("fault", "outcome"), [("kill-for-minutes", "passed"), ("kill", "failed")])
def test_only_a_long_outage_excuses_a_slow_recovery(tmp_path, fault, outcome):
    assert gong.run(small(BackingOff, fault, virtual_time=True), out=tmp_path).outcome == outcome


def test_a_search_finds_a_bug_in_maintenance(tmp_path):
    result = gong.search(small(Maintained), 60, out=tmp_path)
    assert result.outcome == "failed"
    assert "forget on n1" in (result.path / "load.log").read_text()


@pytest.mark.parametrize(("virtual_time", "outcome"), [(None, "passed"), (True, "undecided")])
def test_a_search_changes_to_real_time_unless_it_was_told_not_to(tmp_path, virtual_time, outcome):
    result = gong.search(small(Refused, virtual_time=virtual_time), 0.1, out=tmp_path)
    assert result.outcome == outcome
    assert any("changed to real time" in each for each in result.result["notes"]) == (
        not virtual_time
    )


@pytest.mark.parametrize(
    ("system", "outcome"), [(NeedsAio, "passed"), (WaitsForAio, "passed"), (Broken, "undecided")]
)
def test_a_search_changes_to_real_time_if_a_server_starts_only_there(tmp_path, system, outcome):
    result = gong.search(small(system), 0.1, out=tmp_path)
    assert result.outcome == outcome
    assert ("changed to real time" in str(result.result["notes"])) == (system is not Broken)
