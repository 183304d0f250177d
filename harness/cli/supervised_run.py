"""A worker of `gong.harness.suite.child`: it imports gong once, and forks for each `gong run`.

Its standard input is a socket, on which it receives the arguments of a run as a line, and responds
with the exit status and its CPU time so far. If that input ends, the current run stops cleanly and the
worker exits. The worker itself never loads a user's code.
"""

import gc
import os
import signal
import sys
from contextlib import suppress
from importlib import import_module
from threading import Thread  # noqa: TID251 - it must also work before and after Trio runs
from typing import NoReturn

import msgspec

from gong.harness import shared_cache
from gong.harness.cli import ExitCode, main
from gong.harness.quick_exit import quick_exit


def _serve(cache: list[int]) -> None:
    shared_cache.join(cache)
    requests = os.fdopen(os.dup(0), "rb")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    modules = ["gong.harness.cli.run"]
    gc.disable()
    for line in requests:
        for name in modules:
            import_module(name)
        gc.freeze()  # a collection in the fork would copy every page
        with shared_cache.unnamed_file() as imported:
            if (child := os.fork()) == 0:
                Thread(target=_stop_when_closed, args=[requests.fileno()], daemon=True).start()
                _run([*map(os.fsdecode, msgspec.json.decode(line, type=list[bytes]))], imported)
            status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
            modules = shared_cache.contents_of(imported).decode().split()
        with suppress(BrokenPipeError):  # the command has been killed
            os.write(requests.fileno(), msgspec.json.encode([status, sum(os.times()[:4])]))


def _stop_when_closed(descriptor: int) -> None:
    os.read(descriptor, 1)
    os.kill(os.getpid(), signal.SIGTERM)


def _run(arguments: list[str], imported: int) -> NoReturn:
    """Perform a run, and list the modules of gong that the worker should import for the next."""
    known, status = set(sys.modules), int(ExitCode.DEFECT)
    gc.enable()
    try:
        main(["run", *arguments])
    except SystemExit as ended:
        status = ended.code if isinstance(ended.code, int) else status
    new = [name for name in list(sys.modules) if name.startswith("gong.") and name not in known]
    os.write(imported, " ".join(new).encode())
    quick_exit(status)


if __name__ == "__main__":
    _serve([*map(int, sys.argv[1:])])
