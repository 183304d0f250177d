"""Say in one line what a run or a search that passed has not tested."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from gong.harness.formatting.plurals import count_of
from gong.harness.planning.groups import importance, is_important
from gong.harness.planning.memory import FAULT, RECIPE, untried_values
from gong.harness.run.result import RunResult

_KINDS_MIN, _KINDS_MAX, _RECIPES_MAX, _PARTS_MAX = 3, 6, 2, 4
_POINTS: Final = {"crash_points": "crash point", "events": "event"}
"""The fields of a result that count the points which a run has seen and tried."""


def untested_line(result: RunResult) -> str:
    """Return the main gaps in what the faults and the load have covered."""
    parts = list(dict.fromkeys(_parts(result)))
    if len(parts) > _PARTS_MAX:
        parts[_PARTS_MAX - 1 :] = [count_of(len(parts) - _PARTS_MAX + 1, "other gap")]
    return "; ".join(parts)


def ruled_out_line(ruled_out: Mapping[str, str], *, is_whole: bool) -> str:
    """Name the kinds of run that a search has had to omit, by the flags that are the cause."""
    by_flags: dict[str, list[str]] = {}
    for recipe, flags in ruled_out.items():
        by_flags.setdefault(flags, []).append(recipe)
    return "; ".join(
        f"{', '.join(recipes) if is_whole else _first_recipes(recipes)} (by {flags})"
        for flags, recipes in by_flags.items()
    )


def _first_recipes(recipes: Sequence[str]) -> str:
    if not (more := len(recipes[_RECIPES_MAX:])):
        return ", ".join(recipes)
    others = count_of(more, "other kind of run", "other kinds of run")
    return f"{', '.join(recipes[:_RECIPES_MAX])} and {others}"


def _parts(result: RunResult) -> Iterator[str]:
    untried = untried_values(result.choices) if result.search else {}
    yield _faults(result, [*result.faults_skipped, *untried.pop(FAULT, ())])
    if result.unsatisfied:
        yield count_of(len(result.unsatisfied), "unsatisfied assertion")
    recipes = untried.pop(RECIPE, None)
    if recipes and not (result.search and result.search.owed):  # what is owed has its own line
        yield _first_recipes(recipes)
    yield from (each.untested for each in result.findings if each.untested)
    for field, noun in _POINTS.items():
        points = getattr(result, field)
        if points and (missed := points["seen"] - points["tried"]) > 0:
            yield f"{missed:,} of {count_of(points['seen'], noun)}"
    if untried:
        yield count_of(sum(map(len, untried.values())), "option")


def _faults(result: RunResult, missing: list[str]) -> str:
    """Name the kinds that were never injected, or else say that some targets were spared."""
    if not result.faults:
        return "any fault"
    injected = {name.partition(":")[0] for name in result.faults}
    bases = dict.fromkeys(name.partition(":")[0] for name in missing)
    kinds = [each for each in bases if each not in injected]
    if kinds:
        named = _most_important(kinds, result.faults_skipped)
        return f"{', '.join(named)} and other faults"
    return "faults at some targets" if missing else "other kinds of fault"


def _most_important(kinds: list[str], reasons: Mapping[str, str]) -> list[str]:
    """Prefer one kind for each reason, so that a single node does not hide a lack of FUSE."""
    # A search could have injected the kinds that have no reason. Plain names say more than others.
    ranked = sorted(kinds, key=lambda kind: (importance(kind), kind in reasons, "-" in kind))
    best_for_reason: dict[str, str] = {}
    for kind in ranked:
        best_for_reason.setdefault(reasons.get(kind, kind), kind)
    best = [*best_for_reason.values()]
    count = min(max(_KINDS_MIN, sum(map(is_important, best))), _KINDS_MAX)
    preferred = sorted(ranked, key=lambda kind: (not is_important(kind), kind not in best))
    return sorted(preferred[:count], key=ranked.index)
