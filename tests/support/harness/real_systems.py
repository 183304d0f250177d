"""`gong run` against servers that others have written, which are not everywhere."""

import os
import sys
from pathlib import Path
from typing import Final

import trio

from gong.harness.adapters.catalogue import find_system
from tests.support.needed import is_missing
from tests.support.processes import Finished, processes_naming

LAGGING_FOLLOWER: Final = ("--nemesis", "lag", "--nemesis-interval", 4, "--time-limit", 5)
"""These options keep a follower behind for seconds, so that a stale read needs no race."""
TIMEOUT_S: Final = 300
"""The limit for one run, which can take minutes on a busy machine."""


async def judge(
    system: str, *options: object, out: Path, first_on_path: Path | None = None
) -> Finished:
    """Run `gong run` on the system, or skip the test if its server is missing."""
    if missing := find_system(system).missing():
        is_missing(missing)
    path = [str(first_on_path or Path(sys.executable).parent), os.environ["PATH"]]
    with trio.fail_after(TIMEOUT_S):
        done = await trio.run_process(
            [sys.executable, "-P", "-m", "gong", "run", "--system", system, "--out", str(out)]
            + [str(option) for option in options],
            capture_stdout=True,
            capture_stderr=True,
            check=False,
            env={**os.environ, "PATH": os.pathsep.join(path)},
        )
    assert processes_naming(out) == {}
    return Finished(done.returncode, done.stdout.decode(), done.stderr.decode())


async def find_bug(system: str, *options: object, out: Path) -> str:
    """Return the output of one run, which must find a violation."""
    done = await judge(system, *options, out=out)
    assert done.code == 1, done.out + done.err
    assert done.out.startswith("NOT LINEARIZABLE"), done.out + done.err
    return done.out
