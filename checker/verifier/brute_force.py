"""Search all orders of a core (Wing & Gong 1993), visiting each configuration once.

Four reductions skip orders for which an equivalent order is tried:

- An observer that may come next and is legal is taken immediately. It changes no state, either here
  or at its original position.
- Among equal operations that may come next, only the one with the earliest response is tried. The
  two can be exchanged in any order.
- A configuration is skipped if another differs only in that more optional operations are left. Whatever
  completes the first also completes the second.
- Strings and lists that are not a prefix of any result are merged into one state. Appending keeps
  them in that state, and no read can succeed there. This also holds for a part of the state of a
  user's model, if its trace shows that each operation is a read, an append or an overwrite.
"""

from collections.abc import Callable, Hashable, Iterator
from math import inf
from typing import Final

lazy from gong.checker.limits import check_limits, spend
lazy from gong.checker.model import ANYWHERE, ILLEGAL, UNKNOWN, Action, State
lazy from gong.checker.models.source.projection import Projection
lazy from gong.checker.values import token
lazy from gong.checker.verifier.conditions import RemainingHistory
lazy from gong.checker.verifier.items import Item

_RIVALS_PER_WORK: Final = 20
_KNOWN_MAX: Final = 5_000
_NEW = sentinel("_NEW")


def has_order(
    rest: RemainingHistory, configurations_max: int, *, trusts_observers: bool = True
) -> bool | None:
    """Return whether the core is linearizable, or None if that needs too many configurations.

    Raises:
        LimitReached: see `gong.checker.limits`.
    """
    orders = _Orders(rest, trusts_observers=trusts_observers)
    todo = [((1 << len(rest.items)) - 1, rest.initial)]
    later: list[tuple[int, State]] = []
    seen: dict[tuple[bytes, State], dict[int, None]] = {}
    """For the required operations that are left and a state, the sets of optional ones that were left too."""
    count = 0
    while todo or later:
        if not todo:
            todo, later = later, []
        check_limits()
        left, state = todo.pop()
        if not left & orders.required:
            return True
        rivals = seen.setdefault((_name_of(left & orders.required), state), {})
        optional = left & ~orders.required
        if optional in rivals:
            continue
        spend(len(rivals) // _RIVALS_PER_WORK)
        is_dominated = optional in map(optional.__and__, rivals)
        rivals[optional] = None
        if is_dominated:
            continue
        count += 1
        if count > configurations_max:
            return None
        for place, after in orders.steps(left, state):
            # A core is expected to have no order, and is exhausted soonest with few optional operations first.
            is_put_off = trusts_observers and optional >> place & 1
            (later if is_put_off else todo).append((left ^ 1 << place, after))
    return False


def _name_of(places: int) -> bytes:
    """Return a bit set as bytes, because integers whose bits are 61 apart collide when hashed."""
    return places.to_bytes(places.bit_length() // 8 + 1)


class _Orders:
    """The moves of the search. Sets of operations are bit sets, in invocation order."""

    def __init__(self, rest: RemainingHistory, *, trusts_observers: bool) -> None:
        self._rest = rest
        self._trusts_observers = trusts_observers
        self._items = items = sorted(rest.items.values(), key=lambda item: item.call)
        self.required = sum(1 << place for place, item in enumerate(items) if item.is_required)
        is_plain = rest.kind is not None or isinstance(rest.model, Projection)
        self._kinds = [_kind_of(item.action) if is_plain else _exact_kind(item) for item in items]
        self._is_unread = _unread(rest.kind, items)
        self._appends = {item.index for item in items if item.action.f == "append"}
        if isinstance(rest.model, Projection):
            self._is_unread, self._appends = _unread_part(rest.model, items)
        self._unread: State = None
        self._known: dict[tuple[State, Hashable], State] = {}
        """The latest transitions. Many configurations have the same state."""

    def steps(self, left: int, state: State) -> list[tuple[int, State]]:
        """Return the operations that may come next, each with the resulting state."""
        first: dict[Hashable, int] = {}
        for place in sorted(self._called(left), key=lambda place: self._items[place].end):
            first.setdefault(self._kinds[place], place)
        spend(len(first))
        steps = []
        for kind, place in first.items():
            item = self._items[place]
            if (after := self._known.get((state, kind), _NEW)) is _NEW:
                if len(self._known) >= _KNOWN_MAX:
                    self._known.clear()
                after = self._known[state, kind] = self._rest.after(state, item.action)
            if after is ILLEGAL:
                continue
            is_unread = self._is_unread(after)
            if not item.is_required and (
                after == state or (is_unread and item.index in self._appends)
            ):
                continue  # this optional operation cannot help
            if (
                self._trusts_observers
                and after == state
                and self._rest.model.is_observer(item.action)
            ):
                return [(place, after)]
            if is_unread:
                after = self._unread = self._unread or after
            steps.append((place, after))
        return steps

    def _called(self, left: int) -> Iterator[int]:
        """Yield the remaining operations that no remaining operation precedes in real time."""
        first_end = inf
        while left:
            place = (left & -left).bit_length() - 1
            if self._items[place].call > first_end:
                return
            yield place
            first_end = min(first_end, self._items[place].end)
            left &= left - 1


def _kind_of(action: Action) -> Hashable:
    output = action.output if action.output is UNKNOWN else token(action.output)
    return action.f, token(action.value), isinstance(action.value, float), output


def _exact_kind(item: Item) -> Hashable:
    """A custom model may distinguish 1 from 1.0, so only operations with the simplest values are treated as equal."""
    action = item.action
    output = [] if action.output is UNKNOWN else [action.output]
    parts = [action.key, *output, *(action.value if type(action.value) is list else [action.value])]
    is_simple = all(type(part) in (int, str, bool, type(None)) for part in parts)
    return repr((action.f, action.key, action.value, output)) if is_simple else item.index


def _unread(kind: str | None, items: list[Item]) -> Callable[[State], bool]:
    """Return a test for whether a state is a string or list that is not a prefix of any result."""
    actions = [item.action for item in items]
    answers = [a.output for a in actions if a.f in ("read", "get") and a.output is not UNKNOWN]
    if kind == "append-list":
        lists = {tuple(map(token, answer or ())) for answer in answers}
        return lambda state: all(seen[: len(state)] != state for seen in lists)
    if kind == "kv" and all(action.f != "cas" for action in actions):
        texts = {answer for answer in answers if isinstance(answer, str)}
        return lambda state: isinstance(state, str) and not any(t.startswith(state) for t in texts)
    return lambda _: False


def _unread_part(model: Projection, items: list[Item]) -> tuple[Callable[[State], bool], set[int]]:
    """Return the same test for a part of a state, and the indices of the appends."""
    wanted, appends = [], {}
    for item in items:
        if model.is_observer(item.action) and model.only_in(item.action) is not ANYWHERE:
            wanted.append(model.only_in(item.action))
        elif model.grows(item.action) and model.is_unconditional(item.action):
            appends[item.index] = item.action
        elif not model.overwrites(item.action):
            return lambda _: False, set()
    is_kept: dict[type, bool] = {}

    def is_unread(state: State) -> bool:
        kind = type(state)
        if kind not in (str, tuple) or not state:
            return False
        if kind not in is_kept:  # after an append of another type, the part could be anything
            is_kept[kind] = all(type(model.after(state, one)) is kind for one in appends.values())
        return is_kept[kind] and not any(
            isinstance(one, kind) and one[: len(state)] == state for one in wanted
        )

    return is_unread, set(appends)
