"""Diagnoses registers and the keys of a key-value store. Values may be written more than once."""

from collections.abc import Hashable
from math import inf
from typing import Final

lazy from gong.checker.explain import findings
lazy from gong.checker.explain.diagnosis.case import Case, end, first_after, last_undisturbed, start
lazy from gong.checker.explain.findings import Finding
lazy from gong.checker.limits import watched
lazy from gong.checker.model import ANYWHERE
lazy from gong.checker.values import token
lazy from gong.history import Operation

_RIVALS_MAX: Final = 8
"""The number of other cas operations from the same value that a cas is compared with."""

_UNKNOWN_WRITES_MAX: Final = 3
"""The number of writes with unknown outcome that an explanation lists."""


class _Register:
    """The operations on a register, grouped by their relation to one value."""

    def __init__(self, case: Case, value: Hashable) -> None:
        self.case, self.value = case, value
        self.is_initial = value == case.model.initial
        self.writes: list[Operation] = []
        """The operations that may write the value. An append may do so if the value ends with its string."""
        self.other_writes: list[Operation] = []
        self.reads: list[Operation] = []
        """The completed operations that found the value, including successful cas operations."""
        self.other_reads: list[Operation] = []
        """The completed reads of another value whose write had started."""
        first_write: dict[Hashable, int] = {}
        model, others = case.model, []
        for operation in watched(case.part):
            action = model.action(operation)
            found = ANYWHERE if operation.return_ is None else model.only_in(action)
            if found == value:
                self.reads.append(operation)
            if not model.is_observer(action):
                written = _written(operation, value)
                (self.writes if written == value else self.other_writes).append(operation)
                first_write.setdefault(written, operation.call)
            elif found is not ANYWHERE and found != value:
                others.append((operation, found))
        self.other_reads = [o for o, found in others if first_write.get(found, inf) < end(o)]


def _written(change: Operation, wanted: Hashable) -> Hashable:
    """Return the value after a change. After an append it is `wanted` if it can be, and otherwise unknown."""
    if change.f == "append":
        return wanted if isinstance(wanted, str) and wanted.endswith(change.value) else ANYWHERE
    if change.f == "delete":
        return None
    return token(change.value[1] if change.f == "cas" else change.value)


def diagnose(case: Case, culprit: Operation) -> Finding | None:
    """Compare the value that `culprit` found, or did not find, with the writes."""
    action = case.model.action(culprit)
    if culprit.f == "cas" and action.output is False:
        return _wrongly_refused(_Register(case, case.model.not_in(action)), culprit)
    value = case.model.only_in(action)
    if value is ANYWHERE:
        return None
    register = _Register(case, value)
    return (
        _missing_append(register, culprit)
        or _unwritten(register, culprit)
        or _swapped_twice(register, culprit)
        or _overwritten(register, culprit)
    )


def _unwritten(register: _Register, culprit: Operation) -> Finding | None:
    case = register.case
    if register.is_initial or any(o.call < end(culprit) for o in register.writes):
        return None
    if not register.writes:
        return findings.NeverWritten(case.mention(culprit), register.value, ())
    writes = [o for o in register.writes if o.f != "append" or o.value == register.value]
    if not writes:
        first = min(register.writes, key=start)
        return findings.AppendedLater(case.mention(culprit), case.mention(first))
    first = min(writes, key=start)
    return findings.WrittenLater(case.mention(culprit), register.value, case.mention(first))


def _missing_append(register: _Register, culprit: Operation) -> Finding | None:
    case, text = register.case, "" if register.value is None else register.value
    if not isinstance(text, str):
        return None
    appends = case.named("append")
    missing = (o for o in watched(appends) if end(o) < culprit.call and o.value not in text)
    overwrites = [o for o in (*register.writes, *register.other_writes) if o.f != "append"]
    append = last_undisturbed(missing, (o for o in overwrites if o is not culprit), culprit)
    if append is None:
        return None
    reads = (
        o
        for o in case.named("get", "read")
        if isinstance(o.output, str) and append.value in o.output
    )
    again = (o for o in appends if o is not append and append.value in o.value)
    later = first_after(reads, again, culprit)
    endings = (
        o
        for o in case.named("append", "put", "write")
        if o.call < end(culprit) and isinstance(o.value, str) and o.value and text.endswith(o.value)
    )
    ending = max(endings, key=lambda o: (len(o.value), o.call), default=None)
    return findings.MissingAppend(
        case.mention(culprit), case.mention(append), case.optional(later), case.optional(ending)
    )


def _swapped_twice(register: _Register, culprit: Operation) -> Finding | None:
    """Find another successful cas that can only have replaced the same write."""
    swaps = [o for o in register.reads if o.f == "cas" and token(o.value[1]) != register.value]
    if culprit not in swaps:
        return None
    case = register.case
    rivals = sorted((o for o in swaps if end(o) < end(culprit)), key=end)[-_RIVALS_MAX:]
    for rival in reversed(rivals):
        # A write that completed before another value was written is gone for both of them.
        first = min(rival.call, culprit.call)
        gone = max((o.call for o in register.other_writes if end(o) < first), default=-inf)
        sources: list[Operation | None] = [
            o for o in register.writes if gone < end(o) and o.call < end(culprit)
        ]
        if (
            register.is_initial
            and gone == -inf
            and not any(end(o) < first for o in register.writes)
        ):
            sources.append(None)
        if len(sources) == 1:
            one, other = case.mention(rival), case.mention(culprit)
            return findings.SwappedTwice(one, other, register.value, case.optional(sources[0]))
    return None


def _overwritten(register: _Register, culprit: Operation) -> Finding | None:
    """Find an operation that replaced the value, or saw it replaced, after its last write."""
    case = register.case
    writes = [o for o in register.writes if o.call < end(culprit)]
    sure = max(writes, key=end, default=None)
    is_only = len(writes) == 1 and not register.is_initial
    if sure is not None and sure.f == "append":
        # An append may have produced another string. Only a read shows that it produced this one.
        reads = (o for o in register.reads if len(writes) == 1 or o.call > end(sure))
        sure = min(reads, key=end, default=culprit)
    elif is_only and _replacement(register, end(writes[0]), culprit) is None:
        # A read of the value shows that its only write had taken effect, even if that was still in flight.
        sure = min(register.reads, key=end)
    by = _replacement(register, -inf if sure is None else end(sure), culprit)
    if by is None:
        return None
    # A read that is wrong by itself is no evidence against a cas.
    if culprit.f == "cas" and by in register.other_reads and (wrong_read := diagnose(case, by)):
        return wrong_read
    return findings.Overwritten(
        case.mention(culprit),
        register.value,
        case.optional(sure),
        case.mention(by),
        is_written_later=len(writes) < len(register.writes),
        source=case.mention(writes[0]) if is_only and sure is not writes[0] else None,
        overwrite=_overwrite(register, by),
    )


def diagnose_unexplained(case: Case, culprit: Operation) -> Finding | None:
    """Recognise a stale read although writes with unknown outcome might have restored its value.

    They did not, because a search has proved that no order explains the culprit.
    """
    action = case.model.action(culprit)
    value = case.model.only_in(action)
    if value is ANYWHERE or not case.model.is_observer(action):
        return None
    register = _Register(case, value)
    writes = [o for o in register.writes if o.call < end(culprit)]
    unknown = [o for o in writes if o.return_ is None]
    sure = max((o for o in writes if o.return_ is not None), key=end, default=None)
    if not unknown or any(o.f == "append" for o in writes):
        return None
    # The last read of the value shows best when it was overwritten.
    after = -inf if sure is None else end(sure)
    reads = sorted((o for o in register.reads if after < end(o) < culprit.call), key=end)
    for last in (*reads[-1:], *([sure] if sure is not None or register.is_initial else [])):
        by = _replacement(register, -inf if last is None else end(last), culprit)
        if by is not None:
            return findings.Overwritten(
                case.mention(culprit),
                value,
                case.optional(last),
                case.mention(by),
                unknown_writes=tuple(map(case.mention, unknown[-_UNKNOWN_WRITES_MAX:])),
                overwrite=_overwrite(register, by),
            )
    return None


def _replacement(register: _Register, after: float, culprit: Operation) -> Operation | None:
    for operations in (register.other_writes, register.other_reads):
        between = [o for o in operations if after < o.call and end(o) < culprit.call]
        if between:
            # A read of null suggests lost data, and the latest write shows best when it was lost.
            return (max if register.value is None else min)(between, key=end)
    return None


def _overwrite(register: _Register, by: Operation) -> findings.Mention | None:
    """If `by` only observed another value, return the last write of it that started in time."""
    model = register.case.model
    action = model.action(by)
    if not model.is_observer(action):
        return None
    seen = model.only_in(action)
    writes = (
        o
        for o in watched(register.other_writes)
        if o.call < end(by) and o.f != "append" and _written(o, seen) == seen
    )
    return register.case.optional(max(writes, key=start, default=None))


def _wrongly_refused(register: _Register, culprit: Operation) -> Finding | None:
    """Find a write of the expected value that nothing can have replaced before the cas failed."""
    case = register.case
    writes = [o for o in register.writes if o.f != "append"]
    changes = [*register.other_writes, *(o for o in register.writes if o.f == "append")]
    before = last_undisturbed(writes, changes, culprit)
    if before is None:
        return None
    again = (o for o in register.writes if o is not before and end(o) > before.call)
    later = first_after(register.reads, again, culprit)
    return findings.WronglyRefused(
        case.mention(culprit), case.mention(before), case.optional(later)
    )
