"""The predicates that a transaction can read, and a table that evaluates them.

Like `isolation`, this module infers nothing, so both the transaction checker and the verifier use it.
"""

import operator
import re
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cached_property, lru_cache
from typing import Any, Final, NamedTuple

from msgspec import Struct

lazy from gong.checker.values import Value, token
lazy from gong.history import Operation

PREDICATE_EXAMPLES: Final = (
    'true, ["range", LOW, HIGH], ["=", VALUE], ["<", NUMBER], ["<=", NUMBER], [">", NUMBER], '
    '[">=", NUMBER], ["mod", MODULUS, REMAINDER] or ["and", PREDICATE, ...]'
)

_COMPARISONS: Final = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
_NUMERAL: Final = re.compile(r"0|-?[1-9][0-9]{0,30}")

_INDEXES_MAX: Final = 16
"""Every write updates every index, so further moduli share the index of all rows."""
_BLOCK_BITS: Final = 9

_SHARED_MAX: Final = 4096
"""The number of rows that `shared` remembers. Reads mostly return rows that were read recently."""

Row = tuple[Hashable, Hashable]
"""A key and a value."""


class Deleted(Struct, frozen=True):
    """The version that a delete writes. Unlike nil, it identifies its writer."""

    operation: int
    position: int


class RowCondition(NamedTuple):
    """A range of keys, or a test of values."""

    name: str
    first: Any
    second: Any = None

    @property
    def key_type(self) -> type:
        """The type of a range's bounds."""
        return type(self.second if self.first is None else self.first)

    def applies_to(self, key: Hashable, value: Hashable) -> bool:
        """Whether the row has the types that the condition compares."""
        if self.name == "range":
            return type(key) is self.key_type
        if self.name == "mod":
            return type(value) is int or (type(value) is float and value.is_integer())
        return self.name == "=" or type(value) in (int, float)

    def holds(self, key: Any, value: Any) -> bool:  # noqa: ANN401 - `applies_to` checks the types
        """Whether the row meets the condition."""
        name, first, second = self
        if name == "range":  # most rows are tested against a range, so this avoids `applies_to`
            if type(key) is not type(second if first is None else first):
                return False
            return (first is None or first <= key) and (second is None or key < second)
        if not self.applies_to(key, value):
            return False
        if name == "mod":
            return bool(value % first == second)
        return bool(value == first if name == "=" else _COMPARISONS[name](value, first))


class Predicate(NamedTuple):
    """Conditions that a row must all meet. A range comes first."""

    conditions: tuple[RowCondition, ...]

    def matches(self, key: Hashable, value: Hashable) -> bool:
        """Whether a read of the predicate must return this version."""
        if type(value) is Deleted:
            return False
        for condition in self.conditions:  # noqa: SIM110 - twice as fast as `all`
            if not condition.holds(key, value):
                return False
        return True


def predicate_of(given: Value) -> Predicate | None:
    """Parse a predicate, or return None if it is malformed."""
    conditions = _conditions(given)
    if conditions is None:
        return None
    return Predicate(tuple(sorted(conditions, key=lambda condition: condition.name != "range")))


def _conditions(given: Value) -> list[RowCondition] | None:
    if given is True or given in ("true", ":true"):
        return []
    is_shaped = isinstance(given, list | tuple) and given and isinstance(given[0], str)
    name, *arguments = given if is_shaped else [""]
    types = [type(argument) for argument in arguments]
    match name := name.removeprefix(":"), arguments:
        case "and", _:
            parts = list(map(_conditions, arguments))
            return None if None in parts else [one for part in parts for one in part or ()]
        case "range", [None, None]:
            return []
        case "range", [low, high] if set(types) - {type(None)} in ({int}, {str}):
            return [RowCondition(name, low, high)]
        case "mod", [modulus, remainder] if types == [int, int] and int(modulus) > 0:
            return [RowCondition(name, modulus, remainder)]
        case "=", [value] if value is not None:
            return [RowCondition(name, token(value))]
        case _, [bound] if name in _COMPARISONS and types[0] in (int, float):
            return [RowCondition(name, bound)]
    return None


def shared[T](create: Callable[[Hashable, Hashable], T]) -> Callable[[Hashable, Hashable], T]:
    """Cache a function of a key and a value, so that the reads of one row share its result."""
    return lru_cache(_SHARED_MAX, typed=True)(create)


class RowReader:
    """Reads the rows of one history, which are `[key, value]` pairs or a map.

    The names in a JSON object are strings, even if the keys are integers. A numeral therefore stands
    for an integer, unless the history uses strings as the bounds of a range or numerals as keys.
    """

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._operations = operations
        self._row = shared(lambda key, value: (key, value))

    def rows(self, given: Value) -> list[Row] | None:
        """Return the rows, or None if they are malformed or missing."""
        if isinstance(given, Mapping):
            given = [(self._key(name), value) for name, value in given.items()]
        if not isinstance(given, list | tuple):
            return None
        rows = []
        for row in given:
            if not isinstance(row, list | tuple) or len(row) != 2 or None in row:
                return None
            rows.append(self._row(token(row[0]), token(row[1])))
        return rows

    def _key(self, name: Hashable) -> Hashable:
        is_numeral = isinstance(name, str) and _NUMERAL.fullmatch(name)
        return int(str(name)) if is_numeral and not self._has_string_keys else name

    @cached_property
    def _has_string_keys(self) -> bool:
        for operation in self._operations:
            listed = operation.output if operation.value is None else operation.value
            for micro in listed if isinstance(listed, list | tuple) else ():
                match micro:
                    case ["rp" | ":rp", given, *_]:
                        conditions = _conditions(given) or ()
                        if any(c.name == "range" and c.key_type is str for c in conditions):
                            return True
                    case [_, str(key), *_] if _NUMERAL.fullmatch(key):
                        return True
        return False


def initial_rows(operation: Operation) -> Value:
    """Return the map of Elle's operation `init`, or None for any other operation."""
    given = operation.output if operation.value is None else operation.value
    return given if operation.f == "init" and isinstance(given, Mapping) else None


class _Index:
    """All rows in one order, with a mark on each row that the table holds at present."""

    def __init__(self, rows: Iterable[Row], rank: Callable[[Row], Any]) -> None:
        self.rows = sorted(rows, key=rank)
        self.ranks = list(map(rank, self.rows))
        self._places = {row: place for place, row in enumerate(self.rows)}
        self._marks = bytearray(len(self.rows))
        self._blocks = bytearray((len(self.rows) >> _BLOCK_BITS) + 1)
        """Whether each block of rows may have a mark."""

    def mark(self, row: Row, *, is_present: bool) -> None:
        if (place := self._places.get(row)) is not None:
            self._marks[place] = is_present
            self._blocks[place >> _BLOCK_BITS] = True

    def marked(self, places: range) -> Iterator[Row]:
        marks, block = self._marks, (places.start >> _BLOCK_BITS) - 1
        while (block := self._blocks.find(1, block + 1, (places.stop >> _BLOCK_BITS) + 1)) >= 0:
            start, stop = block << _BLOCK_BITS, block + 1 << _BLOCK_BITS
            self._blocks[block] = marks.find(1, start, stop) >= 0
            place, stop = max(start, places.start) - 1, min(stop, places.stop)
            while (place := marks.find(1, place + 1, stop)) >= 0:
                yield self.rows[place]


class RowTable:
    """A table that starts empty, and whose possible rows are known in advance.

    It builds an index for each kind of condition, so that a read costs time only for the rows that
    meet the first condition of its predicate.
    """

    def __init__(self, rows: Iterable[Row]) -> None:
        self._rows = [row for row in rows if type(row[1]) is not Deleted]
        self._indexes: dict[Hashable, _Index] = {}
        self._values: dict[Hashable, Hashable] = {}

    def get(self, key: Hashable) -> Hashable:
        """Return the present version of a key."""
        return self._values.get(key)

    def put(self, key: Hashable, value: Hashable) -> Hashable:
        """Replace the version of a key, and return the old one. None is the initial version."""
        old, self._values[key] = self._values.get(key), value
        for index in self._indexes.values():
            index.mark((key, old), is_present=False)
            index.mark((key, value), is_present=True)
        return old

    def select(self, predicate: Predicate) -> Iterator[Row]:
        """Yield the present rows that match."""
        index, places = self._look_up(predicate)
        return (row for row in index.marked(places) if predicate.matches(*row))

    def cost(self, predicate: Predicate) -> int:
        """Return the number of rows that `possible` examines."""
        return len(self._look_up(predicate)[1])

    def possible(self, predicate: Predicate) -> list[Row]:
        """Return all possible rows that match."""
        index, places = self._look_up(predicate)
        return [row for row in index.rows[places.start : places.stop] if predicate.matches(*row)]

    @cached_property
    def _numbers(self) -> dict[Hashable, int]:
        """A number for each value, because values of different types have no order."""
        return {value: number for number, (_, value) in enumerate(self._rows)}

    def _look_up(self, predicate: Predicate) -> tuple[_Index, range]:
        """Return an index, and the part of it that contains every row that matches."""
        condition = predicate.conditions[0] if predicate.conditions else None
        match condition:
            case RowCondition("range", low, high):
                index = self._index(condition.key_type, condition, operator.itemgetter(0))
                start = 0 if low is None else bisect_left(index.ranks, low)
                stop = len(index.rows) if high is None else bisect_left(index.ranks, high)
                return index, range(start, stop)
            case RowCondition("=", value):
                index = self._index("=", condition, lambda row: self._numbers[row[1]])
                return index, _equal_to(index, self._numbers.get(value, -1))
            case RowCondition("mod", modulus, remainder):
                if modulus in self._indexes or len(self._indexes) < _INDEXES_MAX:
                    index = self._index(modulus, condition, lambda row: row[1] % modulus)
                    return index, _equal_to(index, remainder)
            case RowCondition(name, bound):
                index = self._index("<", condition, operator.itemgetter(1))
                equal = _equal_to(index, bound)
                is_below = name.startswith("<")
                return index, range(equal.stop) if is_below else range(equal.start, len(index.rows))
            case None:
                pass
        index = self._index(None, None, lambda _: 0)
        return index, range(len(index.rows))

    def _index(
        self, name: Hashable, condition: RowCondition | None, rank: Callable[[Any], Any]
    ) -> _Index:
        if name not in self._indexes:
            rows = (row for row in self._rows if condition is None or condition.applies_to(*row))
            index = self._indexes[name] = _Index(rows, rank)
            for row in self._values.items():
                index.mark(row, is_present=True)
        return self._indexes[name]


def _equal_to(index: _Index, rank: float) -> range:
    return range(bisect_left(index.ranks, rank), bisect_right(index.ranks, rank))
