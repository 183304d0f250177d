"""An exact search for small sets that are read whole while elements are added and removed.

The search is usually fast. It is in `checker/native/exact/set.cpp` with its proof, so this engine
requires the native extension.

The problem is NP-complete. Write the reads as rows of a table with one column per element, and let
all operations be concurrent, with two adds and two removes of each element. A valid order then
arranges the rows so that no column has more than two blocks of ones (Goldberg, Golumbic, Kaplan and
Shamir, "Four strikes against physical mapping of DNA", 1995).
"""

from collections.abc import Callable, Hashable
from functools import cache
from typing import Final, NamedTuple

from gong.checker.linearizability.specialized.toggles import ToggleKind
lazy from gong.checker.limits import Watch, watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.linearizability.specialized.contradiction import contradiction, first_stuck
lazy from gong.checker.linearizability.specialized.set.evidence import kind_of
lazy from gong.checker.model import Model
lazy from gong.checker.support.native_part import native_part, unexpected_status
lazy from gong.checker.values import token
lazy from gong.history import Operation

_ROLES: Final = {ToggleKind.UP: 0, ToggleKind.DOWN: 1, ToggleKind.IS_UP: 2, ToggleKind.IS_DOWN: 3}
_READ: Final = 4
"""The role numbers match `native/exact/timeline.hpp`."""

_NEVER: Final = -1

_ELEMENTS_MAX: Final = 64
"""The contents of the set must fit in a 64-bit word."""

_Search = Callable[..., tuple[str, list[int], int, int]]


class _NoSetOrder(NamedTuple):
    """The search ran to its end and found no order."""

    culprit: Operation | None
    """The operation that it did not get past."""


class FewElements:
    """The exact engine for any `set` history with at most 64 elements. It can be slow."""

    name = "few-elements"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part`, in time exponential in the number of concurrent operations."""
        search = _native_search()
        if search is None:
            return Declined("this build has no native engine")
        history = _SetProblem(part, model, search)
        if history.problem:
            return Declined(history.problem)
        found = history.search()
        if not isinstance(found, _NoSetOrder):
            return found
        until = history.first_without_place(found.culprit)
        return contradiction("search", [o for o in part if o.call < until], model)


@cache
def _native_search() -> _Search | None:
    found: _Search | None = native_part("search_set")
    return found


class _SetProblem:
    """A set's history as integers."""

    def __init__(self, part: list[Operation], model: Model, search: _Search) -> None:
        self._search = search
        self.problem = ""
        """Why the history cannot be lowered, or the empty string."""
        self._numbers: dict[Hashable, int] = {}
        self._initial = self._content(sorted(model.initial, key=repr))
        self._contents: dict[int, int] = {}
        """Assigns a number to each distinct result of a read, given as a bit set."""
        self._known: list[tuple[Operation, int, int]] = []
        """The operations to search, each with its role and item."""
        for operation in watched(part):
            if operation.f != "read":
                kind = kind_of(operation)
                if kind is not None:
                    item = self._number(token(operation.value))
                    self._known.append((operation, _ROLES[kind], item))
            elif operation.return_ is not None:
                content = self._content([token(element) for element in operation.output])
                number = self._contents.setdefault(content, len(self._contents))
                self._known.append((operation, _READ, number))
            if len(self._numbers) > _ELEMENTS_MAX:
                self.problem = f"there are more than {_ELEMENTS_MAX} elements"
            if self.problem:
                break

    def _number(self, element: Hashable) -> int:
        return self._numbers.setdefault(element, len(self._numbers))

    def _content(self, elements: list[Hashable]) -> int:
        if len(elements) > _ELEMENTS_MAX:
            self.problem = f"there are more than {_ELEMENTS_MAX} elements"
            return 0
        content = 0
        for element in elements:
            content |= 1 << self._number(element)
        if content.bit_count() < len(elements):
            self.problem = "a read returned an element twice"
        return content

    def search(self, until: int | None = None) -> Accepted | Declined | _NoSetOrder:
        """Search for a linearization, and raise `LimitReached` if the search is stopped.

        With `until`, only operations invoked before that rank count, and those that complete after
        it have an unknown outcome.
        """
        known = [one for one in self._known if until is None or one[0].call < until]
        if until is not None:  # observers that complete later constrain nothing
            changes = (_ROLES[ToggleKind.UP], _ROLES[ToggleKind.DOWN])
            known = [one for one in known if one[1] in changes or (one[0].return_ or 0) <= until]
        returns = [
            _NEVER if o.return_ is None or (until is not None and o.return_ > until) else o.return_
            for o, _, _ in known
        ]
        with Watch() as watch:
            status, order, culprit, _ = self._search(
                [role for _, role, _ in known],
                [item for _, _, item in known],
                [operation.call for operation, _, _ in known],
                returns,
                list(self._contents),
                self._initial,
                len(self._numbers),
                watch,
            )
        match status:
            case "found":
                return Accepted([known[place][0].index for place in order])
            case "stuck":
                return _NoSetOrder(None if culprit < 0 else known[culprit][0])
            case "declined":
                return Declined("too many operations are concurrent")
            case _:
                raise unexpected_status(status)

    def first_without_place(self, guess: Operation | None) -> int:
        """Return the rank of the first response that cannot be linearized. One must exist."""
        ends = sorted(o.return_ for o, _, _ in self._known if o.return_ is not None)
        looks = [] if guess is None or guess.return_ is None else [ends.index(guess.return_)]
        return ends[
            first_stuck(len(ends), looks, lambda at: isinstance(self.search(ends[at]), _NoSetOrder))
        ]
