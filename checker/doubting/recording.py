"""Doubt a pass because of how its history was recorded or read."""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final

lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.model import Model, defines
lazy from gong.checker.stages.case import Case
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import show, token
lazy from gong.findings import Finding, Kind
lazy from gong.history import History, Operation, Outcome
lazy from gong.history.columns import ABSENT, NULL
lazy from gong.history.python_calls import LACKS_WORKER, UNCHECKED

_SAMPLE: Final = 1000
"""A recorder's conventions and its clock show in so many operations."""

_TIED_MIN: Final = 10
"""A shorter history may have been written by hand, with equal times for concurrent operations."""

_YEAR: Final = 31_556_952 * 10**9

WALL_CLOCK: Final = range(40 * _YEAR, 80 * _YEAR)
"""Plausible wall-clock times in nanoseconds since 1970; no machine has such an uptime. Other units
cannot be recognized: a wall clock in milliseconds reads the same as a monotonic clock in
nanoseconds half an hour after boot.
"""


def of_reader(given: History) -> Iterator[Finding]:
    """Yield the doubts that came up while the file was read."""
    for each in given.doubts:
        yield Finding.doubt(Kind(each.name), str(each), invalidates=each.invalidates)


def of_calls(case: Case, history: History) -> Iterator[Finding]:
    """Doubt a verdict that has left out calls of the clients."""
    header = case.given.header
    if (names := header.get(UNCHECKED)) and isinstance(names, list):
        for name in map(str, names):
            text = (
                f"the test called {name}(), which was not checked, because the model "
                f"{case.model.name} has no such operation. Use a model that has it, or call it on "
                "the client without the recording"
            )
            yield Finding.doubt(Kind.UNCHECKED_CALL, text, subject=name)
    if place := header.get(LACKS_WORKER):
        yield Finding.doubt(Kind.DROPPED_CLIENT, str(place))
    if dropped := _first_with_data(case.left_out, history.operations):
        yield Finding.doubt(
            Kind.DROPPED_CLIENT,
            f"the operations of process {show(dropped.process)} were not checked, because the "
            f"model {case.model.name} has none of them. Yet its {dropped.f} ({place_of(dropped)}) "
            "has a key or a value that the clients use. If the process is a client, give its "
            'operations the names of the model. Otherwise, name it "nemesis"',
        )


def _first_with_data(
    left_out: Sequence[Operation], clients: Sequence[Operation]
) -> Operation | None:
    """A process that injects faults names nodes, and not the data of the clients."""
    if not left_out:
        return None
    keys = {token(o.key) for o in clients} - {None}
    values = {token(v) for o in clients for v in (o.value, o.output) if type(v) is not bool}
    values.discard(None)
    for o in left_out:
        has_value = not keys and not values.isdisjoint(map(token, (o.value, o.output)))
        if o.outcome is not Outcome.FAILED and (token(o.key) in keys or has_value):
            return o
    return None


def of_keys(history: History, model: Model) -> Iterator[Finding]:
    """Doubt a pass if some operations lack their key."""
    has_own_objects = isinstance(model, GuaranteeModel) or defines(model, "partition")
    if not has_own_objects and (text := without_key(history)):
        yield Finding.doubt(Kind.UNCLEAR_KEYS, text)


def without_key(history: History) -> str | None:
    """Describe the completed operations that have no key, if others have one."""
    if (columns := history.columns) is not None:
        keys, names = columns.native.key, columns.native.names
        if keys is None or not columns.find((NULL, ABSENT), keys, names, Outcome.OK):
            return None
        if columns.words(keys, names, Outcome.OK) <= {NULL, ABSENT}:
            return None
    completed = [o for o in history.operations if o.outcome is Outcome.OK]
    without = [o for o in completed if o.key is None]
    if len(without) in (0, len(completed)):
        return None
    return (
        f"{len(without):,} of the {len(completed):,} completed operations "
        f"{'has' if len(without) == 1 else 'have'} no key (first {place_of(without[0])}). "
        "Operations without a key are checked as a separate object, so record the key of each"
    )


def of_times(history: History) -> Iterator[Finding]:
    """Doubt a pass whose order of operations comes from unsuitable clocks."""
    if history.has_times and not history.format.startswith("jepsen"):  # its lines have the order
        for text in filter(None, (mixed_clocks(history), _coarse_clock(history))):
            yield Finding.doubt(Kind.UNRELIABLE_TIMES, text)


def mixed_clocks(history: History) -> str | None:
    """Describe a mix of wall-clock times and times since boot, which cannot be compared."""
    operations, columns = history.operations, history.columns
    sample = range(0, len(operations), 1 + len(operations) // _SAMPLE)
    if columns is None:
        times = {at: operations[at].call_time for at in sample}
    else:
        calls = columns.times(columns.native.call_time)
        times = {at: calls[at] for at in sample}
    early = next((at for at in sample if 0 <= times[at] < _YEAR), None)
    late = next((at for at in sample if times[at] > WALL_CLOCK.start), None)
    if early is None or late is None:
        return None
    return (
        f"times come from two different clocks ({place_of(operations[early])} and "
        f"{place_of(operations[late])} are years apart), so they cannot be compared. "
        "Use one clock for all events"
    )


def _coarse_clock(history: History) -> str | None:
    """Describe a clock that cannot even separate most operations of one client."""
    if (columns := history.columns) is not None:
        native = columns.native
        calls, returns = native.call_time[:_SAMPLE], native.return_time[:_SAMPLE]
        if 2 * sum(map(int.__eq__, calls, returns)) <= len(calls):
            return None
    sample = [o for o in islice(history.operations, _SAMPLE) if o.outcome is Outcome.OK]
    last: dict[int | str, Operation] = {}
    tied = []
    for o in sorted(sample, key=lambda o: o.call):
        before, last[o.process] = last.get(o.process), o
        is_instant = before is not None and before.return_time == before.call_time == o.call_time
        if before is not None and is_instant and (before.return_ or 0) > o.call:
            tied.append(before)
    if len(tied) < _TIED_MIN or 2 * len(tied) <= len(sample):
        return None
    return (
        f"the clock is too coarse: {len(tied):,} of the first {len(sample):,} completed operations "
        f"have the same times as the next call of their process (first {place_of(tied[0])}). "
        "Events with equal times count as concurrent, which hides violations. Record finer times"
    )
