"""A feed of changes with revisions, such as etcd's watches or a database's change stream."""

from typing import ClassVar, Final

from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.mvcc.mvcc_kv import MvccStore
lazy from gong.checker.guarantees.tally import Tally


@has_record(BUILT_IN["watch"])
class ChangeFeed(MvccStore):
    """The operations of `mvcc-kv`. Revisions need not follow real time, and writes may lack them."""

    name = "watch"
    guarantees: ClassVar[tuple[str, ...]] = ("reliable",)
    needs_revisions = False
    allows_initial_events = True

    def lacks(self, tally: Tally) -> str | None:
        """A feed that delivers nothing breaks no rule."""
        return (
            None
            if tally.count("events") or tally.count("initial_events")
            else "no watch delivered an event"
        )


MODEL: Final[ChangeFeed] = ChangeFeed()
