"""Report the conditions that are planted in the servers, and count the reports.

All nodes append to the file that an environment variable names. They do not use their logs, because
gong aims faults at rare log lines. The order of the file shows what no single node knows: whether a
response would lack a write that another node has already acknowledged.
"""

import json
import os
from collections import Counter
from collections.abc import Iterable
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


def hit_if_stale(name: str, key: str, version: object) -> None:
    """Report a condition that holds if a later version of the key has been acknowledged."""
    _append("read", name, key, version)


def new_cluster() -> None:
    """Report a start with an empty disk, after which the keys of earlier runs no longer count."""
    _append("new cluster")


def count(lines: Iterable[str]) -> Counter[str]:
    """Return how often each condition has held."""
    hits, newest = Counter[str](), dict[str, Any]()
    for line in lines:
        match json.loads(line):
            case ["hit", name]:
                hits[name] += 1
            case ["acknowledged", key, version]:
                newest[key] = max(version, newest.get(key, version))
            case ["read", name, key, version] if version < newest.get(key, version):
                hits[name] += 1
            case ["new cluster"]:
                newest.clear()
    return hits


def _append(*fields: object) -> None:
    if (descriptor := _descriptor()) is not None:
        os.write(descriptor, json.dumps(fields).encode() + b"\n")


@cache
def _descriptor() -> int | None:
    path = os.environ.get(VARIABLE)
    return os.open(path, os.O_WRONLY | os.O_APPEND) if path else None
