"""Closed-loop clients: each keeps so many requests in flight on a connection of its own.

One task reads for all connections (`gong.node.readers`), and no request has one (`gong.clients.pipeline`). The
load shares the machine with the replicas, so what it costs is part of what is measured, and is reported.
"""

import time
from array import array
from bisect import bisect
from functools import cache, partial
from itertools import accumulate
from random import Random
from typing import Final

from gong.clients import Indeterminate, Rejected
from gong.clients.pipeline import Pipeline
from gong.node.types import RequestNumber
from gong.node.wire.kv import Get, Put, encode_operation
from gong.node.wire.messages import Executed

KEYS: Final = 100_000
"""Different keys; of 16 bytes each."""

DRAWN_BYTES: Final = 4096
"""About so much of operations is drawn at a time: in a row that takes a third of what it does between calls of the system."""


@cache
def _shares(exponent: float) -> list[float]:
    """Of the keys up to each one, when the n-th is asked for n ** -exponent times as often as the first."""
    sums = list(accumulate(rank**-exponent for rank in range(1, KEYS + 1)))
    return [each / sums[-1] for each in sums]


class Keys:
    """Which keys clients ask for: all alike, unless they are to meet more often."""

    def __init__(self, *, conflict_fraction: float = 0.0, zipf: float = 0.0) -> None:
        self._conflict_fraction = conflict_fraction
        self._shares = _shares(zipf) if zipf else None

    def draw(self, random: Random) -> str:
        """One of them."""
        if self._conflict_fraction and random.random() < self._conflict_fraction:
            return "hot".rjust(16)
        if self._shares is None:
            return str(int(random.random() * KEYS)).zfill(16)
        return str(bisect(self._shares, random.random())).zfill(16)


ALIKE: Final = Keys()


def draw(random: Random, put_fraction: float, value: str, keys: Keys = ALIKE) -> tuple[str, bytes]:
    """A random key, and one operation on it."""
    key = keys.draw(random)
    if put_fraction >= 1 or random.random() < put_fraction:
        return key, encode_operation(Put(key, value))
    return key, encode_operation(Get(key))


class Samples:
    """What clients saw while `is_open`."""

    def __init__(self) -> None:
        self.is_open = False
        self.latencies_ns = array("q")
        """Of application requests that were answered while it was open."""
        self.errors = 0
        """Requests that were refused, or whose outcome is unknown, open or not."""


class LoadClient:
    """One connection under load."""

    def __init__(
        self,
        pipeline: Pipeline,
        samples: Samples,
        *,
        in_flight: int,
        fan_out: int,
        put_fraction: float,
        value_bytes: int,
        random: Random,
        keys: Keys = ALIKE,
    ) -> None:
        self._pipeline = pipeline
        self._samples = samples
        self._in_flight = in_flight
        self._fan_out = fan_out
        self._draw = partial(draw, random, put_fraction, "v" * value_bytes, keys)
        self._drawn: list[bytes] = []
        self._drawn_together = 1 + DRAWN_BYTES // (value_bytes + 100)
        self._begun: dict[RequestNumber, tuple[int, int]] = {}
        """When its application request began, and how many operations of that are still to come."""
        self.stopping = False
        """Begin nothing new; `run` ends when the last answer is there."""

    async def run(self) -> None:
        """Load until told to stop."""
        while not self.stopping:
            try:
                await self._pipeline.open()
                await self._load()
            except (Rejected, Indeterminate):
                self._samples.errors += max(len(self._begun), 1)
                self._begun.clear()
        await self._pipeline.aclose()

    async def _load(self) -> None:
        for _ in range(self._in_flight):
            self._begin(time.perf_counter_ns(), self._fan_out - 1)
        await self._pipeline.run(self._on_answers)

    def _on_answers(self, answers: list[Executed]) -> None:
        now = time.perf_counter_ns()
        for answer in answers:
            began, to_come = self._begun.pop(answer.number)
            if to_come:
                self._begin(began, to_come - 1)
                continue
            if self._samples.is_open:
                self._samples.latencies_ns.append(now - began)
            if not self.stopping:
                self._begin(now, self._fan_out - 1)

    def _begin(self, began: int, to_come: int) -> None:
        """One operation on a random key."""
        if not self._drawn:
            self._drawn = [self._draw()[1] for _ in range(self._drawn_together)]
        self._begun[self._pipeline.ask(self._drawn.pop())] = (began, to_come)
