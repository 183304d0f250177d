"""Sweep a history whose objects have another initial state than the empty one, which the sweeps assume.

In general, each key gets a *prelude*: operations that create its initial state before the history begins.
A register has a quicker way, because its values are only compared: null and the initial value trade places.
"""

from array import array
from collections.abc import Callable
from typing import Final

from msgspec import Struct, structs

from gong.checker.limits import is_over, watched
from gong.checker.linearizability.columnar.operations import (
    UNMENTIONED,
    NativeHistory,
    initial_word,
)
from gong.checker.model import ILLEGAL, Model
from gong.checker.models.built_in import traits_of
from gong.checker.models.collection import Collection
from gong.checker.models.names import OVERWRITES
from gong.checker.values import Value, value_of
from gong.history import Operation, Outcome
from gong.history.columns import ABSENT, NULL, OUTCOMES, Columns
from gong.history.files.columnar import preceded_by
from gong.history.operation import READS
lazy from gong.checker._native import Swept, replay

type Sweep = Callable[[Columns], Swept | None]

_ONLY_COMPARING: Final = READS | OVERWRITES | {"cas"}
"""A `delete` treats null differently from all other values, and an `append` from all but the empty string."""

_PRELUDES_EXTRA: Final = 1000
"""The preludes of all keys may have this many more operations than the history. Longer ones would cost
more than the sweep saves."""


class SweptAfterPrelude(Struct, frozen=True):
    """The fields of `Swept`, without the operations of the preludes."""

    order: bytes
    engines: dict[str, int]
    objects: int
    left: list[int]
    stuck: list[int]
    culprit: int | None
    suspects: list[int] = []
    """There are none, because the operations on a few items could be legal only with the initial ones."""
    items: list[int] = []


def sweep_from_initial(
    columns: Columns, model: Model, sweep: Sweep
) -> Swept | SweptAfterPrelude | None:
    """Return what `sweep` finds from the model's initial state, or None if that state is not plain."""
    others = set(columns.native.names) - _ONLY_COMPARING
    if traits_of(model).is_register and (
        not others or (others == {"append"} and model.initial == "")
    ):
        return _sweep_register(columns, model, sweep)
    return _sweep_after_prelude(columns, model, sweep)


def _sweep_register(columns: Columns, model: Model, sweep: Sweep) -> Swept | None:
    initial = initial_word(columns, value_of(model.initial))
    if initial is None or (swept := sweep(_with_null_for(initial, columns))) is None:
        return None
    outcomes, failed = bytearray(columns.native.outcome), OUTCOMES.index(Outcome.FAILED)
    for index in swept.left:
        outcomes[index] = failed  # the replay then expects only the keys that have an order
    if initial == UNMENTIONED and "append" in columns.native.names:
        initial = NULL  # the replay can append to this, and the sweep has declined any read of null
    view = NativeHistory(columns, model, initial, memoryview(outcomes))
    # The replay reads the original columns, so a pass does not rest on the trade.
    return None if replay(view, memoryview(swept.order).cast("i").tolist()) else swept


def _with_null_for(word: int, columns: Columns) -> Columns:
    """Return a copy in which this word and null have traded places."""
    native = columns.native.revised(columns.native.names, [])
    copy = Columns(native)
    copy.points = columns.points
    traded = {NULL: word, ABSENT: word, word: NULL}
    for column, names in ((native.value, OVERWRITES), (native.output, READS)):
        for index in copy.find(traded, column, names):
            column[index] = traded[column[index]]
    if pairs := native.pairs:
        pairs[:] = memoryview(array(pairs.format, map(traded.get, pairs, pairs)))
    return copy


def _sweep_after_prelude(columns: Columns, model: Model, sweep: Sweep) -> SweptAfterPrelude | None:
    prelude, keys, count = _prelude(model), _keys(columns), len(columns)
    if prelude is None or len(prelude) * len(keys) > count + _PRELUDES_EXTRA:
        return None
    earlier = [structs.replace(one, key=key) for key in keys for one in prelude]
    extended = preceded_by(columns, earlier, watched, is_over)
    if extended is None or (swept := sweep(extended)) is None:
        return None
    is_own, culprit = count.__gt__, swept.culprit
    return SweptAfterPrelude(
        order=array("i", filter(is_own, memoryview(swept.order).cast("i"))).tobytes(),
        engines=swept.engines,
        objects=swept.objects,
        left=[*filter(is_own, swept.left)],
        stuck=[*filter(is_own, swept.stuck)],
        culprit=culprit if culprit is not None and is_own(culprit) else None,
    )


def _keys(columns: Columns) -> list[Value]:
    """Return the keys of the operations that have not failed."""
    keys, names = columns.native.key, columns.native.names
    if keys is None:
        return [None]
    words = columns.words(keys, names, Outcome.OK) | columns.words(keys, names, Outcome.UNKNOWN)
    return [*map(columns.value, sorted({NULL if word == ABSENT else word for word in words}))]


def _prelude(model: Model) -> list[Operation] | None:
    """Return operations with scalar arguments that the model confirms to lead to its initial state."""
    f, values = _requests(model)
    if any(isinstance(value, list | dict) for value in values):
        return None
    prelude = [
        Operation(
            index=0, process=0, f=f, value=value, outcome=Outcome.OK,
            call=0, return_=1, call_time=0, return_time=0,
        )
        for value in values
    ]  # fmt: skip
    state = type(model).initial
    for operation in watched(prelude):
        action = model.action(operation)
        if model.problem(action) or (state := model.after(state, action)) is ILLEGAL:
            return None
    return prelude if state == model.initial else None


def _requests(model: Model) -> tuple[str, list[Value]]:
    """Return the name of the prelude's operations, and their arguments."""
    traits, initial = traits_of(model), model.initial
    if traits.is_register:
        return min(OVERWRITES.intersection(model.operations)), [value_of(initial)]
    if traits.is_counter:
        return "add", [initial]
    if traits.is_lock:
        return "acquire", [None]
    if traits.is_set:
        return "add", sorted(map(value_of, initial), key=repr)
    if isinstance(model, Collection):
        items = next(iter(initial)) if traits.is_ranked else initial
        return model.insert, [*map(value_of, items)]
    return "append", [*map(value_of, initial)]
