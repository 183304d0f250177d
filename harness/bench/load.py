"""Closed-loop clients: each keeps so many requests in flight on a connection of its own.

One task reads for all connections (`gong.node.readers`), and no request has one (`gong.clients.pipeline`). The
load shares the machine with the replicas, so what it costs is part of what is measured, and is reported.
"""

import time
from array import array
from bisect import bisect
from collections.abc import Iterator
from functools import cache
from itertools import accumulate, repeat
from operator import mul
from random import Random
from typing import Final

from gong.clients import Indeterminate, Rejected
from gong.clients.pipeline import Pipeline
from gong.node.types import RequestNumber
from gong.node.wire.codec import encode_struct
from gong.node.wire.kv import Get, Put, encode_operation
from gong.node.wire.messages import Executed

KEYS: Final = 100_000
"""Different keys; of 16 bytes each."""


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

    def stream(self, random: Random) -> Iterator[str]:
        """What `draw` gives, again and again; without a step in Python where all are alike."""
        if self._conflict_fraction or self._shares is not None:
            return map(self.draw, repeat(random))
        return map("%016d".__mod__, map(mul, iter(random.random, None), repeat(KEYS)))


ALIKE: Final = Keys()


def draw(random: Random, put_fraction: float, value: str, keys: Keys = ALIKE) -> tuple[str, bytes]:
    """A random key, and one operation on it."""
    key = keys.draw(random)
    if put_fraction >= 1 or random.random() < put_fraction:
        return key, encode_operation(Put(key, value))
    return key, encode_operation(Get(key))


def bodies(random: Random, put_fraction: float, value: str, keys: Keys) -> Iterator[bytes]:
    """Operations on random keys, without end."""
    if put_fraction < 1:
        return (draw(random, put_fraction, value, keys)[1] for _ in repeat(None))
    return map(encode_struct, map(Put, keys.stream(random), repeat(value)))


def keyed_bodies(
    random: Random, put_fraction: float, value: str, keys: Keys
) -> Iterator[tuple[str, bytes]]:
    """The same, each behind its key."""
    if put_fraction < 1:
        return (draw(random, put_fraction, value, keys) for _ in repeat(None))
    return ((key, encode_struct(Put(key, value))) for key in keys.stream(random))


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
        shared: Iterator[bytes] | None = None,
    ) -> None:
        """It asks for `bodies` of its own, or for the next of those that are `shared`."""
        self._pipeline = pipeline
        self._samples = samples
        self._in_flight = in_flight
        self._fan_out = fan_out
        self._bodies = shared or bodies(random, put_fraction, "v" * value_bytes, keys)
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
            number = self._pipeline.ask(next(self._bodies))
            self._begun[number] = (time.perf_counter_ns(), self._fan_out - 1)
        await self._pipeline.run(self._on_answers)

    def _on_answers(self, answers: list[Executed]) -> None:
        now, begun = time.perf_counter_ns(), self._begun
        for answer in answers:
            began, to_come = begun.pop(answer.number)
            if not to_come:
                if self._samples.is_open:
                    self._samples.latencies_ns.append(now - began)
                if self.stopping:
                    continue
                began, to_come = now, self._fan_out
            begun[self._pipeline.ask(next(self._bodies))] = (began, to_come - 1)
