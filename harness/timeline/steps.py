"""Treat each step of a transaction as a request of its own, because only the steps have keys.

A step has been served if its transaction has. A key that works therefore fails whenever it meets one
that does not, but its other transactions keep it from being a suspect.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from msgspec import structs

from gong.harness.timeline.access import READ_STEPS, TXN, Access, Accesses
lazy from gong.harness.timeline.suspects import Part, Requests

OF_STEPS: Final[tuple[Part, ...]] = ("shard", "key")
"""The parts about which whole transactions say nothing."""
_KEY: Final = (int, str)
_WITH_PREDICATE: Final = ("rp", ":rp")
"""The steps that have a predicate in place of a key."""
_READ: Final = Accesses.kind_of(TXN, Access.READ)
_WRITE: Final = Accesses.kind_of(TXN, Access.WRITE)


class Steps(NamedTuple):
    """The steps of some transactions, as columns. Equal accesses of one transaction count once."""

    places: list[int]
    """The place of each step's transaction, in ascending order."""
    kinds: list[str]
    keys: list[str | int]
    shards: list[str | None]

    def as_requests(self, whole: Requests) -> Requests:
        """Return the steps with the times and the outcomes of their transactions."""
        labels: dict[Part, Sequence[Hashable]] = {"key": self.keys, "shard": self.shards}
        failures = {
            step: structs.replace(whole.failures[place], key=self.keys[step])
            for step, place in enumerate(self.places)
            if place in whole.failures
        }
        timings = whole.timings.at(self.places)
        return Requests(timings=timings, kinds=self.kinds, labels=labels.get, failures=failures)

    def writes_by_shard(self) -> dict[int, dict[str | None, bool]]:
        """Return for each transaction the shards that it uses, and whether it writes there."""
        found: dict[int, dict[str | None, bool]] = {}
        for place, kind, shard in zip(self.places, self.kinds, self.shards, strict=True):
            own = found.setdefault(place, {})
            own[shard] = kind == _WRITE or own.get(shard, False)
        return found


def steps_of(
    transactions: Iterable[tuple[int, object]], shard_of: Callable[[object], str | None]
) -> Steps:
    """Return the steps of transactions, each of which comes with its place."""
    places, kinds, keys = list[int](), list[str](), list[str | int]()
    for place, transaction in transactions:
        for kind, key in _accesses_in(transaction):
            places.append(place)
            kinds.append(kind)
            keys.append(key)
    shards = {key: shard_of(key) for key in dict.fromkeys(keys)}
    return Steps(places, kinds, keys, [*map(shards.__getitem__, keys)])


def keys_in(transaction: object) -> Iterator[str | int]:
    """Yield the keys of the steps of a transaction."""
    return (key for _, key in _accesses_in(transaction))


def _accesses_in(transaction: object) -> Iterable[tuple[str, str | int]]:
    """Return the distinct kinds and keys. The model's check reports a malformed step."""
    found: dict[tuple[str, str | int], None] = {}
    for step in transaction if isinstance(transaction, list | tuple) else ():
        match step:
            case [f, key, *_] if isinstance(key, _KEY) and f not in _WITH_PREDICATE:
                found[_READ if f in READ_STEPS else _WRITE, key] = None
            case _:
                pass
    return found
