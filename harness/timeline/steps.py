"""Treat each step of a transaction as a request of its own, because only the steps have keys.

A step has been served if its transaction has. A key that works therefore fails whenever it meets one
that does not, but its other transactions keep it from being a suspect.
"""

from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Final

from msgspec import structs

from gong.harness.timeline.access import READ_STEPS, TXN, Access, Accesses
from gong.harness.timeline.suspects import Part, Requests
from gong.history import History

OF_STEPS: Final[tuple[Part, ...]] = ("shard", "key")
"""The parts about which whole transactions say nothing."""
_READ: Final = Accesses.kind_of(TXN, Access.READ)
_WRITE: Final = Accesses.kind_of(TXN, Access.WRITE)


def steps_of(
    requests: Requests, history: History, shard_of: Callable[[object], str | None]
) -> Requests:
    """Return the steps of the transactions among the requests."""
    values = [operation.value for operation in history.operations]
    places, kinds, keys = list[int](), list[str](), list[Hashable]()
    for place, position in enumerate(requests.timings.positions):
        if requests.kinds[place] in (_READ, _WRITE):
            for kind, key in dict.fromkeys(_accesses_in(values[position])):
                places.append(place)
                kinds.append(kind)
                keys.append(key)
    shards = {key: shard_of(key) for key in dict.fromkeys(keys)}
    labels: dict[Part, Sequence[Hashable]] = {
        "key": keys,
        "shard": [*map(shards.__getitem__, keys)],
    }
    failures = {
        step: structs.replace(requests.failures[place], key=keys[step])
        for step, place in enumerate(places)
        if place in requests.failures
    }
    timings = requests.timings.at(places)
    return Requests(timings=timings, kinds=kinds, labels=labels.get, failures=failures)


def keys_in(transaction: object) -> Iterator[str | int]:
    """Yield the keys of the steps of a transaction."""
    return (key for _, key in _accesses_in(transaction))


def writes_by_shard(
    transaction: object, shard_of: Callable[[object], str | None]
) -> dict[str | None, bool]:
    """Return for each shard that a transaction uses whether it writes there."""
    found: dict[str | None, bool] = {}
    for kind, key in _accesses_in(transaction):
        shard = shard_of(key)
        found[shard] = found.get(shard, False) or kind == _WRITE
    return found


def _accesses_in(transaction: object) -> Iterator[tuple[str, str | int]]:
    for step in transaction if isinstance(transaction, list | tuple) else ():
        match step:
            case ["rp" | ":rp", *_]:
                pass  # it has a predicate in place of a key
            case [f, str() | int() as key, *_]:
                yield (_READ if f in READ_STEPS else _WRITE), key
            case _:
                pass  # the model's check reports a malformed step
