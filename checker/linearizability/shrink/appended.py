"""Deletion rules for append-only objects: lists, and strings that are appended to.

L is a linearization of the larger history, as in `gong.checker.linearizability.shrink.deletions`.

- SETTLED, if all operations are appends and reads. Every state starts with the initial state I, so
  every result of a read in L does too. Call the rest of such a result its *remainder*; it consists
  of the pieces appended before the read, in order. An append whose piece occurs in no remainder
  came after all reads in L, so it can be left out. Suppose that every remainder starts with the
  piece of append a, and that no remainder starts with the piece of another append. Then a is the
  first append in L and precedes all reads, so its piece can become part of I. The argument repeats
  for the next piece. (If L has no read, any append can be left out.)
- UNOBSERVED m, for a string. Let S be the operations that follow m in L, up to the next blind
  write. If m appended a piece, every state in S contains that piece; if m wrote a string, every
  state in S starts with it. The rule requires that each remaining operation is an append, can be
  left out of L, or cannot be in S. An operation cannot be in S if it read or found a value that
  does not fit these states, if it returned before m was called, or if it follows in real time an
  operation that follows m and cannot be in S. So no operation observes the states in S, and m can
  be left out, provided that the appends in S still act on a string. If m is a write, the rule
  therefore also requires that the initial value and all written values are strings or null.
"""

from collections.abc import Collection, Hashable, Iterable
from typing import Any

lazy from gong.checker.linearizability.shrink import knowledge
lazy from gong.checker.linearizability.shrink.work import Facts, Work, is_optional
lazy from gong.checker.model import UNKNOWN, Action, State
lazy from gong.checker.values import token
lazy from gong.history import Operation
lazy from gong.history.operation import READS


def settled(work: Work, facts: Facts, chosen: set[int]) -> tuple[set[int], State]:
    """Return the chosen appends that `SETTLED` deletes, and the new initial list or string."""
    actions = {o.index: facts.action(o) for o in work.operations}
    if any(a.f != "append" and a.f not in READS for a in actions.values()):
        return set(), work.initial
    is_text = facts.traits.appends_text
    if is_text and not is_text_value(work.initial):
        return set(), work.initial
    begin: Any = (work.initial or "") if is_text else work.initial
    pieces: dict[int, Any] = {
        index: action.value if is_text else (token(action.value),)
        for index, action in actions.items()
        if action.f == "append"
    }
    rests = []
    for action in actions.values():
        if action.f in READS and action.output is not UNKNOWN:
            seen = _seen(action, is_text=is_text)
            if seen is not None and seen[: len(begin)] == begin:
                rests.append(seen[len(begin) :])
    if not rests:
        return set(), work.initial
    gone = {i for i in chosen & pieces.keys() if not any(_is_in(pieces[i], r) for r in rests)}
    state: State = work.initial
    while all(rests):
        first = [
            i for i, p in pieces.items() if i not in gone and any(r[: len(p)] == p for r in rests)
        ]
        if len(first) != 1 or first[0] not in chosen:
            break
        piece = pieces[first[0]]
        if not piece or any(rest[: len(piece)] != piece for rest in rests):
            break
        gone.add(first[0])
        rests = [rest[len(piece) :] for rest in rests]
        begin = state = begin + piece
    return gone, state


def is_text_value(value: Hashable) -> bool:
    """Whether `append` can extend the value: it is a string, or null for an absent key."""
    return value is None or isinstance(value, str)


def _seen(action: Action, *, is_text: bool) -> Any:  # noqa: ANN401 - a string or a tuple
    if not is_text:
        return tuple(map(token, action.output or ()))
    return (action.output or "") if is_text_value(action.output) else None


def _is_in(piece: Any, rest: Any) -> bool:  # noqa: ANN401 - two strings or two tuples
    return piece in rest if isinstance(piece, str) else piece[0] in rest


def is_unobserved(
    operation: Operation,
    left: Collection[Operation],
    facts: Facts,
    initial: State,
    separated: float | None,
) -> bool:
    """Whether no operation in `left` could have observed what `operation` wrote or appended."""
    action = facts.action(operation)
    if action.f != "append" and not (
        is_text_value(initial) and all(_leaves_text(facts.action(o)) for o in left)
    ):
        return False
    for other in left:
        if other is operation or not _may_observe(other, action, facts):
            continue
        if other.return_ is not None and other.return_ < operation.call:
            continue
        if separated is None:
            separated = _first_end(operation, action, left, facts)
        if other.call < separated:
            return False
    return True


def _leaves_text(action: Action) -> bool:
    used = knowledge.use(action)
    return used is None or all(map(is_text_value, used.makes))


def _fits(value: Hashable, action: Action) -> bool:
    """Whether the state can be `value` between `action` and the next write."""
    if not is_text_value(value):
        return False
    if action.f == "append":
        return isinstance(value, str) and action.value in value
    made = (knowledge.use(action) or knowledge.ValueUse()).makes[0]
    return made is None or (isinstance(value, str) and value.startswith(str(made)))


def _may_observe(other: Operation, action: Action, facts: Facts) -> bool:
    """Whether `other` can occur while the effect of `action` lasts, and cannot be left out there."""
    its = facts.action(other)
    used = knowledge.use(its)
    if used is None:
        return its.f == "cas" and not is_optional(other)  # a mismatch shows what the string was not
    if used.is_blind or not used.needs:
        return False
    if is_optional(other) and used.needs == (used.makes or used.needs):
        return False
    return _fits(used.needs[0], action)


def _first_end(
    operation: Operation, action: Action, left: Iterable[Operation], facts: Facts
) -> float:
    """Return the earliest return of an operation that follows this one and outlasts its effect."""
    if operation.return_ is None:
        return float("inf")
    ends = []
    for other in left:
        if other.return_ is None or is_optional(other) or other.call < operation.return_:
            continue
        used = knowledge.use(facts.action(other))
        if used is not None and (
            used.is_blind or (used.needs and not _fits(used.needs[0], action))
        ):
            ends.append(other.return_)
    return min(ends, default=float("inf"))
