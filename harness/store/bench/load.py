"""Closed-loop clients, each of which keeps a fixed number of requests in flight on a connection.

One task reads from all connections (`gong.node.readers`), and requests need no task of their own
(`gong.clients.pipeline`). The clients share the machine with the replicas, so their CPU time
affects the measurement and is reported.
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
from gong.harness.store.bench.options import Setup
from gong.node.types import RequestNumber
from gong.node.wire.codec import encode_struct
from gong.node.wire.kv import Get, Put, encode_operation
from gong.node.wire.messages import Executed

KEYS: Final = 100_000
"""The number of distinct keys. Each key is 16 bytes long."""


@cache
def _shares(exponent: float) -> list[float]:
    """Return the cumulative distribution in which the nth key has the weight n ** -exponent."""
    sums = list(accumulate(rank**-exponent for rank in range(1, KEYS + 1)))
    return [each / sums[-1] for each in sums]


class Keys:
    """The distribution of keys: uniform by default, or skewed to cause conflicts."""

    def __init__(self, *, conflict_fraction: float = 0.0, zipf: float = 0.0) -> None:
        self._conflict_fraction = conflict_fraction
        self._shares = _shares(zipf) if zipf else None

    def draw(self, random: Random) -> str:
        """Return a random key."""
        if self._conflict_fraction and random.random() < self._conflict_fraction:
            return "hot".rjust(16)
        if self._shares is None:
            return str(int(random.random() * KEYS)).zfill(16)
        return str(bisect(self._shares, random.random())).zfill(16)

    def stream(self, random: Random) -> Iterator[str]:
        """Generate keys like `draw`, but without running Python code if they are uniform."""
        if self._conflict_fraction or self._shares is not None:
            return map(self.draw, repeat(random))
        return map("%016d".__mod__, map(mul, iter(random.random, None), repeat(KEYS)))


ALIKE: Final = Keys()


def draw(random: Random, put_fraction: float, value: str, keys: Keys = ALIKE) -> tuple[str, bytes]:
    """Return a random key and an encoded operation on it."""
    key = keys.draw(random)
    if put_fraction >= 1 or random.random() < put_fraction:
        return key, encode_operation(Put(key, value))
    return key, encode_operation(Get(key))


def bodies(random: Random, put_fraction: float, value: str, keys: Keys) -> Iterator[bytes]:
    """Generate an endless stream of encoded operations on random keys."""
    if put_fraction < 1:
        return (draw(random, put_fraction, value, keys)[1] for _ in repeat(None))
    return map(encode_struct, map(Put, keys.stream(random), repeat(value)))


def keyed_bodies(
    random: Random, put_fraction: float, value: str, keys: Keys
) -> Iterator[tuple[str, bytes]]:
    """Like `bodies`, but generate pairs of a key and its operation."""
    if put_fraction < 1:
        return (draw(random, put_fraction, value, keys) for _ in repeat(None))
    return ((key, encode_struct(Put(key, value))) for key in keys.stream(random))


class Samples:
    """The clients' measurements. Latencies are recorded only while `is_open` is true."""

    def __init__(self) -> None:
        self.is_open = False
        self.latencies_ns = array("q")
        """The latencies of the application requests that completed during the measurement."""
        self.errors = 0
        """The number of requests that were rejected or have an unknown outcome, including warm-up.
        """


class LoadClient:
    """One connection under load."""

    def __init__(
        self, pipeline: Pipeline, samples: Samples, operations: Iterator[bytes], setup: Setup
    ) -> None:
        self._pipeline = pipeline
        self._samples = samples
        self._in_flight = setup.in_flight
        self._fan_out = setup.fan_out
        self._bodies = operations
        self._begun: dict[RequestNumber, tuple[int, int]] = {}
        """For each operation in flight, the start time of its application request.

        The second item is the number of operations of that request that remain to be sent.
        """
        self.stopping = False
        """Set this to start no new requests. `run` returns after the last response."""

    async def run(self) -> None:
        """Send requests until `stopping` is set."""
        while not self.stopping:
            try:
                await self._pipeline.open()
                await self._load()
            except Rejected, Indeterminate:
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
