"""Under the supervisor, files have virtual times, take part in races, and otherwise act as usual."""

import os
import shutil
import stat
import struct
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from gong.harness.cluster.disk import mount
from gong.harness.virtual import supervisor
from tests.process.virtual import virtual_files
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

PROGRAMS = (sys.executable, "-S", virtual_files.__file__)
INSIDE = supervisor.MOUNT_POINT / "data"
WITH_DISK = """
import subprocess as s, sys
program = [sys.executable, "-m", "gong.harness.cluster.disk.process", "ext4", sys.argv[1], "0", "1"]
with s.Popen(program, stdin=s.PIPE, stdout=s.PIPE, cwd="/") as disk:
    assert disk.stdout.readline()
    s.run(sys.argv[3:], cwd=sys.argv[2], check=True)
"""


@pytest.fixture
def supervised(tmp_path):
    """Run a command with a new run directory, and return its output and the digest."""
    if problem := supervisor.why_not():
        is_missing(problem)

    def run(*command, seed=1, cwd=INSIDE, problem=None, **files):
        directory, report = tempfile.mkdtemp(dir=tmp_path), tmp_path / "report"
        words = [os.environ.get("GONG_SUPERVISOR") or supervisor.program(), f"--seed={seed}"]
        words += [f"--directory={directory}", f"--mount-point={supervisor.MOUNT_POINT}"]
        words += [f"--report={report}", "--date=1000000000", f"--patience={1 if problem else 20}"]
        words += [f"--{name}={path}" for name, path in files.items()]
        words += ["--", "sh", "-ec", f'mkdir {INSIDE}; cd {cwd}; exec "$@"', "-", *command]
        environment = supervisor.environment()
        done = subprocess.run(
            words, capture_output=True, text=True, timeout=120, check=False, env=environment
        )
        found = supervisor.read_report(report)
        if problem:
            assert problem in found.problem
        else:
            assert (done.returncode, found.problem) == (0, None), done.stderr
        assert [*Path(directory).iterdir()] == [Path(directory, "data")], "/tmp was left behind"
        return done.stdout, found.digest

    return run


@pytest.mark.parametrize("name", [each.__name__ for each in virtual_files.PORTABLE])
def test_a_program_sees_what_it_sees_on_the_real_kernel(supervised, tmp_path, name):
    subprocess.run([*PROGRAMS, name], cwd=tmp_path, check=True, timeout=120)
    for seed in (1, 2):
        supervised(*PROGRAMS, name, seed=seed)


def test_files_outside_the_run_directory_get_virtual_times_too(supervised, tmp_path):
    supervised(*PROGRAMS, "times", cwd=tmp_path)


@pytest.mark.parametrize("cwd", [INSIDE, "/dev/shm"], ids=["on it", "beside it"])
def test_the_same_holds_with_gongs_disk_and_a_wrong_clock(supervised, tmp_path, cwd):
    if problem := mount.why_not(tmp_path):
        is_missing(problem)
    (clock := tmp_path / "clock").write_bytes(struct.pack("qq", 3600 * 10**9, 0))
    script = (
        f'for name in times named_pipes deadlocks watches; do GONG_CLOCK={clock} "$@" $name; done'
    )
    supervised(sys.executable, "-c", WITH_DISK, INSIDE, cwd, "sh", "-ec", script, "-", *PROGRAMS)


@pytest.mark.parametrize("cwd", [INSIDE, "/dev/shm", None])
def test_processes_race_through_a_file_unless_they_lock_it(supervised, tmp_path, cwd):
    first, again = (supervised(*PROGRAMS, "lost_updates", cwd=cwd or tmp_path) for _ in range(2))
    unlocked, locked = map(int, first[0].split())
    assert unlocked < locked == 100
    assert first == again


def test_the_seed_decides_inode_numbers_and_the_order_of_a_directory(supervised):
    first, again, other = (supervised(*PROGRAMS, "choices", seed=seed)[0] for seed in (1, 1, 2))
    assert first == again
    assert first.splitlines()[0] != other.splitlines()[0]


def test_vectored_reads_see_neither_the_real_load_nor_real_random_bytes(supervised):
    """Erlang reads files with `readv`, and so does musl's stdio."""
    first, again = (supervised(*PROGRAMS, "replaced_contents")[0] for _ in range(2))
    lines = first.splitlines()
    assert lines[:3] == [repr(b"0.00 0.00 0.00 1/1 1")] * 3
    assert len(set(lines[3:])) == 3
    assert first == again


def test_a_cold_cache_of_bytecode_gives_the_same_run_as_a_warm_one(supervised, tmp_path):
    for name in "abc":
        (tmp_path / f"{name}.py").write_text("import time; time.time()")
    script = "import a, b, c, time; time.sleep(1); print(time.time_ns())"
    cold = supervised(sys.executable, "-S", "-c", script, cwd=tmp_path)
    assert len([*tmp_path.glob("__pycache__/*")]) == 3
    assert supervised(sys.executable, "-S", "-c", script, cwd=tmp_path) == cold


def test_a_cold_page_cache_gives_the_same_run_with_gongs_disk(supervised, tmp_path):
    if problem := mount.why_not(tmp_path):
        is_missing(problem)
    with tempfile.NamedTemporaryFile(dir="/var/tmp") as program:
        program.write(b"\1" * (4 << 20))
        os.fsync(program.fileno())
        command = (sys.executable, "-c", WITH_DISK, INSIDE, INSIDE, *PROGRAMS, "cold_pages")
        warm = supervised(*command, program.name)
        os.posix_fadvise(program.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        assert supervised(*command, program.name) == warm


@pytest.mark.parametrize("access", ["read", "mmap"])
def test_the_eviction_of_pages_of_gongs_disk_does_not_change_a_run(supervised, tmp_path, access):
    if problem := mount.why_not(tmp_path):
        is_missing(problem)
    command = (sys.executable, "-c", WITH_DISK, INSIDE, INSIDE, *PROGRAMS, "evicted_pages", access)
    assert supervised(*command, "1") == supervised(*command, "0")


def test_each_msync_on_gongs_disk_takes_the_time_of_a_sync(supervised, tmp_path):
    if problem := mount.why_not(tmp_path):
        is_missing(problem)
    command = (sys.executable, "-c", WITH_DISK, INSIDE, INSIDE, *PROGRAMS, "synced_mapping")
    assert min(map(int, supervised(*command)[0].split())) >= 200_000


def test_the_disks_untraced_read_returns_what_the_ordinary_one_does(supervised):
    script = """
import os, itertools
from gong.harness.cluster.disk import untraced
file = os.open("file", os.O_RDWR | os.O_CREAT)
os.write(file, os.urandom(5000))
for place in itertools.product((0, 1, 4096, 5000, 6000), repeat=2):
    assert untraced.pread(file, *place) == os.pread(file, *place), place
"""
    supervised(sys.executable, "-c", script)


def test_gongs_disk_does_not_show_the_free_space_of_the_machine(supervised, tmp_path):
    if problem := mount.why_not(tmp_path):
        is_missing(problem)
    command = (sys.executable, "-c", WITH_DISK, INSIDE, INSIDE, "stat", "-fc", "%b %a", ".")
    blocks, free = map(int, supervised(*command)[0].split())
    assert free == blocks // 2


def test_a_watcher_sees_the_runs_own_changes_outside_its_directory(supervised, tmp_path):
    supervised(*PROGRAMS, "watches", cwd=tmp_path)


def test_a_run_does_not_notice_what_another_process_does_in_a_directory(supervised, tmp_path):
    (project := tmp_path / "project").mkdir()
    for name in ("read", "written", "removed"):
        (project / name).touch()
    with ThreadPoolExecutor() as pool:
        run = pool.submit(supervised, *PROGRAMS, "outside_changes", cwd=project)
        while not (project / "ready").exists() and not run.done():
            time.sleep(0.01)
        (project / "read").read_text()
        (project / "written").write_text("text")
        (project / "removed").unlink()
        (project / "done").touch()
        run.result()


def test_a_replay_lists_only_those_new_files_that_programs_may_need(supervised, tmp_path):
    def create(*names):
        for name in names:
            (project / name).parent.mkdir(parents=True, exist_ok=True)
            (project / name).touch()

    def find(listings, **options):
        files = {"test": project / "a_test.py", "listings": tmp_path / listings, **options}
        return supervised("find", "-type", "f", cwd=project, **files)[0].split()

    project = tmp_path / "project"
    create("a_test.py", "old.txt", "migrations/1.sql", "runs/a-20300101T000000Z-1/run.json")
    first = find("first")
    assert sorted(first) == ["./a_test.py", "./migrations/1.sql", "./old.txt"]
    (project / "old.txt").unlink()
    create("b_test.py", "new/file", "migrations/1.sql~", "runs/a-20300101T000001Z-1/run.json")
    assert find("second", relist=tmp_path / "first") == first
    create("migrations/2.sql")
    assert {*find("third", relist=tmp_path / "second")} == {*first, "./migrations/2.sql"}


def test_the_output_of_an_antithesis_sdk_is_only_appended_to(supervised):
    supervised(*PROGRAMS, "shared_outputs")


def test_entries_of_tmp_can_be_renamed_and_removed_but_the_machine_keeps_them(supervised):
    with tempfile.TemporaryDirectory(dir="/tmp", suffix="-full") as full:
        prefix = full.removesuffix("-full")
        files = [Path(full, "file"), Path(f"{prefix}-pid"), Path(f"{prefix}-log")]
        os.mknod(socket := Path(f"{prefix}-socket"), stat.S_IFSOCK | 0o600)
        try:
            for file in files:
                file.write_text("old")
            supervised(*PROGRAMS, "temporary_files", prefix)
            assert [file.read_text() for file in files] == ["old"] * 3
        finally:
            for file in (*files, socket):
                file.unlink()


def test_a_program_with_the_address_sanitizer_exits_normally(supervised, tmp_path, monkeypatch):
    compiler = shutil.which("cc") or is_missing("apt install gcc")
    build = [compiler, "-fsanitize=address", "-xc", "-", "-o", tmp_path / "program"]
    subprocess.run(build, input=b"int main(void) { return 0; }", check=True)
    monkeypatch.setenv("ASAN_OPTIONS", "detect_leaks=1")
    supervised(tmp_path / "program")


@pytest.mark.parametrize(
    ("code", "problem"),
    [
        ("os.write(far, bytes(2**20))", "waits in write on /dev/pts/0"),
        (
            "os.system('stty -F /dev/pts/0 -icanon min 0 time 5'); os.read(far, 1)",
            "calls read on the terminal /dev/pts/0 with a timeout",
        ),
    ],
)
def test_a_refusal_names_the_call_and_the_terminal(supervised, code, problem):
    script = f"import os; near, far = os.openpty(); {code}"
    supervised(sys.executable, "-S", "-c", script, problem=problem)


WRITES_AND_SYNCS = """
import os, sys
file = os.open("log", os.O_CREAT | os.O_WRONLY)
for _ in range(int(sys.argv[1])):
    os.write(file, b"entry")
    os.fsync(file)
"""


def test_a_request_stops_gongs_disk_only_once(supervised, tmp_path):
    if problem := mount.why_not(tmp_path):
        is_missing(problem)

    def stops(rounds):
        program = sys.executable, "-S", "-c", WRITES_AND_SYNCS, str(rounds)
        supervised(sys.executable, "-c", WITH_DISK, INSIDE, INSIDE, *program)
        return supervisor.read_report(tmp_path / "report").stops

    stops(0)  # this may compile the disk's modules
    # A round has two requests, and the caller stops before and after each.
    assert 4 <= (stops(500) - stops(0)) / 500 < 6.5


BURST = """
import pathlib, select
from gong.harness.files.watching import watching_files
with watching_files(pathlib.Path()) as watch, open("a", "wb", 0) as a, open("b", "wb", 0) as b:
    for file in 500 * [a, b]:
        file.write(b"line")
    for step in (bool, watch.clear, lambda: a.write(b"line")):
        step()
        print(len(select.select([watch.descriptor], [], [], 1)[0]))
"""


def test_a_watch_forgets_a_burst_of_changes_in_a_few_calls(supervised, tmp_path):
    assert supervised(sys.executable, "-c", BURST)[0].split() == ["1", "0", "1"]
    assert supervisor.read_report(tmp_path / "report").calls["recvmmsg"] < 20
