"""Check the rule `VERSIONS`: that the versions in a core contradict each other.

These are the facts that hold in every linearization of a store with versions, or of a log, whose offsets
count as versions. The code is written from the models' definitions, independently of the engine.

1. A version belongs to one write, and so to one key and one value.
2. A cas that succeeds directly follows the version that it expected.
3. Versions rise, so an operation cannot need an older state than one that was shown before it started.
4. A version that no completed write returned needs a write with unknown outcome of its own.
5. A cas fails only if the key does not have the expected version.

For an ordinary class, a version is an attribute that its methods only add to, and only the third fact applies.
"""

from collections.abc import Hashable, Sequence
from itertools import combinations, permutations, product
from typing import Final, NamedTuple

lazy from gong.checker.model import UNKNOWN, Model
lazy from gong.checker.models.locality import Locality
lazy from gong.checker.values import token
lazy from gong.checker.verifier.items import Item

_READS: Final = ("get", "read")
_SOME_VALUE = sentinel("_SOME_VALUE")


class _Fact(NamedTuple):
    """A completed operation shows that a key has had a value at a version."""

    item: Item
    key: Hashable
    version: int
    value: Hashable
    is_writer: bool = False


def is_contradiction(core: Sequence[Item], everything: Sequence[Item], model: Model) -> bool:
    """Return whether `core` proves that `everything`, one object's history, has no linearization."""
    case = _Core([item for item in core if item.is_required], everything, model)
    return (
        case.has_shared_version()
        or case.has_lost_update()
        or case.has_reversal()
        or case.has_too_few_writes()
        or case.has_false_mismatch()
    )


def has_fallen(core: Sequence[Item], everything: Sequence[Item], model: Model) -> bool:
    """The same for a user's model."""
    for values in Locality(model, (item.action for item in everything)).rising_values().values():
        shown = {i.index: n for i, n in zip(everything, values, strict=True) if n is not None}
        pairs = permutations((item for item in core if item.is_required and item.index in shown), 2)
        if any(a.end < b.call and shown[a.index] > shown[b.index] for a, b in pairs):
            return True
    return False


def _is_write(item: Item) -> bool:
    return item.action.f not in _READS and item.action.output is not False


def _value_of(write: Item) -> Hashable:
    return token(write.action.value[1] if write.action.f == "cas" else write.action.value)


class _Core:
    def __init__(self, items: Sequence[Item], everything: Sequence[Item], model: Model) -> None:
        self._items = items
        self._writes = [item for item in everything if _is_write(item)]
        self._is_log = model.name == "offset-log"
        self._initial: int = model.initial[0] - 1 if self._is_log else model.initial[1].version
        self._facts = [fact for item in items for fact in self._facts_of(item)]

    def _version(self, recorded: int | None) -> int:
        return self._initial if recorded is None else recorded

    def _start(self, read: Item) -> int:
        return max(self._initial + 1, self._version(read.action.value))

    def _facts_of(self, item: Item) -> list[_Fact]:
        action, key = item.action, token(item.action.key)
        if action.f in _READS and self._is_log:
            entries = enumerate(action.output or (), self._start(item))
            return [_Fact(item, key, offset, token(value)) for offset, value in entries]
        if action.f in _READS:
            value, version = action.output or (None, None)
            return [_Fact(item, key, self._version(version), token(value))]
        if action.output is False:
            return []
        made = _Fact(item, key, action.output, _value_of(item), is_writer=True)
        if action.f != "cas":
            return [made]
        return [_Fact(item, key, self._version(action.value[0]), _SOME_VALUE), made]

    def _shown_before(self, item: Item) -> int:
        """Return the highest version that certainly existed when the operation started."""
        return max(
            (f.version for f in self._facts if f.item.end < item.call), default=self._initial
        )

    def _versions_of(self, item: Item) -> list[int]:
        return [fact.version for fact in self._facts if fact.key == token(item.action.key)]

    def has_shared_version(self) -> bool:
        by_version: dict[int, list[_Fact]] = {}
        for fact in self._facts:
            if fact.version != self._initial:
                by_version.setdefault(fact.version, []).append(fact)
        return any(
            one.key != other.key
            or (one.is_writer and other.is_writer)
            or (one.value != other.value and _SOME_VALUE not in (one.value, other.value))
            for facts in by_version.values()
            for one, other in combinations(facts, 2)
        )

    def has_lost_update(self) -> bool:
        for cas in self._items:
            if cas.action.f == "cas" and _is_write(cas):
                old, new = self._version(cas.action.value[0]), cas.action.output
                if new <= old or any(old < version < new for version in self._versions_of(cas)):
                    return True
        return False

    def has_reversal(self) -> bool:
        for item in self._items:
            shown, output = self._shown_before(item), item.action.output
            if _is_write(item):
                is_behind = output <= shown
            elif self._is_log:
                is_behind = self._start(item) + len(output or ()) <= shown
            else:
                pairs = product(self._facts_of(item), self._versions_of(item))
                is_behind = any(read.version < other <= shown for read, other in pairs)
            if is_behind:
                return True
        return False

    def has_too_few_writes(self) -> bool:
        acknowledged = {w.action.output for w in self._writes if w.action.output is not UNKNOWN}
        unknown = [w for w in self._writes if w.action.output is UNKNOWN]
        needed: dict[tuple[Hashable, Hashable], list[_Fact]] = {}
        for fact in self._facts:
            if fact.version != self._initial and fact.version not in acknowledged:
                needed.setdefault((fact.key, fact.value), []).append(fact)
        for (key, value), facts in needed.items():
            fitting = [
                write
                for write in unknown
                if token(write.action.key) == key and value in (_SOME_VALUE, _value_of(write))
            ]
            by_version = sorted(facts, key=lambda fact: (fact.version, fact.item.end))
            for count, last in enumerate(by_version, start=1):
                # Once a version has been shown, so have all lower versions been written.
                wanted = len({fact.version for fact in by_version[:count]})
                if sum(write.call < last.item.end for write in fitting) < wanted:
                    return True
        return self._is_log and any(
            self._has_gap(item, acknowledged, unknown) for item in self._items
        )

    def _has_gap(self, item: Item, acknowledged: set[int], unknown: Sequence[Item]) -> bool:
        last = max((fact.version for fact in self._facts_of(item)), default=self._initial)
        gaps = last - self._initial - sum(offset <= last for offset in acknowledged)
        return sum(write.call < item.end for write in unknown) < gaps

    def has_false_mismatch(self) -> bool:
        for cas in self._items:
            if cas.action.f != "cas" or _is_write(cas):
                continue
            key, expected = token(cas.action.key), self._version(cas.action.value[0])
            facts = [f for f in self._facts if (f.key, f.version) == (key, expected)]
            if self._shown_before(cas) < expected or not (facts or expected == self._initial):
                continue
            if any(cas.end < fact.item.call and not fact.is_writer for fact in facts):
                return True
            started = (w for w in self._writes if token(w.action.key) == key and w.call < cas.end)
            if not any(self._may_replace(write, expected) for write in started):
                return True
        return False

    def _may_replace(self, write: Item, version: int) -> bool:
        if write.action.output is not UNKNOWN:
            return bool(write.action.output > version)
        return write.action.f != "cas" or self._version(write.action.value[0]) == version
