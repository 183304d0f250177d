"""Remember what each call does, for the contents of the entries that it reads."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct

from gong.checker.models.watching.entries import ABSENT, Content, Mark, Place
lazy from gong.checker.model import Action
lazy from gong.checker.models.watching.watcher import Effect, Watcher
lazy from gong.history import Operation

ANY: Final = Mark("any content")
"""The content before a write that has not read it."""


class Outcome(Struct):
    """An `Effect`, in the form that the sweep needs."""

    effect: Effect
    moves: list[tuple[Place, Content, Content]]
    """Each entry that was read or written, with its contents before and after."""


class _Question(Struct):
    """The entry that a call reads next, and what follows from each content."""

    place: Place
    answers: dict[Content, _Question | Outcome]


class Behaviour:
    """The decision tree of one action. A method is deterministic, so its reads so far determine the next one."""

    def __init__(self, watcher: Watcher, action: Action) -> None:
        self.action: Final = action
        self._watcher = watcher
        self._top: dict[Content, _Question | Outcome] = {}

    def outcome_in(self, state: Mapping[Place, Content]) -> Outcome:
        """Return what the call does to one object."""
        node = self._top.get(None)
        while type(node) is _Question:
            node = node.answers.get(state.get(node.place, ABSENT))
        if type(node) is Outcome:
            return node
        return self._learn(lambda place: state.get(place, ABSENT))

    def outcomes(self, contents: Callable[[Place], Sequence[Content]]) -> Iterator[Outcome]:
        """Yield what the call does for each combination of contents. Each entry must have at least one."""
        todo = [(self._top, None, dict[Place, Content]())]
        while todo:
            answers, answer, chosen = todo.pop()
            if answer not in answers:
                self._learn(lambda place: chosen[place] if place in chosen else contents(place)[0])  # noqa: B023 - used at once
            node = answers.get(answer)
            if node is None:
                raise NotDeterministicError
            if type(node) is Outcome:
                yield node
                continue
            assert type(node) is _Question
            place, answers = node.place, node.answers
            for content in contents(place):
                if type(known := answers.get(content)) is Outcome:
                    yield known
                else:
                    todo.append((answers, content, {**chosen, place: content}))

    def _learn(self, read: Callable[[Place], Content]) -> Outcome:
        effect, fixed = self._watcher.run(self.action, read), self._watcher.fixed
        answers, answer, moves = self._top, None, []
        for place, content in effect.reads.items():
            if place in fixed:
                continue
            node = answers.get(answer)
            if node is None:
                node = answers[answer] = _Question(place, {})
            if type(node) is not _Question or node.place != place:
                raise NotDeterministicError
            answers, answer = node.answers, content
            moves.append((place, content, effect.writes.get(place, content)))
        moves += [(p, ANY, after) for p, after in effect.writes.items() if p not in effect.reads]
        answers[answer] = outcome = Outcome(effect, moves)
        return outcome


class NotDeterministicError(Exception):
    """A call has read other entries than before, although it got the same contents."""


class Call(Struct, eq=False):
    """One operation."""

    operation: Operation
    behaviour: Behaviour
    is_optional: bool
    """Whether its outcome is unknown."""


class Event(Struct):
    """The moment by which a call must have taken effect, or after which an optional one no longer may."""

    started: list[Call]
    """The calls that have started since the previous event."""
    ended: Call


def events_of(calls: Sequence[Call], patience: int | None) -> list[Event]:
    """Return the events in time order. An optional call ends after `patience` further returns, or never."""
    moments = [(one.operation.call, number, True) for number, one in enumerate(calls)]
    for number, one in enumerate(calls):
        if not one.is_optional:
            moments.append((one.operation.return_ or 0, number, False))
    events: list[Event] = []
    started: list[Call] = []
    expiring: dict[int, list[Call]] = {}
    returns = 0
    for _, number, is_start in sorted(moments):
        call = calls[number]
        if is_start:
            started.append(call)
            if call.is_optional and patience is not None:
                expiring.setdefault(returns + patience, []).append(call)
            continue
        returns += 1
        events.append(Event(started, call))
        events += (Event([], one) for one in expiring.pop(returns, ()))
        started = []
    return events
