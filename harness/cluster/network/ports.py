"""Allocate loopback ports outside the ephemeral range that no other gong process will use.

A replica that is briefly down leaves its ports unbound. Any outgoing connection could then take a
port in the ephemeral range, and another run that is looking for free ports could take any other
port. Each process therefore allocates ports from blocks that it has reserved.
"""

import socket
from collections import deque
from functools import cache
from pathlib import Path
from random import Random
from typing import Final

_EPHEMERAL: Final = Path("/proc/sys/net/ipv4/ip_local_port_range")
_LOWEST: Final = 10_000
_HIGHEST_WHEN_UNKNOWN: Final = 30_000
_BLOCK: Final = 200
"""The number of ports per block: enough for several runs, with blocks for about 100 processes."""
_OFFSETS: Final = tuple(11 + 12 * turn % 179 for turn in range(179))
"""The order in which a block is used. Many servers also listen on their port + 1, + 10 or + 100. Any 15
consecutive offsets are more than 10 from each other and from other blocks, and no two are 100 apart."""


def free_ports(count: int, random: Random) -> list[int]:
    """Return `count` distinct ports that are free now, reusing recent ports last."""
    try:
        highest = int(_EPHEMERAL.read_text().split()[0]) - 1
    except OSError, ValueError, IndexError:
        highest = _HIGHEST_WHEN_UNKNOWN
    return _own_ports(_LOWEST if highest - _LOWEST > 1000 else 1024, highest).take(count, random)


class _Ports:
    """The ports of a range that this process has reserved."""

    def __init__(self, lowest: int, highest: int) -> None:
        self._range = lowest, highest
        self._own: deque[int] = deque()

    def take(self, count: int, random: Random) -> list[int]:
        found: list[int] = []
        untried = len(self._own)
        while len(found) < count:
            if not untried:
                block = self._reserve_block(random)
                self._own.extendleft(reversed(block))
                untried = len(block)
            untried -= 1
            self._own.rotate(-1)
            if _bind(self._own[-1], keep=False):
                found.append(self._own[-1])
        return found

    def _reserve_block(self, random: Random) -> list[int]:
        """Reserve a block by binding its first port, which stays bound until this process exits."""
        lowest, highest = self._range
        firsts = range(lowest, highest - max(_OFFSETS), _BLOCK)
        for first in random.sample(firsts, len(firsts)):
            if _bind(first, keep=True):
                return [first + offset for offset in _OFFSETS]
        raise AssertionError(f"all ports from {lowest} to {highest} are reserved by other runs")


_own_ports = cache(_Ports)


def _bind(port: int, *, keep: bool) -> bool:
    """Return whether the port is free, even for a server that does not set SO_REUSEADDR."""
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        if keep:
            probe.detach()  # keeps the port bound until the process exits
        return True
