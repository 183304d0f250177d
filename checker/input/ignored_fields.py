"""Find out whether a violation disappears when the history is split by a field that gong ignored.

A field such as `generation` can separate two objects that have the same key, and then the violation is
a false positive. But splitting also hides real violations: with one object for each request, process or
version of a value, almost every history is valid. So a successful split never turns a violation into a
pass. It refuses the history as ambiguous if the field behaves like part of a key, and otherwise it adds a
caveat. `docs/histories/checking.md` has the rules.
"""

import re
import shlex
from collections.abc import Callable, Hashable, Iterable, Sequence
from heapq import nsmallest
from itertools import combinations
from typing import Any, Final

from msgspec.structs import replace

lazy from gong.checker.budget import Budget, Meter
lazy from gong.checker.errors import OperationError
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.verdict import (
    Counterexample,
    Linearizable,
    NotLinearizable,
    Undecided,
    Verdict,
)
lazy from gong.history import History, HistoryError, Operation, Outcome
lazy from gong.history.formats.extra_fields import joined_key
lazy from gong.history.schema.fields import IGNORED, Record, describe_fields, plain

type Recheck = Callable[[list[Operation], Meter], Verdict]
"""Checks other operations in the same way as the history was checked."""

_WORK: Final = 5_000_000
_WORK_PER_OPERATION: Final = 20
"""The work allowed, which is enough to read the file again and check it."""

_PREFIX: Final = 2_000
"""A field is tried on this many of the earliest operations first, which rules out most fields at once."""

_PROBED: Final = 100
_PAIRED_MAX: Final = 6
"""Pairs are formed from this many fields."""

_ROUTING: Final = re.compile("node|host|server|replica|leader|backend|peer|^term$")
"""Such a field says where a request went. A split that helps then suggests a split brain, not a key."""

type _Row = tuple[Operation, Record]


def caveat(
    history: History, found: Counterexample, meter: Meter, recheck: Recheck, *, in_real_time: bool
) -> str | None:
    """Return a sentence about the ignored field that may explain the violation, if there is one.

    `in_real_time` says that every prefix of a valid history is valid, as under linearizability.

    Raises:
        OperationError: a field explains the violation and behaves like part of a key.
    """
    own = meter.rest().allowing(_WORK + _WORK_PER_OPERATION * len(history.operations))
    trial = _Trial(history, own, recheck)
    try:
        with limited(own):
            trial.choose_candidates(found, in_real_time=in_real_time)
            explained = trial.first_that_explains()
    except (LimitReached, HistoryError) as why:
        if not trial.candidates:
            return None
        reason = why.message if isinstance(why, HistoryError) else "a limit was reached"
        names = describe_fields(dict.fromkeys(name for split in trial.candidates for name in split))
        return (
            f"gong ignored {names}, and could not find out whether the violation disappears when "
            f"the history is split accordingly: {reason}."
        )
    return None if explained is None else _conclusion(history, *explained)


class _Trial:
    def __init__(self, history: History, meter: Meter, recheck: Recheck) -> None:
        self._history = history
        self._meter = meter
        self._recheck = recheck
        self.candidates: list[tuple[str, ...]] = []
        """Single fields and pairs of fields that have not been ruled out."""

    def choose_candidates(self, found: Counterexample, *, in_real_time: bool) -> None:
        """Look at a sample only, so that irrelevant fields cost little in a long history."""
        count = len(self._history.operations)
        involved = {found.operation, *found.operations[:_PROBED], *found.operations[-_PROBED:]}
        probed = involved.union(range(0, count, max(1, count // _PROBED)))
        if count > _PREFIX and not any(record for _, record in self._rows(probed)):
            return
        earliest = set(self._earliest())
        sample = self._rows(probed | earliest)
        names = dict.fromkeys(name for _, record in sample for name in record)
        useful = [n for n in names if n not in self._history.key_fields and _may_matter(sample, n)]
        self.candidates = [(name,) for name in useful]
        self.candidates += combinations(useful[:_PAIRED_MAX], 2)
        if count > _PREFIX and in_real_time:
            prefix = _closed([row for row in sample if row[0].index in earliest])
            self.candidates = [
                split
                for split in self.candidates
                if not isinstance(self._verdict(prefix, split), NotLinearizable)
            ]

    def first_that_explains(self) -> tuple[tuple[str, ...], list[_Row]] | None:
        """Return the first candidate under which the whole history is valid, and the history's rows."""
        if not self.candidates:
            return None
        rows = self._rows(None)
        for split in list(self.candidates):
            if len(split) == 1 or not _hides_anything(_groups(rows, split, with_key=True).values()):
                verdict = self._verdict(rows, split)
                if isinstance(verdict, Linearizable):
                    return split, rows
                if isinstance(verdict, Undecided):
                    raise LimitReached(verdict.reason)
            self.candidates.remove(split)
        return None

    def _earliest(self) -> list[int]:
        operations, columns = self._history.operations, self._history.columns
        calls = [o.call for o in operations] if columns is None else columns.points[0]
        return nsmallest(_PREFIX, range(len(operations)), key=calls.__getitem__)

    def _rows(self, indices: Iterable[int] | None) -> list[_Row]:
        """Return these operations, or all of them, with their ignored fields."""
        everything, read = self._history.operations, self._history.extra_fields
        assert read is not None
        wanted = everything if indices is None else (everything[i] for i in sorted(indices))
        operations = list(watched(wanted))
        return list(zip(operations, read(operations, watched), strict=True))

    def _verdict(self, rows: list[_Row], split: Sequence[str]) -> Verdict | None:
        """Check the rows with the fields added to each key; None if that history is refused."""
        operations = [
            replace(o, index=index, key=joined_key([o.key, *map(record.get, split)]))
            for index, (o, record) in enumerate(watched(rows))
        ]
        try:
            return self._recheck(operations, self._meter.rest())
        except OperationError:
            return None


def _closed(rows: list[_Row]) -> list[_Row]:
    """Return the history as it stood at the last of these calls: later responses are unknown."""
    end = max(operation.call for operation, _ in rows)
    return [
        (replace(o, outcome=Outcome.UNKNOWN, return_=None), record)
        if o.outcome is Outcome.OK and o.return_ is not None and o.return_ > end
        else (o, record)
        for o, record in rows
    ]


def _groups(
    rows: list[_Row], split: Sequence[str], *, with_key: bool
) -> dict[tuple[Hashable, Hashable], list[Operation]]:
    groups: dict[tuple[Hashable, Hashable], list[Operation]] = {}
    for operation, record in watched(rows):
        key = repr(operation.key) if with_key else None
        groups.setdefault((key, repr([*map(record.get, split)])), []).append(operation)
    return groups


def _may_matter(rows: list[_Row], name: str) -> bool:
    """Whether the field varies, and does not hide every violation whatever the system did."""
    by_value = _groups(rows, [name], with_key=False).values()
    if len(by_value) < 2 or _follows_from(by_value, lambda operation: operation.f):
        return False
    by_object = _groups(rows, [name], with_key=True).values()
    return not _hides_anything(by_value) and any(len(group) > 1 for group in by_object)


def _hides_anything(groups: Iterable[list[Operation]]) -> bool:
    """Whether the groups isolate each operation or each process, which would hide any violation."""
    groups = list(groups)
    processes = [{operation.process for operation in group} for group in groups]
    return all(len(group) == 1 for group in groups) or (
        all(len(each) == 1 for each in processes) and len(set().union(*processes)) > 1
    )


def _follows_from(groups: Iterable[list[Operation]], part: Callable[[Operation], Any]) -> bool:
    """Whether operations that agree in `part` are always in the same group."""
    parts = [{part(operation) for operation in group} for group in groups]
    return sum(map(len, parts)) == len(set().union(*parts))


def _behaves_like_key(rows: list[_Row], split: Sequence[str]) -> bool:
    if any(plain(name) in IGNORED or _ROUTING.search(plain(name)) for name in split):
        return False
    if any(record.get(name) is None for _, record in rows for name in split):
        return False
    if _follows_from(_groups(rows, split, with_key=False).values(), lambda o: o.process):
        return False
    used: dict[Hashable, int] = {}
    """By key, how many of its objects had operations of several kinds."""
    is_version = True
    for (key, _), group in _groups(rows, split, with_key=True).items():
        actions = {
            (o.f, repr((o.value, o.output)))
            for o in group
            if o.outcome is Outcome.OK or (o.outcome is Outcome.UNKNOWN and o.value is not None)
        }
        kinds = len({f for f, _ in actions})
        used[key] = used.get(key, 0) + (kinds > 1)
        # A version number labels one write and the reads of its value.
        is_version = is_version and len(actions) == kinds
    return max(used.values()) > 1 and not is_version


def _conclusion(history: History, split: Sequence[str], rows: list[_Row]) -> str:
    has_keys = any(operation.key is not None for operation, _ in rows)
    present = list(history.key_fields or ["key"] * has_keys)
    option = f"--key-fields {shlex.quote(','.join([*present, *split]))}"
    names, is_one = describe_fields(split), len(split) == 1
    separates = "it separates" if is_one else "they separate"
    with limited(Meter(Budget())):  # the search is over, and this is one pass
        is_ambiguous = not history.key_fields and _behaves_like_key(rows, split)
    if is_ambiguous:
        otherwise = "pass --key-fields key" if has_keys else "remove the field"
        raise OperationError(
            f"the history has a violation as it stands, but none when it is split by {names}, "
            f"which gong ignored. If {separates} objects, pass {option} (key_fields in Python). "
            f"If not, {otherwise} to see the violation"
        )
    return (
        f"The violation disappears when the history is split by {names}, which gong ignored. If "
        f"{separates} objects, pass {option}."
    )
