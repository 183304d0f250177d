"""Order the operations of a store with versions in C++, which also replays the order."""

from typing import TYPE_CHECKING

from gong.checker.linearizability.columnar.operations import IS_NATIVE, NativeHistory, initial_word
lazy from gong.checker.limits import Watch
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.versioned_store import VersionedStore
lazy from gong.checker.values import value_of
lazy from gong.history import History
lazy from gong.history.columns import OperationsView

if TYPE_CHECKING or IS_NATIVE:
    from gong.checker._native import OrderedByVersions, order_by_versions


def order_natively(history: History, model: Model) -> OrderedByVersions | None:
    """Order as many objects as possible. Return None if the model or the history is not supported."""
    if not (IS_NATIVE and traits_of(model).has_versions and isinstance(model, VersionedStore)):
        return None
    if not isinstance(history.operations, OperationsView):
        return None
    columns = history.operations.columns
    initial = initial_word(columns, value_of(model.initial[1].value))
    if initial is None or columns.word(model.first_version) is None:
        return None
    with Watch() as watch:
        view = NativeHistory(columns, model, initial)
        return order_by_versions(view, model.first_version, model.shares_versions, watch)
