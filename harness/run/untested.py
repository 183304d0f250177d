"""Say in one line what a run or a search that passed has not tested."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from gong.harness.formatting.plurals import count_of
from gong.harness.planning.groups import importance
from gong.harness.planning.memory import FAULT, RECIPE, untried_values
from gong.harness.run.result import RunResult

_KINDS_MAX, _RECIPES_MAX, _PARTS_MAX = 3, 2, 4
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
    if recipes := untried.pop(RECIPE, None):  # the most important come first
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
        named = _most_important_first(kinds, result.faults_skipped)[:_KINDS_MAX]
        return f"{', '.join(named)} and other faults"
    return "faults at some targets" if missing else "other kinds of fault"


def _most_important_first(kinds: list[str], reasons: Mapping[str, str]) -> list[str]:
    """Begin with one kind for each reason, so that a single node does not hide a lack of FUSE."""
    plain_first = sorted(kinds, key=lambda kind: "-" in kind)  # `kill` says more than `kill-all`
    # A search could have injected the kinds that have no reason.
    plain_first.sort(key=lambda kind: (1, 0) if kind in reasons else (0, importance(kind)))
    best_for_reason: dict[str | None, str] = {}
    for kind in plain_first:
        best_for_reason.setdefault(reasons.get(kind), kind)
    best = [kind for kind in kinds if kind in best_for_reason.values()]
    best.sort(key=lambda kind: kind in reasons)
    return best + [kind for kind in plain_first if kind not in best]
