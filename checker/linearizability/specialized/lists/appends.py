"""Check lists and strings that grow by appends, when each observed piece was appended once.

A read returns the whole state, and so reveals the order of its pieces: each piece was appended to a
state that ended in the previous piece. This reduces the history to a register history, which
`gong.checker.linearizability.specialized.registers.chains` decides. A read becomes a read of its last
piece, and an observed append becomes a link from the previous piece. An unobserved append can follow
any state that no later read shows, so it becomes a plain write of a value that is never read. For a
`kv` key, a `put` starts a new chain, and so does a `delete`, after which the next piece is the first.

Strings have no separators between pieces. They are split only if no piece is a prefix of another,
which makes the split unique.

The cost is O(n log n) plus the total length of all reads.
"""

from collections import Counter
from collections.abc import Hashable, Sequence
from itertools import pairwise
from typing import Final, Self

from msgspec import Struct

from gong.history import Operation
lazy from gong.checker.explain.findings import (
    Empty,
    EndsIn,
    Finding,
    NeverAppended,
    NotAConcatenation,
    PieceTwice,
    PlacesDisagree,
    PutInTheMiddle,
    mention,
)
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.key_engine import (
    Accepted,
    Declined,
    Refuted,
    refuted,
)
lazy from gong.checker.linearizability.specialized.lists.evidence import simple_violation
lazy from gong.checker.linearizability.specialized.registers import chains
lazy from gong.checker.linearizability.specialized.registers.chain_evidence import (
    Accesses,
    ValueWrite,
)
lazy from gong.checker.model import Model
lazy from gong.checker.models.append_list import tokens_of
lazy from gong.checker.models.names import OVERWRITES
lazy from gong.checker.values import Value, show, token
lazy from gong.history.operation import READS

_EMPTY: Final = ("nothing",)
"""A sentinel for the empty state before the first piece. It occurs in no history."""


_Written = Sequence[tuple[Operation, Hashable]]
_Shown = Sequence[tuple[Operation, tuple[Hashable, ...]]]


class AppendedList:
    """The engine for `append-list` with distinct elements."""

    name = "zones"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` if no element that was read was appended twice."""
        reads = [
            (operation, tokens_of(operation.output))
            for operation in watched(part)
            if operation.f == "read" and operation.return_ is not None
        ]
        appends = [
            (operation, token(operation.value))
            for operation in watched(part)
            if operation.f == "append"
        ]
        found = _decide(model, tuple(model.initial), [], appends, reads)
        return (
            found
            if isinstance(found, Accepted)
            else simple_violation(model, appends, reads) or found
        )


class AppendedText:
    """The engine for a `kv` key with appends, puts of strings, deletes and gets."""

    name = "zones"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part` if no piece that was read was put or appended twice."""
        texts = StringHistory.of(part, model)
        if not isinstance(texts, StringHistory):
            return texts
        initial = () if model.initial is None else (model.initial,)
        return _decide(model, initial, texts.puts, texts.appends, texts.reads, texts.deletes)


class StringHistory(Struct):
    """The operations on one string, each with the pieces that it wrote or read."""

    puts: list[tuple[Operation, Hashable]]
    appends: list[tuple[Operation, Hashable]]
    deletes: list[tuple[Operation, Hashable]]
    reads: list[tuple[Operation, tuple[Hashable, ...]]]
    """The completed reads, including deletes that found nothing."""

    @classmethod
    def of(cls, part: list[Operation], model: Model) -> Self | Refuted | Declined:
        """Split each string that was read into pieces, or decline if the split may be ambiguous."""
        if not any(operation.f == "append" for operation in part):
            return Declined("there are no appends")
        found = cls([], [], [], [])
        gets: list[tuple[Operation, Value]] = []
        for operation in watched(part):
            if operation.f == "append":
                found.appends.append((operation, operation.value))
            elif operation.f in OVERWRITES:
                found.puts.append((operation, operation.value))
            elif operation.f == "delete":
                is_known = operation.return_ is not None and operation.output is False
                (gets if is_known else found.deletes).append((operation, None))
            elif operation.f not in READS:
                return Declined(f"there are appends and a {operation.f}")
            elif operation.return_ is not None:
                gets.append((operation, operation.output))
        initial = [] if model.initial is None else [model.initial]
        made = [*(value for _, value in (*found.puts, *found.appends)), *initial]
        if not all(isinstance(text, str) and text for text in made):
            return Declined("a value that is written is empty or is not a string")
        texts = {text for text in made if isinstance(text, str)}
        if any(longer.startswith(text) for text, longer in pairwise(sorted(texts))):
            return Declined("one piece is a prefix of another")
        pieces = _Pieces(texts)
        for get, value in watched(gets):
            taken = () if value is None else pieces.of(value)
            if taken is None:
                unknown = NotAConcatenation(mention(get, model))
                return refuted("value never written", get, [get], unknown)
            found.reads.append((get, taken))
        return found


class _Pieces:
    """Splits strings into known pieces."""

    def __init__(self, texts: set[str]) -> None:
        self._texts = texts
        self._lengths = sorted({len(text) for text in texts})
        self._done: dict[str, tuple[str, ...]] = {}

    def of(self, text: Value) -> tuple[str, ...] | None:
        """Return the pieces of `text` in order, or None if it does not consist of known pieces."""
        if not isinstance(text, str) or not text:
            return None
        if text in self._done:
            return self._done[text]
        pieces: list[str] = []
        at = 0
        while at < len(text):
            for length in self._lengths:
                piece = text[at : at + length]
                if piece in self._texts:
                    break
            else:
                return None
            pieces.append(piece)
            at += len(piece)
        self._done[text] = tuple(pieces)
        return self._done[text]


class _PieceOrder:
    """What the reads of one object reveal about the order of its pieces."""

    def __init__(
        self,
        model: Model,
        initial: tuple[Hashable, ...],
        puts: _Written,
        appends: _Written,
    ) -> None:
        self.before: dict[Hashable, Hashable] = {}
        """Maps each appended piece to the piece before it, or to `_EMPTY`."""
        self.shown_by: dict[Hashable, Operation] = {}
        self._longest: dict[Hashable, tuple[Hashable, ...]] = {}
        """The longest read for each first piece.

        Most other reads are a prefix or an extension of it.
        """
        self._model = model
        self._initial = initial
        self._put = Counter(value for _, value in puts)
        self._appended = Counter(value for _, value in watched(appends))

    def add_read(self, read: Operation, pieces: tuple[Hashable, ...]) -> Refuted | Declined | None:
        """Record the predecessor of each piece in one read."""
        initial = self._initial
        known = self._longest.get(pieces[0], ()) if pieces and not initial else ()
        if known and known[: len(pieces)] == pieces:
            return None
        wrong = self._twice_wrong(read, pieces)
        if wrong is not None:
            return wrong
        start = len(initial) if pieces[: len(initial)] == initial else 0
        if start == 0 and initial and not (pieces and pieces[0] in self._put):
            return Declined("a read does not begin with the initial state")
        last: Hashable = initial[-1] if start else _EMPTY
        if known and pieces[: len(known)] == known:
            start, last = len(known), known[-1]
        for position in range(start, len(pieces)):
            piece = pieces[position]
            wrong = self._put_wrong(read, position, piece) or self._append_wrong(read, last, piece)
            if wrong is not None:
                return wrong
            if piece not in self._put and piece not in self.before:
                self.before[piece] = last
                self.shown_by[piece] = read
            last = piece
        if pieces and not initial:
            self._longest[pieces[0]] = pieces
        return None

    def _twice_wrong(
        self, read: Operation, pieces: tuple[Hashable, ...]
    ) -> Refuted | Declined | None:
        if len(set(pieces)) == len(pieces):
            return None
        twice = next(piece for piece in pieces if pieces.count(piece) > 1)
        if self._put[twice] + self._appended[twice] + (twice in self._initial) > 1:
            return Declined(f"{show(twice)} is written more than once")
        return self._refute("appended twice", read, PieceTwice(mention(read, self._model), twice))

    def _put_wrong(
        self, read: Operation, position: int, piece: Hashable
    ) -> Refuted | Declined | None:
        if piece not in self._put:
            return None
        if piece in self._appended or self._put[piece] > 1:
            return Declined(f"{show(piece)} is written more than once")
        if position == 0:
            return None
        found = PutInTheMiddle(mention(read, self._model), piece)
        return self._refute("put in the middle", read, found)

    def _append_wrong(
        self, read: Operation, last: Hashable, piece: Hashable
    ) -> Refuted | Declined | None:
        if piece in self._put:
            return None
        if self._appended[piece] > 1:
            return Declined(f"{show(piece)} is written more than once")
        if piece not in self._appended and piece not in self._initial:
            unknown = NeverAppended(mention(read, self._model), piece)
            return self._refute("value never written", read, unknown)
        if self.before.get(piece, last) == last:
            return None
        other = self.shown_by[piece]
        place, other_place = (
            Empty() if before == _EMPTY else before for before in (last, self.before[piece])
        )
        return refuted(
            "order disagreement",
            max(read, other, key=lambda operation: operation.call),
            [read, other],
            PlacesDisagree(
                piece,
                mention(other, self._model),
                other_place,
                mention(read, self._model),
                place,
            ),
        )

    def _refute(self, rule: str, read: Operation, found: Finding) -> Refuted:
        return refuted(rule, read, [read], found)


def _decide(  # noqa: PLR0917  # one for each kind of operation
    model: Model,
    initial: tuple[Hashable, ...],
    puts: _Written,
    appends: _Written,
    reads: _Shown,
    deletes: _Written = (),
) -> Accepted | Refuted | Declined:
    """Translate the operations to register accesses, and decide those."""
    written = {value for _, value in watched((*puts, *appends))}
    if len(set(initial)) < len(initial) or not written.isdisjoint(initial):
        return Declined("a piece of the initial state is written again")
    knowledge = _PieceOrder(model, initial, puts, appends)
    seen: set[tuple[Hashable, ...]] = set()
    for read, pieces in watched(reads):
        if pieces not in seen:
            seen.add(pieces)
            wrong = knowledge.add_read(read, pieces)
            if wrong is not None:
                return wrong
    before, shown_by = knowledge.before, knowledge.shown_by
    makes = [ValueWrite(operation, value) for operation, value in watched(puts)]
    makes += [ValueWrite(operation, _EMPTY) for operation, _ in watched(deletes)]
    for operation, value in watched(appends):
        if value in before:
            makes.append(ValueWrite(operation, value, True, before[value], shown_by[value]))
        else:
            makes.append(ValueWrite(operation, value))
    observed = [(read, pieces[-1] if pieces else _EMPTY) for read, pieces in watched(reads)]
    first = initial[-1] if initial else _EMPTY
    accesses = Accesses(first, makes, observed, _state_after)
    found = chains.decide_chains(accesses, model)
    if isinstance(found, Refuted | Declined):
        return found
    return Accepted([operation.index for operation in watched(found.order())])


def _state_after(piece: Hashable) -> Hashable:
    """Return the state that a piece represents, for use in explanations."""
    return Empty() if piece == _EMPTY else EndsIn(piece)
