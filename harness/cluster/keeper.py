"""Supervise one server, and kill all of its processes however gong exits.

    python keeper.py LOG STREAMS COMMAND…        ends with the server's exit status or signal

STREAMS is a pair of descriptors, such as `5,6`, that become the server's standard input and output.
If STREAMS is empty, the input is empty and the output goes to the log.

Every process that the server starts remains a descendant of the keeper. This includes daemons,
because Linux reparents orphans to the nearest "subreaper". When the keeper's standard input closes,
because gong has exited or was killed, all descendants get SIGKILL.

A byte on the standard input is the number of a signal. SIGKILL goes to the server's main process
alone. Any other signal goes to each child of the keeper, including those that it inherits later,
and through `sh -c` to its command. The later commands of a pipeline are spared, because they end
with their input, and the server may still write to them. With `TO_ALL`, the signal goes to all
present descendants. The keeper then stays until all descendants have ended.

The keeper is a standalone program that imports nothing from gong, so that it starts quickly, even
in a network namespace. If gong was built with a compiler, `native/keeper.cpp` replaces it.
Only that keeper can start a container.
"""

import ctypes
import os
import select
import signal
import sys
import time
from contextlib import suppress
from functools import cache

TO_ALL = 0x80
_PR_SET_PDEATHSIG = 1
_PR_SET_DUMPABLE = 4
_PR_SET_CHILD_SUBREAPER = 36
_ALL = -1
_EXIT_TIMEOUT_S = 5.0
"""A killed process cannot exit while it waits for a disk that hangs."""


def command_for(log: str, streams: tuple[int, ...], *command: str) -> list[str]:
    """Return the command that runs `command` under a keeper."""
    program = [native] if (native := native_program()) else [sys.executable, "-I", "-S", __file__]
    return [*program, log, ",".join(map(str, streams)), *command]


@cache
def native_program() -> str | None:
    """Return the native keeper, or None if it was not built."""
    from gong.native_parts import path_of  # noqa: PLC0415 - as a program, this runs without gong

    path = path_of("keeper")
    return str(path) if path and os.access(path, os.X_OK) else None


def _children_by_parent() -> dict[int, list[tuple[int, str]]]:
    """Return the children of every process with their states.

    Zombies are left out unless they still have running threads. The main thread of a server may
    exit long before its last thread, which keeps the server's ports open.
    """
    below: dict[int, list[tuple[int, str]]] = {}
    for name in os.listdir("/proc"):  # noqa: PTH208 - see above
        if name.isdigit():
            try:
                fields = _read(f"/proc/{name}/stat").rpartition(b") ")[2].decode().split()
            except FileNotFoundError, ProcessLookupError:
                continue
            state, parent, threads = fields[0], fields[1], fields[17]
            if state not in ("Z", "X") or int(threads) > 1:
                below.setdefault(int(parent), []).append((int(name), state))
    return below


def children_of(parents: set[int]) -> dict[int, str]:
    """Return the living descendants of these processes with their states."""
    below, waiting = _children_by_parent(), list(parents)
    found: dict[int, str] = {}
    while waiting:
        for number, state in below.get(waiting.pop(), ()):
            found[number] = state
            waiting.append(number)
    return found


def _read(path: str) -> bytes:
    """Read a small file with as few calls as possible, because each is expensive in virtual time."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return os.read(descriptor, 4096)
    finally:
        os.close(descriptor)


def signal_all(parent: int, number: int, *, has_init: bool = False) -> int:
    """Signal every descendant of `parent`, including new ones, and return how many there were.

    After SIGKILL, wait until they have ended. Processes that wait for a disk are not awaited, and
    neither is a container's init while they keep it from exiting.
    """
    felt: set[int] = set()
    while True:
        states = children_of({parent})
        left = [
            child
            for child, state in states.items()
            if child not in felt or (number == signal.SIGKILL and state != "D")
        ]
        is_held = has_init and len(left) == 1 < len(states) and felt.issuperset(left)
        if not left or is_held:
            return len(felt)
        for child in left:
            with suppress(ProcessLookupError):
                os.kill(child, number)
            felt.add(child)
        time.sleep(0.0005)  # a killed process needs a moment to exit


def main(log: str, streams: str, *command: str) -> int:
    """Start the server, and wait until it exits or standard input closes."""
    libc = ctypes.CDLL(None)
    libc.prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())  # for the server too
    read_end, write_end = os.pipe()
    os.set_blocking(write_end, False)
    signal.set_wakeup_fd(write_end)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    output = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
    given = [int(number) for number in streams.split(",") if number]
    for number in given:
        os.set_inheritable(number, False)  # the server gets them under other numbers
    server = os.fork()
    if not server:
        _become(libc, given or [os.open(os.devnull, os.O_RDONLY), output], output, command)
    for number in given:
        os.close(number)  # so that gong sees EOF when the server closes them
    status = _wait_server(server, read_end)
    signal_all(os.getpid(), signal.SIGKILL)
    # A zombie that is left to init may linger, and look alive to a server that checks its PID file.
    deadline = time.monotonic() + _EXIT_TIMEOUT_S
    while _reap(_ALL) is None and time.monotonic() < deadline:
        time.sleep(0.001)
    if status is None:
        return 0
    if os.WIFSIGNALED(status):
        libc.prctl(_PR_SET_DUMPABLE, 0, 0, 0, 0)  # so that the server's core file is the only one
        libc.signal(os.WTERMSIG(status), None)
        os.kill(os.getpid(), os.WTERMSIG(status))
    return os.waitstatus_to_exitcode(status) % 256


def _wait_server(server: int, wakeups: int) -> int | None:
    """Serve gong's requests. Return the server's wait status, or None if the input closes first."""
    awaited, stop_signal, signalled = server, 0, set[int]()
    while True:
        ready, _, _ = select.select([0, wakeups], [], [])
        if wakeups in ready:
            os.read(wakeups, 4096)
        if 0 in ready:
            if not (request := os.read(0, 1)):
                return None
            if request[0] == signal.SIGKILL:
                os.kill(server, signal.SIGKILL)
            elif request[0] & TO_ALL:
                signal_all(os.getpid(), request[0] & ~TO_ALL)
            else:
                stop_signal = request[0]
            awaited = _ALL
        if (status := _reap(awaited)) is not None:
            return status
        if stop_signal:
            _signal_new_children(stop_signal, signalled)


def _signal_new_children(number: int, signalled: set[int]) -> None:
    """Signal each child once, and the command of one that is `sh -c`, which passes no signal on."""
    below, parents, due = _children_by_parent(), [os.getpid()], []
    outputs = {_target_of(process, 1) for children in below.values() for process, _ in children}
    pipes = {target for target in outputs if target.startswith("pipe:")}
    while parents:
        for child, _ in below.get(parents.pop(), ()):
            with suppress(FileNotFoundError, ProcessLookupError):
                program, _, arguments = _read(f"/proc/{child}/cmdline").partition(b"\0")
                if program.endswith(b"sh") and arguments.startswith(b"-c"):
                    parents.append(child)
                if child not in signalled and _target_of(child, 0) not in pipes:
                    due.append(child)
                signalled.add(child)
    for child in due:
        with suppress(ProcessLookupError):
            os.kill(child, number)


def _target_of(process: int, descriptor: int) -> str:
    """Return what a descriptor refers to, such as `pipe:[4711]`, or nothing if that is unknown."""
    try:
        return os.readlink(f"/proc/{process}/fd/{descriptor}")  # noqa: PTH115 - see above
    except OSError:
        return ""


def _become(libc: ctypes.CDLL, streams: list[int], log: int, command: tuple[str, ...]) -> None:
    """Execute the server in the forked child, and arrange for it to die with the keeper."""
    libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
    os.setsid()
    # An ignored signal stays ignored after exec. Python ignores SIGPIPE and SIGXFSZ, `nohup` ignores
    # SIGHUP, and a shell's background job ignores SIGINT and SIGQUIT.
    for each in signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP}:
        signal.signal(each, signal.SIG_DFL)
    for number, stream in enumerate((*streams, log)):
        os.dup2(stream, number)
    try:
        os.execvp(command[0], command)  # noqa: S606 - a shell would be one more process
    except OSError as error:
        os.write(2, f"{command[0]}: {error.strerror}\n".encode())
    os._exit(127)


def _reap(awaited: int) -> int | None:
    """Reap exited children. Return a wait status if the awaited process, or `_ALL`, has exited."""
    while True:
        try:
            number, status = os.waitpid(-1, os.WNOHANG)
        except ChildProcessError:
            return 0
        if not number:
            return None
        if number == awaited:
            return status


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
