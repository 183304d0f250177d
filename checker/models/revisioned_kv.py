"""A key-value store with one sequence of versions, which are called revisions, for all keys."""

from collections.abc import Hashable
from typing import Final

from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.versioned_store import VersionedStore
lazy from gong.checker.model import Action
lazy from gong.checker.values import show
lazy from gong.history import Operation


@has_record(BUILT_IN["revisioned-kv"])
class RevisionedKeys(VersionedStore):
    """All keys share one sequence of revisions, as in etcd."""

    name = "revisioned-kv"
    shares_versions = True

    def partition(self, operation: Operation) -> Hashable:
        """Return None, because the revisions order the writes of all keys."""
        return None

    def describe(self, action: Action) -> str:
        """Add the key."""
        words = super().describe(action)
        return words if action.key is None else f"{words} on key {show(action.key)}"


MODEL: Final[RevisionedKeys] = RevisionedKeys()
