"""Order the operations of a store with versions in C++, which also replays the order."""

from typing import TYPE_CHECKING

from gong.checker.columnar.operations import IS_NATIVE, View, initial_word
from gong.checker.limits import Watch
from gong.checker.values import value_of
from gong.checker.versioned.stores import VersionedStore
from gong.history.columns import Columns

if TYPE_CHECKING or IS_NATIVE:
    from gong.checker._native import OrderedByVersions, order_by_versions


def order_natively(columns: Columns, model: VersionedStore) -> "OrderedByVersions | None":
    """Order as many objects as possible. Return None if the native code cannot read the history."""
    initial = initial_word(columns, value_of(model.initial[1].value))
    if not IS_NATIVE or initial is None or columns.word(model.first_version) is None:
        return None
    with Watch() as watch:
        view = View(columns, model, initial)
        return order_by_versions(view, model.first_version, model.shares_versions, watch)
