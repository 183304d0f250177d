"""Objects for which a sweep has found no order, judged by the engines and the search.

A sweep may name suspects: a few items, and who looked at the whole. That is a hint, and nothing rests on it. All that
was done with these items is picked from the columns here, and has to be found guilty by itself.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from concurrent.futures import Executor
from dataclasses import replace
from itertools import accumulate, compress, count
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from msgspec import structs

from gong.checker.budget import Meter
from gong.checker.engines.interface import Refuted
from gong.checker.evidence.cut_down import cut_down_within
from gong.checker.evidence.knowledge import element
from gong.checker.findings import WHOLE, Scope
from gong.checker.judgement import by_objects
from gong.checker.limits import watched
from gong.checker.model import Model
from gong.checker.names import REMOVALS
from gong.checker.search.parallel import judge_part
from gong.checker.steps import Rule, Step
from gong.checker.values import token
from gong.checker.verdict import Linearizable, NotLinearizable, Statistics, Verdict, Witness
from gong.checker.wording import tell
from gong.history import History, Operation, Outcome
from gong.history.columns import OUTCOMES, Columns

if TYPE_CHECKING:
    from gong.checker._native import Swept

_SUSPECTS_SHARE: Final = 2
"""Suspects get half of the time: they may be innocent."""

_AT_ONCE_MAX: Final = 100
"""Operations on suspected items that are cut down though nobody has asked for it."""

_OF_ALL: Final = ("search", "element twice")
"""Who speaks of whole states and answers. All others speak of single items, of which nothing is left out."""

_ONE_BY_ONE: Final = 8
"""An operation that is made alone costs as much as so many that are made in a row."""


def judge(
    history: History,
    model: Model,
    swept: "Swept",
    ordered: Linearizable,
    *,
    meter: Meter,
    shrink: bool,
    executor: Executor | None,
) -> Verdict:
    """The verdict on all objects; `ordered` is that on those which are not left."""
    assert history.columns is not None
    verdict: Verdict | None = _of_suspects(history, model, swept, meter, shrink=shrink)
    if verdict is None:
        left = _operations(history, sorted(swept.left))
        verdict = by_objects(left, model, meter, engine="auto", partitioned=True, executor=executor)
        if shrink and isinstance(verdict, NotLinearizable):
            verdict = cut_down_within(meter, left, verdict, model)
    engines = Counter(swept.engines) + Counter(verdict.statistics.engines)
    statistics = replace(ordered.statistics, engines=dict(engines))
    if isinstance(verdict, Linearizable):
        orders = ordered.witness.order, verdict.witness.order
        return Linearizable(_merged(history.columns, orders), statistics)
    return replace(verdict, statistics=statistics)


def _of_suspects(
    history: History, model: Model, swept: "Swept", meter: Meter, *, shrink: bool
) -> NotLinearizable | None:
    """Of a few items with its core at once, since later that would take an object of every operation."""
    if not swept.suspects:
        return None
    few, steps = _narrowed(history, model, swept.suspects, swept.items)
    share = meter.rest()
    share.share(_SUSPECTS_SHARE)
    engine, found = judge_part(few, model, "auto", share)
    if not isinstance(found, Refuted):
        return None
    assert found.finding is not None
    scope = Scope(elements=steps[-1].elements or (), is_part=True)
    words = tell(found.finding, found.counterexample.key, scope if found.rule in _OF_ALL else WHOLE)
    counterexample = replace(found.counterexample, rule=found.rule, explanation=words)
    verdict = NotLinearizable(counterexample, Statistics(engines={engine: 1}))
    if not shrink and len(steps[0].keep or ()) > _AT_ONCE_MAX:
        return verdict
    return cut_down_within(meter, few, verdict, model, steps)


def _narrowed(
    history: History, model: Model, suspects: list[int], words: list[int]
) -> tuple[list[Operation], tuple[Step, ...]]:
    """What is left of an object without all other items and observers, and the steps that leave it."""
    columns = history.columns
    assert columns is not None
    name = model.partition(history.operations[suspects[0]])
    items = {token(value): value for value in map(columns.value, words)}
    named = frozenset(suspects)
    few, keep = [], []
    for operation in _operations(history, sorted(named.union(_candidates(columns, words)))):
        if operation.outcome is Outcome.FAILED or model.partition(operation) != name:
            continue
        about = element(model.action(operation))
        if operation.f in REMOVALS and operation.outcome is Outcome.UNKNOWN:
            few.append(operation)
        elif (about[0] in items) if about else (operation.index in named):
            few.append(operation)
            keep.append(operation.index)
    observers = Step(rule=Rule.OBSERVERS, keep=tuple(keep))
    if all(operation.f != "read" for operation in few):
        return few, (observers, Step(rule=Rule.VALUES, keep=tuple(keep)))
    for place, read in enumerate(few):
        if read.f == "read":
            shown = [value for value in read.output if token(value) in items]
            few[place] = structs.replace(read, output=shown)
    return few, (observers, Step(rule=Rule.ELEMENTS, elements=tuple(items.values())))


def _candidates(columns: Columns, words: list[int]) -> Iterable[int]:
    """Operations of any object that have one of these words, and takes of unknown outcome."""
    native, is_wanted = columns.native, frozenset(words).__contains__
    yield from compress(count(), map(is_wanted, native.value))
    yield from compress(count(), map(is_wanted, native.output))
    is_unknown = OUTCOMES.index(Outcome.UNKNOWN).__eq__
    takes = columns.of(REMOVALS, count())
    yield from compress(takes, map(is_unknown, columns.of(REMOVALS, native.outcome)))


def _operations(history: History, indices: list[int]) -> list[Operation]:
    operations = history.operations
    if not isinstance(operations, list) and len(indices) * _ONE_BY_ONE > len(operations):
        operations = list(watched(operations))
    return [operations[index] for index in watched(indices)]


def _merged(columns: Columns, orders: Iterable[Sequence[int]]) -> Witness:
    """As `gong.checker.witness.merge`, without an object of each operation."""
    calls, _, _ = columns.points
    timed: list[tuple[int, int]] = []
    for order in orders:
        timed += zip(accumulate(map(calls.__getitem__, order), max), order, strict=True)
    timed.sort(key=itemgetter(0))
    return Witness(tuple(map(itemgetter(1), timed)))
