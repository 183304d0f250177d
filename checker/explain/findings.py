"""What is wrong with a history, as facts. `gong.checker.explain.wording` turns them into text.

Engines, searches and diagnoses report findings. The docstring of each kind says what must be true of
the operations that were examined, and `tests/property/checker/test_explain.py` checks that it is. If
only a part of the history was examined, a `Scope` says which part. The *culprit* is the operation whose
result cannot be explained.
"""

from collections.abc import Hashable, Iterator, Mapping
from enum import IntEnum
from typing import Final, cast

from msgspec import Struct, structs

lazy from gong.checker.model import Action, Model, State
lazy from gong.checker.values import Value
lazy from gong.history import Operation

LISTED_MAX: Final = 10
"""An explanation lists at most this many operations that its reason does not refer to."""

_UNKNOWN_MAX: Final = 4
"""A crash leaves about one update of each client unknown. More would bury the other steps."""


class Mention(Struct, frozen=True):
    """An operation that an explanation refers to."""

    operation: Operation
    action: Action
    """The request and its result, as the engine saw them."""
    model: Model
    """The model that describes the action and its states."""
    there: tuple[Hashable, ...] = ()
    """For a read of a whole set or list: the relevant elements that it returned."""
    absent: tuple[Hashable, ...] = ()
    """The relevant elements that it did not return. If both are empty, the whole result is relevant."""
    is_rejected: bool = False
    """Whether a user's model rejects the result, which must then be shown even if it is null."""


def mention(
    operation: Operation,
    model: Model,
    there: tuple[Hashable, ...] = (),
    absent: tuple[Hashable, ...] = (),
) -> Mention:
    """Return the operation as `model` sees it."""
    return Mention(operation, model.action(operation), model, there, absent)


class Precedence(Struct, frozen=True):
    """One operation completed before another started."""

    earlier: Mention
    later: Mention


def precedence(earlier: Operation, later: Operation, model: Model) -> Precedence:
    """Return the precedence of two operations, which must be in this order."""
    assert earlier.return_ is not None, earlier
    assert earlier.return_ < later.call, (earlier, later)
    return Precedence(mention(earlier, model), mention(later, model))


class Scope(Struct, frozen=True):
    """The part of an object's history that a finding is true of."""

    elements: tuple[Value, ...] = ()
    """If not empty, only the operations on these elements count, and reads are reduced to them."""
    is_part: bool = False
    """Whether some operations on the object were left out."""
    since: Mention | None = None
    """The history before this operation was left out, and the state after it is the initial state."""
    is_settled: bool = False
    """Whether elements that were added earlier became part of the initial state."""
    entry: int | str | None = None
    """For a class: only the calls on this key of its dictionaries and sets count."""


WHOLE = Scope()
"""All operations on the object."""


# Findings of the general search, for every model.


class UnknownUpdates(Struct, frozen=True):
    """Updates with unknown outcomes, without which a reader could not work out the expected values."""

    latest: tuple[Mention, ...] = ()
    earlier_count: int = 0


def unknown_updates(updates: list[Mention]) -> UnknownUpdates:
    """List the latest of these updates, and count the others."""
    latest = sorted(updates, key=lambda one: one.operation.call)[-_UNKNOWN_MAX:]
    return UnknownUpdates(tuple(latest), len(updates) - len(latest))


class NoStateAllows(Struct, frozen=True):
    """No state that the object can have had allows the result."""


class OnlyInitialState(Struct, frozen=True):
    """The initial state allowed the result, and no operation led back to such a state."""

    state: State
    until: Mention | None
    """An operation that completed before the culprit started, and after which no state allows the result."""


class Sources(Struct, frozen=True):
    """Some operations can lead to a state that allows the result."""

    some: tuple[Mention, ...]
    """The last few of these operations."""


class Undone(Struct, frozen=True):
    """The last operation that could allow the result was followed by one that rules it out."""

    source: Mention
    by: Mention
    """It started after `source` completed, and it completed before the culprit started."""
    is_change: bool
    """Whether `by` changes the state itself. Otherwise it only observed a change."""


class NoLinearizationPoint(Struct, frozen=True):
    """The operations that completed before the culprit have a valid order, but not together with it."""

    culprit: Mention
    possible: tuple[State, ...] = ()
    """States that the object can have been in when the culprit completed."""
    are_all: bool = True
    """Whether `possible` lists every such state."""
    unless_unanswered: bool = False
    """Whether operations with unknown outcome may have led to further states."""
    origin: NoStateAllows | OnlyInitialState | Sources | Undone | None = None
    """Where the result could have come from, or None if that was not examined."""
    unknown: UnknownUpdates = UnknownUpdates()


class Difference(Struct, frozen=True):
    """How a result differs from what a user's model expects in some state."""

    expected: Value
    found: Value
    place: tuple[Value, ...] = ()
    """The names or positions that lead to these values from the whole result."""
    missing: tuple[Value, ...] = ()
    """If both are collections: the entries that only `expected` has."""
    extra: tuple[Value, ...] = ()
    """The entries that only `found` has."""


class Differs(Struct, frozen=True):
    """The culprit's result differs from that in the closest valid order of the earlier operations."""

    culprit: Mention
    difference: Difference | None
    sources: tuple[Mention, ...] = ()
    """The update that brought a missing entry; or those that brought the value found and a newer one.

    They completed before the culprit started, and the older value's before the newer one's started.
    """
    is_missed: bool = False
    """Whether the proof of the violation involves the missing entry or the newer value."""
    seen_later: Mention | None = None
    """An operation that started after the culprit had completed, and returned that value."""
    is_proved: bool = True
    """False if only some orders have been tried."""
    part: str | None = None
    """The part of the state that suffices for the proof, in words."""
    possible: tuple[str, ...] = ()
    """All values that this part can have had when the culprit completed, in words."""


class Fault(Struct, frozen=True):
    """A write that may have had no effect, have taken effect twice, or have been undone."""

    write: Mention
    is_repeated: bool
    undone: int = 0
    """If the object went back to its state before the write: the number of writes that it lost by that."""


class FaultyWrites(Struct, frozen=True):
    """With any one of the faults, the operations up to the culprit and some later ones have a valid order."""

    culprit: Mention
    faults: tuple[Fault, ...]
    difference: Difference | None
    """How the result differs from that in a valid order of the earlier operations."""
    later_count: int
    """The number of later responses that the order also explains."""
    seen_later: Mention | None
    """A later result that needs the missing write. The later results are valid if only the culprit is wrong."""
    unknown: UnknownUpdates = UnknownUpdates()


class InvalidPrefix(Struct, frozen=True):
    """The operations that had completed with the culprit have no valid order. An earlier one may be at fault."""

    culprit: Mention
    is_brief: bool = False
    """Whether time ran out before the violation could be examined further."""


class Incompatible(Struct, frozen=True):
    """No order explains the results of all these operations."""

    operations: tuple[Mention, ...]


class Counted(Struct, frozen=True):
    """Given the numbers of earlier acquires and releases, or adds and removes, no order explains the culprit."""

    culprit: Mention
    thing: Thing
    last: Mention
    ups: int
    """The number of acquires or adds that had succeeded when `last` completed."""
    downs: int


# Findings about something that is present or absent: the holder of a lock, or an element of a set.


class Lock(Struct, frozen=True):
    """The lock of a mutex."""


class Element(Struct, frozen=True):
    """An element of a set."""

    value: Hashable


Thing = Lock | Element


class NothingBetween(Struct, frozen=True):
    """`before` left a state that rules out the culprit, and no change can have come between the two."""

    culprit: Mention
    before: Mention
    """It completed before the culprit started."""
    thing: Thing
    needs_up: bool
    """Whether the culprit needs an acquire or add. Otherwise it needs a release or remove."""


class NothingCalled(Struct, frozen=True):
    """No change that the culprit needs had started when the culprit completed."""

    culprit: Mention
    thing: Thing
    needs_up: bool
    was_there: bool
    """Whether the lock was held, or the element present, in the initial state."""
    changes: tuple[Mention, ...]
    """Some changes in the opposite direction that also succeeded."""


class NoAlternation(Struct, frozen=True):
    """No order of the last operations on a lock or element explains all their results."""

    culprit: Mention
    others: tuple[Mention, ...]
    thing: Thing
    was_there: bool | None
    """Whether it was held or present before these operations. None means that it does not matter."""


class TooManyHolders(Struct, frozen=True):
    """When the culprit acquired the lock, the successful acquires exceeded the releases by two or more."""

    culprit: Mention
    previous: Mention | None
    """The previous successful acquire."""
    acquires: int
    releases: int
    """The number of releases that had started and were not refused."""
    was_held: bool
    """Whether the lock was held initially, which counts as one more acquire."""


# Findings about sets and lists that were read as a whole.


class ElementTwice(Struct, frozen=True):
    """A read of a set returned an element more than once."""

    read: Mention
    element: Hashable


class NotUndone(Struct, frozen=True):
    """`before` and the culprit disagree about an element, and no change can have come between them."""

    culprit: Mention
    before: Mention
    """It completed before the culprit started."""
    needs_up: bool
    """Whether an add would have to come between them. Otherwise a remove would."""
    was_undone: bool
    """Whether such a change had taken place before `before`."""
    was_changed: bool = False
    """Whether the element is known to have had, before `before`, the state that the culprit found."""
    seen_later: Mention | None = None
    """A later operation that saw the missing write, if a diagnosis found one."""


class SetCycle(Struct, frozen=True):
    """Their timing and their results for single elements put each operation before the next."""

    operations: tuple[Mention, ...]
    is_by_time: bool
    """Whether the last completed before the first started. Otherwise a result puts it before the first."""


class AppendedOnce(Struct, frozen=True):
    """A read returned an element several times, but the element was appended once."""

    read: Mention
    times: int
    append: Mention


class NeverAppended(Struct, frozen=True):
    """An operation found an element that no operation appended or added."""

    read: Mention
    piece: Hashable


class AppendedLater(Struct, frozen=True):
    """An operation found an element, but it completed before the first append or add of it started."""

    read: Mention
    append: Mention


class ElementLost(Struct, frozen=True):
    """A read of a list lacks an element that was present before the read started."""

    read: Mention
    before: Mention
    """The operation that appended the element, or saw it."""
    seen_later: Mention | None = None
    """A later operation that saw the missing write, if a diagnosis found one."""
    was_appended: bool = False
    """If `before` is a read: whether an append of the element is known to have started in time for it."""


class WrongOrder(Struct, frozen=True):
    """A read returned two elements in the opposite order from the one in which they were appended."""

    read: Mention
    appends: Precedence


class OrdersDisagree(Struct, frozen=True):
    """Two reads returned two elements, each appended once, in different orders."""

    one: Mention
    other: Mention
    first: Hashable
    """The element that comes first in `one`."""
    then: Hashable
    """The element that comes first in `other`."""


class NotAConcatenation(Struct, frozen=True):
    """A string is not a concatenation of strings that were put or appended."""

    read: Mention


class PieceTwice(Struct, frozen=True):
    """A string contains a piece twice that was written once."""

    read: Mention
    piece: Hashable


class PutInTheMiddle(Struct, frozen=True):
    """A string has other text before a piece that only a put wrote."""

    read: Mention
    piece: Hashable


class PlacesDisagree(Struct, frozen=True):
    """Two reads show a piece, which was appended once, right after different pieces."""

    piece: Hashable
    one: Mention
    behind_one: Hashable
    """The preceding piece in `one`, or `Empty` if there is none."""
    other: Mention
    behind_other: Hashable


# Findings about the values of registers.


class EndsIn(Struct, frozen=True):
    """A list or string, identified by its last piece."""

    piece: Hashable


class Empty(Struct, frozen=True):
    """The empty list or string."""


class ObservedEffect(Struct, frozen=True):
    """The operation `of`, whose outcome is unknown, took effect, because `by` observed its value."""

    by: Mention
    of: Mention


class NeverWritten(Struct, frozen=True):
    """The culprit found a value that no operation wrote."""

    culprit: Mention
    value: Hashable
    proofs: tuple[ObservedEffect, ...]


class ReplacedTwice(Struct, frozen=True):
    """Two operations found the same value and replaced it, but the value was present only once."""

    one: Mention
    other: Mention
    value: Hashable
    was_made: bool
    """Whether an operation wrote the value. Otherwise it was the initial value."""
    proofs: tuple[ObservedEffect, ...]
    shown_by: tuple[Mention, ...]
    """Reads that show which value the two operations found, if they do not say so themselves."""


class WriteCycle(Struct, frozen=True):
    """Each operation found a value that only the previous one wrote, and the first follows the last."""

    operations: tuple[Mention, ...]
    proofs: tuple[ObservedEffect, ...]


class Replaced(Struct, frozen=True):
    """The culprit found a value that had been replaced permanently before the culprit started."""

    culprit: Mention
    value: Hashable
    by: Mention
    before: Mention | None = None
    """An operation that follows `by` and completed before the culprit started. None means `by` itself."""


class WrittenLater(Struct, frozen=True):
    """The culprit found a value, but it completed before the first write of that value started."""

    culprit: Mention
    value: Hashable
    maker: Mention


class RealTimeInversion(Struct, frozen=True):
    """The values put two operations in one order, and real time puts them in the other."""

    times: Precedence
    shown_by: tuple[Mention, ...] = ()
    """The read that shows the order of the values, and the writes between the two if they are few."""


class MissingAppend(Struct, frozen=True):
    """The culprit's result lacks a piece whose append completed before the culprit started."""

    culprit: Mention
    append: Mention
    seen_later: Mention | None = None
    """A later operation that saw the missing write, if a diagnosis found one."""
    ending: Mention | None = None
    """A write that started before the culprit completed, and with whose string the result ends."""


class Overwritten(Struct, frozen=True):
    """The culprit found a value that had certainly been replaced, and was not written again in time."""

    culprit: Mention
    value: Hashable
    sure: Mention | None
    """The last write of the value had taken effect when this completed. None stands for the initial value."""
    by: Mention
    """It wrote or saw another value. It started after `sure` and completed before the culprit started."""
    is_written_later: bool = False
    """Whether a write of the value started after the culprit completed."""
    source: Mention | None = None
    """The only write that `sure` can have seen, if `sure` is a read and a diagnosis found that write."""
    unknown_writes: tuple[Mention, ...] = ()
    """The last few writes of the value with unknown outcome, which a search has ruled out as its source."""
    overwrite: Mention | None = None
    """If `by` is a read: a write of the value that it found, which started before `by` completed."""


class SwappedTwice(Struct, frozen=True):
    """Two successful cas operations can only have replaced the same write of a value."""

    one: Mention
    other: Mention
    value: Hashable
    source: Mention | None
    """The write, or None for the initial value."""


class WronglyRefused(Struct, frozen=True):
    """A cas failed, although `before` wrote the expected value and no change can have come between them."""

    culprit: Mention
    before: Mention
    seen_later: Mention | None = None
    """A later operation that saw the missing write, if a diagnosis found one."""


class ZonesOverlap(Struct, frozen=True):
    """Two sequences of values, each of which began before the other ended."""

    one: tuple[Hashable, Hashable]
    """The first and the last value of the sequence."""
    other: tuple[Hashable, Hashable]
    times: tuple[Precedence, ...]
    """From the first response in one sequence to the last request in the other. There are two of
    these, unless one sequence begins with the initial value."""


# Findings about queues, stacks and priority queues.


class Presence(Struct, frozen=True):
    """An item was certainly present from the end of one operation to the start of another."""

    item: Hashable
    since: Mention | None
    """None means from the start of the history."""
    until: Mention | None
    """None means that no operation is known to have removed the item."""


class NeverInserted(Struct, frozen=True):
    """The culprit returned an item that no operation inserted."""

    culprit: Mention
    item: Hashable


class TakenTwice(Struct, frozen=True):
    """Two operations removed an item that was inserted once."""

    one: Mention
    other: Mention
    item: Hashable


class TakenTooOften(Struct, frozen=True):
    """When the culprit completed, its item had been removed more often than it had been inserted."""

    culprit: Mention
    previous: Mention
    """The previous removal of the item."""
    insert: Mention | None
    """The last insert of the item, or None if it was only present initially."""
    removals: int
    inserts: int
    """The number of inserts that had started, plus the copies in the initial state."""


class Skipped(Struct, frozen=True):
    """The culprit returned nothing, or another item, although an item that was ahead had not been removed."""

    culprit: Mention
    insert: Mention
    """The insert of the skipped item."""
    source: Mention | None
    """The insert of the item that the culprit returned instead."""
    items: int
    """The number of skipped items that no completed removal accounts for."""
    unknown_removals: int
    """The number of removals with unknown outcome that had started. It is less than `items`."""
    is_lost: bool
    """Whether no later removal accounts for these items either."""
    is_repeated: bool
    """Whether the item was inserted more than once."""
    removal: Mention | None
    """The later removal of the item, if it was inserted once and then removed."""


class OutOfOrder(Struct, frozen=True):
    """An item was returned before it was inserted, or seen after it was removed."""

    times: Precedence
    item: Hashable
    is_inserted: bool
    """Whether `times.later` inserted the item. Otherwise it saw the item after `times.earlier` removed it."""


class NeverEmpty(Struct, frozen=True):
    """The culprit found the collection empty, but some item was present during all of the operation."""

    culprit: Mention
    cover: tuple[Presence, ...]


class GreaterPresent(Struct, frozen=True):
    """The culprit returned an item, but a greater one was present during all of the operation."""

    culprit: Mention
    cover: tuple[Presence, ...]


class Blocked(Struct, frozen=True):
    """Something happened to an item of a stack while other items were present."""

    item: Hashable
    what: Mention | None
    """The operation on the item, or None if the event is not an operation."""
    is_insert: bool
    """Without an operation: whether the item was present initially. Otherwise it was never removed."""
    cover: tuple[Presence, ...]


class NoBottomItem(Struct, frozen=True):
    """None of these items of a stack can have been below all the others."""

    items: tuple[Blocked, ...]


class Ahead(Struct, frozen=True):
    """One item of a queue was ahead of another."""

    one: Hashable
    other: Hashable
    went_in: bool
    """Whether it was inserted before the other item. Otherwise it reached the front before it."""
    earlier: Mention | None
    """It completed before `later` started. None means that the item was present initially."""
    later: Mention | None
    """None means that nothing can have removed the other item yet."""


class QueueCycle(Struct, frozen=True):
    """Each item was ahead of the next, and the last was ahead of the first."""

    steps: tuple[Ahead, ...]


# Findings about counters whose adds all have the same sign. If the adds may have been rounded, a bound is the
# float closest to the exact sum, and the read misses it by more than rounding can explain.


class NoSuchSum(Struct, frozen=True):
    """No number of adds produces the value that was read."""

    read: Mention
    initial: Value
    step: Value
    """The amount of every add, or None if there is no add."""


class TooFewAdds(Struct, frozen=True):
    """The adds that had started when a read completed are too few for its result."""

    read: Mention
    called: int
    bound: Value
    """The value after all these adds: an upper bound, or a lower bound if they are negative."""
    is_most: bool
    listed: tuple[Mention, ...] = ()
    """If a diagnosis found these adds: all of them, or the one that started last."""


class TooManyAdds(Struct, frozen=True):
    """The adds that had completed when a read started are too many for its result."""

    read: Mention
    returned: int
    bound: Value
    """The value after all these adds: a lower bound, or an upper bound if they are negative."""
    is_most: bool
    listed: tuple[Mention, ...] = ()
    """If a diagnosis found these adds: all of them, or the one that started last."""
    seen_later: Mention | None = None
    """The final read, if a diagnosis found that it misses no add."""


class CounterDecreased(Struct, frozen=True):
    """A read returned less than an earlier read plus the adds between the two."""

    read: Mention
    before: Mention
    adds: int
    """The number of adds that started after `before` completed and completed before `read` started."""
    bound: Value
    is_most: bool
    listed: tuple[Mention, ...] = ()
    """If a diagnosis found these adds: all of them, or the one that started last."""


# Findings about locks whose operations have sessions.


class AcquiredTwice(Struct, frozen=True):
    """A session acquired the lock twice without a release in between."""

    times: Precedence


class NotHeld(Struct, frozen=True):
    """A session released the lock without holding it."""

    release: Mention
    before: Mention | None
    """The session's previous operation, if it has one."""


class TwoHolders(Struct, frozen=True):
    """Two sessions held the lock at once: each had it before the other released it."""

    one: Precedence | Mention
    """An acquire that was never released, or one session's operation that precedes the other's release."""
    other: Precedence | Mention
    acquires: tuple[Mention, ...] = ()
    """The acquires of the two sessions, which the explanation lists."""


# Findings about sequential consistency and multi-dispatch linearizability.


class EdgeKind(IntEnum):
    """The reason that one operation comes before another. The native search uses the same numbers."""

    ISSUED = 0
    RETURNED = 1
    """It completed before the other started, or before an operation that the other's issuer issued earlier."""
    MADE = 2
    HIDDEN = 3
    FOUND = 4
    COMMON = 5
    MISSED = 6
    GONE = 7
    DESTROYED = 8
    ONLY_THEN = 9
    CLEARED = 10


class SuffixRuleBroken(Struct, frozen=True):
    """An operation of a session took effect after an earlier one had certainly failed."""

    session: str
    completed: Mention
    failed: Mention


class NotInOrder(Struct, frozen=True):
    """No valid order includes the culprit by the time that it completed."""

    culprit: Mention
    possible: tuple[State, ...]
    """The states that the object can have then, over all orders of the operations that had started."""
    behind: Mention | None
    """An earlier operation of the same issuer, which the culprit waits for in the longest valid sequence."""
    issuer: str
    """The process or session that issued the culprit."""


class OverwritesNeededValue(Struct, frozen=True):
    """Every way to include the culprit in time overwrites a value that a later operation must find."""

    culprit: Mention
    placed: int
    """The number of operations in the longest valid sequence."""
    total: int


class LongestPrefix(Struct, frozen=True):
    """The longest valid sequence of operations, which cannot be extended to a whole order."""

    placed: int
    total: int
    following: tuple[tuple[Mention, State], ...]
    """Operations that could come next, each with the state of its object."""
    more: int
    """The number of further operations that could come next."""


class Constraint(Struct, frozen=True):
    """One operation must come before another."""

    why: EdgeKind
    before: Mention
    after: Mention
    about: Mention | None
    """A third operation, which some kinds of reason involve."""
    issuer: str
    """The process or session that issued `after`."""


class NoSource(Struct, frozen=True):
    """No operation can have produced the state that the culprit found."""

    keeps_time: bool
    culprit: Mention
    is_miss: bool
    """Whether the culprit found that a value was gone, as a failed cas does."""


class Cycle(Struct, frozen=True):
    """Each operation must come before the next, and the last before the first."""

    keeps_time: bool
    """Whether an order must respect real time, in addition to the order of each issuer."""
    reasons: tuple[Constraint, ...]
    more: int
    """The number of reasons that are left out."""


Finding = (
    NoLinearizationPoint
    | Differs
    | FaultyWrites
    | InvalidPrefix
    | Incompatible
    | Counted
    | NothingBetween
    | NothingCalled
    | NoAlternation
    | TooManyHolders
    | ElementTwice
    | NotUndone
    | SetCycle
    | AppendedOnce
    | NeverAppended
    | AppendedLater
    | ElementLost
    | WrongOrder
    | OrdersDisagree
    | NotAConcatenation
    | PieceTwice
    | PutInTheMiddle
    | PlacesDisagree
    | NeverWritten
    | ReplacedTwice
    | WriteCycle
    | Replaced
    | WrittenLater
    | RealTimeInversion
    | MissingAppend
    | Overwritten
    | SwappedTwice
    | WronglyRefused
    | ZonesOverlap
    | NeverInserted
    | TakenTwice
    | TakenTooOften
    | Skipped
    | OutOfOrder
    | NeverEmpty
    | GreaterPresent
    | NoBottomItem
    | QueueCycle
    | NoSuchSum
    | TooFewAdds
    | TooManyAdds
    | CounterDecreased
    | AcquiredTwice
    | NotHeld
    | TwoHolders
    | SuffixRuleBroken
    | NotInOrder
    | OverwritesNeededValue
    | LongestPrefix
    | NoSource
    | Cycle
)
"""One violation, as the facts that an explanation states."""

ACROSS_KEYS: Final = (
    SuffixRuleBroken,
    NotInOrder,
    OverwritesNeededValue,
    LongestPrefix,
    NoSource,
    Cycle,
)
"""The findings whose operations may be on different keys."""


def mentions_in(fact: object) -> Iterator[Mention]:
    """Yield the operations that an explanation of a finding or a scope lists."""
    if isinstance(fact, Mention):
        yield fact
    elif isinstance(fact, NoAlternation):
        others = sorted(fact.others, key=lambda one: one.operation.call)
        yield from (fact.culprit, others[0], *others[-LISTED_MAX:])
    elif isinstance(fact, tuple):
        for item in fact:
            yield from mentions_in(item)
    elif isinstance(fact, Struct) and type(fact).__module__ == __name__:
        yield from mentions_in(structs.astuple(fact))


def as_recorded[Fact](fact: Fact, originals: Mapping[int, Operation]) -> Fact:
    """Restore the operations in a finding about a core, in which shrinking may have removed responses."""
    restored: object = fact
    if isinstance(fact, Mention):
        restored = structs.replace(fact, operation=originals[fact.operation.index])
    elif type(fact) is tuple:  # a named tuple belongs to the state of a model, and keeps its type
        restored = tuple(as_recorded(item, originals) for item in cast("tuple[object]", fact))
    elif isinstance(fact, Struct) and type(fact).__module__ == __name__:
        restored = type(fact)(*as_recorded(structs.astuple(fact), originals))
    return cast("Fact", restored)
