"""Get the order of each key's operations for a page, and encode it.

A report must not run code that a file names, so a run with a model of its own stores its orders. Those of
a built-in model are found again whenever a page is built, unless that would be slow.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

import msgspec

from gong.checker import Budget, CheckerError, Linearizable, Model, Verdict, find_model
from gong.checker.follow_up.key_orders.orders import KeyOrder, key_orders
from gong.checker.formal import check
from gong.checker.guarantee import GuaranteeModel
from gong.checker.input.suspect_answers import placeholders_as_values
from gong.checker.models.by_name import BUILT_IN_NAMES
from gong.harness.files.stored_json import read_json
from gong.harness.formatting.operations import label, process_name
from gong.harness.formatting.text import log_text, visible
from gong.harness.report.columns import Strings
from gong.harness.report.drawing import LABEL_MAX
from gong.harness.report.figures import evidence_of, is_suspected
from gong.history import History

STORED: Final = "linearization.json"
_STORED_MAX: Final = 200_000
"""A run with more operations stores the states of this many, around its violation or else its end."""
_SLOW_S: Final = 10.0
"""A check that took longer than this is not repeated for a report."""
_SEARCH_S: Final = 3.0
_OPERATION_S: Final = 20e-6
"""The time for finding orders, and what each operation adds. A slow check adds its own time."""
_CHARACTERS_MAX: Final = 2_000_000
"""The room for all states of a page. Longer states are cut, but not below `_STATE_MIN`."""
_STATE_MIN: Final = 40
_LEFT_MAX: Final = 1_000
"""How many of the operations that a longest order leaves out are looked at."""
_ROWS: Final = 6
"""The number of operations that the page lists at the end of a longest order."""


class Linearization(msgspec.Struct, frozen=True, kw_only=True):
    """The orders of a history's keys, which are also the contents of `linearization.json`."""

    noun: str = "state"
    """The model's word for its state."""
    has_points: bool = True
    """Whether the orders follow real time, which those of sequential consistency need not."""
    keys: list[KeyOrder] = []


type Source = Callable[[Collection[int]], Linearization]
"""Returns the orders that contain the operations with these indices."""


def source_of(
    history: History, model: Model, judged: Mapping[str, Any], verdict: Verdict | None = None
) -> Source:
    """Return the source for a checked history. `judged` is the JSON of `verdict`, which saves a check."""
    return partial(_linearization, history, model, judged, verdict)


def source_of_run(run: Path, history: History, judged: Mapping[str, Any]) -> Source | None:
    """Return the source for a stored run, if it has one. Raises InputError."""
    if (run / STORED).exists():
        stored = read_json(run / STORED, Linearization, expected="a file that gong has written")
        return lambda _: stored
    name = history.header.get("model")
    return source_of(history, find_model(name), judged) if name in BUILT_IN_NAMES else None


def store(
    run: Path,
    history: History,
    model: Model,
    judged: Mapping[str, Any],
    verdict: Verdict,
    *,
    has_secrets: bool = False,
) -> None:
    """Write the orders of a run, unless `source_of_run` can find them again.

    Appends may join the parts of a secret in a state, which is masked only if it is stored.
    """
    is_slow = judged.get("checking_s", 0) > _SLOW_S and len(history.operations) <= _STORED_MAX
    may_join = has_secrets and judged.get("outcome") == "failed" and "append" in model.operations
    if history.header.get("model") in BUILT_IN_NAMES and not (is_slow or may_join):
        return
    end = max(_suspects(judged, history), default=len(history.operations)) + _STORED_MAX // 10
    wanted = set(range(len(history.operations))[:end][-_STORED_MAX:])
    found = _linearization(history, model, judged, verdict, wanted)
    if found.keys:
        (run / STORED).write_bytes(msgspec.json.encode(_printable(found)))


def _printable(found: Linearization) -> Linearization:
    """Escape what UTF-8 cannot encode, such as half of a surrogate pair."""
    for order in found.keys:
        order.key, order.problem = visible(order.key), visible(order.problem)
        order.states = {position: log_text(text) for position, text in order.states.items()}
    return found


def _linearization(
    history: History,
    model: Model,
    judged: Mapping[str, Any],
    verdict: Verdict | None,
    wanted: Collection[int],
) -> Linearization:
    consistency = judged.get("consistency") or "linearizable"
    is_valid = judged.get("verdict") == "linearizable"
    # Under the other guarantees keys are not independent, so only a whole witness gives an order.
    is_local = consistency == "linearizable"
    if isinstance(model, GuaranteeModel) or not (is_valid or is_local):
        return Linearization()
    if judged.get("assumptions") and not is_valid:  # the longest order would ignore them
        return Linearization()
    seconds = _SEARCH_S + _OPERATION_S * len(history.operations)
    checking_s = judged.get("checking_s", judged.get("seconds")) or 0
    if judged.get("verdict") != "undecided":
        seconds += checking_s
    elif is_suspected(judged):
        seconds += min(checking_s, _SLOW_S)
    try:
        if is_valid and verdict is None:
            with placeholders_as_values():
                budget = Budget(time_limit_s=seconds)
                verdict = check(
                    history, model, budget=budget, consistency=consistency, shrink=False
                )
        witness = verdict.witness.order if isinstance(verdict, Linearizable) else None
        if is_valid and witness is None:
            return Linearization()
        suspects = _suspects(judged, history)
        keys = key_orders(
            history, model, wanted, witness=witness, counterexample=suspects, seconds=seconds
        )
    except CheckerError:  # the verdict already says that the history does not fit the model
        return Linearization()
    return Linearization(noun=model.state_noun, has_points=consistency != "sequential", keys=keys)


def _suspects(judged: Mapping[str, Any], history: History) -> list[int]:
    found = evidence_of(judged)
    indices = [found.get("operation")] if is_suspected(judged) else found.get("operations")
    listed = indices if isinstance(indices, list) else []
    return [i for i in listed if isinstance(i, int) and 0 <= i < len(history.operations)]


def encoded(found: Linearization, indices: Sequence[int]) -> dict[str, Any] | None:
    """Return what `static/order.js` decodes, with an entry of each column for each of `indices`."""
    places = {index: place for place, index in enumerate(indices)}
    columns = {name: [-1] * len(indices) for name in ("order", "position", "before", "after")}
    states = Strings()
    orders: list[dict[str, Any]] = []
    for order in found.keys:
        members = [places[index] for index in (*order.placed, *order.unplaced) if index in places]
        if not members:
            continue
        for place in members:
            columns["order"][place] = len(orders)
        for position, index in enumerate(order.placed):
            if (place := places.get(index, -1)) >= 0:
                columns["position"][place] = position
                for name, at in (("before", position), ("after", position + 1)):
                    if at in order.states:
                        columns[name][place] = states.number(order.states[at])
        orders.append(
            {
                "key": log_text(order.key),
                "valid": order.is_valid,
                "length": len(order.placed),
                "blocked": order.blocked,
                "last": log_text(order.states.get(len(order.placed), "")),
                "problem": log_text(order.problem),
            }
        )
    if not orders:
        return None
    length = max(_CHARACTERS_MAX // max(len(states.table), 1), _STATE_MIN)
    return {
        "noun": visible(found.noun),
        "hasPoints": found.has_points,
        "orders": orders,
        "states": [log_text(_cut(text, length)) for text in states.table],
        **columns,
    }


def _cut(text: str, length: int) -> str:
    """Cut the middle of a text, because a list grows at its end."""
    return text if len(text) <= length else f"{text[: length // 2]}…{text[-length // 2 :]}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """An operation in the table of a longest order."""

    index: int
    position: int | None
    """It counts from 1, and is None for an operation that cannot follow."""
    label: str
    process: str
    before: str
    after: str


@dataclass(frozen=True, slots=True, kw_only=True)
class DeadEnd:
    """The end of the longest valid order of the key with the violation."""

    key: str
    noun: str
    length: int
    rows: list[Row]
    blocked: list[Row]
    later: bool
    unknown: bool
    """Whether other completed operations are left, and whether some with unknown outcome are in flight."""
    is_elsewhere: bool
    """Whether the order ends before it gets to the counterexample."""


def dead_end(found: Linearization, history: History, suspects: Collection[int]) -> DeadEnd | None:
    """Return the end of the order of the key that has the operations `suspects`."""
    violated = (order for order in found.keys if order.is_valid is False and order.blocked)
    order = next((each for each in violated if {*suspects} & {*each.unplaced, *each.placed}), None)
    if order is None or max((*order.placed, *order.unplaced)) >= len(history.operations):
        return None
    length, horizon = len(order.placed), history.operations[order.blocked[0]].return_ or 0
    others = [history.operations[i] for i in order.unplaced[:_LEFT_MAX] if i not in order.blocked]

    def row(index: int, position: int | None) -> Row:
        operation, at = history.operations[index], length if position is None else position
        return Row(
            index=index,
            position=None if position is None else position + 1,
            label=_cut(label(operation), LABEL_MAX),
            process=process_name(operation),
            before=log_text(order.states.get(at, "")),
            after=log_text(order.states.get(at + 1, "")),
        )

    return DeadEnd(
        key=log_text(order.key),
        noun=visible(found.noun),
        length=length,
        rows=[row(order.placed[at], at) for at in range(length)[-_ROWS:]],
        blocked=[row(index, None) for index in order.blocked],
        later=any(each.return_ is not None for each in others),
        is_elsewhere=not {*suspects} & {*order.blocked},
        unknown=any(each.return_ is None and each.call < horizon for each in others),
    )
