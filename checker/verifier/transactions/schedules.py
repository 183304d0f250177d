"""Replay a schedule, and verify that it explains every read in the way that its level requires."""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Sequence

lazy from gong.checker.limits import watched
lazy from gong.checker.models.isolation import VISIBILITY_LEVELS, BaseLevel, Level, Ordering
lazy from gong.checker.verifier.transactions.absences import verify_scans, with_versions_of_nil
lazy from gong.checker.verifier.transactions.reads import RecordedRead
lazy from gong.checker.verifier.transactions.recorded import RecordedTransactions, Unsound, require
lazy from gong.history import Outcome

_Event = tuple[int, bool]
"""A transaction, and whether it commits here. Otherwise it begins."""


def verify_schedule(history: RecordedTransactions, level: Level, order: Sequence[int]) -> None:
    """Raise `Unsound` unless `order`, as `Schedule` defines it, proves the level."""
    events = _events(history, level, order)
    _verify_ordering(history, level.ordering, events)
    if history.has_absences:
        verify_scans(history, level, events)
        history = with_versions_of_nil(history, level, events)
    if level.base is BaseLevel.READ_UNCOMMITTED:
        _replay_writes(history, order)
    elif level.forbids("G-nonadjacent-item"):
        _replay_snapshots(history, events)
    else:
        _replay_committed_reads(history, order)
        if level.forbids("lost-update"):
            _verify_updates(history)
        if level.base is BaseLevel.CONSISTENT_VIEW:
            _verify_views(history, order)
        if level in VISIBILITY_LEVELS:
            _verify_visibility(history, level, order)


def _events(history: RecordedTransactions, level: Level, order: Sequence[int]) -> list[_Event]:
    is_split = level.base is BaseLevel.SNAPSHOT_ISOLATION
    counts = Counter(order)
    for index, count in watched(counts.items()):
        if history.outcome(index) is Outcome.FAILED:
            raise Unsound(f"transaction {index} failed, but it is in the schedule")
        if count != 1 + is_split:
            raise Unsound(f"transaction {index} must appear {'twice' if is_split else 'once'}")
    for index, operation in watched(history.operations.items()):
        if operation.outcome is Outcome.OK and index not in counts:
            raise Unsound(f"transaction {index} committed, but it is missing from the schedule")
    require(history.operations and counts, "the schedule is empty")
    if not is_split:
        return [(index, is_commit) for index in order for is_commit in (False, True)]
    last = {index: position for position, index in enumerate(order)}
    return [(index, last[index] == position) for position, index in enumerate(order)]


def _previous_in_process(history: RecordedTransactions) -> dict[int, int | None]:
    """Return, for each transaction, the latest ok transaction that precedes it in its process."""
    previous: dict[int, int | None] = {}
    latest_ok: dict[int | str, int] = {}
    for index, operation in watched(history.operations.items()):
        previous[index] = latest_ok.get(operation.process)
        if operation.outcome is Outcome.OK:
            latest_ok[operation.process] = index
    return previous


def _verify_ordering(
    history: RecordedTransactions, ordering: Ordering, events: list[_Event]
) -> None:
    if ordering is Ordering.NONE:
        return
    previous = _previous_in_process(history)
    committed: set[int | None] = {None}
    latest_call = min(operation.call for operation in history.operations.values())
    for index, is_commit in watched(events):
        operation = history.operations[index]
        if is_commit:
            committed.add(index)
            is_late = operation.return_ is not None and operation.return_ < latest_call
            if is_late and ordering is Ordering.REALTIME:
                raise Unsound(f"transaction {index} follows one that started after it completed")
        elif previous[index] in committed:
            latest_call = max(latest_call, operation.call)
        else:
            raise Unsound(f"transaction {index} precedes an earlier transaction of its process")


def _unexplained(index: int, position: int) -> Unsound:
    return Unsound(
        f"micro-operation {position} of transaction {index} cannot return its recorded result at "
        "its position in the schedule"
    )


def _reads(
    history: RecordedTransactions, index: int
) -> Iterator[tuple[int, Hashable, list[Hashable], list[Hashable]]]:
    """Yield each read's position, key and result, and the transaction's writes to the key so far."""
    own: defaultdict[Hashable, list[Hashable]] = defaultdict(list)
    for position, (is_write, key, values) in enumerate(history.accesses[index]):
        if is_write:
            own[key] += values
        else:
            yield position, key, values, own[key]


def _replay_snapshots(history: RecordedTransactions, events: list[_Event]) -> None:
    """Reads see the state at the begin, and two writers of a key never overlap."""
    state: defaultdict[Hashable, list[Hashable]] = defaultdict(list)
    locked: set[Hashable] = set()
    for index, is_commit in watched(events):
        writes = history.writes[index]
        if is_commit:
            locked.difference_update(writes)
            for key, values in writes.items():
                state[key] += values
            continue
        if not locked.isdisjoint(writes):
            raise Unsound(f"transaction {index} overlaps another one that writes the same key")
        locked.update(writes)
        for position, key, values, own in _reads(history, index):
            if values != (state[key] + own if history.has_lists else (own or state[key])[-1:]):
                raise _unexplained(index, position)


def _replay_committed_reads(history: RecordedTransactions, order: Sequence[int]) -> None:
    """Reads see the state after some earlier commit, or one of the reader's own earlier writes."""
    state: defaultdict[Hashable, list[Hashable]] = defaultdict(list)
    installed: set[tuple[Hashable, Hashable]] = set()
    for index in watched(order):
        for position, key, values, own in _reads(history, index):
            is_version = not values or values[-1] in own or (key, values[-1]) in installed
            is_prefix = not history.has_lists or values == (state[key] + own)[: len(values)]
            if not (is_version and is_prefix):
                raise _unexplained(index, position)
        for key, values in history.writes[index].items():
            state[key] += values
            installed.add((key, values[-1]))


def _replay_writes(history: RecordedTransactions, order: Sequence[int]) -> None:
    """Reads may see any write, but they show the scheduled appends in the order of the schedule."""
    scheduled = set(order)
    state: defaultdict[Hashable, list[Hashable]] = defaultdict(list)
    for index in watched(order):
        for key, values in history.writes[index].items():
            state[key] += values
    for index, position, (_, key, values) in history.all_reads():
        read = RecordedRead(history, index, position)
        if read.has_garbage() or read.has_duplicates() or read.is_misordered():
            raise _unexplained(index, position)
        shown = [value for value in values if history.writer[key, value] in scheduled]
        if history.has_lists and shown != state[key][: len(shown)]:
            raise _unexplained(index, position)


def _verify_updates(history: RecordedTransactions) -> None:
    updaters: dict[tuple[Hashable, ...], int] = {}
    for index, writes in watched(history.writes.items()):
        for _, key, values, own in _reads(history, index):
            is_update = key in writes and not own
            if is_update and updaters.setdefault((key, *values[-1:]), index) != index:
                raise Unsound(f"transaction {index} is part of a lost update")


def _verify_views(history: RecordedTransactions, order: Sequence[int]) -> None:
    """No transaction depends, directly or indirectly, on one that overwrote what it read."""
    positions = {index: position for position, index in enumerate(order)}
    latest: dict[Hashable, int | None] = {}
    overwriter: dict[tuple[Hashable, int | None], int] = {}
    dependencies: dict[int, list[int]] = {}
    for index in watched(order):
        versions = [
            (key, history.writer[key, values[-1]] if values else None)
            for _, key, values, _ in _reads(history, index)
        ]
        replaced = [(key, latest.get(key)) for key in history.writes[index]]
        dependencies[index] = [w for _, w in versions + replaced if w is not None and w != index]
        missed = {overwriter[version] for version in versions if version in overwriter}
        if missed and not missed.isdisjoint(
            _past(index, dependencies, positions, since=min(map(positions.__getitem__, missed)))
        ):
            raise Unsound(f"transaction {index} misses a write of one that it depends on")
        for key, writer in replaced:
            overwriter[key, writer], latest[key] = index, index


def _verify_visibility(history: RecordedTransactions, level: Level, order: Sequence[int]) -> None:
    """No read returns a version that a transaction visible to it had overwritten."""
    positions = {index: position for position, index in enumerate(order)}
    is_atomic = level.base is not BaseLevel.MONOTONIC_ATOMIC_VIEW
    previous = _previous_in_process(history)
    writers: defaultdict[Hashable, list[int]] = defaultdict(list)
    causes: dict[int, list[int]] = {}
    for index in watched(order):
        observed: set[int] = set()
        missed: set[int] = set()
        by_earlier_steps, step = observed, None
        for position, key, values, _ in _reads(history, index):
            if index in history.scans and step != (step := history.step(index, position)):
                by_earlier_steps = set(observed)  # the rows of one read have no order
            version = positions[history.writer[key, values[-1]]] if values else -1
            newer = writers[key][bisect_right(writers[key], version, key=positions.__getitem__) :]
            is_internal = (
                is_atomic and RecordedRead(history, index, position).is_internally_inconsistent()
            )
            if is_internal or not by_earlier_steps.isdisjoint(newer):
                raise _unexplained(index, position)
            observed.update(history.writer[key, value] for value in values)
            missed.update(newer)
        causes[index] = [one for one in (*observed, previous[index]) if one is not None]
        if missed and level.base is BaseLevel.CAUSAL:
            observed = _past(
                index, causes, positions, since=min(map(positions.__getitem__, missed))
            )
        elif level.ordering:
            observed.update(one for one in missed if history.precedes(one, index, in_process=True))
        if is_atomic and not missed.isdisjoint(observed):
            raise Unsound(f"transaction {index} misses a write of one that is visible to it")
        for key in history.writes[index]:
            writers[key].append(index)


def _past(
    index: int, dependencies: dict[int, list[int]], positions: dict[int, int], *, since: int
) -> set[int]:
    """Return what a transaction depends on, back to the position `since` in the schedule."""
    past, pending = set(), [index]
    for later in watched(pending):
        for earlier in dependencies[later]:
            if earlier not in past and positions[earlier] >= since:
                past.add(earlier)
                pending.append(earlier)
    return past
