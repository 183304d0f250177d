"""After a violation on one key, find out how many other keys have one.

A check stops at the first violation. Keys are independent under linearizability, so the others can be
checked one by one afterwards, for as long as a small allowance of time lasts.
"""

from collections.abc import Hashable, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import repeat
from math import inf
from typing import TYPE_CHECKING, Final

from msgspec import structs

from gong.checker.linearizability.columnar.operations import (
    IS_NATIVE,
    NativeHistory,
    NativeOrder,
    initial_word,
    is_known,
)
from gong.history import History, Operation, Outcome
from gong.history.columns import ABSENT, OUTCOMES, Columns
lazy from gong.checker import pipeline
lazy from gong.checker.budget import WORK_PER_S, Budget, Meter, meter_since
lazy from gong.checker.errors import OperationError, VariantError
lazy from gong.checker.follow_up.time_allowance import allowed_work
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.input.scope import without_annotations
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted
lazy from gong.checker.linearizability.per_key.one_key import check_key
lazy from gong.checker.linearizability.search.partition import partition
lazy from gong.checker.linearizability.versioned.native import order_natively
lazy from gong.checker.linearizability.witness import replaying_later, validate_order
lazy from gong.checker.model import Model, defines
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.rows import field, taken
lazy from gong.checker.stages.case import Options
lazy from gong.checker.values import token, value_of
lazy from gong.checker.verdict import NotLinearizable, Undecided, ViolatedKeys

if TYPE_CHECKING or IS_NATIVE:
    from gong.checker._native import judge_registers

ALLOWED_WORK: Final = 1_000_000
"""The work for counting with a built-in model."""

_PER_OPERATION: Final = 20
"""A long history gets this much work for each operation instead."""

_LEAST_S: Final = 1.0
"""The time for a user's model, unless its check has taken longer."""

_ROUNDS_MAX: Final = 16
"""Runs of the native engine. If more keys have violations, checking them one by one is cheaper."""

_FAILED: Final = OUTCOMES.index(Outcome.FAILED)

_SHARES_MAX: Final = 4
"""One key may use a quarter of what is left, so that it cannot starve the easy ones."""


def with_violated_keys(
    history: History, verdict: NotLinearizable, model: Model, *, budget: Budget, started: float
) -> NotLinearizable:
    """Return the verdict with `keys` filled in, if the history has several keys.

    `started` is the `time.monotonic()` at which the budget began to run.
    """
    total = verdict.statistics.partitions
    if total < 2:
        return verdict
    history = interpreted(history, model)
    size = len(history.operations)
    work = max(allowed_work(model, size, most=ALLOWED_WORK), _PER_OPERATION * size)
    meter = meter_since(budget, started)
    # One `step` of a user's model may take far longer than the work that is counted for it.
    most_s = inf if is_built_in(model) else max(_LEAST_S, meter.spent / WORK_PER_S)
    # Each key is a whole object, so the searches may cut it into excerpts.
    count = _Count(
        history, model, meter.allowing(work, is_excerpt=is_built_in(model), most_s=most_s)
    )
    count.violated.add(model.partition(history.operations[verdict.counterexample.operation]))
    try:
        with limited(count.meter):
            if order_by_zones(history, model, count.violated, count.meter) is not None:
                return replace(verdict, keys=ViolatedKeys(len(count.violated), unchecked=0))
            count.key_by_key(verdict.counterexample.other_orders)
    except LimitReached:
        pass  # the keys that are left are reported as unchecked
    unchecked = max(0, total - len(count.violated) - count.valid)
    return replace(verdict, keys=ViolatedKeys(len(count.violated), unchecked=unchecked))


def order_by_zones(
    history: History, model: Model, violated: set[Hashable], meter: Meter
) -> Sequence[int] | None:
    """Run the native engine again without the keys that have a violation, and return the others' order.

    `violated` has one key, and gets the further ones. Each run takes a tenth of a second for a million
    operations, and finds one more key. The result is None if the engine does not apply, or gives up.
    """
    columns = history.columns
    if columns is None or not (IS_NATIVE and is_known(model)):
        return None
    initial = initial_word(columns, value_of(model.initial))
    if initial is None or not set(columns.native.names) <= set(model.operations) - {"append"}:
        return None
    outcomes = bytearray(columns.native.outcome)
    (key,) = violated
    for _ in range(_ROUNDS_MAX):
        if meter.exhausted() or not _leave_out(columns, value_of(key), outcomes):
            break
        view = NativeHistory(columns, model, initial, memoryview(outcomes))
        finding = judge_registers(view, meter.left_s() or 0.0)
        if finding.answer != "refuted":
            return NativeOrder(finding.order) if finding.answer == "accepted" else None
        key = token(columns.operation(max(finding.operations)).key)
        violated.add(key)
    return None


class _Count:
    def __init__(self, history: History, model: Model, meter: Meter) -> None:
        self._history = history
        self._model = model
        self.meter = meter
        self.violated: set[Hashable] = set()
        self.valid = 0

    def key_by_key(self, orders: Iterable[Sequence[int]]) -> None:
        """Check each remaining key as a history of its own. `orders` are those that are known for some keys."""
        by_key = indices_by_key(self._history, self._model)
        parts = [indices for key, indices in by_key.items() if key not in self.violated]
        parts = sorted(self._not_ordered_by_versions(parts), key=len)
        operations = self._history.operations
        if not is_built_in(self._model):
            self._search_all([taken(operations, indices) for indices in parts], orders)
            return
        for done, indices in enumerate(watched(parts)):
            selected = watched(taken(operations, indices))
            part = [structs.replace(one, index=n) for n, one in enumerate(selected)]
            self._check(part, self._share(len(parts) - done).as_budget())

    def _share(self, keys_left: int) -> Meter:
        return self.meter.part(min(_SHARES_MAX, keys_left))

    def _search_all(
        self, parts: list[Sequence[Operation]], orders: Iterable[Sequence[int]]
    ) -> None:
        """A user's model has no engines on columns, so its keys go straight to the search."""
        model, operations = self._model, self._history.operations
        known = {model.partition(operations[order[0]]): order for order in orders if order}
        model = model.reading(without_annotations(operations, model))
        for done, part in enumerate(watched(parts)):
            order = known.get(name := model.partition(part[0]))
            with suppress(OperationError, VariantError):  # this key stays unchecked
                if order is None:
                    with replaying_later():
                        _, found = check_key(part, model, "auto", self._share(len(parts) - done))
                    if isinstance(found, Refuted):
                        self.violated.add(name)
                    order = found.order if isinstance(found, Accepted) else None
                if order is not None and validate_order(part, model, order) is None:
                    self.valid += 1

    def _not_ordered_by_versions(self, parts: list[list[int]]) -> list[list[int]]:
        """Count the keys that the native order by versions shows to be valid, and return the rest."""
        native = order_natively(self._history, self._model)
        if native is None:
            return parts
        left = set(native.left)
        rest = [indices for indices in parts if indices[0] in left]
        self.valid += len(parts) - len(rest)
        return rest

    def _check(self, part: Sequence[Operation], budget: Budget) -> None:
        if all(operation.outcome is not Outcome.OK for operation in part):
            self.valid += 1
            return
        try:
            verdict = pipeline.run(
                part, self._model, budget, Options(shrink=False, distrusts_model=False)
            )
        except OperationError:
            return  # this key alone is ambiguous, and stays unchecked
        if isinstance(verdict, NotLinearizable):
            self.violated.add(self._model.partition(part[0]))
        elif not isinstance(verdict, Undecided):
            self.valid += 1


def indices_by_key(history: History, model: Model) -> dict[Hashable, list[int]]:
    """Return the indices of each key's operations, without those that failed."""
    columns = history.columns
    parts: dict[Hashable, list[int]] = {}
    if columns is None or not is_built_in(model) or not _is_plain(columns, model):
        found = partition(without_annotations(history.operations, model), model)
        return {key: field(part, "index") for key, part in found.items()}
    by_word: dict[int, list[int]] = {}
    keys = repeat(ABSENT) if columns.native.key is None else columns.native.key
    rows = enumerate(zip(keys, columns.native.outcome, strict=False))
    for index, (word, outcome) in watched(rows):
        if outcome != _FAILED:
            by_word.setdefault(word, []).append(index)
    for word, indices in watched(by_word.items()):
        parts.setdefault(token(columns.value(word)), []).extend(indices)
    return parts


def _is_plain(columns: Columns, model: Model) -> bool:
    return not defines(model, "partition") and set(columns.native.names) <= set(model.operations)


def _leave_out(columns: Columns, key: object, outcomes: bytearray) -> bool:
    """Mark the operations on `key` as failed; False if the columns cannot find them."""
    word, keys = columns.word(key), columns.native.key
    indices = (
        [] if word is None or keys is None else columns.find([word], keys, columns.native.names)
    )
    for index in indices:
        outcomes[index] = _FAILED
    return bool(indices)
