"""Run CPython's own tests of sockets, signals, threads, subprocesses and files in virtual time.

    .venv/bin/python .ci/cpython.py [MODULE ...]

GONG_CPYTHON names an interpreter that has the package `test`. The default is Debian's, which needs
libpython3.11-testsuite. A test that fails is run on the real kernel too. The tests that fail only in
virtual time must be exactly those in `DIFFERENCES`.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from fnmatch import fnmatchcase
from pathlib import Path

from gong.harness.virtual import supervisor

PYTHON = os.environ.get("GONG_CPYTHON", "/usr/bin/python3")
SKIPPED = 77
NOBODY = 65534
# Read a module before you add it. As root, test_time sets the machine's clock.
MODULES = (
    *("socket", "select", "selectors", "poll", "epoll", "signal", "thread", "threading"),
    *("subprocess", "wait4", "os", "posix", "fcntl", "fileio", "stat", "mmap", "shutil"),
    *("tempfile", "pathlib", "pty"),
)
LEFT_OUT = (
    # These ask name servers, or use protocols that a network namespace may not confine.
    *("testHostnameRes", "test_host_resolution*", "test_idna", "test_get*info*", "testGetaddrinfo"),
    *("*VSOCK*", "*Bluetooth*", "*CANTest", "*ISOTP*", "*J1939*", "*RDS*", "*TIPC*", "*QIPCRTR*"),
    # These change the machine: they set its name, sync its disks, or load kernel modules.
    *("test_sethostname", "testNoArgFunctions", "LinuxKernelCryptoAPI", "*SCTP*"),
    # Newer kernels lack this protocol.
    "*UDPLITE*",
    # These compute for a virtual minute, because timers of CPU time never fire.
    *("test_itimer_prof", "test_itimer_virtual"),
    # Whether the supervisor preempts this loop before it ends depends on the speed of the machine.
    "test_can_interrupt_tight_loops",
)
_NO_SENDFILE = "A blocking `sendfile` fails with EINVAL, so that programs use their fallbacks."
_ONE_USER = "Without root, the run's namespace has only one user and one group."
DIFFERENCES = {
    "test_socket.SendfileUsingSendfileTest.testOffset": _NO_SENDFILE,
    "test_socket.SendfileUsingSendfileTest.testRegularFile": _NO_SENDFILE,
    "test_subprocess.*.test_group": _ONE_USER,
    "test_subprocess.*.test_user": _ONE_USER,
    "test_os.*.test_splice*": "`splice` fails with EINVAL, so that programs use their fallbacks.",
    "test_os.*.test_chown_without_permission": _ONE_USER,
    "test_posix.*.test_sched_?etaffinity": "The emulated calls do not check their arguments.",
    "test_posix.*.test_setscheduler_with_policy": "`posix_spawn` rejects the run's SCHED_BATCH.",
}
"""Patterns for the tests that fail in virtual time, each with the reason."""


def run(module: str, only: list[str], *, is_virtual: bool) -> tuple[int, dict[str, str]]:
    """Return the number of tests that passed, and the error of each that failed."""
    with tempfile.TemporaryDirectory() as scratch:
        (directory := Path(scratch, "run")).mkdir()
        user = NOBODY if os.geteuid() == 0 else None
        for path in (scratch, directory) if user else ():
            os.chown(path, user, user)
        seen, command = directory, []
        if is_virtual:
            seen = supervisor.MOUNT_POINT
            program = shutil.copy(str(supervisor.program()), scratch)  # any user may run the copy
            command = [program, f"--directory={directory}", f"--mount-point={seen}", "--"]
        command += [PYTHON, "-m", "test", f"test_{module}", "-v"]
        command += [f"--ignore={each}" for each in LEFT_OUT] + [f"--match={each}" for each in only]
        with (log := Path(scratch, "log")).open("wb") as output:
            subprocess.run(
                ["timeout", "--signal=KILL", "300", *command],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                cwd=directory,
                env={"PATH": "/usr/bin:/bin", "LANG": "C.UTF-8", "HOME": str(seen)},
                user=user,
                group=user,
                extra_groups=[] if user else None,
                check=False,
            )
        return outcomes(log.read_text(errors="replace"))


def outcomes(log: str) -> tuple[int, dict[str, str]]:
    """Read unittest's summary. CPython's XML report leaves out the failures of subtests."""
    if not (summary := re.search(r"(?m)^Ran (\d+) tests? in .*\n\n(OK|FAILED)(.*)", log)):
        raise ChildProcessError(log[-1500:])
    failure = r"(?s)={70}\n(?:FAIL|ERROR): \w+ \(([\w.]+)\).*?-{70}\n(.*?)(?=[-=]{70})"
    failed = dict(re.findall(failure, log))
    if summary[2] == "FAILED" and not failed:
        raise ChildProcessError(log[-1500:])
    skipped = sum(map(int, re.findall(r"skipped=(\d+)", summary[3])))
    return int(summary[1]) - skipped - len(failed), failed


def problems_of(module: str) -> list[str]:
    """Run the tests of one module, and print their counts."""
    try:
        passed, failed = run(module, [], is_virtual=True)
        patterns = [each for each in DIFFERENCES if each.startswith(f"test_{module}.")]
        known = {p: [name for name in failed if fnmatchcase(name, f"test.{p}")] for p in patterns}
        others = sorted(set(failed).difference(*known.values()))
        anyway = run(module, others, is_virtual=False)[1] if others else {}
    except ChildProcessError as error:
        return [f"test_{module} did not finish:\n{error}"]
    print(
        f"test_{module}: {passed} passed, {len(failed) - len(others)} differ as expected, "
        f"{len(anyway)} fail on the real kernel too",
        flush=True,
    )
    return [
        *(f"{n} fails only in virtual time:\n{failed[n]}" for n in others if n not in anyway),
        *(f"{p} no longer fails; remove it from DIFFERENCES." for p in known if not known[p]),
        *([] if passed else [f"No test of test_{module} passed."]),
    ]


if __name__ == "__main__":
    if unknown := set(sys.argv[1:]) - set(MODULES):
        sys.exit(f"{min(unknown)} is not one of the modules: {' '.join(MODULES)}")
    trial = subprocess.run(
        [PYTHON, "-c", "import test.test_stat"], capture_output=True, check=False
    )
    lacks_tests = trial.returncode != 0 and f"{PYTHON} lacks them; install libpython3.11-testsuite"
    if missing := supervisor.why_not() or lacks_tests:
        print(f"CPython's tests were not run: {missing}.")
        sys.exit(1 if os.environ.get("GONG_NEEDS_ALL") else SKIPPED)
    sys.exit("\n".join(p for module in sys.argv[1:] or MODULES for p in problems_of(module)) or 0)
