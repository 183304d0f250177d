"""Say what a pass has not checked, because a client from `gong init` did not know a reply.

Such a reply may be a refusal, a corrupt value, or the reply for an absent key. Only the user can
tell them apart, so these findings never fail a run.
"""

import re
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence
from math import inf
from typing import Final

from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.adapters.text_clients import EMPTY_OR_CUT_OFF, UnexpectedReply, says_error
from gong.harness.run.checks.findings import EndedRun
from gong.harness.timeline.client_errors import error_groups, pattern
from gong.harness.timeline.faults import Fault
from gong.harness.timeline.suspects import AFTERMATH_S
from gong.history import Operation, Outcome
from gong.history.analysis import NS_PER_S

_PREFIX: Final = f"{UnexpectedReply.__name__}: "
_REPLIES_MAX: Final = 5
_USUAL_SHARE: Final = 0.25
"""A follower gives its usual reply to more reads than this, even if it leads at times. Errors during
a failover are rarer."""
_SUCCESS: Final = re.compile(r"(2\d\d|0)( |$)|[$+:*]")
_REFUSAL: Final = re.compile(r"\d+( |$)|-")
"""How the clients for HTTP, programs and RESP begin a reply. A line of another protocol has no status."""
_SERVER_ERROR: Final = re.compile(r"5\d\d( |$)")


def check_unexpected_replies(run: EndedRun) -> Iterator[Finding]:
    """List the unexpected replies to reads, and doubt the pass if one may hide a missed write."""
    is_read = run.timeline.accesses.is_read
    operations = run.history.operations
    unexpected = [each for each in operations if each.error and _is_unexpected(each)]
    unchecked = [each for each in unexpected if is_read(each.f)]
    if not unchecked:
        return
    refusals = {_form(each) for each in unexpected if not is_read(each.f)}
    if unclear := [each for each in unchecked if not _is_plain_failure(each, refusals)]:
        yield _note(unclear)

    if not (unchecked := _after_a_write(unchecked, run)):
        return
    kind = Kind.UNEXPLAINED_REPLY
    served = [each for each in operations if each.outcome is Outcome.OK and is_read(each.f)]
    knows_absent = run.observed.start.knows_absent or any(each.output is None for each in served)
    if read := _usual_miss(unchecked, served, refusals, run.timeline.faults):
        reply = str(read.error).removeprefix(_PREFIX)
        text = (
            "a node often gave reads a reply that no write got, so it may be no refusal, and hide "
            f"stale reads\n    {read.node or 'It'} replied {reply!r:.100} (line {read.line}).\n"
            "    If that means an absent key, let ABSENT match it. If it is a refusal, raise "
            "OSError for it in `get`."
        )
        yield Finding(Level.SUSPECT, text, UNLESS_FAILED, kind=kind)
    elif read := _unreadable_value(unchecked, refusals, run.timeline.faults):
        reply = str(read.error).removeprefix(_PREFIX)
        text = (
            "a read got a reply that is no error, but has no value that the client can read, so "
            f"the value may be corrupt\n    {read.node or 'It'} replied {reply!r:.100} (line "
            f"{read.line}).\n    If that is a value, let FOUND match it, so that gong checks it. "
            "If it is a refusal, raise OSError for it in `get`."
        )
        yield Finding(Level.SUSPECT, text, UNLESS_FAILED, kind=kind)
    elif not knows_absent and _is_any_amid_successes(unchecked, operations):
        text = (
            "no read reported an absent key, so a node that lacks or has lost a key may have gone "
            "unnoticed\n    Give that case a reply that no error has, and let ABSENT match it."
        )
        yield Finding(Level.INCONCLUSIVE, text, UNLESS_FAILED, kind=kind)


def _is_plain_failure(read: Operation, refusals: set[tuple[str, str]]) -> bool:
    """Return whether the reply is a server error of HTTP, or an error that writes got too.

    Nearly every run with a fault has such replies, and they hold no value that could be checked.
    """
    reply = str(read.error).removeprefix(_PREFIX)
    if _SERVER_ERROR.match(reply):
        return True
    return _form(read) in refusals and not _SUCCESS.match(reply) and _is_error(reply)


def _note(reads: Sequence[Operation]) -> Finding:
    # A search sums up the findings whose first lines are alike.
    lines = ["reads with an unexpected reply were not checked, so a corrupt value could not show:"]
    for group in error_groups(reads)[:_REPLIES_MAX]:
        reply = group.message.removeprefix(_PREFIX)
        lines.append(f"    {group.count:,} such as {reply!r:.100}")
    untested = "reads with an unexpected reply"
    return Finding(Level.NOTE, "\n".join(lines), ["passed"], untested=untested)


def _after_a_write(reads: Sequence[Operation], run: EndedRun) -> list[Operation]:
    """Return the reads of keys that had an acknowledged write. The others cannot have missed one."""
    written: dict[str, float] = {}
    for each in run.history.operations:
        if each.outcome is Outcome.OK and not run.timeline.accesses.is_read(each.f):
            written.setdefault(repr(each.key), each.return_time or inf)
    return [each for each in reads if written.get(repr(each.key), inf) < each.call_time]


def _is_any_amid_successes(reads: Sequence[Operation], operations: Sequence[Operation]) -> bool:
    """Return whether a node gave such a reply while it served other requests, and so was no follower."""
    served: dict[str | None, list[float]] = {}
    for each in operations:
        if each.outcome is Outcome.OK:
            served.setdefault(each.node, []).append(each.call_time)
    for read in reads:
        calls = served.get(read.node, [])
        place = bisect_left(calls, read.call_time)
        if 0 < place < len(calls) and calls[place] - calls[place - 1] < NS_PER_S:
            return True
    return False


def _is_unexpected(operation: Operation) -> bool:
    return str(operation.error).startswith(_PREFIX)


def _form(operation: Operation) -> tuple[str, str]:
    """Return what similar replies share. `pattern` ignores numbers, but a status code counts."""
    reply = str(operation.error).removeprefix(_PREFIX)
    first_word = reply.partition(" ")[0]
    status = first_word if first_word.isdecimal() else ""
    return status, pattern(reply, operation.key)


def _usual_miss(
    unchecked: Sequence[Operation],
    served: Sequence[Operation],
    refusals: set[tuple[str, str]],
    faults: Sequence[Fault],
) -> Operation | None:
    """Return a read with a reply that is usual at its node, and that no refusal or fault explains."""
    totals = Counter(each.node for each in (*unchecked, *served))
    groups: dict[object, list[Operation]] = {}
    for each in unchecked:
        if (form := _form(each)) not in refusals:
            groups.setdefault((each.node, form), []).append(each)
    for reads in groups.values():
        if len(reads) > _USUAL_SHARE * totals[reads[0].node]:
            # A drill sends most of its reads during a failover, so the share alone says little.
            calm = (each for each in reversed(reads) if not _is_near(each, faults))
            if read := next(calm, None):
                return read
    return None


def _unreadable_value(
    unchecked: Sequence[Operation], refusals: set[tuple[str, str]], faults: Sequence[Fault]
) -> Operation | None:
    """Return a read whose reply may have been a success. One is enough, because torn values are rare."""
    for read in unchecked:
        reply = str(read.error).removeprefix(_PREFIX)
        status = _SUCCESS.match(reply)
        is_error = says_error(reply[status.end() :]) if status else _is_error(reply)
        if is_error or _form(read) in refusals:
            continue
        if (status and reply != EMPTY_OR_CUT_OFF) or not reply.replace("\n", "").isprintable():
            # A value is most often corrupt just after a crash, but a fault may also cut a reply short.
            end = read.return_time or read.call_time
            if not any(read.call_time <= fault.start <= end for fault in faults):
                return read
        elif not _is_near(read, faults):
            return read
    return None


def _is_error(reply: str) -> bool:
    return _REFUSAL.match(reply) is not None or says_error(reply)


def _is_near(read: Operation, faults: Sequence[Fault]) -> bool:
    start, end = read.call_time - AFTERMATH_S * NS_PER_S, read.return_time or read.call_time
    return any(start <= fault.end and fault.start <= end for fault in faults)
