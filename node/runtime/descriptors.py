"""Reserve file descriptors for the disk and for peers, so that clients cannot use them all.

   descriptor 0 ··· first come, first served ··· ┊ links ┊ files ┊ limit
                                                 └── reserved ──┘

The kernel gives each new file the lowest free descriptor. A connection with a high descriptor
therefore shows that nearly all lower ones are in use, by any part of the process, and nothing needs
to be counted.
"""

import resource
import sys
from typing import Final

from gong.node.runtime.logs import logger

_log = logger("process")

_KEPT_MAX: Final = 128
"""Each replica opens about five files at once to take a snapshot or switch its journal, and a peer
port accepts up to 64 links.
"""

_KEPT_MIN: Final = 16


def raise_limit() -> None:
    """Raise the soft limit on open files to the hard limit.

    The usual soft limit of 1,024 exists for programs that use select(), which cannot handle more.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != hard:
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        except (OSError, ValueError) as error:  # some systems reject their own hard limit
            _log.warning("cannot raise the limit of %d open files: %s", soft, error)


def check_room_for(clients: int) -> None:
    """Log a warning if the limit on open files is too low for `limits.connections_max`."""
    if clients_below() < clients:
        _log.warning(
            "the limit of %d open files leaves room for fewer than %d clients, but"
            " limits.connections_max is %d; raise the limit with ulimit -n",
            _limit(),
            clients_below(),
            clients,
        )


def clients_below() -> int:
    """Return the lowest descriptor that a client connection may not use."""
    limit = _limit()
    return limit - _kept(limit)


def operators_below() -> int:
    """Return the lowest descriptor that an operator may not use. It leaves most to the links."""
    limit = _limit()
    return limit - _kept(limit) * 7 // 8


def links_below() -> int:
    """Return the lowest descriptor that is reserved for files.

    The range just below it is for links and metrics scrapes, and clients cannot use it.
    """
    limit = _limit()
    return limit - _kept(limit) // 2


def _limit() -> int:
    # Not cached, because an operator may change the limit of a running process (prlimit).
    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return sys.maxsize if soft == resource.RLIM_INFINITY else soft


def _kept(limit: int) -> int:
    return min(max(limit // 4, _KEPT_MIN), _KEPT_MAX)
