"""Choose how to split an object, by running a sample of its calls.

The choice affects only the speed of the search. If a call outside the sample escapes from the layout, the search
forbids that pattern and chooses again.
"""

from collections import Counter
from collections.abc import Container, Iterator, Sequence
from typing import Final

from msgspec import Struct, structs

lazy from gong.checker.model import Action
lazy from gong.checker.models.classes.model import ClassModel
lazy from gong.checker.models.classes.snapshots import Snapshot, restored
lazy from gong.checker.models.watching.entries import ABSENT, UNREAD, Escape, Place, container_of
lazy from gong.checker.models.watching.watcher import Effect, Watcher
lazy from gong.checker.support.shrink_steps import Layout, Pattern

_FIRST: Final = 120
_PER_METHOD: Final = 5
"""The sample has the first calls, and at least this many of each method."""

_BUSY: Final = 1 / 12
"""An entry that this share of the calls changes is worth splitting. With ten clients and forty unknown outcomes,
four of the calls that may still take effect change it, and each of them multiplies its possibilities."""

_RARE: Final = 1 / 4
"""At most this share of the calls that use a pattern may read all of it. The sweep learns nothing from those."""


class _Trial(Struct):
    """What the sample did under one layout."""

    watcher: Watcher
    changes: Counter[Place]
    uses: Counter[Pattern]
    escapes: Counter[Pattern]
    examples: dict[tuple[str, int, int], tuple[Action, Effect]]
    """One call of each method for each number of entries that it has read and written."""
    containers: set[Pattern]
    """The patterns of the entries that hold a value which could be split."""


def choose(
    model: ClassModel, actions: Sequence[Action], forbidden: Container[Pattern]
) -> Watcher | None:
    """Return the watcher of a layout in which calls change several entries, or None if there is none."""
    sample = _sample(actions)
    trial = None if () in forbidden else _try(model, Layout(), sample)
    best, tried = None, set[Pattern]()
    while trial is not None:
        if len(trial.changes) > 1:
            best = trial
        pattern = next((one for one in _busy(trial, len(sample)) if one not in tried), None)
        if pattern is None:
            break
        tried.add(pattern)
        if pattern not in forbidden and (better := _refined(trial, pattern, sample)) is not None:
            trial = better
            layout = trial.watcher.layout
            if pattern in layout.tallied:  # a call that adds to it may now count as a read
                tried = {*layout.split, *layout.tallied, *layout.unread}
    return best.watcher if best is not None and _is_faithful(best) else None


def _is_faithful(trial: _Trial) -> bool:
    """Whether the methods behave as on the plain class. Otherwise the verifier would reject a violation."""
    examples = trial.examples.values()
    run = trial.watcher.run_faithfully
    return all(run(action, effect.reads.__getitem__) is not None for action, effect in examples)


def _sample(actions: Sequence[Action]) -> list[Action]:
    counts, found = Counter[str](), list[Action]()
    for action in actions:
        counts[action.f] += 1
        if len(found) < _FIRST or counts[action.f] <= _PER_METHOD:
            found.append(action)
    return found


def _busy(trial: _Trial, calls: int) -> Iterator[Pattern]:
    for place, count in trial.changes.items():
        pattern = trial.watcher.patterns.get(place)
        if pattern is not None and (len(place) == 1 or count >= _BUSY * calls):
            yield pattern


def _refined(trial: _Trial, pattern: Pattern, sample: list[Action]) -> _Trial | None:
    """Split the entries of a pattern, or else ignore their values."""
    model, layout = trial.watcher.model, trial.watcher.layout
    before = _changes_of(trial, pattern)
    for role in ("split", "unread", "tallied"):
        if role == "split" and pattern not in trial.containers:
            continue
        changed = structs.replace(layout, **{role: (*getattr(layout, role), pattern)})
        found = _try(model, changed, sample)
        if found is None or found.escapes[pattern] > _RARE * found.uses[pattern]:
            continue
        if _changes_of(found, pattern) < before:
            return found
    return None


def _changes_of(trial: _Trial, pattern: Pattern) -> int:
    patterns = trial.watcher.patterns
    return sum(count for place, count in trial.changes.items() if patterns.get(place) == pattern)


def _try(model: ClassModel, layout: Layout, sample: list[Action]) -> _Trial | None:
    """Run the sample in its order. Return None if a call that may change the object escapes."""
    try:
        watcher = Watcher(model, layout)
    except Escape:
        return None
    trial, state = (
        _Trial(watcher, Counter(), Counter(), Counter(), {}, set()),
        dict(watcher.initial),
    )
    for action in sample:
        effect = watcher.run(action, lambda place: state.get(place, ABSENT))
        if effect.escape is not None:
            if not watcher.is_read(action):
                return None
            trial.escapes[effect.escape] += 1
        else:
            trial.examples[action.f, len(effect.reads), len(effect.writes)] = action, effect
        trial.uses.update(watcher.patterns[place] for place in effect.reads)
        for place, content in effect.writes.items():
            if content is not UNREAD:
                trial.changes[place] += 1
            state[place] = content
    for place in trial.changes:
        if type(state[place]) is Snapshot and container_of(restored(state[place])) is not None:
            trial.containers.add(watcher.patterns.get(place, ()))
    return trial
