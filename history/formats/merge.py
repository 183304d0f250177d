"""Merge the files that several processes of one machine recorded into one history.

Clients in different files are different clients even if they have the same ID, so each is prefixed
with the name of its file. Merging compares times, so all files must use the same clock. They are
rejected if their headers or their times show that they do not.
"""

from collections.abc import Iterable, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Final, NamedTuple

from msgspec import structs

from gong.history.clocks import BOOT, CLOCK
lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Event
lazy from gong.history.files.columnar import columns_of
lazy from gong.history.history import History, Omitted
lazy from gong.history.operation import Operation, Outcome
lazy from gong.history.pairing import NEMESIS
lazy from gong.history.python_calls import UNRECORDED
lazy from gong.history.ranks import ranks_of
lazy from gong.history.schema.times import SECOND_NS

FRESH_S: Final = 60
"""A clock that reads less than this probably started with the program, not with the machine."""

GAP_MAX_S: Final = 60
"""The longest gap between files. A guess: a run's processes start within seconds of each other."""

_MUST_MATCH: Final = {
    BOOT: "on different machines, or before and after a reboot",
    CLOCK: "with different clocks",
    "model": "for different models",
}
"""Header fields that must be equal in all files, and what a difference means."""

FILES: Final = "files"
"""The header field of a merged history that lists the names of its files."""


def merge_histories(histories: Sequence[History]) -> History:
    """Merge histories by the times of their operations.

    Raises:
        HistoryError: the histories cannot be from one run, or their times cannot be compared.
    """
    if not histories:
        raise HistoryError("no file was given, expected at least one")
    names = short_names([history.source or "history" for history in histories])
    _check_headers(histories, names)
    for name, history in zip(names, histories, strict=True):
        _check_times(history, name)
    _check_gaps(histories, names)
    _check_copies(histories, names)
    unnamed = _check_unnamed_clocks(histories, names)
    _check_keys(histories, names)
    operations = [
        structs.replace(
            operation,
            process=f"{name}/{operation.process}",
            session=None if operation.session is None else f"{name}/{operation.session}",
        )
        for name, history in zip(names, histories, strict=True)
        for operation in history.operations
    ]
    annotations = [
        _named(event, name)
        for name, history in zip(names, histories, strict=True)
        for event in history.annotations
    ]
    ordered = in_one_order(operations)
    ignored = dict.fromkeys(name for history in histories for name in history.omitted.fields)
    skipped = sum(history.omitted.records or 0 for history in histories)
    return History(
        operations=ordered,
        annotations=sorted(annotations, key=lambda event: event.time or 0),
        header={**_shared(histories), **_unrecorded(histories), FILES: names},
        warnings=[
            *unnamed,
            *(
                type(warning)(f"{name}: {warning}")  # a doubt keeps its kind
                for name, history in zip(names, histories, strict=True)
                for warning in history.warnings
            ),
        ],
        source=" + ".join(names),
        format=_format(histories),
        columns=columns_of(ordered),
        omitted=Omitted(tuple(ignored), skipped),
        has_issue_order=all(history.has_issue_order for history in histories),
    )


class Span(NamedTuple):
    """The times of a file's first and last call, and the identity of its clock."""

    clock: tuple[object, object]
    begin: float
    end: float


def span_of(history: History) -> Span | None:
    """Return the span of a history, or None if it is empty or does not name its clock."""
    clock = history.header.get(BOOT), history.header.get(CLOCK)
    if None in clock or not history.operations:
        return None
    calls: Sequence[float] = (
        [operation.call_time for operation in history.operations]
        if history.columns is None
        else history.columns.times(history.columns.native.call_time)
    )
    return Span(clock, min(calls), max(calls))


def spans_overlap(spans: Iterable[Span]) -> bool:
    """Return whether two spans overlap on one clock, which suggests that they are one history."""
    return any(
        one.clock == other.clock and other.begin <= one.end
        for one, other in pairwise(sorted(spans, key=lambda span: (str(span.clock), span.begin)))
    )


def short_names(paths: Sequence[str]) -> list[str]:
    """Return the shortest trailing parts of the paths that tell the files apart.

    Raises:
        HistoryError: a file is given twice.
    """
    if len(set(paths)) < len(paths):
        twice = next(path for path in paths if paths.count(path) > 1)
        raise HistoryError(f"{twice} is given twice, so its operations would count twice")
    parts = [Path(path).parts for path in paths]
    stems = [(*part[:-1], part[-1].split(".")[0] or part[-1]) if part else part for part in parts]
    for chosen in (stems, parts):
        for count in range(1, max(map(len, chosen)) + 1):
            names = ["/".join(part[-count:]) for part in chosen]
            if len(set(names)) == len(names):
                return names
    return list(paths)


def _check_headers(histories: Sequence[History], names: Sequence[str]) -> None:
    for field, why in _MUST_MATCH.items():
        said = [
            (name, history.header[field])
            for name, history in zip(names, histories, strict=True)
            if field in history.header
        ]
        for (one, value), (other, another) in pairwise(said):
            if value != another:
                raise HistoryError(
                    f"{one} and {other} cannot be checked together: they were recorded {why} "
                    f"({field} {value} and {another})"
                )


def _check_times(history: History, name: str) -> None:
    """Reject a file whose order differs from that of its times, since merging uses only times."""
    if not history.has_times:
        raise HistoryError(
            f"{name} has no times, so it cannot be checked together with other files"
        )
    points: list[tuple[int, float, bool]] = []
    for operation in history.operations:
        points.append((operation.call, operation.call_time, False))
        if operation.return_ is not None and operation.return_time is not None:
            points.append((operation.return_, operation.return_time, True))
    points.sort()
    if any(before[1] > after[1] for before, after in pairwise(points)):
        raise HistoryError(
            f"{name} is not ordered by its times, so it cannot be merged with other files"
        )


def _check_gaps(histories: Sequence[History], names: Sequence[str]) -> None:
    """Reject files with a long gap between them, which indicates different runs, clocks or units."""
    spans = sorted(
        (
            min(operation.call_time for operation in history.operations),
            max(operation.return_time or operation.call_time for operation in history.operations),
            name,
        )
        for name, history in zip(names, histories, strict=True)
        if history.operations
    )
    if not spans:
        return
    _, end, latest = spans[0]
    for begin, until, name in spans[1:]:
        if begin - end > GAP_MAX_S * SECOND_NS:
            raise HistoryError(
                f"{latest} and {name} cannot be checked together: "
                f"{(begin - end) / SECOND_NS:,.0f} s passed between the last operation of one and "
                "the first operation of the other, if the times are nanoseconds on one clock. "
                "They must come from different runs, clocks or units"
            )
        if until > end:
            end, latest = until, name


def _check_copies(histories: Sequence[History], names: Sequence[str]) -> None:
    """Reject two files that share most of their operations, which would count twice."""
    seen: list[tuple[str, set[object]]] = []
    for name, history in zip(names, histories, strict=True):
        found: set[object] = {
            (o.process, o.f, repr((o.key, o.value, o.output)), o.call_time, o.return_time)
            for o in history.operations
        }
        for other, before in seen:
            if 2 * len(found & before) > min(len(found), len(before)):
                raise HistoryError(
                    f"{other} and {name} contain the same operations, which would count twice; "
                    "pass only one of them"
                )
        seen.append((name, found))


def _check_unnamed_clocks(histories: Sequence[History], names: Sequence[str]) -> list[str]:
    """Warn about files that do not name their clock; reject them if it started with the program."""
    unnamed = [
        (name, min(operation.call_time for operation in history.operations))
        for name, history in zip(names, histories, strict=True)
        if history.operations and CLOCK not in history.header
    ]
    for name, begin in unnamed:
        if len(histories) > 1 and begin < FRESH_S * SECOND_NS:
            raise HistoryError(
                f"the times of {name} begin at {begin / SECOND_NS:.3f} s, which suggests a clock "
                "that starts with the program and cannot be compared with others; record with a "
                "system-wide clock, or name the shared clock in the first line: "
                f'{{"history": 1, "clock": "…"}}'
            )
    if not unnamed:
        return []
    return [
        (
            f"{unnamed[0][0]} does not name the clock that its times come from; gong assumes that "
            "all files use the same clock"
        )
    ]


def _check_keys(histories: Sequence[History], names: Sequence[str]) -> None:
    """Reject a mix of files with and without keys, whose operations would never share an object."""
    keyed = {
        any(operation.key is not None for operation in history.operations): name
        for name, history in zip(names, histories, strict=True)
        if history.operations
    }
    if len(keyed) > 1:
        raise HistoryError(
            f"the operations of {keyed[True]} have keys, but those of {keyed[False]} have none, "
            "so they would be checked as different objects"
        )


def in_one_order(operations: Sequence[Operation]) -> list[Operation]:
    """Sort operations from one clock by call time, and give them new indices and ranks."""
    operations = sorted(operations, key=lambda operation: operation.call_time)
    calls, returns = ranks_of(
        [(o.call_time, None if o.outcome is Outcome.UNKNOWN else o.return_time) for o in operations]
    )
    return [
        structs.replace(operation, index=index, call=calls[index], return_=returns[index])
        for index, operation in enumerate(operations)
    ]


def _named(event: Event, name: str) -> Event:
    """Prefix an annotation's process with its file's name. The nemesis is shared by all files."""
    if event.process == NEMESIS:
        return event
    return structs.replace(event, process=f"{name}/{event.process}")


def _shared(histories: Sequence[History]) -> dict[str, object]:
    """Return the header fields that are equal in all histories."""
    first, *others = (history.header for history in histories)
    return {
        field: value
        for field, value in first.items()
        if all(field in header and header[field] == value for header in others)
    }


def _unrecorded(histories: Sequence[History]) -> dict[str, object]:
    """A call that one program has not recorded may explain what another has seen."""
    lists = (history.header.get(UNRECORDED) for history in histories)
    notes = [note for each in lists if isinstance(each, list) for note in each]
    return {UNRECORDED: notes} if notes else {}


def _format(histories: Sequence[History]) -> str:
    formats = {history.format for history in histories}
    return formats.pop() if len(formats) == 1 else "several formats"
