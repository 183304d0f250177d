"""Say to which shard each operation of a history belongs, and which replicas share a process."""

from collections.abc import Iterable, Mapping
from functools import cache

lazy from gong.clients.shards import shard_of
lazy from gong.harness.timeline.bands import KEY_SHARDS, REPLICA, node_number
lazy from gong.harness.timeline.faults import Fault
lazy from gong.harness.timeline.successes import column_of
lazy from gong.history import History


def shards_of(history: History) -> list[str | None] | None:
    """Return the shard of each operation, or None if the history does not have several.

    gong's store assigns keys to shards by a hash, and a run records the results of an adapter's
    `shard_of`. Otherwise, a key belongs to the shard that the stamps of its responses name. The shard
    of an operation is None if that of its key is unknown.
    """
    operations, count = history.operations, history.header.get("shards")
    if history.header.get("system") == "gong" and isinstance(count, int) and count > 1:
        hashed = cache(lambda key: str(shard_of(key, count)))
        return [hashed(key) if isinstance(key, str) else None for key in column_of(history, "key")]
    known = recorded_shards(history)
    if not known and (history.columns is None or history.columns.native.stamp is not None):
        known = {repr(each.key): str(each.stamp[0]) for each in operations if each.stamp}
    if len({*known.values()}) < 2:
        return None
    return [known.get(repr(key)) for key in column_of(history, "key")]


def recorded_shards(history: History) -> dict[str, str]:
    """Return the shard of the `repr` of each key that an annotation lists."""
    return {
        repr(key): str(shard)
        for event in history.annotations
        if event.f == KEY_SHARDS and isinstance(event.value, Mapping)
        for shard, keys in event.value.items()
        if isinstance(keys, list | tuple)
        for key in keys
    }


def in_order(shards: Iterable[str]) -> list[str]:
    """Sort the names of shards so that 2 precedes 10."""
    return sorted(shards, key=lambda name: (len(name), name))


def victims_of(fault: Fault, history: History) -> tuple[str, ...]:
    """Return the nodes of a fault, and the other replicas in the processes that it killed or paused.

    Each process of gong's store runs one replica of every shard, and the replicas are numbered shard
    by shard. A fault records only the replicas at which it was aimed.
    """
    shards, size = history.header.get("shards"), history.header.get("replicas")
    is_store = history.header.get("system") == "gong" and (fault.is_crash or fault.is_pause)
    if not (is_store and isinstance(shards, int) and isinstance(size, int) and size > 0):
        return fault.nodes
    aimed = [int(number) for number in map(node_number, fault.nodes) if number.isdecimal()]
    others = sorted({(n - 1) % size + 1 + shard * size for n in aimed for shard in range(shards)})
    return (*fault.nodes, *(f"{REPLICA} {number}" for number in others if number not in aimed))
