"""Report the conditions that are planted in the servers, and count the reports.

All nodes append to the file that an environment variable names. They do not use their logs, because
gong aims faults at rare log lines. The order of the file shows what no single node knows: whether a
response would lack a write that another node has already acknowledged.
"""

import json
import os
from collections import Counter
from collections.abc import Iterable, Mapping
from functools import cache
from typing import Any, Final

VARIABLE: Final = "SCOREBOARD_PROBES"


def hit(name: str, *, when: object = True) -> None:
    """Report that a condition holds."""
    if when:
        _append("hit", name)


def acknowledged(key: str, version: object) -> None:
    """Report that a client knows of this version of a key."""
    _append("acknowledged", key, version)


def begin_read(key: str) -> str:
    """Report the start of a read, and return a name for it."""
    _append("read", read := os.urandom(8).hex(), key)
    return read


def hit_if_stale(read: str, versions: Mapping[str, object]) -> None:
    """Report the version that a read would return under each condition. Only its first report counts.

    A condition holds if a later version was acknowledged before the read began.
    """
    _append("response", read, versions)


def new_cluster() -> None:
    """Report a start with an empty disk, after which the keys of earlier runs no longer count."""
    _append("new cluster")


def count(lines: Iterable[str]) -> Counter[str]:
    """Return how often each condition has held."""
    hits, newest, expected = Counter[str](), dict[str, Any](), dict[str, Any]()
    for line in lines:
        match json.loads(line):
            case ["hit", name]:
                hits[name] += 1
            case ["acknowledged", key, version]:
                newest[key] = max(version, newest.get(key, version))
            case ["read", read, key] if key in newest:
                expected[read] = newest[key]
            case ["response", read, versions] if read in expected:
                least = expected.pop(read)
                hits.update(name for name, version in versions.items() if version < least)
            case ["new cluster"]:
                newest.clear()
            case _:  # this read has nothing to miss, or has been counted
                pass
    return hits


def _append(*fields: object) -> None:
    if (descriptor := _descriptor()) is not None:
        os.write(descriptor, json.dumps(fields).encode() + b"\n")


@cache
def _descriptor() -> int | None:
    path = os.environ.get(VARIABLE)
    return os.open(path, os.O_WRONLY | os.O_APPEND) if path else None
