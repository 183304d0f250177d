"""Decide one object of a user's model with several searches, because each is hopeless for some models.

The live search goes first, and `nearby` looks for a violation wherever it is stuck. If neither decides, a model whose
keys are independent is `split`, and all of this applies to each key. Otherwise the rows of
`_ALONE` run one after another, and then those of `_IN_TURNS` take turns (`gong.checker.linearizability.search.turns`).

A finder can only find an order. A violation comes from an exhaustive search, of the whole history or of a part of
it, that uses nothing but the model's declarations and what has been proved about it. In the long run, the exhaustive
search of the whole object has most turns, because only it is certain to end.

Each search decides some history with crashes in `benchmarks` that the others leave undecided for five seconds:
guesses `Text`, collections `Undo`, fixed amounts `Account`, the greedy search `Feed`, parts a lossy `Journal`, and the
single attribute the classes `Text` and `Bank`. `few_states` refutes a wrong read of a register that is a class.
"""

from __future__ import annotations  # a named tuple would import the types of its fields

from collections.abc import Callable, Sequence
from enum import Flag, auto
from functools import cache, partial
from typing import Final, NamedTuple

lazy from gong.checker.budget import Meter
lazy from gong.checker.limits import LimitReached
lazy from gong.checker.linearizability.key_engine import Accepted, Refuted
lazy from gong.checker.linearizability.search import general
lazy from gong.checker.linearizability.search.exhaustive import ExhaustiveSearch
lazy from gong.checker.linearizability.search.general import OutOfBudget
lazy from gong.checker.linearizability.search.lowering import NativeSearch, lower
lazy from gong.checker.linearizability.search.prepare import Problem
lazy from gong.checker.linearizability.search.turns import TURN, Entry, Result, Search, take_turns
lazy from gong.checker.linearizability.search.wing_gong import SearchStopped, search
lazy from gong.checker.linearizability.user_models.finders.live.search import LiveSearch, suits
lazy from gong.checker.linearizability.user_models.provers.nearby import Nearby
lazy from gong.checker.linearizability.user_models.provers.parts import with_proven_part
lazy from gong.checker.linearizability.user_models.searches import Searches, Solo
lazy from gong.checker.linearizability.user_models.split import Split, independent_keys
lazy from gong.checker.model import Model, as_written
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.models.classes.model import ClassModel
lazy from gong.checker.models.locality import has_source
lazy from gong.checker.models.source.projection import Projection
lazy from gong.history import Operation

_NEARBY_WORK: Final = 2_000
_NEARBY_WORK_MAX: Final = 5_000_000
"""The excerpts around the suspect are searched alone for this much work per earlier response, and at most that."""

_LOOKING_AHEAD_SHARE: Final = 8
"""The share of the exhaustive search for a model that declares growth, whose search rarely goes astray."""

_ABREAST_SHARE: Final = 5
"""The share of the exhaustive search while it keeps up with the others. If they are stuck at a violation, it is
the likeliest to prove that."""


class _Form(Flag):
    """How a model is written. A class that is run from another state counts as a `step`."""

    CLASS = auto()
    STEP = auto()
    ANY = CLASS | STEP


class _Alone(NamedTuple):
    """A search that runs alone, and stops by itself when it slows down."""

    suits: _Form
    run: Callable[[Solo], Result | None]


class _InTurns(NamedTuple):
    """Searches that take turns with the others."""

    suits: _Form
    searches: Callable[[Searches], Sequence[Search]]
    share: float | Callable[[Searches], float] = 1
    waits: int = 0
    """The number of turns that each of the others has first."""


_ALONE: Final = (
    _Alone(_Form.ANY, lambda solo: solo.first_look()),
    _Alone(_Form.CLASS, lambda solo: solo.entries_to_suspect()),
    _Alone(_Form.ANY, lambda solo: solo.catch_up()),
    _Alone(_Form.CLASS, lambda solo: solo.entries_to_end()),
)

_IN_TURNS: Final = (
    _InTurns(_Form.ANY, lambda s: [s.guessed]),  # finder
    _InTurns(_Form.ANY, lambda s: [s.collection], share=4, waits=1),  # finder
    _InTurns(_Form.ANY, lambda s: s.few_states(), share=2),  # prover
    _InTurns(_Form.ANY, lambda s: [s.additive], share=2, waits=1),  # finder
    _InTurns(_Form.ANY, lambda s: s.greedy(), share=4, waits=2),  # finder
    _InTurns(_Form.ANY, lambda s: s.reporter()),
    _InTurns(_Form.ANY, lambda s: s.parts(), share=4),  # prover
    _InTurns(_Form.CLASS, lambda s: s.unwrapped(), share=2, waits=1),  # finder
    _InTurns(  # prover and finder
        _Form.CLASS,
        lambda s: [s.solo.by_entries],
        share=lambda s: 4 if s.solo.by_entries.is_promising else 1,
        waits=2,
    ),
    _InTurns(_Form.ANY, lambda s: [s.nearby], share=4),  # prover
)
"""Those that usually decide soonest are first. The exhaustive search joins them."""


def search_key(
    part: Sequence[Operation], model: Model, meter: Meter, engine: str = "auto"
) -> tuple[str, Accepted | Refuted | OutOfBudget]:
    """Search one object's history, and return the engine's label and its result."""
    return general.search_key(part, model, meter, engine, _live_first)


def _form_of(model: Model) -> _Form:
    return _Form.CLASS if isinstance(model, ClassModel) else _Form.STEP


def _may_be_cut(problem: Problem, meter: Meter) -> bool:
    """Whether the source may allow checking a part of the history. An excerpt is not cut any further."""
    return has_source(problem.model) and not meter.is_excerpt


def _live_first(
    native: NativeSearch | None,
    problem: Problem,
    meter: Meter,
    choice: str,
    *,
    is_key: bool = False,
) -> Result | SearchStopped:
    is_live = choice == "auto" and suits(problem.model)
    may_be_cut = choice == "auto" and _may_be_cut(problem, meter)
    keys = cache(lambda: independent_keys(problem) if may_be_cut and not is_key else None)
    nearby = cache(lambda: Nearby(native if is_live and may_be_cut else None, problem))
    live = LiveSearch(
        problem, lambda at, work: nearby().refute(at, work), lambda: keys() is not None
    )
    try:
        if is_live and (early := live.run()) is not None:
            return early
        work = min(_NEARBY_WORK_MAX, _NEARBY_WORK * live.reached)
        if (split := keys()) is None and (early := nearby().refute(live.reached, work)) is not None:
            return early
    except LimitReached as why:
        return SearchStopped(str(why), live.reached)
    ordered = live.reached
    del live  # this frees its copies
    found: Result | SearchStopped
    if split is not None:
        of_key = partial(_live_first, native, choice=choice, is_key=True)
        return Split(problem, split).run(native, meter, of_key)
    _ = problem.operations  # a suspicion needs them when a limit no longer allows creating them
    if native is None:
        found = search(problem, meter)
    else:
        found = _natively(native, problem, meter, partial(_with_others, ordered, nearby()))
    if isinstance(found, SearchStopped) and found.event < ordered:
        # The other searches were stuck where there is an order, so they suspect the wrong result.
        return SearchStopped(found.why, ordered, missing_declarations=found.missing_declarations)
    return found


def _natively(
    native: NativeSearch,
    problem: Problem,
    meter: Meter,
    in_turns: Callable[[ExhaustiveSearch], Result | SearchStopped],
) -> Result | SearchStopped:
    lowered, model = lower(problem), as_written(problem.table.model)
    if isinstance(model, Projection):
        lowered = with_proven_part(problem, lowered)
    if is_built_in(model) or isinstance(model, Projection):  # these leave nothing to guess
        in_turns = general.search_with_guide
    return general.search_natively(native, problem, lowered, meter, in_turns)


def _with_others(
    ordered: int, nearby: Search, exhaustive: ExhaustiveSearch
) -> Result | SearchStopped:
    """Return the result of the first search that has one, or what is known when a limit is reached.

    `ordered` is the response at which the live search has given up, and `nearby` searches around it.
    """
    form, searches = _form_of(exhaustive.problem.table.model), None
    solo = Solo(exhaustive, ordered)
    try:
        for row in _ALONE:
            if form in row.suits and (found := row.run(solo)) is not None:
                return found
        searches = Searches(solo, nearby)
        return take_turns(_entries(searches, form))
    except LimitReached as why:
        if searches is None:
            return SearchStopped(str(why), exhaustive.reached)
        return searches.stopped(str(why))


def _entries(searches: Searches, form: _Form) -> list[Entry]:
    entries = [
        Entry(one, row.share(searches) if callable(row.share) else row.share, debt=row.waits * TURN)
        for row in _IN_TURNS
        if form in row.suits
        for one in row.searches(searches)
    ]
    exhaustive, guesser = searches.exhaustive, searches.guesser
    share = 1 if exhaustive.lowered.reachability is None else _LOOKING_AHEAD_SHARE
    are_guesses_promising = guesser.has_overwrites or guesser.has_growth
    entry = Entry(exhaustive, share, is_complete=True, abreast_share=_ABREAST_SHARE)
    entries.insert(1 if are_guesses_promising else 0, entry)
    return entries
