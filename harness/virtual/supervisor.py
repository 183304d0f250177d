"""Start the supervisor, the program that is built from `native/`, and read its report."""

import os
import platform
import re
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from datetime import UTC, date, datetime, time, timedelta
from functools import cache
from pathlib import Path
from typing import Final

import msgspec

from gong.harness.concurrency.shared_cache import shared
from gong.harness.virtual.supervised import (
    REAL_TIME_VARIABLE,
    VARIABLE,
    is_sandboxed,
    is_supervised as is_supervised,  # noqa: PLC0414
)
from gong.native_parts import SUPERVISOR_MACHINES, path_of, why_missing

MOUNT_POINT: Final = Path("/dev/shm/gong-run")  # noqa: S108 - the run has its own /dev/shm
"""Where the processes of a run see its directory, so that their paths are the same in every run."""

START: Final = 1000 * 10**9
"""The monotonic clock at the start of a run, in nanoseconds. Histories use this clock."""

DATE_VARIABLE: Final = "GONG_DATE"
"""Holds the day on which a pytest test in virtual time has started."""

_OF_THE_SESSION: Final = re.compile(
    r"_|PWD|OLDPWD|SHLVL|LINES|COLUMNS|WINDOWID|STY|DISPLAY|LS_COLORS|COLORTERM|INVOCATION_ID"
    r"|JOURNAL_STREAM|MAKEFLAGS|MAKELEVEL|MFLAGS|GPG_TTY|PS1|PYTHONHASHSEED"
    r"|TERM|TERM_(PROGRAM|PROGRAM_VERSION|SESSION_ID)|TERMCAP|TERMINAL_EMULATOR|TMUX|TMUX_PANE"
    r"|TERMINATOR_(UUID|DBUS_NAME|DBUS_PATH)|SSH_(AGENT_PID|AUTH_SOCK|CLIENT|CONNECTION|TTY)"
    r"|XDG_SESSION_(CLASS|DESKTOP|ID|PATH|TYPE)|DBUS_SESSION_BUS_ADDRESS|VSCODE_.*"
    r"|PYTEST_(ADDOPTS|CURRENT_TEST|DEBUG_TEMPROOT|VERSION|XDIST_.*)"
)
"""Variables that differ between terminals or tests. Even the length of the environment moves a
program's objects in memory, and can change the order in which it visits them. A shorter prefix would
also match an application's own variables, such as TERMINATION_GRACE_S or SSH_HOST."""
_OF_A_JOB: Final = {
    "GITHUB_ACTIONS": re.compile(
        r"GITHUB_(ACTIONS?|ACTOR|EVENT|REF|REPOSITORY|RUN|WORKFLOW)(_.*)?"
        r"|GITHUB_((API|GRAPHQL|SERVER)_URL|(BASE|HEAD)_REF|ENV|JOB|OUTPUT|PATH|RETENTION_DAYS|SHA"
        r"|STATE|STEP_SUMMARY|TRIGGERING_ACTOR|WORKSPACE)"
        r"|RUNNER_(ARCH|DEBUG|ENVIRONMENT|NAME|OS|PERFLOG|TEMP|TOOL_CACHE|TRACKING_ID|USER"
        r"|WORKSPACE)"
    ),
    "GITLAB_CI": re.compile(r"CI_(COMMIT|CONCURRENT|JOB|MERGE_REQUEST|PIPELINE|RUNNER)_.*"),
}
"""The variables that a CI service sets, each by the variable with which it marks its jobs."""
_POLLS: Final = (
    *("clock_gettime", "gettimeofday", "time", "sched_yield"),
    *("poll", "ppoll", "select", "pselect6", "epoll_wait", "epoll_pwait", "epoll_pwait2"),
)
_POLLS_MIN, _POLLS_SHARE = 200_000, 0.9
"""A busy loop makes at least so many of those calls in a run, and this share of all its stops."""


class Difference(msgspec.Struct, frozen=True):
    """The first step at which a run differed from an earlier one."""

    step: int
    elapsed_ns: int
    process: str
    call: str


class Spin(msgspec.Struct, frozen=True):
    """The longest time for which a thread of a node has only polled, or has run in a circle."""

    node: str
    began: int
    """When the thread had last waited, on the clock of the history."""
    length_ns: int
    first_began: int
    """The same for the run's first busy loop that was more than a brief wait."""


class Report(msgspec.Struct, frozen=True, kw_only=True):
    """What the supervisor says about a run."""

    digest: str
    """A hash of the schedule, and of all bytes that were sent through sockets and pipes."""
    status: int
    steps: int
    elapsed_ns: int
    problem: str | None = None
    """Why the supervisor had to end the run."""
    is_hung: bool = False
    """Whether the `problem` is an endless loop of the first process, which real time would have too."""
    difference: Difference | None = None
    programs: list[str] = []
    """The programs that were executed, and each of their arguments as a path."""
    unanswered_ports: dict[int, str] = {}
    """The ports that no process ever bound, each with a process that connected to it."""
    stops: int = 0
    """How often threads have stopped. This decides the supervisor's cost, and varies less than CPU time."""
    uncompiled_bytes: int = 0
    """The size of the Python sources that the nodes have imported without bytecode."""
    calls: dict[str, int] = {}
    """How often threads have stopped at each system call."""
    traps_cpuid: bool = True
    """Whether the supervisor could hide the processor's own random numbers from programs."""
    traps_counter: bool = True
    """Whether the processor's counter showed virtual time. On aarch64, that needs Linux 6.12."""
    preempted: list[str] = []
    """The processes in which a spinning thread was preempted, as real time decided."""
    spin: Spin | None = None
    parents: list[str] | None = None
    """The processes of nodes that have started a thread or another process."""
    nodes_cpu_ns: dict[str, int] = {}
    others_cpu_ns: dict[str, int] = {}
    marked_cpu_ns: int = 0
    """Real CPU times, which `gong.harness.virtual.usage` adds up."""

    @property
    def has_busy_loop(self) -> bool:
        """Whether a thread had to be preempted, or the run did little else than poll."""
        polls = sum(self.calls.get(name, 0) for name in _POLLS)
        return bool(self.preempted) or polls > max(_POLLS_MIN, _POLLS_SHARE * self.stops)

    @property
    def why_unrepeatable(self) -> str | None:
        """A warning that the run may not repeat, if there is a known reason."""
        if not self.preempted:
            return None
        warning = (
            f"this run may not repeat: a thread of {self.preempted[0]} kept running without a "
            "system call, so gong preempted it at a moment that depends on real time"
        )
        if others := len(self.preempted) - 1:
            warning += f"; the same happened in {others} more of the run's processes"
        return warning


def next_date(start_time: str | None = None) -> date:
    """Return the day on which it is next this time in UTC, which by default is midnight.

    A new run starts then, so that today's certificates are valid in it.
    """
    now = datetime.now(UTC)
    return now.date() + timedelta(days=1 if _start(now.date(), start_time) <= now else 0)


def _start(day: date, start_time: str | None) -> datetime:
    return datetime.combine(day, time.fromisoformat(start_time or "00:00"), UTC)


def program() -> Path | None:
    """Return the supervisor, or None if it was not built."""
    return path_of("supervisor")


@cache
@shared
def why_not() -> str:
    """Return why this machine cannot run programs in virtual time, or ""."""
    if is_sandboxed():
        return ""
    if sys.platform != "linux" or platform.machine() not in SUPERVISOR_MACHINES:
        machine = f"{platform.system()} on {platform.machine()}"
        return f"virtual time needs Linux on x86-64 or aarch64, and this is {machine}"
    if program() is None:
        return f"virtual time needs gong's supervisor, but {why_missing('supervisor')}"
    return _try_shell()


@cache
@shared
def why_no_sandbox() -> str:
    """Return why this machine cannot give a run in real time its own namespaces, or ""."""
    if not why_not():
        return ""
    if program() is None:
        return f"they come from gong's supervisor, and {why_missing('supervisor')}"
    return _try_shell(options=["--real-time"])


def why_no_other_user() -> str:
    """Return why root cannot start a program as another user in virtual time, or ""."""
    if why_not():
        return "it needs virtual time"
    if not shutil.which("setpriv"):
        return "setpriv is missing: install the package util-linux"
    return _try_shell("setpriv", "--reuid=65534") and (
        "servers that refuse to run as root, such as PostgreSQL, cannot run in virtual time; in a "
        "container, pass `--cap-add SYS_ADMIN --cap-add SYS_PTRACE`"
    )


def _try_shell(*wrapper: str, options: Sequence[str] = ()) -> str:
    path = program()
    # The shell reads from a pipe and waits for children, which tries what the supervisor relies on.
    trial = [str(path), *options, "--", *wrapper, "/bin/sh", "-c", "echo | read line"]
    try:
        tried = subprocess.run(trial, capture_output=True, text=True, check=False)  # noqa: S603
    except OSError as error:
        return f"cannot start {path}: {error.strerror}"
    if tried.returncode == 0:
        return ""
    return tried.stderr.strip() or f"the supervisor ended with status {tried.returncode}"


def job_variables() -> list[str]:
    """Return the variables that a run does not get because they seem to belong to a CI job."""
    patterns = [names for mark, names in _OF_A_JOB.items() if mark in os.environ]
    return sorted(name for name in os.environ if any(each.fullmatch(name) for each in patterns))


def environment() -> dict[str, str]:
    """Return the environment of a supervised command."""
    removed = {*job_variables(), *filter(_OF_THE_SESSION.fullmatch, os.environ)}
    kept = {name: text for name, text in os.environ.items() if name not in removed}
    # Without cached bytecode, compiling gong's own modules would take most of a short run.
    kept.pop("PYTHONDONTWRITEBYTECODE", None)
    # OpenSSL and BoringSSL must not use rdrand or rdseed, which only some processors can hide.
    kept.setdefault("OPENSSL_ia32cap", "~0x4000000000000000:~0x40000")
    return dict(sorted((kept | {VARIABLE: "1"}).items()))


def python_command(program: str, *, name: str) -> list[str]:
    """Return the command for a Python program of gong, which reports call "gong's `name`"."""
    # `Thread::describe` in native/thread.cpp reads the name between the two number signs.
    return [sys.executable, "-P", "-c", f"\n# gong's {name} #\n{program}"]


def start(
    command: Sequence[str],
    *,
    seed: int,
    output: int,
    day: date | None = None,
    start_time: str | None = None,
    cwd: Path | None = None,
    variables: Mapping[str, str] | None = None,
    branches: Sequence[tuple[int, int]] = (),
    stop_at: int | None = None,
    save: int | None = None,
    restore: int | None = None,
    **files: Path | None,
) -> subprocess.Popen[bytes]:
    """Start a command under the supervisor. The run ends at the latest when this thread does.

    Args:
        command: the program and its arguments.
        seed: decides the schedule and all random bytes.
        output: the descriptor of a file, for the standard output and error of the command.
        day: the wall clock starts on this day, by default at the next midnight UTC.
        start_time: the time of that day as HH:MM:SS in UTC, if it is not midnight.
        cwd: the working directory of the command, if it is not that of this process.
        variables: its environment, if it is not `environment()`.
        branches: times of the monotonic clock, each with the seed that decides from then on.
        stop_at: the time at which all processes are killed, except those of gong's disks.
        save: the descriptor of a file that receives a snapshot of the command.
        restore: the descriptor of the snapshot from which the command continues.
        files: the options of `native/main.cpp` that are paths, such as `report`.
    """
    given = {**files, "save": save, "restore": restore}
    options = [f"--{name}={value}" for name, value in given.items() if value is not None]
    options += [f"--seed={seed % 2**64}", f"--mount-point={MOUNT_POINT}"]
    if day is not None:
        options.append(f"--date={_start(day, start_time).timestamp():.0f}")
    if branches:
        options.append(f"--branches={','.join(f'{at}:{new}' for at, new in branches)}")
    if stop_at is not None:
        options.append(f"--stop-at={stop_at}")
    return subprocess.Popen(  # noqa: S603
        [str(program()), *options, "--", *command],
        stdin=subprocess.DEVNULL,
        stdout=output,
        stderr=output,
        pass_fds=[each for each in (save, restore) if each is not None],
        cwd=cwd,
        env=variables or environment(),
        start_new_session=True,  # Ctrl-C in the terminal is for gong to handle
    )


def start_in_real_time(
    command: Sequence[str], *, output: int, directory: Path
) -> subprocess.Popen[bytes]:
    """Like `start`, but in real time. The command gets the same namespaces."""
    options = ("--real-time", f"--directory={directory}", f"--mount-point={MOUNT_POINT}")
    variables = {name: text for name, text in environment().items() if name != VARIABLE}
    return subprocess.Popen(  # noqa: S603
        [str(program()), *options, "--", *command],
        stdin=subprocess.DEVNULL,
        stdout=output,
        stderr=output,
        env=variables | {REAL_TIME_VARIABLE: "1"},
        start_new_session=True,
    )


def read_report(path: Path) -> Report | None:
    """Return a report, or None if the supervisor ended before it had written it."""
    try:  # a command line need not be UTF-8
        text = path.read_bytes().decode(errors="replace")
        return msgspec.json.decode(text, type=Report)
    except FileNotFoundError, msgspec.DecodeError:
        return None
