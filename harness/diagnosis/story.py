"""Select the few requests, faults, messages and log lines that explain a failure, in order.

The selection knows no protocol. It leaves out the messages that cannot have influenced the failure,
by Lamport's happened-before relation, and the messages and lines that repeat their predecessors. Of
the rest, it prefers the rare kinds, what is close to a fault or to the evidence, and what follows the
first fault. Each event makes further ones of its kind less attractive, so that no kind fills the list.
"""

import re
from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from math import inf, log2
from pathlib import Path
from typing import Any, Final, Literal

import msgspec

from gong.harness.diagnosis.failure import Failure, end_of
from gong.harness.diagnosis.logs import LogRow, timed_lines
from gong.harness.files.log_times import POLL_S
from gong.harness.files.message_journal import JOURNAL, Entry, is_client, read_journal
from gong.harness.formatting.operations import process_name, result_text
from gong.harness.formatting.text import log_text, name_text, value_text, visible
from gong.harness.timeline.faults import faults_of
from gong.history import History, Operation, Outcome
from gong.history.analysis import NS_PER_S

ROWS_MAX: Final = 50
_OPTIONAL_MAX: Final = 15
"""The limit on the operations, and on the log lines, that are not a part of the evidence."""
_MS: Final = NS_PER_S // 1000
_BROADCAST: Final = 5 * _MS
"""Equal messages that a node sends within this time are shown as one."""
_CHATTER: Final = 500 * _MS
"""A log line is routine if one of its form was written less than this long before."""
_NEAR: Final = 20 * _MS
"""An event at this distance from the evidence counts like one that is twice as frequent."""
_BEFORE_FAULTS: Final = 4
"""An event before the first fault counts like one whose frequency has doubled this many times."""
_LOG_DELAY: Final = int(1.2 * POLL_S * NS_PER_S)
_PAIRS_MIN, _CHANGING_SHARE = 20, 0.8
"""A field is a counter or a timestamp if it changes between this share of that many messages."""
_ANCHORS_MAX: Final = 20
_TEXT_MAX, _VALUE_MAX = 200, 80
_NUMBER: Final = re.compile(r"\b[0-9a-f]*\d[0-9a-f]*\b|\d+")

_Noun = Literal["operation", "fault", "message", "log line"]


type Story = Sequence[LogRow]


@dataclass(slots=True, kw_only=True, eq=False)
class _Event:
    noun: _Noun
    time: int
    source: str
    text: str = ""
    style: str = ""
    kind: Hashable = None
    """Events of a frequent kind matter less. An event without a kind is always shown."""
    operation: Operation | None = None
    is_related: bool = False
    """For an operation, whether it has a key of the evidence."""
    receivers: dict[str, bool] = field(default_factory=dict)
    """For a message, whether it has arrived at each node."""
    count: int = 1
    """The number of messages or lines for which the event stands, including its repetitions."""


def origin_of(history: History) -> int:
    """Return the time from which the report counts: that of the first request."""
    return int(min((each.call_time for each in history.operations), default=0))


def story_of(run: Path, history: History, failure: Failure, *, origin: int) -> Story:
    """Return what led to a failure. The rows count their times from `origin`."""
    end = failure.time or (failure.outage[1] if failure.outage else 2**62)
    if not failure.operations:  # a server may die silently, long after the last line of its log
        healed = min((e.time or inf for e in history.annotations if e.f == "heal"), default=inf)
        end = max([end, *(int(o.call_time) for o in history.operations if o.call_time < healed)])
    spans = [(int(o.call_time), end_of(o)) for o in failure.operations[-_ANCHORS_MAX:]]
    moments = [end, *(failure.outage or ())]
    moments += [int(t) for f in faults_of(history) for t in (f.start, f.end) if t <= end]
    nodes = [(each.node, end_of(each)) for each in failure.operations]
    nodes += [(line.log, end) for line in failure.quoted]
    journal = _read_messages(run)
    messages = _between_servers(journal, end)
    influences = _influences(messages, nodes) if nodes else messages
    anchors = [*spans, *((moment, moment) for moment in moments[-_ANCHORS_MAX:]), (end, end)]
    others = [*_message_events(influences, spans), *_log_events(run, failure, -inf, end, journal)]
    events = [*_history_events(history, failure, -inf, end), *others]
    return _best_rows(events, anchors, ROWS_MAX, origin, inf)


def story_between(
    run: Path, history: History, failure: Failure, begin: int, end: int, *, origin: int, rows: int
) -> Story:
    """Return what happened in a period, and the faults that were in place at its start."""
    journal = _read_messages(run)
    messages = _between_servers(journal, end)
    sent = [each for each in _message_events(messages, ()) if each.time >= begin]
    events = [*_history_events(history, failure, begin, end), *sent]
    events += _log_events(run, failure, begin, end, journal)
    return _best_rows(events, [(begin, end)], rows, origin, end)


def _history_events(history: History, failure: Failure, begin: float, end: int) -> Iterator[_Event]:
    evidence = {each.index for each in failure.operations[-_ANCHORS_MAX:]}
    keys = [each.key for each in failure.operations[-_ANCHORS_MAX:]]
    for each in history.operations:
        if each.call_time <= end and end_of(each) >= begin:
            is_evidence = each.index in evidence
            yield _Event(
                noun="operation",
                time=int(each.call_time),
                source=process_name(each),
                style="step" if is_evidence else "request",
                kind=None if is_evidence else (each.f, each.outcome),
                operation=each,
                is_related=each.key in keys,
            )
    for fault in faults_of(history):
        cut = fault.value.get("cut")
        links = f", cutting {' '.join(map(str, cut))}" if isinstance(cut, list) else ""
        for time, verb in ((fault.start, f"starts{links}"), (fault.end, "ends")):
            if time <= end and fault.end >= begin:
                text = visible(f"{fault} {verb}")
                yield _Event(noun="fault", time=int(time), source="fault", text=text, style="fault")


def _log_events(
    run: Path, failure: Failure, begin: float, end: int, messages: Sequence[Entry]
) -> Iterator[_Event]:
    """Yield the lines that are not routine, and that do not just quote a message."""
    types = {f"{quote}{each.type}{quote}" for each in messages for quote in "\"'"}
    latest: dict[tuple[str, str], tuple[int, _Event]] = {}
    for line in timed_lines(run / "logs"):
        if line.time is None or not begin <= line.time <= end + _LOG_DELAY:
            continue
        form, is_quoted = _NUMBER.sub("#", line.text[:_TEXT_MAX]), line in failure.quoted
        if "{" in line.text and not is_quoted and any(each in line.text for each in types):
            continue
        time, event = latest.get((line.log, form), (-inf, None))
        if event is None or is_quoted or line.time - time > _CHATTER:
            event = _Event(
                noun="log line",
                time=line.time,
                source=f"{log_text(line.log)} log",
                text=line.text,
                style="step" if is_quoted else "line",
                kind=None if is_quoted else form,
            )
            yield event
        else:
            event.count += 1
        latest[line.log, form] = line.time, event


def _read_messages(run: Path) -> list[Entry]:
    """Return the messages in the order of sending."""
    found: list[Entry] = []
    # Only Maelstrom tests have the file, and a killed run may leave a torn last line.
    with suppress(FileNotFoundError, msgspec.DecodeError, UnicodeDecodeError):
        found += read_journal(run / JOURNAL)
    return sorted(found, key=lambda each: each.sent)


def _between_servers(messages: Sequence[Entry], end: int) -> list[Entry]:
    """The history already shows the messages of the clients."""
    return [m for m in messages if m.sent <= end and not is_client(m.by) and not is_client(m.dest)]


def _influences(messages: Sequence[Entry], nodes: Sequence[tuple[str | None, int]]) -> list[Entry]:
    """Return the messages that happened before these moments of these nodes, or were lost then."""
    reach: dict[str | None, int] = dict(sorted(nodes, key=lambda each: each[1]))

    def matters(message: Entry) -> bool:
        if message.arrived is None:
            return message.sent <= max(reach.get(message.by, 0), reach.get(message.dest, 0))
        return message.arrived <= reach.get(message.dest, 0)

    for each in sorted(messages, key=lambda each: -(each.arrived or 0)):
        if each.arrived is not None and matters(each):
            reach[each.by] = max(reach.get(each.by, 0), each.sent)
    return list(filter(matters, messages))


def _message_events(messages: Sequence[Entry], spans: Sequence[tuple[int, int]]) -> list[_Event]:
    """Merge broadcasts and repetitions. Within `spans`, a message that differs at all is new."""
    bodies = [_fields(each) for each in messages]
    changing = _changing_fields(messages, bodies)
    events: list[_Event] = []
    on_link: dict[Hashable, tuple[Mapping[str, Any], bool, _Event]] = {}
    by_sender: dict[Hashable, _Event] = {}
    for message, body in zip(messages, bodies, strict=True):
        link, has_arrived = (message.by, message.dest, message.type), message.arrived is not None
        is_exact = any(begin <= message.sent <= end for begin, end in spans)
        before, had_arrived, event = on_link.get(link, ({}, None, None))
        differences = {(message.type, name) for name in _differences(before, body)}
        if (
            event
            and had_arrived == has_arrived
            and differences <= (set() if is_exact else changing)
        ):
            event.count += 1
        else:
            words = (
                f"{name_text(name)}={value_text(value)}" if name else str(value)
                for name, value in body.items()
            )
            text = " ".join((name_text(message.type), *words))
            event = by_sender.get((message.by, text))
            if event and message.sent - event.time < _BROADCAST:
                event.count += 1
            else:
                # A refusal often differs from the usual response only in a flag.
                kind = (message.type, *(each for each in body.items() if isinstance(each[1], bool)))
                event = by_sender[message.by, text] = _Event(
                    noun="message", time=message.sent, source=message.by, text=text, kind=kind
                )
                events.append(event)
            event.receivers[message.dest] = has_arrived
        on_link[link] = body, has_arrived, event
    return events


def _fields(message: Entry) -> dict[str, Any]:
    """Return the body without the fields that Maelstrom's protocol itself defines."""
    body = msgspec.json.decode(bytes(message.body).decode(errors="replace"))
    if not isinstance(body, dict):
        return {"": body}  # the journal has only the beginning of a long body, as a string
    return {name: body[name] for name in body if name not in {"type", "msg_id", "in_reply_to"}}


def _differences(one: Mapping[str, Any], other: Mapping[str, Any]) -> list[str]:
    return [name for name in {**one, **other} if one.get(name) != other.get(name)]


def _changing_fields(
    messages: Sequence[Entry], bodies: Sequence[Mapping[str, Any]]
) -> set[tuple[str, str]]:
    """Return the types and fields that differ in nearly every message on a link."""
    pairs, changes = Counter[str](), Counter[tuple[str, str]]()
    latest: dict[Hashable, Mapping[str, Any]] = {}
    for message, body in zip(messages, bodies, strict=True):
        if (link := (message.by, message.dest, message.type)) in latest:
            pairs[message.type] += 1
            changes.update((message.type, name) for name in _differences(latest[link], body))
        latest[link] = body
    return {
        (kind, name)
        for (kind, name), count in changes.items()
        if pairs[kind] >= _PAIRS_MIN and count >= _CHANGING_SHARE * pairs[kind]
    }


def _ranked(events: Sequence[_Event], anchors: Sequence[tuple[int, int]]) -> list[_Event]:
    """Return the events that may be shown, starting with the most informative."""
    frequency = Counter((each.noun, each.kind) for each in events)
    has_messages = any(each.noun == "message" for each in events)
    first_fault = min((each.time for each in events if each.noun == "fault"), default=0)

    def cost(event: _Event) -> float:
        if event.kind is None:
            return -inf
        distance = min(max(begin - event.time, event.time - end, 0) for begin, end in anchors)
        bias = _BEFORE_FAULTS if event.time < first_fault else 0
        if event.noun == "operation" and event.is_related:
            bias -= 4
        elif event.noun == "log line" and has_messages:
            bias += 1  # messages say more than log lines, and have exact times
        return bias + log2(frequency[event.noun, event.kind]) + log2(1 + distance / _NEAR)

    seen = Counter[Hashable]()
    costs = []
    for own, event in sorted(((cost(e), e) for e in events), key=lambda e: (e[0], -e[1].time)):
        seen[event.noun, event.kind] += 1
        costs.append((own + 2 * log2(seen[event.noun, event.kind]), event))
    ranked = []
    for _, event in sorted(costs, key=lambda each: each[0]):
        is_limited = event.noun in {"operation", "log line"} and event.kind is not None
        if is_limited:
            seen[event.noun] += 1
        if not is_limited or seen[event.noun] <= _OPTIONAL_MAX:
            ranked.append(event)
    return ranked


def _best_rows(
    events: Sequence[_Event],
    anchors: Sequence[tuple[int, int]],
    limit: int,
    origin: int,
    end: float,
) -> Story:
    """Format as many of the most informative events as fit. An operation may take two rows."""
    ranked = _ranked(events, anchors)
    places = {event: (event.time, index) for index, event in enumerate(events)}
    for count in range(limit, 0, -1):
        rows = _rows(sorted(ranked[:count], key=places.__getitem__), origin, end)
        if len(rows) <= limit:
            return rows
    return []


def _rows(events: Sequence[_Event], origin: int, end: float) -> Story:
    """Format the events. A response has its own row if something happened before it."""
    timed: list[tuple[int, str, str, str]] = []
    for event, following in zip(events, (*events[1:], None), strict=False):
        source, text, style = event.source, event.text, event.style
        if (operation := event.operation) is not None:
            request, response = _exchange(operation)
            source += "" if operation.node is None else f" → {name_text(operation.node)}"
            is_apart = min(end, following.time if following else inf) < end_of(operation)
            is_apart &= operation.outcome is not Outcome.UNKNOWN  # a timeout is not an event
            text = request if is_apart else f"{request}: {response}"
            if is_apart and end_of(operation) <= end:
                timed.append((end_of(operation), event.source, f"{request}: {response}", style))
        elif receivers := event.receivers:
            source = visible(f"{source} → {', '.join(receivers)}")
            lost = [name for name, has_arrived in receivers.items() if not has_arrived]
            style = "lost" if len(lost) == len(receivers) else ""
            note = "lost" if style else visible(f"lost to {', '.join(lost)}")
            text = f"({note}) {text}" if lost else text
        if event.noun in {"message", "log line"}:
            text = log_text(_cut(text, _TEXT_MAX))
            repeats = event.count - max(len(event.receivers), 1)
            text += f" (and {repeats:,} more like it)" if repeats else ""
        timed.append((event.time, source, text, style))
    return [
        LogRow(at=f"{(time - origin) / NS_PER_S:.3f} s", source=source, text=text, style=style)
        for time, source, text, style in sorted(timed, key=lambda row: row[0])
    ]


def _cut(text: str, length: int) -> str:
    return f"{text[:length]}…" if len(text) > length else text


def _exchange(operation: Operation) -> tuple[str, str]:
    """Describe the request and the response of an operation."""
    key = "" if operation.key is None else f" {name_text(operation.key)}"
    value = "" if operation.value is None else f" {_cut(value_text(operation.value), _VALUE_MAX)}"
    request = f"#{operation.index} {name_text(operation.f)}{key}{value}"
    error = f" ({name_text(operation.error)})" if operation.error else ""
    if operation.outcome is Outcome.UNKNOWN:
        return request, f"unknown outcome{error}"
    if operation.outcome is not Outcome.OK:
        return request, f"failed{error}"
    result = result_text(operation)
    return request, f"returned {_cut(result, _VALUE_MAX)}" if result else "ok"
