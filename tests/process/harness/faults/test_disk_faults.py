"""Disk faults on real processes: through the mount, in `gong run`, and in the pytest fixture."""

import errno
import json
import os
import shutil
import signal
import socket
from pathlib import Path

import pytest

from gong.harness.cluster.disk import mount
from gong.harness.cluster.disk.mount import DiskError, open_disks
from gong.harness.errors import InputError
from gong.harness.loading.jobs import prepare
from tests.support.harness.disks import need_disks
from tests.support.processes import background, gong, processes_naming, wait_until
from tests.support.programs import small_store

pytestmark = pytest.mark.process
pytest_plugins = ["pytester"]

STORE = f"{small_store.__file__}:System"


@pytest.fixture(autouse=True)
def _can_mount():
    need_disks()


def mounts_in(directory):
    return [
        line for line in Path("/proc/mounts").read_text().splitlines() if str(directory) in line
    ]


def fails_with(number):
    return pytest.raises(OSError, match=os.strerror(number))


async def test_each_fault_returns_its_error_until_it_is_healed(tmp_path):
    root = tmp_path / "n1"
    async with open_disks({1: root}, tmp_path / "log") as disks:
        disk = disks[1]
        with (root / "file").open("w+b", buffering=0) as file:
            os.posix_fallocate(file.fileno(), 0, 100)
            await disk.inject("full")
            assert os.statvfs(root).f_bavail == 0
            file.write(b"reserved")
            for action in (lambda: os.pwrite(file.fileno(), b"x", 100), (root / "new").touch):
                with fails_with(errno.ENOSPC):
                    action()
            assert await disk.heal("full") == 2
            await disk.inject("write-error")
            with fails_with(errno.EIO):
                file.write(b"x")
            assert await disk.heal("write-error") == 1
            await disk.inject("sync-error")
            with fails_with(errno.EIO):
                os.fsync(file.fileno())
            assert await disk.heal("sync-error") == 1
            await disk.inject("slow", 0.01)
            os.fsync(file.fileno())
            assert await disk.heal("slow") == 1
        assert (root / "file").read_bytes().startswith(b"reserved")
        await disk.repair()
        assert (root / "file").read_bytes() == bytes(100), "the failed sync lost the data"


async def test_a_transient_fault_ends_by_itself_and_may_cut_a_write_short(tmp_path):
    async with open_disks({1: tmp_path / "n1"}, tmp_path / "log") as disks:
        with (tmp_path / "n1" / "file").open("w+b", buffering=0) as file:
            file.write(b"a" * 3000)
            await disks[1].inject("full", times=2, is_short=True)
            assert [file.write(b"a" * 1000), file.write(b"b" * 200)] == [1000, 96]
            with fails_with(errno.ENOSPC):
                file.write(b"b" * 104)
            file.write(b"c")
            assert os.pread(file.fileno(), 1000, 4000) == b"b" * 96 + b"c"
            await disks[1].inject("sync-error", times=1, after=1)
            os.fsync(file)
            with fails_with(errno.EIO):
                os.fsync(file)
            os.fsync(file)


async def test_the_log_names_the_first_calls_that_a_failure_affected(tmp_path):
    async with open_disks({1: tmp_path / "n1"}, tmp_path / "log") as disks:
        with (tmp_path / "n1" / "wal").open("wb", buffering=0) as file:
            file.write(b"abc")
            await disks[1].inject("full")
            with fails_with(errno.ENOSPC):
                (tmp_path / "n1" / "two\nlines").touch()
            for _ in range(6):
                with fails_with(errno.ENOSPC):
                    file.write(b"d")
            await disks[1].heal("full")
            await disks[1].inject("sync-error", after=1)
            os.fsync(file)
            with fails_with(errno.EIO):
                os.fsync(file)
            await disks[1].heal("sync-error")
            await disks[1].heal("write-error")
    writes = "write wal at byte 3; " * 4
    assert (tmp_path / "log").read_text().splitlines() == [
        f"Disk failure (full) of n1 affected create two\\nlines; {writes}and 2 more.",
        "Disk failure (sync-error) of n1 affected fsync wal.",
    ]


async def test_a_read_error_spares_data_that_has_not_left_the_page_cache(tmp_path):
    old, new = tmp_path / "n1" / "old", tmp_path / "n1" / "new"
    async with open_disks({1: old.parent}, tmp_path / "log") as disks:
        old.write_text("synced")
        await disks[1].sync()
        new.write_text("unsynced")
        assert old.read_text() == "synced"
        await disks[1].inject("read-error")
        with fails_with(errno.EIO):
            old.read_text()
        assert new.read_text() == "unsynced"
        assert await disks[1].heal("read-error")
        assert old.read_text() == "synced"


@pytest.mark.parametrize("spared", [1, 2])
async def test_a_transient_read_error_is_not_used_up_by_the_kernels_reading_ahead(tmp_path, spared):
    file, size = tmp_path / "n1" / "file", 1 << 22
    async with open_disks({1: file.parent}, tmp_path / "log") as disks:
        file.write_bytes(b"x" * size)
        await disks[1].sync()
        await disks[1].inject("read-error", times=2, after=spared)
        with file.open("rb", buffering=0) as reader:
            assert reader.read(32)
            assert len(os.pread(reader.fileno(), size, 0)) < size
        assert len(file.read_bytes()) == size


async def test_an_unsupported_feature_fails_and_is_named(tmp_path):
    file, notes = tmp_path / "n1" / "file", []
    async with open_disks({1: file.parent}, tmp_path / "log", findings=notes):
        file.write_text("data")
        with fails_with(errno.EOPNOTSUPP):
            os.setxattr(file, "user.colour", b"red")
    (note,) = (each.text for each in notes if each.kind == "remark")
    assert "does not support extended attributes" in note


async def test_a_long_directory_can_be_emptied_while_it_is_listed(tmp_path):
    root = tmp_path / "n1"
    async with open_disks({1: root}, tmp_path / "log"):
        for number in range(400):
            (root / f"{number:0200}").touch()
        for entry in os.scandir(root):
            (root / entry.name).unlink()
        assert not any(root.iterdir())


async def test_sockets_links_and_removed_open_files_work(tmp_path, monkeypatch):
    root = tmp_path / "n1"
    async with open_disks({1: root}, tmp_path / "log"):
        with monkeypatch.context() as patch, socket.socket(socket.AF_UNIX) as listener:
            patch.chdir(root)
            listener.bind("socket")
        (root / "link").symlink_to("socket")
        with (root / "temporary").open("w+b", buffering=0) as file:
            (root / "temporary").unlink()
            file.write(b"abc")
            assert os.fstat(file.fileno()).st_size == 3
            assert sorted(path.name for path in root.iterdir()) == ["link", "socket"]
        assert (root / "link").is_socket()
    assert sorted(path.name for path in tmp_path.iterdir()) == ["log", "n1"]


async def test_a_directory_that_exists_is_not_touched(tmp_path):
    with pytest.raises(FileExistsError):
        async with open_disks({1: tmp_path}, tmp_path / "log"):
            pass


async def test_a_disk_whose_process_is_killed_is_reported_and_cleaned_up(tmp_path):
    async def lose_the_disk():
        async with open_disks({1: tmp_path / "n1"}, tmp_path / "log") as disks:
            (tmp_path / "n1" / "file").write_text("data")
            await disks[1].cut_power()  # its note in the log is not the reason
            # This includes fusermount3, which does not always unmount the disk if it survives.
            for pid in sorted(processes_naming(tmp_path / "n1"), reverse=True):
                os.kill(pid, signal.SIGKILL)

    with pytest.raises(DiskError, match="its process has ended"):
        await lose_the_disk()
    assert not mounts_in(tmp_path)
    assert sorted(path.name for path in tmp_path.iterdir()) == ["log", "n1"]


async def test_a_power_cut_shows_the_missing_fsync_that_a_kill_hides(tmp_path):
    options = ["--system", STORE, "--time-limit=2", "--rate=100", "--clients=3", "--json"]
    killed = await gong("run", *options, "--nemesis=kill", "--out", tmp_path)
    cut = await gong("run", *options, "--nemesis=power-cut", "--out", tmp_path)
    assert (killed.code, cut.code) == (0, 1), killed.out + cut.out
    result = json.loads(cut.out)
    assert result["verdict"] == "not-linearizable"
    assert "ext4 disk model" in cut.out
    assert "Power cut 1 of n1 lost what was not synced" in cut.out
    assert "another directory" not in json.dumps(result["findings"])
    assert "power-cut" in json.dumps(result["coverage"])
    assert (Path(result["run"]) / "data" / "n1" / "values").is_file()
    assert not mounts_in(tmp_path)


async def test_replicas_survive_disk_faults_unless_they_skip_fsync(tmp_path, monkeypatch):
    options = ["--replicas=3", "--clients=10", "--rate=200", "--out", tmp_path, "--json"]
    # In a single run, a slow restart could leave no time for the next fault.
    for fault in ("disk-error", "power-cut-all", "corrupt"):
        done = await gong("run", *options, f"--nemesis={fault}", "--time-limit=3", "--seed=4")
        assert done.code == 0, done.out
    (tmp_path / "sitecustomize.py").write_text("import os; os.fdatasync = lambda file: None")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    done = await gong("run", *options, "--nemesis=power-cut-all", "--time-limit=3")
    assert done.code == 1, done.out


async def test_no_mount_or_process_outlives_a_killed_run(tmp_path):
    out = tmp_path / "runs"
    arguments = ["run", "--system", STORE, "--nemesis=disk-slow", "--rate=20", "--out", out]
    async with background(*arguments, log=tmp_path / "log") as run:
        await wait_until(lambda: any(out.glob("*/data/n1/values")), what="the server starts")
        assert mounts_in(out)
        run.process.send_signal(signal.SIGKILL)
        await wait_until(lambda: not processes_naming(out), what="all processes end")
    assert not mounts_in(out)
    assert any(out.glob("*/data/n1/values"))


def test_a_missing_package_is_named_and_all_does_without_it(monkeypatch):
    monkeypatch.setattr(mount.shutil, "which", lambda *_, **__: None)
    with pytest.raises(InputError, match=r"power-cut: disk faults need .* fuse3"):
        prepare({"faults": "power-cut"})
    assert "power-cut" not in {fault.kind for fault in prepare({"faults": "all"}).plan}


def test_a_mount_is_tried_where_the_run_will_be(tmp_path, monkeypatch):
    (refused := tmp_path / "refused").mkdir()
    (policy := tmp_path / "fusermount3").write_text(
        f"""#!/bin/sh
        case "$*" in *{refused}/*) echo "fusermount3: Permission denied" >&2; exit 1;; esac
        exec {shutil.which("fusermount3")} "$@"
        """
    )
    policy.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    with pytest.raises(InputError, match=r"refused/runs \(fusermount3: Permission .* pass --out"):
        prepare({"faults": "power-cut", "out": refused / "runs"})
    assert "--out" in prepare({"faults": "all", "out": refused}).faults_skipped["disk-full"]
    assert not any(refused.iterdir())
    assert prepare({"faults": "power-cut", "out": tmp_path / "runs"}).plan


def test_the_fixture_cuts_the_power_and_fails_disks(pytester):
    pytester.makepyfile(
        f"""
        import pytest

        def test_power_cut(system):
            store = system({STORE!r}, disks=True)
            store.client().put("k", "acknowledged")
            store.power_cut()
            store.start()
            store.client().get("k")

        def test_full_disk(system):
            store = system({STORE!r}, disks=True)
            store.fail_disk(1, "full")
            with pytest.raises(OSError):
                store.client().put("k", "refused")
            store.repair_disk(1)
            store.client().put("k", "stored")
            assert store.client().get("k") == "stored"

        def test_without_disks(system):
            with pytest.raises(Exception, match="disks=True"):
                system({STORE!r}).power_cut()
        """
    )
    result = pytester.runpytest_subprocess("-p", "no:cacheprovider")
    result.assert_outcomes(passed=2, failed=1)
    result.stdout.fnmatch_lines(["*test_power_cut*", "*not linearizable*"])


def test_a_disk_fault_of_the_fixture_excuses_an_exit_only_if_it_had_an_effect(pytester):
    pytester.makepyfile(
        """
        import time
        import gong, pytest

        class Quitter(gong.System):
            nodes = 1

            def command(self, node):
                wait = 'while [ ! -e "$1/../go" ]; do sleep 0.05; done'
                return ["sh", "-c", f'{wait}; echo a > "$1/file"; exit 3', "sh", str(node.data)]

            def is_healthy(self, node):
                return True

            def client(self, node):
                return {}

        @pytest.mark.parametrize("repairs", [False, True])
        @pytest.mark.parametrize("failure", ["write-error", "sync-error"])
        def test(system, failure, repairs):
            store = system(Quitter, disks=True)
            store.fail_disk(1, failure)
            (store.node().data.parent / "go").touch()
            while store._loop.run(store._running.cluster._members[1].server.exit_status) is None:
                time.sleep(0.05)
            if repairs:
                store.repair_disk(1)
        """
    )
    result = pytester.runpytest_subprocess("-p", "no:cacheprovider", timeout=120)
    result.assert_outcomes(passed=2, failed=2)
    result.stdout.fnmatch_lines(["*exited with status 3*affected no disk I/O*"])
    result.stdout.no_fnmatch_line("FAILED*write-error*")
