"""Key-value stores in which every write returns a version, and a cas compares versions.

Each write must return a higher version than the write before it: on the same key in `versioned-kv`, and
on any key in `revisioned-kv`. Versions may have gaps, because writes outside the history use some.

A write with unknown outcome has no known version. The state therefore keeps such a version *open*, as
the range of numbers that it can still be, until a get or a cas reveals it.
"""

from collections.abc import Hashable
from math import inf
from typing import ClassVar, NamedTuple

from msgspec import Struct

from gong.checker.model import ILLEGAL, UNKNOWN, Action, Running, State
from gong.checker.models.starting import BaseModel
from gong.history.operation import READS
lazy from gong.checker.errors import ModelError
lazy from gong.checker.values import Value, show, token, value_of


class _Entry(Struct, frozen=True, gc=False):
    value: Hashable
    version: int | None
    """None while the version is open."""


class _Open(NamedTuple):
    """The version of a key's latest write, whose outcome is unknown."""

    key: Hashable
    least: int
    most: float
    excluded: frozenset[int]
    """The versions that a failed cas has ruled out."""
    age: int
    """The number of later writes. Each of them needs a higher version."""


class _Clock(Struct, frozen=True, gc=False):
    latest: int
    """The lowest version that the latest write can have."""
    opens: tuple[_Open, ...] = ()
    """The open versions, oldest first."""


_After = tuple[_Clock, _Entry] | None


def _narrowed(clock: _Clock, key: Hashable, version: int, *, is_equal: bool) -> _Clock | None:
    """Learn that the open version of `key` is or is not `version`. Return None if that is impossible."""
    age = next(one.age for one in clock.opens if one.key == key)
    opens: list[_Open] = []
    for one in clock.opens:
        least, most, excluded = one.least, one.most, one.excluded
        if opens:
            least = max(least, opens[-1].least + opens[-1].age - one.age)
        if is_equal and one.age >= age:
            most = min(most, version - (one.age - age))
        if one.key == key and is_equal:
            least = max(least, version)
        elif one.key == key:
            excluded |= {version}
        while least in excluded:
            least += 1
        if least > most:
            return None
        opens.append(
            _Open(one.key, least, most, frozenset(v for v in excluded if v > least), one.age)
        )
    latest = max(clock.latest, opens[-1].least + opens[-1].age)
    return _Clock(latest, tuple(one for one in opens if one.key != key or not is_equal))


def _compared(
    clock: _Clock, entry: _Entry, key: Hashable, version: int, *, is_equal: bool
) -> _After:
    """Return what is known once the key's version was found equal or unequal to `version`."""
    if entry.version is not None:
        return (clock, entry) if (entry.version == version) == is_equal else None
    narrowed = _narrowed(clock, key, version, is_equal=is_equal)
    if narrowed is None:
        return None
    return narrowed, _Entry(entry.value, version if is_equal else None)


def _written(clock: _Clock, key: Hashable, value: Value, version: Value) -> _After:
    if not clock.opens and version is not UNKNOWN:  # the usual case
        return (_Clock(version), _Entry(token(value), version)) if version > clock.latest else None
    older = (one._replace(age=one.age + 1) for one in clock.opens if one.key != key)
    latest = clock.latest + 1
    after = _Clock(latest, (*older, _Open(key, latest, inf, frozenset(), 0)))
    entry = _Entry(token(value), None)
    return (
        (after, entry)
        if version is UNKNOWN
        else _compared(after, entry, key, version, is_equal=True)
    )


class VersionedStore(BaseModel):
    """`put v` → version; `get` → `[v, version]`; `cas [version, v]` → the new version, or false."""

    operations: ClassVar[tuple[str, ...]] = ("put", "get", "cas", "set", "read", "write")
    without_argument = READS
    state_noun = "store"
    shares_versions: ClassVar[bool] = False
    """Whether all keys share one sequence of versions."""
    initial: State = (_Clock(0), _Entry(None, 0), frozenset())
    """The clock, the entry of the keys that were never written, and the entries of the others."""

    @property
    def first_version(self) -> int:
        """The version of a key that was never written. Null stands for it in a history."""
        version: int = self.initial[1].version
        return version

    def read_by(self, output: Value) -> tuple[Value, int]:
        """Return the value and the version in the result of a get."""
        value, version = output or (None, None)
        return value, self.first_version if version is None else version

    def expected_by(self, argument: Value) -> int:
        """Return the version in the argument of a cas."""
        return self.first_version if argument[0] is None else int(argument[0])

    def advance(self, clock: _Clock, entry: _Entry, action: Action) -> _After:
        """Return the clock and the key's entry after the action, or None if it is illegal."""
        key, output = token(action.key), action.output
        if action.f in READS:
            if output is UNKNOWN:
                return clock, entry
            value, version = self.read_by(output)
            is_same = token(value) == entry.value
            return _compared(clock, entry, key, version, is_equal=True) if is_same else None
        if action.f != "cas":
            return _written(clock, key, action.value, output)
        expected = self.expected_by(action.value)
        found = _compared(clock, entry, key, expected, is_equal=output is not False)
        if found is None:
            return (clock, entry) if output is UNKNOWN else None
        return found if output is False else _written(found[0], key, action.value[1], output)

    def step(self, state: State, action: Action) -> State:
        """Apply `advance` to the entry of the action's key."""
        clock, unwritten, written = state
        entries, key = dict(written), token(action.key)
        after = self.advance(clock, entries.get(key, unwritten), action)
        if after is None:
            return ILLEGAL
        if after[1] != unwritten:
            entries[key] = after[1]
        return after[0], unwritten, frozenset(entries.items())

    def running(self) -> Running:
        """Replay without copying the entries for each operation."""
        return _RunningStore(self)

    def is_observer(self, action: Action) -> bool:
        """A get with a result is no observer, because it can reveal an open version."""
        return action.f in READS and action.output is UNKNOWN

    def problem(self, action: Action) -> str | None:
        """Versions are integers, and are not below that of the initial state."""
        f, output = action.f, action.output
        if f == "cas" and not (_is_pair(action.value) and _is_version(action.value[0])):
            return f"cas takes a pair [version, value], not {show(action.value)}"
        if output is UNKNOWN or (f == "cas" and output is False):
            return None
        if f not in READS:
            if type(output) is not int:
                return f"{f} must return the new version as an integer, not {show(output)}"
            is_new = output > self.first_version
        elif output is None or (_is_pair(output) and _is_version(output[1])):
            value, version = self.read_by(output)
            is_new = (
                version > self.first_version or _Entry(token(value), version) == self.initial[1]
            )
        else:
            return f"{f} must return a pair [value, version] or null, not {show(output)}"
        if is_new:
            return None
        return (
            f"{f} returned {show(output)}, but a key starts as {_described(self.initial[1])} and "
            "its version only rises; if keys start otherwise, pass --initial '[VALUE, VERSION]'"
        )

    def parse_initial(self, value: Value) -> State:
        """Accept the value and the version with which every key starts."""
        if not _is_pair(value) or type(value[1]) is not int:
            raise ModelError(f"{self.name} starts from a pair [value, version], not {show(value)}")
        return _Clock(value[1]), _Entry(token(value[0]), value[1]), frozenset()

    def describe(self, action: Action) -> str:
        """`put 9 returned version 4`, `get returned 9 at version 4`."""
        f, output = action.f, action.output
        if f in READS and output is not UNKNOWN:
            value, version = self.read_by(output)
            return f"{f} returned {show(value)} at version {version}"
        words = f if f in READS else f"{f} {show(action.value)}"
        if f == "cas":
            words = f"cas from version {self.expected_by(action.value)} to {show(action.value[1])}"
        if output is UNKNOWN:
            return f"{words} (outcome unknown)"
        return (
            f"{words} found another version"
            if output is False
            else f"{words} returned version {output}"
        )

    def describe_state(self, state: State) -> str:
        """`9 at version 4`, with the keys if there are several."""
        _, unwritten, written = state
        if len(written) <= 1:
            return _described(next((entry for _, entry in written), unwritten))
        return ", ".join(sorted(f"{show(key)}: {_described(entry)}" for key, entry in written))


def _described(entry: _Entry) -> str:
    version = "an unknown version" if entry.version is None else f"version {entry.version}"
    return f"{show(value_of(entry.value))} at {version}"


def _is_pair(value: Value) -> bool:
    return isinstance(value, (list, tuple)) and len(value) == 2


def _is_version(value: Value) -> bool:
    return value is None or type(value) is int


class _RunningStore(Running):
    def __init__(self, model: VersionedStore) -> None:
        self._advance = model.advance
        self._clock, self._unwritten, written = model.initial
        self._entries = dict(written)

    def play(self, action: Action) -> bool:
        """Apply `VersionedStore.step` in place."""
        key = token(action.key)
        after = self._advance(self._clock, self._entries.get(key, self._unwritten), action)
        if after is not None:
            self._clock, self._entries[key] = after
        return after is not None
