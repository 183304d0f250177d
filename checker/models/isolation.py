"""Isolation levels, and the anomalies that each of them forbids.

The definitions are Adya's ("Weak consistency", 1999), and the names are Elle's.
The three levels that only require certain writes to be visible follow Biswas and Enea (2019). A
level is a base level together with the order that a schedule must respect. This module contains
definitions only, so both the transaction checker and the verifier use it.
"""

import re
from enum import IntEnum, StrEnum
from functools import cache
from typing import Final, NamedTuple

lazy from gong.checker.errors import UnsupportedError


class BaseLevel(StrEnum):
    """A level that does not constrain the order of a client's transactions. The weakest is first."""

    READ_UNCOMMITTED = "read-uncommitted"
    READ_COMMITTED = "read-committed"
    MONOTONIC_ATOMIC_VIEW = "monotonic-atomic-view"
    READ_ATOMIC = "read-atomic"
    CAUSAL = "causal"
    CURSOR_STABILITY = "cursor-stability"
    CONSISTENT_VIEW = "consistent-view"
    SNAPSHOT_ISOLATION = "snapshot-isolation"
    REPEATABLE_READ = "repeatable-read"
    SERIALIZABLE = "serializable"


class Ordering(IntEnum):
    """The order that a schedule must respect. Each includes the one before it."""

    NONE = 0
    PROCESS = 1
    REALTIME = 2


class CycleClass(IntEnum):
    """The classes of dependency cycles, the most serious first."""

    G0 = 0
    G1C = 1
    G_SINGLE = 2
    G_NONADJACENT = 3
    G2 = 4

    def anomaly(self, ordering: Ordering = Ordering.NONE, *, is_phantom: bool = False) -> str:
        """Return the name of such a cycle that needs the edges of `ordering`.

        A phantom needs an `rw` edge from a predicate read that lacks a row.
        """
        name = ("G0", "G1c", "G-single-item", "G-nonadjacent-item", "G2-item")[self]
        name = name.removesuffix("-item") if is_phantom else name
        return name + ("", "-process", "-realtime")[ordering]


CYCLES: Final = {
    cycle.anomaly(ordering, is_phantom=is_phantom): (cycle, ordering)
    for ordering in Ordering
    for cycle in CycleClass
    for is_phantom in (False, True)
}
"""The class and the ordering of each anomaly that is a cycle."""

PHANTOMS: Final = frozenset(
    name for name, (cycle, ordering) in CYCLES.items() if name != cycle.anomaly(ordering)
)
"""The cycles that repeatable read allows, because they pass through a predicate."""

_WEAKEST_TO_FORBID: Final = {
    "garbage-read": (BaseLevel.READ_UNCOMMITTED,),
    "duplicate-elements": (BaseLevel.READ_UNCOMMITTED,),
    "misordered-appends": (BaseLevel.READ_UNCOMMITTED,),
    "predicate-mismatch": (BaseLevel.READ_UNCOMMITTED,),
    "duplicate-rows": (BaseLevel.READ_UNCOMMITTED,),
    "cyclic-versions": (BaseLevel.READ_UNCOMMITTED,),
    "G0": (BaseLevel.READ_UNCOMMITTED,),
    "G1a": (BaseLevel.READ_COMMITTED,),
    "dirty-update": (BaseLevel.READ_COMMITTED,),
    "G1b": (BaseLevel.READ_COMMITTED,),
    "incompatible-order": (BaseLevel.READ_COMMITTED,),
    "future-read": (BaseLevel.READ_COMMITTED,),
    "G1c": (BaseLevel.READ_COMMITTED,),
    "lost-update": (BaseLevel.CURSOR_STABILITY,),
    "G-single-item": (BaseLevel.CONSISTENT_VIEW, BaseLevel.REPEATABLE_READ),
    "predicate-read-miss": (BaseLevel.CONSISTENT_VIEW,),
    "PMP": (BaseLevel.CONSISTENT_VIEW,),
    "G-single": (BaseLevel.CONSISTENT_VIEW,),
    "internal": (BaseLevel.READ_ATOMIC,),
    "G-nonadjacent-item": (BaseLevel.SNAPSHOT_ISOLATION, BaseLevel.REPEATABLE_READ),
    "G-nonadjacent": (BaseLevel.SNAPSHOT_ISOLATION,),
    "G2-item": (BaseLevel.REPEATABLE_READ,),
    "G2": (BaseLevel.SERIALIZABLE,),
}

_EXTENDS: Final = {
    BaseLevel.READ_UNCOMMITTED: (),
    BaseLevel.READ_COMMITTED: (BaseLevel.READ_UNCOMMITTED,),
    BaseLevel.MONOTONIC_ATOMIC_VIEW: (BaseLevel.READ_COMMITTED,),
    BaseLevel.READ_ATOMIC: (BaseLevel.MONOTONIC_ATOMIC_VIEW,),
    BaseLevel.CAUSAL: (BaseLevel.READ_ATOMIC,),
    BaseLevel.CURSOR_STABILITY: (BaseLevel.READ_COMMITTED,),
    BaseLevel.CONSISTENT_VIEW: (BaseLevel.CURSOR_STABILITY, BaseLevel.MONOTONIC_ATOMIC_VIEW),
    BaseLevel.SNAPSHOT_ISOLATION: (BaseLevel.CONSISTENT_VIEW, BaseLevel.CAUSAL),
    BaseLevel.REPEATABLE_READ: (BaseLevel.CURSOR_STABILITY, BaseLevel.CAUSAL),
    BaseLevel.SERIALIZABLE: (BaseLevel.SNAPSHOT_ISOLATION, BaseLevel.REPEATABLE_READ),
}


@cache
def _includes(base: BaseLevel, other: BaseLevel) -> bool:
    return base is other or any(_includes(weaker, other) for weaker in _EXTENDS[base])


class Level(NamedTuple):
    """An isolation level."""

    base: BaseLevel
    ordering: Ordering = Ordering.NONE

    def __str__(self) -> str:
        if self == (BaseLevel.SERIALIZABLE, Ordering.REALTIME):
            return DEFAULT_LEVEL
        if self == CAUSAL:
            return self.base.value
        return ("", "strong-session-", "strong-")[self.ordering] + self.base

    def implies(self, other: Level) -> bool:
        """Whether every history that satisfies this level also satisfies `other`."""
        return self.ordering >= other.ordering and _includes(self.base, other.base)

    def forbids(self, anomaly: str) -> bool:
        """Whether this level forbids the anomaly, which must be one of `ANOMALIES`."""
        if anomaly in MISSED_WRITES:
            return self.implies(MISSED_WRITES[anomaly])
        ordering = Ordering.NONE
        if anomaly in CYCLES:
            cycle, ordering = CYCLES[anomaly]
            anomaly = cycle.anomaly(is_phantom=anomaly in PHANTOMS)
        return any(self.implies(Level(base, ordering)) for base in _WEAKEST_TO_FORBID[anomaly])


DEFAULT_LEVEL: Final = "strict-serializable"

CAUSAL: Final = Level(BaseLevel.CAUSAL, Ordering.PROCESS)

MISSED_WRITES: Final = {
    "non-monotonic-read": Level(BaseLevel.MONOTONIC_ATOMIC_VIEW),
    "fractured-read": Level(BaseLevel.READ_ATOMIC),
    "non-monotonic-read-process": Level(BaseLevel.MONOTONIC_ATOMIC_VIEW, Ordering.PROCESS),
    "fractured-read-process": Level(BaseLevel.READ_ATOMIC, Ordering.PROCESS),
    "causality-violation": CAUSAL,
}
"""The anomalies in which a read misses a write that a level makes visible, each with that level."""

VISIBILITY_LEVELS: Final = {level: anomaly for anomaly, level in MISSED_WRITES.items()}

ANOMALIES: Final = tuple(dict.fromkeys((*_WEAKEST_TO_FORBID, *CYCLES, *MISSED_WRITES)))
"""The names of all anomalies, in the order in which they are reported."""

_ORDERINGS: Final = {
    BaseLevel.MONOTONIC_ATOMIC_VIEW: (Ordering.NONE, Ordering.PROCESS),
    BaseLevel.READ_ATOMIC: (Ordering.NONE, Ordering.PROCESS),
    BaseLevel.CAUSAL: (Ordering.PROCESS,),
    BaseLevel.CURSOR_STABILITY: (Ordering.NONE,),
    BaseLevel.CONSISTENT_VIEW: (Ordering.NONE,),
    BaseLevel.REPEATABLE_READ: (Ordering.NONE,),
}
"""The base levels that do not combine with every ordering."""

LEVELS: Final = tuple(
    Level(base, ordering)
    for base in reversed(BaseLevel)
    for ordering in reversed(_ORDERINGS.get(base, tuple(Ordering)))
)
"""All levels. Each comes before the levels that it implies, so the default is first."""

LEVEL_NAMES: Final = tuple(map(str, LEVELS))

_BY_NAME: Final = dict(zip(LEVEL_NAMES, LEVELS, strict=True))

_ALIASES: Final = {
    "strong-serializable": DEFAULT_LEVEL,
    "pl-ss": DEFAULT_LEVEL,
    "pl-3": "serializable",
    "conflict-serializable": "serializable",
    "pl-2.99": "repeatable-read",
    "pl-si": "snapshot-isolation",
    "pl-2+": "consistent-view",
    "pl-cs": "cursor-stability",
    "pl-2": "read-committed",
    "pl-1": "read-uncommitted",
    "strong-session-pl-2": "strong-session-read-committed",
    "strong-session-pl-1": "strong-session-read-uncommitted",
    "strong-pl-2": "strong-read-committed",
    "strong-pl-1": "strong-read-uncommitted",
}
"""Elle's other names for the levels."""


def level_named(name: str) -> Level:
    """Return the level with this name, which may also be spelled as in SQL: "READ COMMITTED".

    Raises:
        UnsupportedError: gong does not check a level with this name.
    """
    plain = _plain(name)
    level = _BY_NAME.get(_ALIASES.get(plain, plain))
    if level is None:
        raise UnsupportedError(
            f"gong cannot check transactions at the level {name!r}; expected one of "
            f"{', '.join(LEVEL_NAMES)}"
        )
    return level


def _plain(name: str) -> str:
    return name.strip().removeprefix(":").lower().replace("_", "-").replace(" ", "-")


class KeyRule(StrEnum):
    """An optional assumption on the order of a register's versions, under Elle's name."""

    WFR = "wfr-keys"
    """A transaction's write to a key follows the version that the transaction read."""
    SEQUENTIAL = "sequential-keys"
    """No transaction reads or writes an older version than an earlier one of its process did."""
    LINEARIZABLE = "linearizable-keys"
    """No transaction reads or writes an older version than one that completed before it started."""


_IMPLIED_BY: Final = {
    KeyRule.WFR: Level(BaseLevel.READ_COMMITTED),
    KeyRule.SEQUENTIAL: CAUSAL,
    KeyRule.LINEARIZABLE: Level(BaseLevel.SNAPSHOT_ISOLATION, Ordering.REALTIME),
}


class IsolationClaim(NamedTuple):
    """Levels that must all hold, and the assumptions under which they are checked."""

    levels: tuple[Level, ...]
    rules: tuple[KeyRule, ...] = ()

    def __str__(self) -> str:
        return "+".join((",".join(map(str, self.levels)), *self.rules))

    @property
    def needed_rules(self) -> tuple[KeyRule, ...]:
        """The assumptions that can change the verdict, because some level does not imply them."""
        return tuple(
            rule
            for rule in self.rules
            if not all(level.implies(_IMPLIED_BY[rule]) for level in self.levels)
        )


def claim_named(name: str) -> IsolationClaim:
    """Parse a name such as "serializable" or "read-atomic,cursor-stability+sequential-keys".

    Raises:
        UnsupportedError: gong does not know one of the levels or assumptions.
    """
    levels, *rules = re.split(r"\+(?=[^+,])", name)  # the level PL-2+ ends in a plus sign
    rules = [_plain(rule).removesuffix("?") for rule in rules]
    for rule in rules:
        if rule not in tuple(KeyRule):
            raise UnsupportedError(
                f"there is no assumption {rule!r}; expected the levels, followed by any of "
                f"+{', +'.join(KeyRule)}"
            )
    return IsolationClaim(
        tuple(dict.fromkeys(map(level_named, levels.split(",")))),
        tuple(rule for rule in KeyRule if rule in rules),
    )
