"""Check locks, with or without an owner, in O(n log n).

With sessions, each acquire and the next release of the same session form a block that no other
operation can interrupt. The history is linearizable iff the blocks can be ordered
(`gong.checker.linearizability.specialized.blocks`, after Gibbons and Korach 1997). A release with
unknown outcome is assumed to take effect, at the end of the history if necessary. A lock that is never
released must come last. An acquire with unknown outcome that ends its session is omitted, because it
could only constrain the other operations.

Without sessions, any process may release the lock, so it is simply free or held
(`gong.checker.linearizability.specialized.toggles`).
"""

from msgspec import Struct

lazy from gong.checker.explain.findings import (
    AcquiredTwice,
    Lock,
    Mention,
    NotHeld,
    Precedence,
    TwoHolders,
    mention,
    precedence,
)
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import (
    Accepted,
    Declined,
    Refuted,
    refuted,
)
lazy from gong.checker.linearizability.specialized.blocks import Block, arrange, find_conflict
lazy from gong.checker.linearizability.specialized.ranks import FOREVER, end
lazy from gong.checker.linearizability.specialized.toggles import ToggleKind, ToggleUse, decide
lazy from gong.checker.model import Model
lazy from gong.checker.models.mutex import FREE, HELD
lazy from gong.history import Operation


class UnownedMutex:
    """The engine for `mutex` without sessions."""

    name = "mutex"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide any valid history without sessions."""
        if any(operation.session is not None for operation in part):
            return Declined("there are sessions")
        uses = [ToggleUse(operation, _kind(operation)) for operation in watched(part)]
        found = decide(uses, is_up=model.initial == HELD, model=model, thing=Lock())
        if isinstance(found, Refuted):
            return found
        return Accepted([operation.index for operation in found])


def _kind(operation: Operation) -> ToggleKind:
    missed = operation.return_ is not None and operation.output is False
    if operation.f == "acquire":
        return ToggleKind.IS_UP if missed else ToggleKind.UP
    return ToggleKind.IS_DOWN if missed else ToggleKind.DOWN


class _CriticalSection(Struct):
    """An acquire and its release."""

    acquire: Operation
    release: Operation | None = None

    def block(self) -> Block:
        """Return the block that the two operations form."""
        if self.release is None:
            return Block(end(self.acquire), FOREVER)
        return Block(min(end(self.acquire), end(self.release)), self.release.call)

    def operations(self) -> list[Operation]:
        """Return the acquire and, if there is one, the release."""
        return [self.acquire] if self.release is None else [self.acquire, self.release]


class OwnedMutex:
    """The engine for `mutex` when every operation has a session."""

    name = "zones"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` if sessions are sequential, the lock starts free and nothing is refused."""
        declined = _unsuitable(part, model)
        if declined is not None:
            return declined
        stretches = _critical_sections(part, model)
        if isinstance(stretches, Refuted | Declined):
            return stretches
        blocks = [stretch.block() for stretch in watched(stretches)]
        pair = find_conflict(blocks)
        if pair is not None:
            return _refute(stretches[pair[0]], stretches[pair[1]], model)
        order = [o.index for position in arrange(blocks) for o in stretches[position].operations()]
        return Accepted(order)


def _unsuitable(part: list[Operation], model: Model) -> Declined | None:
    if model.initial != FREE:
        return Declined("the lock is initially held by an unknown session")
    if any(operation.session is None for operation in part):
        return Declined("an operation has no session")
    if any(operation.output is False and operation.return_ is not None for operation in part):
        return Declined("an attempt was refused")
    return None


def _critical_sections(
    part: list[Operation], model: Model
) -> list[_CriticalSection] | Refuted | Declined:
    """Pair acquires with releases, session by session."""
    part = sorted(part, key=lambda operation: operation.call)
    sessions: dict[int | str, Operation] = {}
    for operation in watched(part):
        assert operation.session is not None
        before = sessions.get(operation.session)
        sessions[operation.session] = operation
        if before is not None and end(before) > operation.call:
            return Declined("operations of a session overlap, or follow one that never returned")
    latest: dict[int | str, Operation] = {}
    stretches: list[_CriticalSection] = []
    held: dict[int | str, _CriticalSection] = {}
    for operation in watched(part):
        session = operation.session
        assert session is not None
        before = latest.get(session)
        latest[session] = operation
        stretch = held.get(session)
        if operation.f == "acquire":
            if operation.return_ is None:
                continue
            if stretch is not None:
                return refuted(
                    "acquired twice",
                    operation,
                    [stretch.acquire],
                    AcquiredTwice(precedence(stretch.acquire, operation, model)),
                )
            held[session] = _CriticalSection(operation)
            stretches.append(held[session])
        elif stretch is not None:
            stretch.release = operation
            del held[session]
        elif operation.return_ is not None:
            evidence = [] if before is None else [before]
            after = None if before is None else mention(before, model)
            return refuted(
                "released by another",
                operation,
                evidence,
                NotHeld(mention(operation, model), after),
            )
    return stretches


def _refute(one: _CriticalSection, other: _CriticalSection, model: Model) -> Refuted:
    operations = [*one.operations(), *other.operations()]
    return refuted(
        "overlapping zones",
        max(operations, key=lambda operation: operation.call),
        operations,
        TwoHolders(
            _held_until(one, other, model),
            _held_until(other, one, model),
            (mention(one.acquire, model), mention(other.acquire, model)),
        ),
    )


def _held_until(
    first: _CriticalSection, second: _CriticalSection, model: Model
) -> Precedence | Mention:
    """Return evidence that the `second` session cannot have released before `first` acquired."""
    if second.release is None:
        return mention(second.acquire, model)
    return precedence(min(first.operations(), key=end), second.release, model)
