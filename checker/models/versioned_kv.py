"""A key-value store in which each key has its own sequence of versions."""

from typing import Final

from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.versioned_store import VersionedStore


@has_record(BUILT_IN["versioned-kv"])
class VersionedKeys(VersionedStore):
    """Each key has its own sequence of versions, as in ZooKeeper."""

    name = "versioned-kv"


MODEL: Final[VersionedKeys] = VersionedKeys()
