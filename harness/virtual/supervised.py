"""Tell whether this process runs in virtual time. Small programs import this instead of `supervisor`."""

import os
from typing import Final

VARIABLE: Final = "GONG_VIRTUAL_TIME"
REAL_TIME_VARIABLE: Final = "GONG_SANDBOX"


def is_supervised() -> bool:
    """Return whether this process runs in virtual time."""
    return VARIABLE in os.environ


def is_sandboxed() -> bool:
    """Return whether this process is in the private namespaces of a run, in virtual or real time."""
    return is_supervised() or REAL_TIME_VARIABLE in os.environ
