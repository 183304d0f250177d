"""Follow paths in an unpacked image as a process would whose root it is."""

import errno
import os
from typing import Final

_LINKS_MAX: Final = 40
"""Linux gives up after the same number."""


def resolve_in(root: str, path: str) -> str:
    """Return a path on this machine that has no links. Neither links nor `..` leave the root.

    The path need not exist. Raises OSError if its links form a loop.
    """
    resolved: list[str] = []
    remaining = path.split("/")[::-1]
    links = 0
    while remaining:
        part = remaining.pop()
        if part == "..":
            del resolved[-1:]
        elif part not in ("", "."):
            place = "/".join((root, *resolved, part))
            if not os.path.islink(place):  # noqa: PTH114 - pathlib is too slow for unpacking
                resolved.append(part)
                continue
            if (links := links + 1) > _LINKS_MAX:
                raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), path)
            target = os.readlink(place)  # noqa: PTH115
            if target.startswith("/"):
                resolved.clear()
            remaining += target.split("/")[::-1]
    return "/".join((root, *resolved))
