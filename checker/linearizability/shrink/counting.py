"""Deletion rules for objects whose state is a number: a lock, one element of a set, a counter.

L is a linearization of the larger history, as in `gong.checker.linearizability.shrink.deletions`.

- COUNTED o, for a lock or one element of a set. Acquires and releases (or adds and removes)
  alternate, so the state is a count, 0 or 1: the initial count, plus one for each acquire, minus
  one for each release. Let r be the return of o. Split L into A B, where A took effect before r. A
  contains every operation that had returned by r, and some of those in flight at r. The rule
  deletes the former and starts from the count c that they produce, which need not be 0 or 1. The
  in-flight changes in A take c to the state after A, and B is a linearization from that state.
  These changes overlap each other, so they can be put in any order. `CountModel` allows a decrement at
  a count of 1 or more, and an increment at a count of 0 or less. Because the changes end at 0 or 1,
  one of those that remain is always allowed, so an order exists. An observer in flight at r may
  have seen a state within A, which is forgotten, so it becomes optional. The argument also holds
  for a lock with sessions, if the owner is forgotten.
- SETTLED, for a counter. Consider one add, and let each other add come before or after a read. The
  read's result lies in one range if this add came before it, and in another range if not. If no
  read's result lies in the first range, the add came after all reads in L, and can be left out. If
  no result lies in the second range, the add came before all reads, and can become part of the
  initial value. So can an add that returned before any read was called. The rule applies only to
  integers, because the sum of floats depends on their order.
- SETTLED, after COUNTED. After any increment, the count is at most 1 for the rest of L. Add up the
  initial count, all mandatory changes, all optional decrements and one optional increment. If the
  sum exceeds 1, L contains no optional increment, so all of them can be deleted. The rule for
  optional decrements is symmetric, with a lower bound of 0.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Hashable
from typing import Final

from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, State
from gong.checker.models.built_in import Record, has_record, traits_of
lazy from gong.checker.linearizability.shrink import knowledge
lazy from gong.checker.linearizability.shrink.work import CountState, Facts, Work, cut, is_optional
lazy from gong.checker.models.mutex import FREE
lazy from gong.checker.support.shrink_steps import Step
lazy from gong.history import Operation

_UPS: Final = frozenset({"acquire", "add"})
_DOWNS: Final = frozenset({"release", "remove"})


def effect(action: Action) -> int:
    """Return how the action changes the count if it takes effect: 1, -1 or 0."""
    if action.output is False:
        return 0
    return (action.f in _UPS) - (action.f in _DOWNS)


def _seen(action: Action) -> int | None:
    """Return the count that an action without an effect observed, or None if it is unknown."""
    if action.f == "contains":
        return None if action.output is UNKNOWN else int(action.output is not False)
    if action.f == "release" and action.value is not None:
        return None  # another session may have held the lock
    return int(action.f in _UPS)


@has_record(Record())
class CountModel(Model):
    """A lock or one element of a set, with only its count as the state."""

    def __init__(self, part: Model, initial: CountState, actions: Facts) -> None:
        self.name = part.name  # type: ignore[misc]  # the name of the original model
        self.operations = part.operations  # type: ignore[misc]
        self.state_noun = part.state_noun  # type: ignore[misc]
        self.initial = initial
        self._part = part
        self._actions = actions

    def action(self, operation: Operation) -> Action:
        """Return the action with the result that it had before any cut."""
        return self._actions.action(operation)

    def step(self, state: State, action: Action) -> State:
        """Allow an increment at a count of 0 or less, and a decrement at 1 or more."""
        change, count = effect(action), state.count
        if change == 0:
            seen = _seen(action)
            return state if seen is None or seen == count else ILLEGAL
        if (change > 0) is (count <= 0):
            return CountState(count + change)
        return state if action.output is UNKNOWN else ILLEGAL

    def is_observer(self, action: Action) -> bool:
        """Delegate to the original model."""
        return self._part.is_observer(action)

    def describe(self, action: Action) -> str:
        """Delegate to the original model."""
        return self._part.describe(action)

    def describe_state(self, state: State) -> str:
        """Describe the count. Operations in flight must correct a count other than 0 or 1."""
        up, down = ("held", "free") if traits_of(self._part).is_lock else ("there", "absent")
        if state.count in (0, 1):
            return up if state.count else down
        if state.count > 1:
            return f"{up} {state.count} times over"
        return f"{down}, and {-state.count} more gone than there can have been"


def counted(work: Work, facts: Facts, step: Step) -> Work:
    """Apply the rule `COUNTED`, or return `work` unchanged if the rule does not apply."""
    last = next(o for o in work.operations if o.index == step.operation)
    count = _number(work, facts)
    end = last.return_
    if count is None or end is None or is_optional(last):
        return work
    left = []
    for operation in work.operations:
        change = effect(facts.action(operation))
        if operation.call > end or is_optional(operation):
            left.append(operation)
        elif operation.return_ is not None and operation.return_ <= end:
            count += change
        else:
            left.append(operation if change else cut(operation))
    return Work(left, CountState(count))


def is_countable(work: Work, facts: Facts) -> bool:
    """Whether the rule `COUNTED` may be applied."""
    return _number(work, facts) is not None


def _number(work: Work, facts: Facts) -> int | None:
    """Return the initial count, or None if the state cannot be reduced to a count."""
    if not facts.traits.alternates or not work.operations:
        return None
    state = work.initial
    if facts.traits.is_lock:
        return state.count if isinstance(state, CountState) else int(state != FREE)
    elements: set[Hashable] = set()
    for operation in work.operations:
        elements.add(next(iter(knowledge.element(facts.action(operation))), None))
    if len(elements) != 1 or any(facts.action(o).f == "read" for o in work.operations):
        return None
    return state.count if isinstance(state, CountState) else int(not elements.isdisjoint(state))


def settled_tally(work: Work, facts: Facts) -> set[int]:
    """Return the optional changes that cannot have taken effect, once `COUNTED` was applied."""
    count, spare = work.initial.count, {1: 0, -1: 0}
    for operation in work.operations:
        change = effect(facts.action(operation))
        if not is_optional(operation):
            count += change
        elif change:
            spare[change] += 1
    gone = set()
    if count + 1 - spare[-1] > 1:
        gone.add(1)
    if count - 1 + spare[1] < 0:
        gone.add(-1)
    return {o.index for o in work.operations if is_optional(o) and effect(facts.action(o)) in gone}


def settled_sum(work: Work, facts: Facts, chosen: set[int]) -> tuple[set[int], State]:
    """Return the chosen adds that `SETTLED` deletes from a counter, and the new initial value."""
    adds = [o for o in work.operations if facts.action(o).f == "add"]
    reads = [
        (o.call, output)
        for o in work.operations
        if (action := facts.action(o)).f == "read" and (output := action.output) is not UNKNOWN
    ]
    initial = work.initial
    amounts = {o.index: facts.action(o).value for o in adds}
    if not reads or type(initial) is not int or any(type(v) is not int for v in amounts.values()):
        return set(), initial
    first_read = min(call for call, _ in reads)
    sums = sorted(output for _, output in reads)
    most = initial + sum(value for value in amounts.values() if value > 0)
    least = initial + sum(value for value in amounts.values() if value < 0)

    def is_seen(low: int, high: int) -> bool:
        return bisect_left(sums, low) < bisect_right(sums, high)

    gone, total = set(), initial
    for operation in adds:
        value = amounts[operation.index]
        if operation.index not in chosen or value == 0:
            continue
        is_early = not is_optional(operation) and (operation.return_ or 0) < first_read
        # The first range holds the possible sums without this add, and the second those with it.
        if is_early or not is_seen(least - min(value, 0), most - max(value, 0)):
            total += value
        elif is_seen(least + max(value, 0), most + min(value, 0)):
            continue
        gone.add(operation.index)
    return gone, total
