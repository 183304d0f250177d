"""Ask an adapter which shard has each key, and which nodes hold the replicas of each shard."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from inspect import iscoroutinefunction

import trio

from gong.harness.cluster.calling import ask
from gong.harness.cluster.interface import Node, System
from gong.harness.cluster.leaders import is_shard_name, led_shards
from gong.harness.cluster.run_keys import keys_of
from gong.harness.user_code import raised_by


class ShardsUnknown(Exception):
    """An optional method of the adapter has failed. The message says how."""


@dataclass(frozen=True, slots=True)
class ReplicaSets:
    """The shards of each node. If none are declared, all nodes form one group of replicas."""

    shards: Mapping[int, tuple[str, ...]] = field(default_factory=dict)

    @property
    def routers(self) -> list[int]:
        """The nodes without a replica."""
        return [node for node, shards in self.shards.items() if not shards]

    def replicas(self, shard: str | None) -> list[int]:
        """Return the nodes that are declared to hold a shard."""
        return [node for node, shards in self.shards.items() if shard in shards]

    def survives(self, broken: Collection[int]) -> bool:
        """Return whether all routers and a majority of each declared shard are left."""
        hit = (self.replicas(shard) for node in broken for shard in self.shards.get(node, ()))
        has_majorities = all(2 * len({*nodes} - {*broken}) > len(nodes) for nodes in hit)
        return has_majorities and {*broken}.isdisjoint(self.routers)


async def replica_sets_of(system: System, nodes: Sequence[Node]) -> ReplicaSets:
    """Call the adapter's `replicated_shards` for each node. Raises ShardsUnknown."""
    try:
        with trio.fail_after(system.start_timeout_s):
            shards = {n.number: led_shards(await ask(system.replicated_shards, n)) for n in nodes}
    except trio.TooSlowError:
        raise ShardsUnknown(f"took more than {system.start_timeout_s:.0f} s") from None
    except Exception as error:
        raise ShardsUnknown(f"raised {raised_by(system.replicated_shards, error)}") from error
    if not any(shards.values()) or ("",) in shards.values():
        raise ShardsUnknown("did not return lists of shards")
    return ReplicaSets(shards)


async def shards_of_keys(system: System, node: Node, keys: Sequence[object]) -> dict[object, str]:
    """Call the adapter's `shard_of` for the strings and integers among the keys. Raises ShardsUnknown."""
    known = [*dict.fromkeys(key for key in keys if isinstance(key, str | int))]
    unique = keys_of(system, node)
    sent = [unique.key(key) if unique else key for key in known]
    try:
        with trio.fail_after(system.start_timeout_s):
            if iscoroutinefunction(system.shard_of):
                shards = [await ask(system.shard_of, key) for key in sent]
            else:  # there may be thousands of keys, so they share one call in a thread
                shards = await ask(lambda: [system.shard_of(key) for key in sent])
    except trio.TooSlowError:
        limit_s = system.start_timeout_s
        raise ShardsUnknown(f"took more than {limit_s:.0f} s for {len(known):,} keys") from None
    except Exception as error:
        raise ShardsUnknown(f"raised {raised_by(system.shard_of, error)}") from error
    if wrong := [shard for shard in shards if not is_shard_name(shard)]:
        raise ShardsUnknown(f"returned {wrong[0]!r:.100} instead of a string or an integer")
    return dict(zip(known, map(str, shards), strict=True))
