"""A priority queue: the greatest item is removed first, regardless of insertion order.

An item is a number, or a pair `[priority, payload]`. Pairs with equal priority may be removed in
any order, and a bare number is removed just before the pairs with its priority.

With such ties, a `poll` with unknown outcome may have removed any of several items. The state is
therefore the set of all possible contents, each a sorted tuple, and a result keeps only the
contents that allow it. All contents have the same priorities, so they are all empty together.
"""

from bisect import insort
from collections.abc import Hashable
from typing import ClassVar, Final

from gong.checker.answers import Answer, Answers, is_number
from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.collection import Collection
lazy from gong.checker.errors import ModelError
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Action, Running, State
lazy from gong.checker.values import Token, Value, show, token

Rank = tuple[float, bool]
"""The priority, and whether the item is a bare number. A greater rank is removed earlier."""


def rank(item: Hashable) -> Rank:
    """The rank of an item, given as its token."""
    if isinstance(item, Token):
        assert isinstance(item.content, tuple)
        return item.content[0], False
    assert isinstance(item, int | float)
    return item, True


def _sorting(item: Hashable) -> tuple[Rank, str]:
    return rank(item), repr(item)


@has_record(BUILT_IN["priority-queue"])
class PriorityQueue(Collection):
    """`insert v`; `poll` → greatest v or null; `peek` → v or null."""

    name = "priority-queue"
    operations: ClassVar[tuple[str, ...]] = ("insert", "poll", "peek")
    without_argument = frozenset({"poll", "peek"})
    answers: ClassVar[Answers] = {"insert": Answer.DONE}
    initial: State = frozenset([()])
    insert = "insert"
    take = "poll"
    next_at = -1

    def step(self, state: State, action: Action) -> State:
        """Apply the action to each possible content, and return the union of the results."""
        after: set[tuple[Hashable, ...]] = set()
        for content in state:
            after.update(self._after(content, action))
        return frozenset(after) if after else ILLEGAL

    def _after(self, content: tuple[Hashable, ...], action: Action) -> list[tuple[Hashable, ...]]:
        if action.f == self.insert:
            items = list(content)
            insort(items, token(action.value), key=_sorting)
            return [tuple(items)]
        if action.output is UNKNOWN:
            if action.f == "peek" or not content:
                return [content]
            first = rank(content[self.next_at])
            return [_without(content, item) for item in content if rank(item) == first]
        found = token(action.output)
        if not content:
            return [content] if found is None else []
        if found not in content or rank(found) != rank(content[self.next_at]):
            return []
        return [content if action.f == "peek" else _without(content, found)]

    def running(self) -> Running:
        """Replay with `step`, because there may be several contents, each of them sorted."""
        return Running(self)

    def is_observer(self, action: Action) -> bool:
        """Only an empty result is an observer: other peeks can narrow down the possible contents."""
        return action.f != self.insert and action.output is None

    def problem(self, action: Action) -> str | None:
        """An item must be a number, or a pair that starts with a number."""
        if action.f != self.insert or _is_item(action.value):
            return super().problem(action)
        return f"insert takes a number or [priority, payload], not {show(action.value)}"

    def parse_initial(self, value: Value) -> State:
        """A list of items in any order."""
        items = super().parse_initial(value)
        for item in value or ():
            if not _is_item(item):
                raise ModelError(
                    f"{self.name} holds numbers or [priority, payload], not {show(item)}"
                )
        return frozenset([tuple(sorted(items, key=_sorting))])

    def describe_state(self, state: State) -> str:
        """The contents that are possible."""
        return " or ".join(sorted(super(PriorityQueue, self).describe_state(c) for c in state))


def _is_item(value: Value) -> bool:
    if isinstance(value, list | tuple):
        return len(value) == 2 and is_number(value[0])
    return is_number(value)


def _without(content: tuple[Hashable, ...], item: Hashable) -> tuple[Hashable, ...]:
    at = content.index(item)
    return content[:at] + content[at + 1 :]


MODEL: Final[PriorityQueue] = PriorityQueue()
