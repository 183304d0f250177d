"""Run the general search, which accepts any model and any history that other engines decline."""

from __future__ import annotations  # a struct would import the types of its fields

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import islice
from typing import Final

from msgspec import Struct

from gong.checker.budget import Budget, Meter
from gong.checker.linearizability.key_engine import Accepted, Refuted
from gong.checker.model import Model, as_written, defines
from gong.history import Operation
lazy from gong.checker.explain.diagnosis.own_models import difference_among
lazy from gong.checker.explain.findings import NoLinearizationPoint
lazy from gong.checker.explain.hard_keys import Suspicion
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.explain.wording import explanation_of, name
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.linearizability.search import NATIVE, REFERENCE, guided
lazy from gong.checker.linearizability.search.causes import explain, explain_briefly, mention
lazy from gong.checker.linearizability.search.coupled_keys import check_by_keys
lazy from gong.checker.linearizability.search.culprit import find_culprit
lazy from gong.checker.linearizability.search.exhaustive import ExhaustiveSearch
lazy from gong.checker.linearizability.search.lowering import (
    Lowered,
    NativeSearch,
    lower,
    run,
)
lazy from gong.checker.linearizability.search.observed_writes import with_observed_writes
lazy from gong.checker.linearizability.search.prepare import Problem, prepare
lazy from gong.checker.linearizability.search.table import IMPOSSIBLE, TransitionTable
lazy from gong.checker.linearizability.search.turns import Entry, Result, take_turns
lazy from gong.checker.linearizability.search.unobserved_states import merge_unobserved_states
lazy from gong.checker.linearizability.search.unread_strings import (
    merge_unread_strings,
    without_merged_state,
)
lazy from gong.checker.linearizability.search.wing_gong import (
    SearchAccepted,
    SearchStopped,
    SearchStuck,
    search,
)
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.models.classes.model import class_model
lazy from gong.checker.models.source.projection import Projection
lazy from gong.checker.rows import field, picked
lazy from gong.checker.support.native_part import native_search, no_native_engine
lazy from gong.checker.values import show

_AS_IT_IS_WORK: Final = 100_000
"""The work of searching with exact strings, which explains best, before merging unread ones."""

_TRANSITIONS_EXAMINED: Final = 10_000
"""Bounds the work that is done for advice after a limit has been reached."""


class OutOfBudget(Struct, frozen=True):
    """Time or memory ran out."""

    reason: str
    """The limit that was reached, and how far the search got."""
    stuck: int | None = None
    """The index of the operation that the search did not get past, if that is known."""
    is_ordered_before: bool = False
    """Whether the operations that completed before `stuck` have a valid order."""
    missing_declarations: dict[str, list[str]] = {}
    """See `HardKey`."""
    suspicion: Suspicion | None = None


KeySearch = Callable[
    [Sequence[Operation], Model, Meter, str], tuple[str, Accepted | Refuted | OutOfBudget]
]
"""`search_key`, or another function with its first four parameters."""

type Searcher = Callable[[NativeSearch | None, Problem, Meter, str], Result | SearchStopped]
"""Searches a prepared object, given the native search if it may be used, and the `engine` argument of `check`."""


def search_plainly(
    native: NativeSearch | None, problem: Problem, meter: Meter, choice: str
) -> Result | SearchStopped:
    """The `Searcher` of the built-in models."""
    del choice
    if native is None:
        return search(problem, meter)
    return search_natively(native, problem, lower(problem), meter, search_with_guide)


def search_key(
    part: Sequence[Operation],
    model: Model,
    meter: Meter,
    engine: str = "auto",
    searcher: Searcher = search_plainly,
) -> tuple[str, Accepted | Refuted | OutOfBudget]:
    """Search one object's history, and return the engine's label and its result.

    Raises:
        UnsupportedError: the native engine was requested but not built, or it fails to load.
    """
    native = None if engine == REFERENCE else native_search()
    if native is None and engine == NATIVE:
        raise no_native_engine()
    decide = partial(_search_key, meter=meter, native=native, choice=engine, searcher=searcher)
    try:
        with limited(meter):
            by_keys = None
            if native is not None and defines(model, "partition"):
                by_keys = check_by_keys([*watched(part)], model, decide)
            return by_keys or decide(part, model)
    except LimitReached as why:
        return _name(native), OutOfBudget(f"{why} before the search ended")


def _search_key(
    part: Sequence[Operation],
    model: Model,
    *,
    meter: Meter,
    native: NativeSearch | None,
    choice: str,
    searcher: Searcher,
) -> tuple[str, Accepted | Refuted | OutOfBudget]:
    engine = _name(native)
    problem = prepare(part, model)
    bounded = with_observed_writes(problem) if choice == "auto" else None
    found = bounded and searcher(native, bounded, meter, choice)
    if bounded and isinstance(found, SearchAccepted | SearchStopped):
        problem = bounded
    else:  # a violation must be explained with the outcomes that were recorded
        found = searcher(native, problem, meter, choice)
    match found:
        case SearchAccepted(order):
            return engine, Accepted(picked(field(problem.rows, "index"), order))
        case SearchStuck() as stuck:
            return engine, _explained(problem, stuck)
        case Refuted():
            return engine, found
        case SearchStopped(why, event):
            stuck_at = problem.rows[event].index if event < problem.live_count else None
            reason = f"{why}{_place(problem, event)}"
            missing = found.missing_declarations
            if missing is None:
                missing = _undeclared(problem)
            return engine, OutOfBudget(reason, stuck_at, event > 0, missing, found.suspicion)


def _undeclared(problem: Problem) -> dict[str, list[str]]:
    """Return the declarations that a user's model lacks, for when there was no time to guess which fit.

    A model that wrongly declares `overwrites` may get a false violation, so that needs evidence.
    """
    model = problem.model
    if is_built_in(model) or class_model(model) is not None:
        return {}
    names = ["is_observer", "only_in", "overwrites", "grows"]
    if not (problem.has_table and _has_seen_overwrite(problem.table)):
        names.remove("overwrites")
    return {name: [] for name in names if not defines(model, name)}


def _has_seen_overwrite(table: TransitionTable) -> bool:
    """Return whether an action has changed several states, and has always led to the same one.

    The time is up, so this looks only at transitions that the search has already evaluated.
    """
    successors: dict[int, set[int]] = defaultdict(set)
    changes = Counter[int]()
    transitions = ((state, *each) for state, row in enumerate(table.rows) for each in row.items())
    for state, action, successor in islice(transitions, _TRANSITIONS_EXAMINED):
        successors[action].add(successor)
        if successor not in (state, IMPOSSIBLE):
            changes[action] += 1
    return any(count > 1 and len(successors[action]) == 1 for action, count in changes.items())


def _explained(problem: Problem, stuck: SearchStuck) -> Refuted:
    """Explain the violation in full if there is time to call the model, and otherwise briefly."""
    with suppress(LimitReached), optional("explain the verdict"):
        return _with_difference(problem, explain(problem, stuck))
    with limited(Meter(Budget())):
        return explain_briefly(problem, stuck)


def _with_difference(problem: Problem, found: Refuted) -> Refuted:
    """Say how the result differs from what a user's model expects, in case there is no time to shrink."""
    finding, model = found.finding, as_written(problem.table.model)
    if (
        not isinstance(finding, NoLinearizationPoint)
        or is_built_in(model)
        or isinstance(model, Projection)
    ):
        return found
    culprit, part = finding.culprit, problem.operations
    differs = difference_among(culprit, finding.possible, part, are_all=finding.are_all)
    if differs is None:
        return found
    details = explanation_of(differs, culprit.operation.key)
    shown = sorted({*found.counterexample.operations, *(one.operation for one in details.steps)})
    counterexample = replace(found.counterexample.explained(details), operations=tuple(shown))
    return Refuted(counterexample, found.rule, finding)


def _name(native: NativeSearch | None) -> str:
    return REFERENCE if native is None else NATIVE


def search_natively(
    native: NativeSearch,
    problem: Problem,
    apart: Lowered,
    meter: Meter,
    in_turns: Callable[[ExhaustiveSearch], Result | SearchStopped],
) -> Result | SearchStopped:
    """Run the native equivalent of `gong.checker.linearizability.search.wing_gong.search`.

    `apart` is the lowered problem. `in_turns` takes over if its declarations are too few for a quick search.
    """
    lowered = merge_unobserved_states(problem.table, apart)
    outgrown = merge_unread_strings(problem)
    if outgrown is None and not lowered.needs_are_known:
        return in_turns(ExhaustiveSearch(native, problem, lowered, apart=apart))
    share = meter if outgrown is None else meter.allowing(_AS_IT_IS_WORK)
    answer = run(native, problem.table, lowered, share)
    if isinstance(answer, SearchStopped):
        if outgrown is None:
            return answer
        why = meter.exhausted()
        if why is not None:
            return SearchStopped(why, answer.event)
        return _search_texts(native, problem, *outgrown, meter)
    if answer.status == "found":
        return SearchAccepted(answer.order)
    return find_culprit(native, problem, lowered, answer, meter, apart=apart)


def search_with_guide(exhaustive: ExhaustiveSearch) -> Result | SearchStopped:
    """Let the exhaustive search take turns with one that treats the object as additive."""
    additive = guided.AdditiveSearch(exhaustive.problem, exhaustive.lowered)
    try:
        return take_turns([Entry(exhaustive, is_complete=True), Entry(additive, 2)])
    except LimitReached as why:
        return SearchStopped(str(why), max(exhaustive.reached, additive.reached))


def _search_texts(
    native: NativeSearch, problem: Problem, merged: Problem, lowered: Lowered, meter: Meter
) -> SearchAccepted | SearchStuck | SearchStopped:
    """Run the native search with all unread strings merged into one state."""
    answer = run(native, merged.table, lowered, meter)
    if isinstance(answer, SearchStopped):
        return answer
    if answer.status == "found":
        return SearchAccepted(answer.order)
    stuck = find_culprit(native, merged, lowered, answer, meter, apart=lowered)
    return without_merged_state(problem, merged, stuck)


def _place(problem: Problem, event: int) -> str:
    """Describe how far the search got."""
    if event >= len(problem.rows):
        return " before the search ended"  # there was nothing to place
    key = problem.rows[event].key
    on_key = "" if key is None else f" on key {show(key)}"
    return f"{on_key} at the return of {name(mention(problem, event))}"
