"""What a sync covers on a mounted disk, how faults treat mappings, and what a result warns of."""

import errno
import mmap
import os
import sys
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import trio

from gong.harness.cluster.disk.mount import open_disks
from tests.support.harness.disks import need_disks
from tests.support.processes import wait_until
from tests.support.system_calls import RWF_DSYNC, RWF_SYNC, pwrite_with_flags

pytestmark = pytest.mark.process

PAGE = 4096
TRACEABLE = """
import ctypes, mmap, os, sys
ctypes.CDLL(None).prctl(0x59616D61, ctypes.c_ulong(-1))  # Yama: any process may trace this one
"""


def texts(findings, *kinds):
    return [each.text for each in findings if each.kind in kinds]


@pytest.fixture
def mounted(tmp_path):
    """Mount a disk that has a durable file of three pages."""
    need_disks()

    @asynccontextmanager
    async def mounted(found=None):
        places, path = {1: tmp_path / "n1"}, tmp_path / "n1" / "file"
        async with open_disks(places, tmp_path / "log", "ext4", found) as disks:
            path.write_bytes(b"-" * 3 * PAGE)
            await disks[1].sync()
            await disks[1].note_installed()
            yield disks[1], path

    return mounted


def pages(path):
    return path.read_bytes()[::PAGE].decode()


def write(path, page, letter, flags=0, write_flags=0):
    with mmap.mmap(-1, PAGE) as aligned, open(os.open(path, os.O_RDWR | flags), "wb") as file:  # noqa: PTH123
        aligned.write(letter * PAGE)
        pwrite_with_flags(file.fileno(), aligned, page * PAGE, write_flags)


@pytest.mark.parametrize("flags", [(os.O_SYNC, 0), (os.O_DSYNC, 0), (0, RWF_DSYNC), (0, RWF_SYNC)])
async def test_a_synchronous_write_covers_itself_and_earlier_direct_writes(mounted, flags):
    async with mounted() as (disk, path):
        write(path, 0, b"a")
        write(path, 1, b"b", os.O_DIRECT)
        write(path, 2, b"c", *flags)
        await disk.cut_power()
        assert pages(path) == "-bc"


async def test_a_failed_synchronous_write_leaves_other_data_to_the_next_sync(mounted):
    async with mounted() as (disk, path):
        write(path, 0, b"a")
        await disk.inject("sync-error", times=1)
        with pytest.raises(OSError, match=os.strerror(errno.EIO)):
            write(path, 2, b"c", os.O_DSYNC)
        with path.open("rb") as file:
            os.fsync(file)
        await disk.cut_power()
        assert pages(path) == "a--"


async def test_msync_covers_only_its_range(mounted):
    program = f"""
file = os.open(sys.argv[1], os.O_RDWR)
os.pwrite(file, b"a", 0)
with mmap.mmap(file, 2 * {PAGE}, offset={PAGE}) as mapped:
    mapped[0], mapped[{PAGE}] = b"bc"
    mapped.flush({PAGE}, 1)
"""
    async with mounted() as (disk, path):
        await trio.run_process([sys.executable, "-c", TRACEABLE + program, path])
        await disk.cut_power()
        assert pages(path) == "--c"


@asynccontextmanager
async def slow_sync(disk, path):
    """Yield a process whose sync of the file has begun, and ends when the disk is healed."""
    await disk.inject("slow", 60)
    program = TRACEABLE + "os.fdatasync(os.open(sys.argv[1], os.O_RDONLY))"
    process = await trio.lowlevel.open_process([sys.executable, "-c", program, path])
    try:
        status = Path(f"/proc/{process.pid}/status")
        await wait_until(lambda: "tracing stop" in status.read_text(), what="the sync begins")
        yield process
    finally:
        await disk.heal("slow")
        await process.wait()


async def test_a_sync_does_not_cover_a_write_that_completes_while_it_runs(mounted):
    async with mounted() as (disk, path):
        with path.open("ab", buffering=0) as file:
            file.write(b"before")
            async with slow_sync(disk, path) as process:
                file.write(b" during")
                assert process.poll() is None
        assert process.returncode == 0
        await disk.cut_power()
        assert path.read_bytes().lstrip(b"-") == b"before"


async def test_a_note_says_if_the_caller_of_a_slow_sync_could_not_be_traced(mounted):
    notes = []
    program = TRACEABLE + "ctypes.CDLL(None).ptrace(0, 0, 0, 0)  # a process has only one tracer\n"
    program += "os.fdatasync(os.open(sys.argv[1], os.O_RDONLY))"
    async with mounted(notes) as (disk, path):
        write(path, 0, b"a")
        await disk.inject("slow", 0.01)
        await trio.run_process([sys.executable, "-c", program, path])
        await disk.cut_power()
        assert pages(path) == "a--"
    assert "group commit" in texts(notes, "remark")[-1]


@pytest.mark.parametrize(("is_restarted", "left"), [(False, "---"), (True, "a--")])
async def test_a_power_cut_interrupts_a_sync_but_a_kill_does_not(mounted, is_restarted, left):
    async with mounted() as (disk, path):
        write(path, 0, b"a")
        async with slow_sync(disk, path) as process:
            process.kill()
        if is_restarted:
            assert pages(path) == "a--"
        await disk.cut_power()
        assert pages(path) == left


@pytest.mark.parametrize("fault", ["full", "write-error", "sync-error", "slow"])
async def test_no_fault_discards_a_store_to_a_mapping_in_silence(mounted, fault):
    notes = []
    async with mounted(notes) as (disk, path):
        with path.open("r+b") as file:
            for letter in b"abcdefghijklmnopqrstuvwxyz":
                with mmap.mmap(file.fileno(), PAGE) as mapped:
                    mapped[0] = letter
                if letter == ord("a"):
                    await disk.inject(fault)
        assert await disk.heal(fault) == 0
        await disk.repair()
        assert pages(path) == "z--"
    assert ["only through memory mappings" in note for note in texts(notes, "remark")] == [True] * (
        fault == "full"
    )


async def test_a_write_error_fails_the_sync_of_a_mapping(mounted):
    async with mounted() as (disk, path):
        with path.open("r+b") as file, mmap.mmap(file.fileno(), PAGE) as mapped:
            await disk.inject("write-error")
            mapped[0] = ord("a")
            with pytest.raises(OSError, match=os.strerror(errno.EIO)):
                mapped.flush()
        assert await disk.heal("write-error") == 1


async def test_a_repair_waits_for_a_mapping_to_be_written_back(mounted):
    async with mounted() as (disk, path):
        async with trio.open_nursery() as nursery:
            with path.open("r+b") as file, mmap.mmap(file.fileno(), PAGE) as mapped:
                mapped[0] = ord("a")
                nursery.start_soon(disk.repair)
                await trio.sleep(0.1)
        assert pages(path) == "a--"


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


def replace(path, *, is_synced):
    (new := path.with_suffix(".new")).write_text("new")
    if is_synced:
        sync(new)
    new.rename(path)
    sync(path.parent)


@pytest.mark.parametrize(
    ("serve", "warning"),
    [
        (lambda path: replace(path, is_synced=True), None),
        (lambda path: replace(path, is_synced=False), "n1 replaced file by renaming an unsynced"),
        (lambda path: (path.write_text("new"), sync(path.parent)), "n1 replaced file by truncat"),
        (lambda path: write(path, 0, b"a"), "n1 synced no file under node.data"),
        (lambda _: None, "n1 wrote no data under node.data"),
    ],
)
async def test_a_remark_names_what_a_power_cut_could_not_show(mounted, serve, warning):
    warnings = []
    async with mounted(warnings) as (disk, path):
        serve(path)
        for _ in range(2):
            await disk.cut_power()
            path.read_bytes()
            path.with_name("pid").write_text("1")
    warnings = texts(warnings, "hint", "gap in a fault")
    assert [found[: len(warning or found)] for found in warnings] == [warning] * bool(warning)


async def test_only_the_unused_disks_are_named(tmp_path):
    need_disks()
    places, warnings = {node: tmp_path / f"n{node}" for node in (1, 2, 3)}, []
    async with open_disks(places, tmp_path / "log", "ext4", warnings) as disks:
        (places[2] / "file").write_text("data")
        await disks[2].aim([])
    warnings = texts(warnings, "gap in a fault")
    assert [warning.partition(" wrote no data")[0] for warning in warnings] == ["n1, n3"]
