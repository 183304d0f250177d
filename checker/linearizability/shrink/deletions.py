"""Sound deletions: rules that make a history smaller and keep it linearizable if it was.

A violation in the core therefore proves a violation in the whole history. Arbitrary deletions are
not sound: `write 1; cas from 1 to 2; read returned 2` is linearizable, but is not without the
write.

Each proof takes a linearization L of the larger history and builds one of the smaller history. An
operation is *optional* if L may omit it: its outcome is unknown, or a cut (`UNTIL`, `AFTER`) made
it optional. A cut operation keeps its result: if it is in L, it had that result. A *blind write* is
legal in every state, and leads to a state that does not depend on the previous one.

- KEY. Objects are independent, and real time is local to them (Herlihy & Wing 1990, theorem 1).
- PART is proved in `gong.checker.models.source.views`. The later steps use the model of that part.
- UNTIL o. Take the prefix of L that ends with the last operation that had returned when o returned.
  An operation that was called after o returned follows all of these in L, so it is not in the
  prefix. An operation that was still in flight may be, so it becomes optional.
- AFTER o. Split L into A o B. The state right after o is certain, and B is a linearization from
  that state. An operation that returned before o was called is in A, and is deleted. One that was
  called after o returned is in B. One that overlaps o may be in either, so it becomes optional. An
  operation that was already optional stays.
- OBSERVERS. Observers do not change the state, so L without them is legal. (A peek at a priority
  queue may narrow down the possible contents; deleting it only allows more.)
- VALUES D, for a register. Consider each maximal run of L during which the state is in D. It begins
  at the start of L, or with a write or cas that produces a value in D; all of these are deleted. No
  cas may lead from D to a value outside D, so the run ends with L or before a blind write, which
  does not depend on the previous state. Reads of D are deleted. Apart from cas mismatches, the only
  operations that remain in the run are optional ones that change nothing, which can be left out of
  L. So the run can be cut out of L. A mismatch is legal in every state but its expected value. It
  can stay if D does not contain the initial value, and if the expected value is in D or occurs
  nowhere: a mismatch in a run then sees a state outside D, which it does not expect. An append
  leads from any string to another. If there is one, D may contain neither strings nor null, and no
  mismatch may expect one of these.
- VALUES D, for a queue, stack or priority queue. Remove the values in D from every state of L. A
  remaining item that was at the head, on top or the greatest still is, and an empty state is still
  empty. A removal with unknown result that took a value in D is left out of L. The initial state
  must contain no value in D. For a set, the values in D instead keep their initial membership
  throughout, so every completed read must show exactly that membership.
- VALUES D, for an append-list. No completed read saw a value in D, so all completed reads in L
  precede the first append of such a value. Only appends and optional reads follow it. The appends
  are legal in any state, and the reads can be left out.
- VALUES D, for a lock, where D is a set of sessions whose operations are all deleted. Every
  operation must have a session, the lock must initially be free or held by a known session outside
  D, and no completed acquire that returned false may remain. While a session in D holds the lock in
  L, another session's operation is then either an unsuccessful optional attempt, which can be left
  out, or a release that returned false, which is also legal if the lock is free. So the lock can be
  free during these periods.
- VALUES D, for a class, where D is a set of keys. Each operation touches only the items of one key, or changes
  nothing and is deleted (`gong.checker.models.watching.locality`). So L without the operations on D leaves the
  items of the other keys as they were at each point.
- UNOBSERVED m. If m takes effect, the value after it is v. Let S be the operations that follow m in
  L, up to the next blind write. The rule requires that each remaining operation can be left out of
  S or cannot be in it, for one of these reasons: its result does not fit v; it is optional and does
  not change v; it returned before m was called; or it was called after the return of an operation x
  that was called after m returned, and that is a blind write or does not fit v. So S can be
  emptied, and then m can be left out.
- COUNTED and SETTLED are proved in `gong.checker.linearizability.shrink.counting`. SETTLED for strings and lists,
  and UNOBSERVED for strings with appends, are proved in `gong.checker.linearizability.shrink.appended`.
- IDLE. Suppose that each value has at least as many completed removals as insertions, counting the
  initial contents and optional insertions. L contains all of these removals, so they account for
  every item, and no optional removal in L took anything. It can therefore be left out. For a cut
  removal, whose result is known, the condition need only hold for that value.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Set as AbstractSet
from typing import Final

from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.linearizability.shrink import appended, counting, knowledge
lazy from gong.checker.linearizability.shrink.knowledge import Unsure
lazy from gong.checker.linearizability.shrink.work import CountState, Facts, Work, cut, is_optional
lazy from gong.checker.model import ILLEGAL, UNKNOWN, Action, State
lazy from gong.checker.values import token
lazy from gong.history import Operation


def apply(step: Step, work: Work, facts: Facts) -> Work:
    """Apply a step to `work`. The result equals `work` if the step may delete nothing."""
    match step.rule:
        case Rule.KEY | Rule.PART:
            return work
        case Rule.UNTIL:
            return _until(work, step)
        case Rule.AFTER:
            return _after(work, step, facts)
        case Rule.COUNTED:
            return counting.counted(work, facts, step)
        case Rule.SETTLED:
            gone, initial = _settled(work, facts, {o.index for o in _chosen(work, step)})
            return Work([o for o in work.operations if o.index not in gone], initial)
        case rule:
            chosen = _chosen(work, step)
            gone = _DELETIONS[rule](work, facts, chosen)
            left = [operation for operation in work.operations if operation.index not in gone]
            return Work(left, work.initial)


def _chosen(work: Work, step: Step) -> list[Operation]:
    """Return the operations that a step proposes to delete, in the step's order."""
    if step.operations is not None:
        left = {operation.index: operation for operation in work.operations}
        return [left[index] for index in step.operations if index in left]
    keep = set(step.keep or ())
    return [operation for operation in work.operations if operation.index not in keep]


def _until(work: Work, step: Step) -> Work:
    end = next(o.return_ for o in work.operations if o.index == step.operation)
    assert end is not None
    return Work(
        [
            operation if operation.return_ is None or operation.return_ <= end else cut(operation)
            for operation in work.operations
            if operation.call < end
        ],
        work.initial,
    )


def _after(work: Work, step: Step, facts: Facts) -> Work:
    last = next(o for o in work.operations if o.index == step.operation)
    state = state_after(work, last, facts)
    if isinstance(state, Unsure):
        return work
    end = last.return_
    assert end is not None
    left = []
    for operation in work.operations:
        if operation is last:
            continue
        if is_optional(operation) or operation.call > end:
            left.append(operation)
        elif operation.return_ is None or operation.return_ > last.call:
            left.append(cut(operation))
    return Work(left, state)


def state_after(work: Work, operation: Operation, facts: Facts) -> State | Unsure:
    """The state right after a completed operation, when it is certain."""
    if is_optional(operation) or isinstance(work.initial, CountState):
        return knowledge.UNSURE
    action = facts.action(operation)
    shown = facts.locality.state_after(action, work.initial)
    state = knowledge.determined_state(facts.model, action) if shown is None else shown
    if isinstance(state, Unsure):
        return (
            _set_after(work, action, facts)
            if facts.traits.is_set and facts.traits.has_elements
            else knowledge.UNSURE
        )
    if state is ILLEGAL:
        return knowledge.UNSURE
    if facts.model.is_observer(action) and facts.model.after(state, action) != state:
        return knowledge.UNSURE
    return state


def _set_after(work: Work, action: Action, facts: Facts) -> State | Unsure:
    """Return a set's state after `action`, if all remaining operations are on the same element."""
    value = knowledge.element(action)
    if not value or any(
        knowledge.element(facts.action(other)) != value for other in work.operations
    ):
        return knowledge.UNSURE
    holds = action.output is not False if action.f != "remove" else False
    if action.f == "add":
        holds = True
    initial = frozenset(work.initial)
    return initial.union(value) if holds else initial.difference(value)


def _observers(work: Work, facts: Facts, chosen: list[Operation]) -> AbstractSet[int]:
    return {operation.index for operation in chosen if facts.is_observer(operation)}


def _values(work: Work, facts: Facts, chosen: list[Operation]) -> AbstractSet[int]:
    """Return the operations on the largest deletable set of values that only `chosen` ones use."""
    names = {operation.index for operation in chosen}
    kept = [operation for operation in work.operations if operation.index not in names]
    if facts.traits.is_register:
        return _register_values(work, facts, chosen, kept)
    if facts.traits.is_collection or facts.traits.is_set or facts.traits.is_list:
        return (
            set()
            if isinstance(work.initial, CountState)
            else _element_values(work, facts, chosen, kept)
        )
    if facts.traits.is_lock and not isinstance(work.initial, CountState):
        return _sessions(work, facts, chosen, kept)
    if (keys := facts.keys) is not None:
        stay = {keys[operation.index] for operation in kept}
        return set() if None in stay else {o.index for o in chosen if keys[o.index] not in stay}
    return set()


def _sessions(
    work: Work, facts: Facts, chosen: list[Operation], kept: list[Operation]
) -> AbstractSet[int]:
    free = type(facts.model).initial
    all_have_one = all(knowledge.element(facts.action(o)) for o in work.operations)
    if not all_have_one or (work.initial != free and not isinstance(work.initial, tuple)):
        return set()
    stay = {knowledge.element(facts.action(o)) for o in kept}
    if work.initial != free:
        stay.add((work.initial[1],))
    actions = {o.index: facts.action(o) for o in work.operations if not is_optional(o)}
    if any(
        action.f == "acquire" and action.output is False and knowledge.element(action) in stay
        for action in actions.values()
    ):
        return set()
    return {o.index for o in chosen if knowledge.element(facts.action(o)) not in stay}


def _element_values(
    work: Work, facts: Facts, chosen: list[Operation], kept: list[Operation]
) -> AbstractSet[int]:
    stay: set[Hashable] = set()
    for operation in kept:
        stay.update(knowledge.element(facts.action(operation)))
    initial = set(knowledge.contents(facts.traits, work.initial))
    if not facts.traits.is_set:
        stay |= initial
    candidates = {value for o in chosen for value in knowledge.element(facts.action(o))} - stay
    for operation in work.operations:
        action = facts.action(operation)
        if action.f != "read" or is_optional(operation):
            continue
        seen = {token(value) for value in action.output or ()}
        if facts.traits.is_set:
            candidates -= {value for value in candidates if (value in seen) != (value in initial)}
        else:
            candidates -= seen
    return {o.index for o in chosen if candidates.intersection(knowledge.element(facts.action(o)))}


def _register_values(
    work: Work, facts: Facts, chosen: list[Operation], kept: list[Operation]
) -> AbstractSet[int]:
    uses = {o.index: knowledge.use(facts.action(o)) for o in work.operations}
    stay: set[Hashable] = set()
    for operation in kept:
        used = uses[operation.index]
        if used is not None:
            stay.update(used.makes, used.needs)
    gone = {value for o in chosen for value in (uses[o.index] or knowledge.ValueUse()).makes} - stay
    gone |= {
        value for o in chosen for value in (uses[o.index] or knowledge.ValueUse()).needs
    } - stay
    appends, others = False, set()
    moves: list[tuple[Hashable, Hashable]] = []
    for operation in work.operations:
        used, action = uses[operation.index], facts.action(operation)
        if used is None and action.f == "cas":
            others.add(token(action.value[0]))
        elif used is None:
            appends = True
        elif used.makes and used.needs:
            moves.append((used.needs[0], used.makes[0]))
    if appends:
        # An append leads from any string to another, and produces values that no operation names.
        gone = {value for value in gone if not appended.is_text_value(value)}
        if any(appended.is_text_value(value) for value in others):
            return set()
    if others:
        gone.discard(work.initial)
    _drop_leaks(gone, moves)
    values = {value for used in uses.values() if used for value in (*used.makes, *used.needs)}
    if not others.isdisjoint({*values, work.initial} - gone):
        return set()
    return {
        o.index
        for o in chosen
        if (used := uses[o.index]) is not None
        and gone.issuperset(used.makes or used.needs)
        and (used.makes or used.needs)
    }


def _drop_leaks(gone: set[Hashable], moves: list[tuple[Hashable, Hashable]]) -> None:
    """Remove from `gone` every value from which a chain of cas leads to a value that stays."""
    sources: dict[Hashable, list[Hashable]] = {}
    for old, new in moves:
        sources.setdefault(new, []).append(old)
    leaking = [new for new in sources if new not in gone]
    while leaking:
        for old in sources.get(leaking.pop(), ()):
            if old in gone:
                gone.remove(old)
                leaking.append(old)


def _settled(work: Work, facts: Facts, chosen: set[int]) -> tuple[AbstractSet[int], State]:
    if isinstance(work.initial, CountState):
        return counting.settled_tally(work, facts) & chosen, work.initial
    if facts.traits.is_counter:
        return counting.settled_sum(work, facts, chosen)
    if facts.traits.appends_text or facts.traits.is_list:
        return appended.settled(work, facts, chosen)
    return set(), work.initial


def _unobserved(work: Work, facts: Facts, chosen: list[Operation]) -> AbstractSet[int]:
    if not facts.traits.is_register:
        return set()
    left = {operation.index: operation for operation in work.operations}
    gone = set()
    for operation in chosen:
        if is_unobserved(operation, Work(list(left.values()), work.initial), facts):
            del left[operation.index]
            gone.add(operation.index)
    return gone


def is_unobserved(
    operation: Operation, work: Work, facts: Facts, *, separated: float | None = None
) -> bool:
    """Whether no other operation in `work` could have observed the effect of `operation`.

    `separated` is the time by which the effect had certainly ended. By default it is computed.
    """
    action, left = facts.action(operation), work.operations
    used = knowledge.use(action)
    if action.f == "append" and facts.traits.appends_text:
        return appended.is_unobserved(operation, left, facts, work.initial, separated)
    if used is None or not used.makes:
        return False
    value = used.makes[0]
    if (
        facts.traits.appends_text
        and appended.is_text_value(value)
        and any(o.f == "append" for o in left)
    ):
        return appended.is_unobserved(operation, left, facts, work.initial, separated)
    for other in left:
        if other is operation or _is_outside(other, value, facts):
            continue
        if other.return_ is not None and other.return_ < operation.call:
            continue
        if separated is None:
            separated = _first_separator(operation, value, left, facts)
        if other.call < separated:
            return False
    return True


def _is_outside(other: Operation, value: Hashable, facts: Facts) -> bool:
    """Whether `other` is blind, is illegal in the state `value`, or can be left out there."""
    action = facts.action(other)
    used = knowledge.use(action)
    if used is not None and used.is_blind:
        return True
    after = facts.model.after(value, action)
    return after is ILLEGAL or (is_optional(other) and bool(after == value))


def _first_separator(
    operation: Operation, value: Hashable, left: Iterable[Operation], facts: Facts
) -> float:
    """Return the earliest return of a later operation that certainly ends the state `value`."""
    if operation.return_ is None:
        return float("inf")
    ends = [
        x.return_
        for x in left
        if x.return_ is not None
        and x.call > operation.return_
        and not is_optional(x)
        and _is_outside(x, value, facts)
    ]
    return min(ends, default=float("inf"))


def _idle(work: Work, facts: Facts, chosen: list[Operation]) -> AbstractSet[int]:
    if not facts.traits.is_collection:
        return set()
    inside = knowledge.contents(facts.traits, work.initial)
    taken: Counter[Hashable] = Counter()
    for operation in work.operations:
        action = facts.action(operation)
        if knowledge.is_insertion(action):
            inside.update(knowledge.element(action))
        elif knowledge.is_removal(action) and not is_optional(operation):
            taken.update(knowledge.element(action))
    unclaimed = {value for value, count in inside.items() if count > taken[value]}
    return {
        operation.index
        for operation in chosen
        if is_optional(operation)
        and knowledge.is_removal(action := facts.action(operation))
        and not (unclaimed if action.output is UNKNOWN else unclaimed & {token(action.output)})
    }


_DELETIONS: Final[dict[Rule, Callable[[Work, Facts, list[Operation]], AbstractSet[int]]]] = {
    Rule.OBSERVERS: _observers,
    Rule.VALUES: _values,
    Rule.UNOBSERVED: _unobserved,
    Rule.IDLE: _idle,
}
