"""Keep a replica's files and sockets from a process that the application forks.

Close-on-exec does not help with a worker of `multiprocessing`, which never calls exec. If it outlived
the replica, it would hold the journal's lock and the port. It would also keep connections open, so that
the peers would go on sending to it instead of the restarted replica.
"""

import os
from typing import Protocol
from weakref import WeakSet


class _HasDescriptor(Protocol):
    def fileno(self) -> int:
        """Return the descriptor, or -1 after it was closed."""


_private: WeakSet[_HasDescriptor] = WeakSet()


def keep_from_children(file: _HasDescriptor) -> None:
    """Release this file or socket in each forked process."""
    _private.add(file)


def _release_all() -> None:
    descriptors = [file.fileno() for file in _private if file.fileno() >= 0]
    _private.clear()
    if not descriptors:
        return
    # The child still has the objects, which may close their descriptors later. So those stay in use.
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in descriptors:
        os.dup2(null, descriptor, inheritable=False)
    os.close(null)


os.register_at_fork(after_in_child=_release_all)
