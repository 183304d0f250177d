"""Tell whether this process runs in virtual time. Small programs import this instead of `supervisor`."""

import os
from typing import Final

VARIABLE: Final = "GONG_VIRTUAL_TIME"


def is_supervised() -> bool:
    """Return whether this process runs in virtual time."""
    return VARIABLE in os.environ
