"""Bounded polling for adapters, so that a server that never gets ready cannot hang a run."""

import time
from collections.abc import Callable
from typing import Final

from gong.harness.adapters import StartError

_LOOK_AGAIN_S: Final = 0.05


def wait_until(problem: Callable[[], str], timeout_s: float) -> None:
    """Call `problem` until it returns "". On timeout, raise StartError with its last result."""
    deadline = time.monotonic() + timeout_s
    while said := problem():
        if time.monotonic() > deadline:
            raise StartError(f"{said} (gave up after {timeout_s:.0f} s)")
        time.sleep(_LOOK_AGAIN_S)
