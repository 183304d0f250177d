"""Guess from the result of a read of many entries what each of them held.

Such a read tells the sweep nothing, so the search for an order may learn only much later that it has chosen the wrong
one of two writes. A result that lists the entries usually shows the right one. A wrong guess only hides an order.
"""

from bisect import bisect_left
from collections.abc import Sequence
from math import inf

from gong.checker.errors import ModelError
from gong.checker.limits import spend
from gong.checker.linearizability.entries.calls import Call, Event
from gong.checker.linearizability.entries.sweep import Entry, Hints, Sweep
from gong.checker.models.watching.entries import Container, Content, Place, joined
from gong.checker.support.distance import Distance


def hints_of(sweep: Sweep, events: Sequence[Event]) -> Hints:
    """Return guesses for the ignored reads of a finished sweep. A number, such as a sum, shows too little."""
    starts = {call: number for number, event in enumerate(events) for call in event.started}
    found: Hints = {}
    for end, event in enumerate(events):
        call = event.ended
        if call in sweep.ignored and isinstance(call.behaviour.action.output, list | tuple | dict):
            contents = {
                place: _contents(entry, call, starts[call], end)
                for place, entry in sweep.entries.items()
            }
            found[call] = _guess(sweep, call, contents)
    return found


def _contents(entry: Entry, read: Call, start: int, end: int) -> list[Content]:
    """Return the contents that an entry may have between two events."""
    first, last = (bisect_left(entry.stages, n, key=lambda stage: stage.end) for n in (start, end))
    found = [content for content, _ in entry.handicaps] if last == len(entry.stages) else []
    returned = read.operation.return_ or 0
    for stage in entry.stages[first : last + 1]:
        later = sum(bit for call, bit in stage.bits.items() if call.operation.call > returned)
        found += [content for content, changed in stage.nodes if not changed & later]
    # A container comes first, because its entries do not show without it.
    return sorted(dict.fromkeys(found), key=lambda content: type(content) is not Container)


def _guess(sweep: Sweep, call: Call, contents: dict[Place, list[Content]]) -> dict[Place, Content]:
    """Choose for one entry after the other the content that brings the result closest to the recorded one."""
    model, action, distance = sweep.watcher.model, call.behaviour.action, Distance(())
    state = sweep.watcher.initial | {place: some[0] for place, some in contents.items()}

    def error(place: Place, content: Content) -> float:
        spend(50 + 5 * len(state))
        try:
            return distance(model.call(joined(state | {place: content}), action), action.output)
        except ModelError:  # no object need have these contents
            return inf

    guesses = {}
    for place, some in contents.items():
        if len(some) > 1:
            errors = [error(place, content) for content in some]
            state[place] = some[errors.index(least := min(errors))]
            if errors.count(least) == 1:
                guesses[place] = state[place]
    return guesses
