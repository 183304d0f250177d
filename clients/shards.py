"""The mapping of keys to shards, which clients share with the replicas."""

from gong.node.shards import shard_of

__all__ = ["shard_of"]
