"""`gong run` against servers that others have written, which are not everywhere."""

import os
import sys
from pathlib import Path
from typing import Final

import pytest
import trio

from gong.harness.adapters.catalogue import find_system
from tests.support.needed import is_missing
from tests.support.processes import Finished, processes_naming

TRIES: Final = 5
"""The maximum number of runs in which to find a known bug, because one run can miss a race."""
TIMEOUT_S: Final = 300
"""Of one run. They take half a minute, and minutes where many share two processors."""


async def judge(
    system: str, *options: object, out: Path, first_on_path: Path | None = None
) -> Finished:
    """What `gong run` says of it; skips the test where the server is missing."""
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
    """The explanation of a counterexample, from as few runs as it takes."""
    for _ in range(TRIES):
        done = await judge(system, *options, out=out)
        assert done.code in (0, 1), done.out + done.err
        if done.code == 1:
            assert done.out.startswith("NOT LINEARIZABLE"), done.out + done.err
            return done.out
    pytest.fail(f"{system} kept its promise {TRIES} times")
