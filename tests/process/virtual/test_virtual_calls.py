"""Under the supervisor, each kind of wait and signal behaves as it does on the real kernel."""

import os
import platform
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pytest

from gong.harness.cluster.keeper import children_of
from gong.harness.virtual import supervisor
from tests.support.compiled import compiled
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

SOURCE = Path(__file__).with_name("virtual_calls.c")
COMPARED = re.findall(
    r"CASE\((\w+)\)", SOURCE.read_text().partition("kCompared[]")[2].split(";")[0]
)
KERNEL = tuple(map(int, re.findall(r"\d+", platform.release())[:2]))
IS_ARM = platform.machine() == "aarch64"
PTRACE, PERSONALITY, UNSHARE = (117, 92, 97) if IS_ARM else (101, 135, 272)
PIDFD_GETFD = 438
NOBODY = 65534
REFUSED = 125
START = 1_798_761_600
INTERRUPTED_POLL = """
#define _GNU_SOURCE
#include <errno.h>
#include <poll.h>
int poll(struct pollfd* all, nfds_t count, int zero) {
  static int calls;
  int ready = ppoll(all, count, &(struct timespec){0}, 0);
  return ready == 0 && ++calls % 2 ? (errno = EINTR, -1) : ready;
}
"""
STATIC_PROGRAMS = {
    "C": (
        ("gcc", "-static", "-o", "now", "now.c"),
        '#include <stdio.h>\n#include <time.h>\nint main() { printf("%ld", time(0)); }',
    ),
    "Go": (
        ("go", "build", "-o", "now", "now.go"),
        'package main; import ("fmt"; "time"); func main() { fmt.Print(time.Now().Unix()) }',
    ),
}


@pytest.fixture(scope="module")
def tools():
    """A directory with the supervisor and the test program, which any user may run."""
    if problem := supervisor.why_not():
        is_missing(problem)
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        folder.chmod(0o755)
        shutil.copy(
            os.environ.get("GONG_SUPERVISOR") or supervisor.program(), folder / "supervisor"
        )
        compiled(SOURCE, folder / "calls")
        yield folder


def command(tools, *words, **options):
    flags = [f"--{name}={value}" for name, value in ({"date": START} | options).items()]
    return [tools / "supervisor", *flags, "--", tools / "calls", *words]


def run(words, **more):
    return subprocess.run(words, capture_output=True, text=True, timeout=120, check=False, **more)


def output(words, **more):
    done = run(words, **more)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout
    return done.stdout


@pytest.mark.parametrize("case", COMPARED)
def test_a_program_sees_what_it_sees_on_the_real_kernel(tools, tmp_path, case):
    real = output([tools / "calls", case])
    digests = []
    for seed in (1, 2, 3, 1):
        done = run(command(tools, case, seed=seed, report=tmp_path / "report"))
        report = supervisor.read_report(tmp_path / "report")
        if KERNEL < (6, 9) and "needs Linux 6.9" in str(report.problem):
            pytest.skip(report.problem)
        assert (report.problem, done.returncode, done.stderr, done.stdout) == (None, 0, "", real)
        assert report.preempted == []
        digests.append(report.digest)
    assert digests[0] == digests[-1]
    assert len(set(digests)) == 3


@pytest.mark.parametrize("case", COMPARED)
def test_a_program_sees_the_same_in_the_namespaces_of_a_container(tools, case):
    *supervised, program = command(tools)
    unshare = shutil.which("unshare") or is_missing("apt install util-linux")
    namespaces = unshare, "--pid", "--fork", "--mount-proc", "--ipc"
    done = run([*supervised, *namespaces, "sh", "-c", '"$@"; exit', "-", program, case])
    if KERNEL < (6, 9) and "needs Linux 6.9" in done.stderr:
        pytest.skip(done.stderr)
    assert (done.returncode, done.stderr, done.stdout) == (0, "", output([program, case]))


def test_the_seed_decides_everything_that_differs_on_a_real_machine(tools):
    first, other = (output(command(tools, "entropy", seed=seed)) for seed in (1, 2))
    with tempfile.NamedTemporaryFile(dir="/tmp"):  # this adds a mount to the run
        again = output(command(tools, "entropy", seed=1))
    assert first == again
    random, order = zip(first.splitlines()[:2], other.splitlines()[:2], strict=True)
    assert set(random[0].split()) & set(random[1].split()) == {"random"}
    assert order[0] != order[1]


def test_other_files_and_reads_of_the_clock_do_not_change_the_schedule(tools, tmp_path):
    def end_of_a_sleep(count):
        work = f"for _ in range({count}): time.monotonic(), open('/bin/sh', 'rb').read(1)"
        script = f"import select, time\n{work}\nselect.select([], [], [], 1)\nprint(time.time_ns())"
        return output([*command(tools)[:-1], sys.executable, "-S", "-c", script], cwd=tmp_path)

    assert end_of_a_sleep(1) == end_of_a_sleep(2000)


def test_the_supervisors_own_signals_do_not_change_the_digest(tools, tmp_path):
    """A preloaded library makes every other `poll` fail as it does at a tick of the watchdog."""
    compiler = shutil.which("cc") or is_missing("apt install gcc")
    build = [compiler, "-shared", "-fPIC", "-xc", "-", "-o", tmp_path / "poll.so"]
    subprocess.run(build, input=INTERRUPTED_POLL, text=True, check=True)
    words = command(tools, "blocking_writes", report=tmp_path / "report")
    digests = set()
    for library in ("", tmp_path / "poll.so"):
        output(words, env={"LD_PRELOAD": library, "ASAN_OPTIONS": "verify_asan_link_order=0"})
        digests.add(supervisor.read_report(tmp_path / "report").digest)
    assert len(digests) == 1


def test_the_supervisor_calls_gongs_own_process_by_its_name(tools):
    program = supervisor.python_command("import signal; signal.pause()", name="runner")
    done = run([*command(tools)[:-1], *program])
    assert done.returncode == REFUSED
    assert "process 2 (gong's runner) waits" in done.stderr


def test_runs_share_the_files_in_tmp_but_not_their_new_names(tools):
    with tempfile.TemporaryDirectory(dir="/tmp") as shared:
        Path(shared, "name").touch()
        script = f"mktemp -p /tmp | tee {shared}/name"
        first, second = (output([*command(tools)[:-1], "/bin/sh", "-c", script]) for _ in range(2))
        assert first == second == Path(shared, "name").read_text()
    assert not Path(first.strip()).exists()


@pytest.mark.parametrize("present", [[], ["2"]])
def test_runs_do_not_share_a_directory_for_files_named_by_process_ids(tools, present):
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:
        for name in present:
            Path(directory, name).write_text("of the machine's process")
        script = f"cd {directory}; ls; echo $$ | tee $$"
        assert output([*command(tools)[:-1], "/bin/sh", "-c", script]) == "2\n"
        after = {path.name: path.read_text() for path in Path(directory).iterdir()}
    assert after == dict.fromkeys(present, "of the machine's process")


def test_it_needs_no_root(tools):
    user = {"user": NOBODY, "group": NOBODY, "cwd": tools} if os.geteuid() == 0 else {}
    assert output(command(tools, "sockets"), **user) == output([tools / "calls", "sockets"])


def test_waiting_takes_no_real_time(tools):
    assert output(command(tools, "one_year")) == "365\n"


def test_setting_a_nodes_clock_ends_a_wait_for_a_time_of_day(tools, tmp_path):
    (clock := tmp_path / "clock").write_bytes(bytes(16))
    printed = output(command(tools, "clock_jump"), env={**os.environ, "GONG_CLOCK": str(clock)})
    assert printed == "2 7202\n"
    assert clock.read_bytes()[8] == 1, "the file says that the clock was read"


@pytest.mark.parametrize("language", STATIC_PROGRAMS)
def test_a_nodes_clock_reaches_a_static_program(tools, tmp_path, language):
    build, source = STATIC_PROGRAMS[language]
    shutil.which(build[0]) or is_missing(f"apt install {build[0]}")
    (tmp_path / build[-1]).write_text(source)
    subprocess.run(build, cwd=tmp_path, check=True)
    assert b"ld-linux" not in (tmp_path / "now").read_bytes()[:4096]
    (clock := tmp_path / "clock").write_bytes(struct.pack("qq", -3600 * 10**9, 0))
    words = [*command(tools)[:-1], tmp_path / "now"]
    true, moved = output(words), output(words, env={**os.environ, "GONG_CLOCK": str(clock)})
    assert (int(true), int(moved)) == (START, START - 3600)


def test_a_comparison_finds_the_first_step_that_differs(tools, tmp_path):
    def difference(text, **files):
        script = ["/bin/sh", "-c", f"sleep 5; echo {text} | cat"]
        output([*command(tools, report=tmp_path / "report", **files)[:-1], *script])
        return supervisor.read_report(tmp_path / "report").difference

    assert difference("a", trace=tmp_path / "trace") is None
    assert difference("a", compare=tmp_path / "trace") is None
    found = difference("b", compare=tmp_path / "trace")
    assert (found.call, found.elapsed_ns // 10**9) == ("write", 5)
    assert "echo b" in found.process


@pytest.mark.parametrize(
    ("case", "cause"),
    [
        ("busy_loop", "has run for 1 s without a system call"),
        ("unknown_wait", "waits in tee on pipe:"),
        ("deadlock", "waits in rt_sigsuspend"),
        ("requeue_to_mutex", "calls futex with FUTEX_WAIT_REQUEUE_PI"),
        ("message_queue", "calls mq_timedreceive, but virtual time lacks"),
    ],
)
def test_a_run_that_cannot_go_on_names_the_process_and_the_cause(tools, tmp_path, case, cause):
    done = run(command(tools, case, patience=1, report=tmp_path / "report"))
    assert done.returncode == REFUSED
    report = supervisor.read_report(tmp_path / "report")
    assert f"process 2 (calls {case}) {cause}" in report.problem
    assert report.is_hung == (case == "busy_loop")


def test_a_computation_that_watches_the_clock_cannot_hang_a_run(tools):
    script = "import time\nend = time.time() + 60\nwhile time.time() < end: sum(range(1000))"
    done = run([*command(tools, patience=1)[:-1], sys.executable, "-S", "-c", script])
    assert done.returncode == REFUSED
    assert "has run for 1 s without a system call that waits" in done.stderr


def test_a_connection_to_a_program_outside_the_run_is_refused(tools):
    with socket.socket(socket.AF_UNIX) as server:
        server.bind(str(path := tools / "socket"))
        server.listen()
        done = run(command(tools, "outside_socket", path))
    assert done.returncode == REFUSED
    assert f"connects to {path}, which is outside the run" in done.stderr


def test_a_connection_to_another_machine_is_refused(tools):
    """The machine is a further address in a network namespace of this test."""
    shutil.which("ip") or is_missing("apt install iproute2")
    connect = "import socket; socket.create_connection(('192.0.2.1', 7000))"
    words = [*map(str, command(tools)[:-1]), sys.executable, "-S", "-c", connect]
    script = f"""
import socket, subprocess
subprocess.run("ip link set lo up && ip address add 192.0.2.1/32 dev lo", shell=True, check=True)
with socket.create_server(("192.0.2.1", 7000)):
    raise SystemExit(subprocess.call({words}))
"""
    done = run(["unshare", "--map-root-user", "--net", sys.executable, "-S", "-c", script])
    assert done.returncode == REFUSED, done.stderr
    assert "connects to 192.0.2.1 port 7000, which is outside the run" in done.stderr


def test_a_32_bit_program_is_refused(tools, tmp_path):
    """The program is an ELF header, one segment, and the machine code of the call `exit`."""
    machine, code = (40, "0170a0e3 000000ef") if IS_ARM else (3, "b801000000 cd80 90")
    header = (b"\x7fELF\1\1\1", 2, machine, 1, 0x10054, 52, 0, IS_ARM * 0x5000000, 52, 32, 1)
    segment = (1, 0, 0x10000, 0x10000, 92, 92, 5, 0x10000)
    image = struct.pack("<16s2H5I3H6x8I", *header, *segment) + bytes.fromhex(code)
    (tmp_path / "old").write_bytes(image)
    (tmp_path / "old").chmod(0o755)
    try:
        run([tmp_path / "old"])
    except OSError:
        pytest.skip("this kernel does not run 32-bit programs")
    done = run([*command(tools)[:-1], tmp_path / "old"])
    assert done.returncode == REFUSED
    assert "process 2 (old) is not a 64-bit program" in done.stderr


def test_another_processor_is_refused(monkeypatch):
    monkeypatch.setattr("platform.machine", lambda: "riscv64")
    assert supervisor.why_not.__wrapped__().endswith("or aarch64, and this is Linux on riscv64")


@pytest.mark.parametrize(
    ("call", "advice"),
    [(PTRACE, "forbids ptrace"), (UNSHARE, "seccomp=unconfined"), (PIDFD_GETFD, "pidfd_getfd")],
)
def test_a_container_that_forbids_a_call_is_explained(tools, call, advice):
    done = run([tools / "calls", "forbid", str(call), *command(tools, "readiness")])
    assert (done.returncode, done.stdout) == (REFUSED, "")
    assert advice in done.stderr


def test_a_container_that_insists_on_random_addresses_is_explained(tools):
    done = run([tools / "calls", "forbid", str(PERSONALITY), *command(tools, "readiness")])
    assert done.returncode != 0
    assert "seccomp=unconfined" in done.stderr


@pytest.mark.parametrize("victim", ["first process", "supervisor", "interrupt"])
def test_no_process_outlives_the_supervisor(tools, victim):
    script = "setsid sleep 1000000 & setsid sleep 1000000 & echo ready; while :; do sleep 1; done"
    words = [*command(tools)[:-1], "/bin/sh", "-c", script]
    with subprocess.Popen(words, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline() == b"ready\n"
            descendants = list(children_of({process.pid}))
            assert len(descendants) >= 4
            target = descendants[0] if victim == "supervisor" else process.pid
            os.kill(target, signal.SIGINT if victim == "interrupt" else signal.SIGKILL)
            process.wait(60)
        finally:
            process.kill()
    deadline = time.monotonic() + 60
    while children_of({0}).keys() & descendants:
        assert time.monotonic() < deadline
        time.sleep(0.01)
