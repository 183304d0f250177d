"""Tell what happened to the request that went wrong: its calls, and the faults and log lines there."""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum, auto
from itertools import accumulate
from math import inf
from pathlib import Path
from typing import Any, Final, Literal

from gong.harness.cluster.calls.journal import CLIENT, Exchange, read_calls
from gong.harness.diagnosis import attribution
from gong.harness.diagnosis.dropped import Traffic, effects_in, faults_after_drop
from gong.harness.diagnosis.failure import end_of, locate_failure
from gong.harness.diagnosis.logs import timed_lines
from gong.harness.diagnosis.story import origin_of
from gong.harness.diagnosis.surplus import suspect_for
from gong.harness.faults.coverage.calls import READ
from gong.harness.formatting.plurals import count_of
from gong.harness.formatting.text import log_text, name_text, visible
from gong.harness.timeline.access import Accesses
from gong.harness.timeline.faults import Fault, faults_of
from gong.harness.workloads.effects import DUPLICATE, LOST
from gong.history import History, Operation, Outcome
from gong.history.analysis import NS_PER_S

_ROWS_MAX, _LINES_MAX = 40, 9
"""The limits of the whole diagram, and of the outline that fits on the first screen."""
_TEXT_MAX, _REPLY_MAX, _WIDTH = 200, 28, 110
_NEARBY_MAX: Final = 3
_SOON: Final = NS_PER_S // 10
_IN_HAND: Final = 5 * NS_PER_S
"""A service may still be working on a request for this long after the last call about it."""
_TROUBLE: Final = re.compile(r"(?i)\S.*(error|exception|fatal|panic|timed? ?out|retry)")
_SHRINK: Final = "`gong shrink` finds the faults that matter."
_NUMBER: Final = re.compile(r"\d+")
_RESULT_ROW: Final = re.compile(r"\((?:'[^']*'|[^()'])*\)")
"""One row in the result of a query."""


class _Rank(IntEnum):
    """The order in which rows get the available room."""

    CAUSE = auto()
    DUPLICATE = auto()
    FIRST_OF_TAG = auto()
    AT_FAULT = auto()
    REQUEST = auto()
    FAULT = auto()
    CALL = auto()
    LOG = auto()
    REPEATED = auto()


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Row:
    """One event. Its times are seconds since the first request."""

    style: Literal["call", "reply", "lost", "fault", "log"]
    at_s: float
    source: str
    target: str = ""
    text: str
    tag: str = ""
    """The letter of its request, if there are several and gong can tell."""
    reply: Row | None = None
    mark: str = ""
    """What makes a call a part of the evidence, such as "again"."""
    rank: _Rank = _Rank.CALL


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestStory:
    """The events of one request, or of a few that failed together."""

    title: str
    rows: Sequence[Row]
    ids: Sequence[str]
    faults: Sequence[Fault]
    """The faults that may have hit the request, with the likeliest cause first."""
    remarks: Sequence[str]
    blamed: Sequence[Fault] = ()
    """Those of the faults that have hit one of its calls, or a node that was working on it."""
    moments: Sequence[float] = ()
    """When it went wrong, on the clock of the history."""
    uncited: Sequence[Operation] = ()
    """Its requests, if only the calls have shown that they belong to the failure."""

    @property
    def omitted(self) -> int:
        """The number of events for which the diagram has no room."""
        return max(len(self.rows) - _ROWS_MAX, 0)

    def _best(self, count: int) -> list[Row]:
        """Within a rank, prefer the first and last of equal calls, which may be a duplicate effect.

        Then prefer what is close to the likeliest cause, or else to the end.
        """
        calls: dict[tuple[str, str], list[int]] = {}
        for n, row in enumerate(self.rows):
            if row.target:
                calls.setdefault((row.target, row.text), []).append(n)
        repeated = {n for same in calls.values() if len(same) > 1 for n in (same[0], same[-1])}
        faults = [n for n, row in enumerate(self.rows) if row.style == "fault"]
        centre = min(faults, key=lambda n: self.rows[n].rank, default=len(self.rows))
        order = sorted(
            range(len(self.rows)),
            key=lambda n: (self.rows[n].rank, n not in repeated, abs(n - centre)),
        )
        return [self.rows[n] for n in sorted(order[:count])]

    def _outline(self) -> list[Row]:
        return [row for row in self._best(_LINES_MAX) if row.rank < _Rank.LOG]

    def outline(self) -> tuple[list[str], list[Row]]:
        """Return a diagram of the main events. A response has its own row only if it was lost."""
        rows = []
        for row in self._outline():
            if row.reply and row.reply.style == "lost":
                rows += [replace(row, reply=None), row.reply]
            elif row.reply:
                reply = replace(row.reply, text=self._excerpt(row.reply.text, _REPLY_MAX))
                rows.append(replace(row, reply=reply))
            else:
                rows.append(row)
        return self._with_lifelines(rows)

    def diagram(self) -> tuple[list[str], list[Row]]:
        """Return the lifelines and the rows of the whole diagram, where each response has a row."""
        best = self._best(_ROWS_MAX)
        rows = [each for row in best for each in (replace(row, reply=None), row.reply) if each]
        return self._with_lifelines(rows)

    def _with_lifelines(self, rows: Sequence[Row]) -> tuple[list[str], list[Row]]:
        """The nodes are in the order in which the request has reached them."""
        ends = [end for row in self.rows if row.target for end in (row.source, row.target)]
        shown = {end for row in rows for end in (row.source, row.target) if end}
        nodes = dict.fromkeys(each for each in (*ends, *(r.source for r in rows)) if each in shown)
        rows = [replace(row, text=self._excerpt(row.text, _TEXT_MAX)) for row in rows]
        return [*nodes], sorted(rows, key=lambda row: row.at_s)

    def lines(self) -> list[str]:
        """Return the story for a terminal."""
        return ["".join(parts) for parts in self._parts()]

    @property
    def shows_fault(self) -> bool:
        """Whether one of the `lines` is a fault."""
        return any(row.style == "fault" for row in self._outline())

    def columns(self) -> list[tuple[int, ...]]:
        """Return where the text and the response begin in each of the `lines` that may be shortened."""
        return [tuple(accumulate(map(len, parts[:-1]))) for parts in self._parts()]

    def _parts(self) -> list[tuple[str, ...]]:
        """Return each line in one part or, if it is a call or is from a log, in three."""
        rows = self._outline()
        places = [_place(row) for row in rows]
        title = self.title
        if len(rows) < len(self.rows):
            title += f" ({len(rows)} of {count_of(len(self.rows), 'event')})"
        lines: list[tuple[str, ...]] = [(f"{title}:",)]
        tags = 2 if any(row.tag for row in rows) else 0
        for row, place in zip(rows, places, strict=True):
            head = f"{row.at_s:8.3f} s  {row.tag:<{tags}}{place:<{max(map(len, places))}}  "
            reply = f" ⇒ {self._excerpt(row.reply.text, _REPLY_MAX)}" if row.reply else ""
            room = _TEXT_MAX if row.style == "fault" else max(_WIDTH - len(head + reply), 40)
            parts = head, self._excerpt(row.text, room), reply
            lines.append(("".join(parts),) if row.style == "fault" else parts)
        return [*lines, *((each,) for each in self.remarks)]

    def _excerpt(self, text: str, length: int) -> str:
        """Shorten a text to its beginning and the surroundings of the ID."""
        if len(text) > length:
            text = re.sub(r"^SELECT .{20,}? FROM ", "SELECT … FROM ", text)
        found = attribution.pattern_for(self.ids).search(text)
        if len(text) > length and found and found.end() >= length:
            end = min(found.end() + 2, len(text))
            text = f"{text[: length * 3 // 5]}…{text[end - length * 2 // 5 + 2 :]}"
        return visible(text if len(text) <= length else f"{text[: length - 1]}…")


def _place(row: Row) -> str:
    if row.style == "fault":
        return "FAULT"
    return f"{row.source} → {row.target}" if row.target else f"{row.source} logs"


def request_story(run: Path, history: History, judged: Mapping[str, Any]) -> RequestStory | None:
    """Return the story of an application's violation, if gong can tell which requests it is about.

    `judged` is the contents of `result.json`. Raises InputError.
    """
    found = judged.get("counterexample")
    if not isinstance(found, Mapping) or (stored := read_calls(run)) is None:
        return None
    load, cited = attribution.load_of(history), locate_failure(run, history, judged).operations
    message = str(found.get("explanation")).partition("\n")[0]
    subjects = attribution.subjects_of(load, cited, message) or attribution.last_few(history)
    causes, ids, remarks = attribution.causes_of(stored.calls, history.operations), [], []
    if suspect := found.get("surplus") and suspect_for(
        found["surplus"], stored.calls, causes, load
    ):
        subjects, remarks = suspect.requests, [visible(suspect.remark)]
        # A number may equally be the argument of another request.
        ids = [suspect.effect] if suspect.effect and not suspect.effect.isdigit() else []
    if not subjects:
        return None
    ids += attribution.ids_of(subjects, load)
    tags = {o.index: chr(ord("A") + n) if len(subjects) > 1 else "" for n, o in enumerate(subjects)}
    origin, wrong_at = origin_of(history), _time_of_wrong_response(cited, history)
    everything = [fault for fault in faults_of(history) if fault.start <= wrong_at]
    if not stored.is_complete:
        remarks.append(_end_of_recording(stored.calls, origin))
    if not (calls := attribution.concerning(stored.calls, causes, subjects, ids)):
        remarks.append("No recorded call concerns it.")
        return RequestStory(
            title=_title(subjects, tags), rows=(), ids=ids, faults=(), remarks=remarks
        )
    tag_of = {
        c: tags.get(causes[c][0].index, "") if len(causes.get(c, ())) == 1 else "" for c in calls
    }
    remarks += _unattributed(tags, {each.index for c in calls for each in causes.get(c, ())})
    anomaly = found.get("anomaly")
    duplicate = _duplicate(calls, ids, cited) if len(subjects) == 1 and anomaly != LOST else ()
    possible = _before(duplicate, everything) if anomaly == DUPLICATE else everything
    hits = [*_faults_at(calls, possible, history, duplicate, served=causes)]
    if hits and len(subjects) == 1 and not duplicate:
        traffic = Traffic(stored.calls, causes, load, effects_in(cited) if anomaly == LOST else ())
        too_late = faults_after_drop(subjects[0], calls, possible, traffic)
        hits = [hit for hit in hits if hit[0] not in too_late]
    faults = _likeliest_first(hits or _delaying(possible, subjects, calls[0]), calls, duplicate)
    blamed = [fault for fault, _ in faults]
    faults = faults or _active_during(calls, everything)
    rows = [*_call_rows(calls, ids, tag_of, origin, duplicate), *_log_rows(run, calls, ids, origin)]
    fault_rows = [_fault_row(fault, rank, tag_of, origin) for fault, rank in faults]
    if blamed:
        fault_rows[0] = replace(fault_rows[0], rank=_Rank.CAUSE)
    elif everything:
        nearby = ", so it shows those that were active meanwhile" if faults else ""
        remarks.append(f"gong saw no fault hit these calls{nearby}. {_SHRINK}")
    return RequestStory(
        title=_title(subjects, tags),
        rows=sorted((*rows, *fault_rows), key=lambda row: row.at_s),
        ids=ids,
        faults=[fault for fault, _ in faults],
        remarks=remarks,
        blamed=blamed,
        moments=[each.start for each in (*blamed[:1], *(duplicate or calls[-1:]))],
        uncited=subjects if suspect else (),
    )


def _active_during(calls: Sequence[Exchange], faults: Sequence[Fault]) -> list[tuple[Fault, _Rank]]:
    """A fault elsewhere may have kept a call from being made."""
    end = max(each.end or each.start for each in calls) + _SOON
    active = [each for each in faults if each.start <= end and calls[0].start <= each.end]
    return [(each, _Rank.CALL) for each in active[:_NEARBY_MAX]]


def _unattributed(tags: Mapping[int, str], shown: Collection[int]) -> Iterator[str]:
    if missing := [tag for index, tag in tags.items() if tag and index not in shown]:
        yield f"gong cannot tell which calls belong to {' or '.join(missing)}."


def _end_of_recording(calls: Sequence[Exchange], origin: int) -> str:
    end_s = (max((each.start for each in calls), default=origin) - origin) / NS_PER_S
    return f"gong stopped recording calls at {end_s:,.1f} s, so later ones are missing."


def _time_of_wrong_response(cited: Sequence[Operation], history: History) -> float:
    """Return when a client saw the violation, which no later fault can have caused.

    The time is infinite if the evidence ends with a mere acknowledgement, whose work may fail later.
    """
    last = max(cited, key=end_of, default=None)
    if last is None or last.outcome is Outcome.UNKNOWN:
        return inf
    if Accesses.of_history(history.header, [last.f]).is_read(last.f, last.value):
        return end_of(last)  # for a read, None is a result
    return inf if last.outcome is Outcome.OK and last.output is None else end_of(last)


def _title(subjects: Sequence[Operation], tags: Mapping[int, str]) -> str:
    *others, last = (
        " ".join(f"{name_text(part):.60}" for part in (o.f, o.key, o.value) if part is not None)
        + (f" ({tags[o.index]})" if len(subjects) > 1 else "")
        for o in subjects
    )
    if not others:
        return f"What happened to {last}"
    overlap = max(o.call_time for o in subjects) < min(map(end_of, subjects))
    title = f"What happened to {', '.join(others)} and {last}"
    return f"{title}, which overlapped" if overlap else title


def _duplicate(
    calls: Sequence[Exchange], ids: Sequence[str], cited: Sequence[Operation]
) -> tuple[Exchange, ...]:
    """Return the first and last try of a repeated write to a node that the evidence comes from."""
    nodes, pattern = [each.node for each in cited], attribution.pattern_for(ids)
    tries: dict[tuple[str, int], list[Exchange]] = {}
    for call in calls:
        if call.callee in nodes and pattern.search(call.request) and not READ.match(call.request):
            tries.setdefault((call.callee, call.kind), []).append(call)
    repeated = [(same[0], same[-1]) for same in tries.values() if len(same) > 1]
    # If services call each other, a client's retry is usually not what has taken effect twice.
    is_one_service = all(each.caller == CLIENT for each in calls)
    return next((pair for pair in repeated if is_one_service or pair[0].caller != CLIENT), ())


def _before(duplicate: Sequence[Exchange], faults: Sequence[Fault]) -> list[Fault]:
    """Leave out the faults that began after the repeated call had ended."""
    end = (duplicate[1].end if duplicate else None) or inf
    return [fault for fault in faults if fault.start <= end]


def _call_rows(
    calls: Sequence[Exchange],
    ids: Sequence[str],
    tag_of: Mapping[Exchange, str],
    origin: int,
    duplicate: Sequence[Exchange],
) -> Iterator[Row]:
    hit = {each.kind for each in calls if each.held or each.end is None}
    seen, totals = Counter[int](), Counter(each.kind for each in calls)
    marks = dict(zip(duplicate, ("first time", "again"), strict=False))
    first_of = {tag_of[call]: call for call in reversed(calls) if tag_of[call]}
    for call in calls:
        seen[call.kind] += 1
        rank = _Rank.REQUEST if call.caller == CLIENT or call.kind in hit else _Rank.CALL
        if attribution.SUBJECTS_MAX < seen[call.kind] < totals[call.kind] and not call.held:
            rank = _Rank.REPEATED
        is_alike = any((call.callee, call.kind) == (each.callee, each.kind) for each in duplicate)
        if call in first_of.values():
            rank = _Rank.FIRST_OF_TAG
        was_late = call.held and call.end and call.end >= call.held[1]
        start = call.held[1] if call.held and was_late else call.start
        data = "" if call.response in {"null", call.status[4:]} else call.response
        answer = f"{call.status} {_relevant_part(data, ids)}".strip() or "a response"
        if call.end is None:
            answer = "no response"
        elif call.is_lost:
            answer = f"lost: {answer}"
        reply = Row(
            style="lost" if call.is_lost or call.end is None else "reply",
            at_s=((call.end or start) - origin) / NS_PER_S,
            source=visible(call.callee),
            target=visible(call.caller),
            text=answer,
            tag=tag_of[call],
            rank=_Rank.DUPLICATE if is_alike and rank is not _Rank.REPEATED else rank,
        )
        asked = replace(reply, style="call", source=reply.target, target=reply.source, reply=reply)
        at_s = (start - origin) / NS_PER_S
        asked = replace(asked, at_s=at_s, text=call.request, mark=marks.get(call, ""))
        if call.is_one_way and call.end is None:
            asked = replace(asked, reply=None)
        yield asked if call.request else reply


def _relevant_part(result: str, ids: Sequence[str]) -> str:
    """Shorten the result of a query to the rows that have one of the IDs, if there are any."""
    pattern = attribution.pattern_for(ids)
    rows = _RESULT_ROW.findall(result) if result.startswith("(") else []
    relevant = [row for row in rows if pattern.search(row)]
    return f"{' '.join(relevant)} …" if 0 < len(relevant) < len(rows) else result


def _likeliest_first(
    faults: Sequence[tuple[Fault, _Rank]], calls: Sequence[Exchange], duplicate: Sequence[Exchange]
) -> list[tuple[Fault, _Rank]]:
    """Order the faults that have hit a request.

    The request has survived a fault that further calls follow, and what its last call has stored is
    most exposed to the next crash.
    """
    last = max(calls, key=lambda each: each.start)
    is_data_lost = any(fault.has_lost_data for fault, _ in faults)

    def was_survived(fault: Fault) -> bool:
        """A node that is shutting down can still make calls, and then abandon the request."""
        is_stopping = fault.declared.stops_gradually and last.start <= fault.end
        if is_stopping and _touches(fault, last) and not is_data_lost:
            return False
        return fault.start < last.start

    def order(hit: tuple[Fault, _Rank]) -> tuple[float, ...]:
        fault, rank = hit
        if not duplicate:
            is_harmless = is_data_lost and fault.has_lost_data is False
            return rank, is_harmless, was_survived(fault), abs(fault.start - last.start)
        return not _holds(fault, duplicate[0]), not _explains(fault, duplicate), rank, -fault.start

    return sorted(faults, key=order)


def _faults_at(
    calls: Sequence[Exchange],
    faults: Sequence[Fault],
    history: History,
    duplicate: Sequence[Exchange],
    *,
    served: Collection[Exchange],
) -> Iterator[tuple[Fault, _Rank]]:
    """Yield the faults that hit one of the calls, or a node that had the request in its hands.

    `served` are the calls that were made while a client waited. The others are those of workers.
    """
    stores = history.header.get("dependencies", ())
    for fault in faults:
        near = [each for each in calls if _touches(fault, each)]
        stops = fault.is_crash or fault.is_pause
        if duplicate and fault.stops_caller:
            # A worker with a batch may have been stopped at the call of another request.
            stops = stops or _explains(fault, duplicate)
        if fault.event and any(_holds(fault, each) for each in calls):
            yield fault, _Rank.AT_FAULT
        elif stops or "ids" not in fault.value:  # otherwise it concerns only another call
            is_during = any(
                c.start <= fault.end and fault.start <= (c.end or c.start + _IN_HAND) for c in near
            )
            last = near[-1].end or near[-1].start if near else -inf
            if near and calls[-1] is near[-1]:  # the trail ends at this node
                last += (
                    inf if fault.is_crash and any(n in stores for n in fault.nodes) else _IN_HAND
                )
            # A worker holds a job for any time, until a later call shows that the job has moved on.
            earlier = [each for each in calls if each.start <= fault.start]
            is_held = 0 < len(earlier) < len(calls) and earlier[-1] not in served
            is_held = is_held and stops and earlier[-1].caller in fault.nodes
            if (
                is_during
                or is_held
                or (stops and near and near[0].start <= fault.start <= last + _SOON)
            ):
                yield fault, _Rank.FAULT


def _delaying(
    faults: Sequence[Fault], subjects: Sequence[Operation], first: Exchange
) -> list[tuple[Fault, _Rank]]:
    """Return the faults that were active between sending the requests and their first call.

    A call has the time of its arrival, so it does not show the partition in which it has waited.
    """
    sent = min(each.call_time for each in subjects)
    between = (each for each in faults if sent <= each.end and each.start <= first.start)
    return [(f, _Rank.FAULT) for f in between if "ids" not in f.value and _touches(f, first)]


def _explains(fault: Fault, duplicate: Sequence[Exchange]) -> bool:
    """Work is repeated because of what happens to one of its two callers between the two calls."""
    first, second = duplicate
    is_between = fault.start <= second.start and first.start <= fault.end
    return is_between and (_touches(fault, first) or _touches(fault, second))


def _touches(fault: Fault, call: Exchange) -> bool:
    return not fault.nodes or call.caller in fault.nodes or call.callee in fault.nodes


def _holds(fault: Fault, call: Exchange) -> bool:
    return call.held is not None and call.held[0] <= fault.start <= call.held[1]


def _fault_row(fault: Fault, rank: _Rank, tag_of: Mapping[Exchange, str], origin: int) -> Row:
    text = str(fault)
    if rank is _Rank.AT_FAULT and fault.brief_event:  # the call has a row of its own
        text = str(replace(fault, event=fault.brief_event))
    tag = next((tag for call, tag in tag_of.items() if _holds(fault, call)), "")
    source = fault.nodes[0] if len(fault.nodes) == 1 else ""
    return Row(
        style="fault",
        at_s=(fault.start - origin) / NS_PER_S,
        source=source,
        text=text,
        tag=tag,
        rank=rank,
    )


def _log_rows(
    run: Path, calls: Sequence[Exchange], ids: Sequence[str], origin: int
) -> Iterator[Row]:
    """Yield the lines that mention an ID, and the errors that follow a call that went wrong."""
    nodes = {end for each in calls for end in (each.caller, each.callee)}
    lines = [each for each in timed_lines(run / "logs") if each.log in nodes]
    texts = ((each, _NUMBER.sub("", each.text), each.time or 0, each.text) for each in lines)
    found = attribution.mentioning(texts, attribution.pattern_for(ids), calls[0].start)
    last = max(each.end or each.start for each in calls) + _IN_HAND
    ranks = {each: _Rank.LOG for each in found if (each.time or 0) <= last}
    for call in [each for each in calls if each.is_lost or each.end is None][:_LINES_MAX]:
        end = call.held[1] if call.held else call.start
        after = [e for e in lines if e.log == call.caller and end <= (e.time or 0) <= end + _SOON]
        ranks |= dict.fromkeys([e for e in after if _TROUBLE.match(e.text)][-1:], _Rank.CALL)
    for line, rank in ranks.items():
        yield Row(
            style="log",
            at_s=((line.time or 0) - origin) / NS_PER_S,
            source=visible(line.log),
            text=log_text(line.text),
            rank=_Rank.CALL if _TROUBLE.match(line.text) else rank,
        )
