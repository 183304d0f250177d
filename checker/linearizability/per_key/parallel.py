"""Check keys in parallel in an executor.

Keys are sent in bundles, the cheapest first, as in a sequential check. There are enough bundles to
keep all workers busy, and few enough that sending them costs little. After a violation, bundles
that have not started are cancelled, and running ones end within their own limits.
"""

import time
from collections.abc import Hashable, Iterator
from concurrent.futures import FIRST_COMPLETED, Executor, Future, wait
from typing import Final

from msgspec import msgpack
from msgspec.structs import replace

from gong.history import Operation
lazy from gong.checker.budget import Budget, Meter
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import Refuted
lazy from gong.checker.linearizability.per_key.one_key import Found, check_key
lazy from gong.checker.linearizability.search import REFERENCE
lazy from gong.checker.linearizability.search.general import OutOfBudget
lazy from gong.checker.model import Model
lazy from gong.checker.values import Value

Part = tuple[Hashable, list[Operation]]
Packed = bytes | list[list[Operation]]

_PARTS: Final = msgpack.Decoder(list[list[Operation]])

_PLAIN: Final = frozenset({str, int, float, bool, type(None)})

_BUNDLES_MAX: Final = 32
"""For a million operations, each bundle has about 30,000 and takes 20 ms to encode."""


def check_in_parallel(
    executor: Executor, parts: list[Part], model: Model, engine: str, meter: Meter
) -> Iterator[tuple[Hashable, str, Found]]:
    """Check all keys, in any order, until one has a violation or the time is up."""
    bundles = [parts[first::_BUNDLES_MAX] for first in range(min(_BUNDLES_MAX, len(parts)))]
    futures: dict[Future[list[tuple[int, str, Found]]], list[Part]] = {}
    pending: set[Future[list[tuple[int, str, Found]]]] = set()
    at_once = _bundles_in_flight(executor)
    try:
        while pending or bundles:
            while bundles and len(pending) < at_once:
                bundle = bundles.pop(0)
                packed = pack([part for _, part in bundle])
                future = executor.submit(
                    check_bundle, packed, model, engine, meter.budget, meter.left_s()
                )
                futures[future] = bundle
                pending.add(future)
            done, pending = wait(pending, meter.left_s(), FIRST_COMPLETED)
            for future in done:
                for position, engine_name, found in future.result():
                    yield futures[future][position][0], engine_name, found
                    if isinstance(found, Refuted):
                        return
            if not done:
                break
        why = meter.exhausted() or "a limit was reached"
        for bundle in (*(futures[future] for future in pending), *bundles):
            for name, _ in bundle:
                yield name, REFERENCE, OutOfBudget(f"{why} before all keys were checked")
    finally:
        for future in pending:
            future.cancel()


def _bundles_in_flight(executor: Executor) -> int:
    """Return how many bundles to submit at once. Few should wait: their time runs from submission."""
    workers = getattr(executor, "_max_workers", None)  # set by the standard library's executors
    return workers + 1 if isinstance(workers, int) else _BUNDLES_MAX


def pack(parts: list[list[Operation]]) -> Packed:
    """Encode operations as bytes, which reach another process ten times faster than objects."""
    if not all(_is_plain([o.key, o.value, o.output]) for part in parts for o in watched(part)):
        return parts  # encoding would turn a set into a list
    try:
        return msgpack.encode(parts)
    except OverflowError, TypeError, ValueError:  # a value that only Python can hold
        return parts


def _is_plain(value: Value) -> bool:
    """Whether the value is plain JSON, which survives encoding unchanged."""
    if isinstance(value, list | tuple):
        return all(map(_is_plain, value))
    if isinstance(value, dict):
        return all(type(name) is str for name in value) and all(map(_is_plain, value.values()))
    return type(value) in _PLAIN


def check_bundle(
    packed: Packed, model: Model, engine: str, budget: Budget, left_s: float | None
) -> list[tuple[int, str, Found]]:
    """In a worker, check each key within its share of the time, until one has a violation.

    `left_s` is the time that was left when the bundle was sent. A deadline cannot be sent instead,
    because another machine has a different clock.
    """
    parts = _PARTS.decode(packed) if isinstance(packed, bytes) else packed
    meter = Meter(budget, deadline=None if left_s is None else time.monotonic() + left_s)
    judged: list[tuple[int, str, Found]] = []
    for position, part in enumerate(parts):
        meter.share(len(parts) - position)
        engine_name, found = check_key(part, model, engine, meter)
        if isinstance(found, Refuted):
            found = replace(found, finding=None)  # states may not be picklable
        judged.append((position, engine_name, found))
        if isinstance(found, Refuted):
            break
    return judged
