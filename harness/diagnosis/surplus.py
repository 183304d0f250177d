"""Find the request behind a surplus effect, whose ID the server chose and no client has seen."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from gong.harness.cluster.calls.journal import CLIENT, Exchange
from gong.harness.diagnosis.attribution import SUBJECTS_MAX, by_id, pattern_for
from gong.history import Operation, Outcome


class Suspect(NamedTuple):
    """A request, or a few concurrent ones that gong cannot tell apart."""

    requests: list[Operation]
    effect: str | None
    """The surplus ID in one of its calls. Without one, it has only repeated a call that went wrong."""

    @property
    def remark(self) -> str:
        """Why the story is about this request."""
        if self.effect is None:
            return "gong traced no surplus ID to a request, so it chose one that repeated a call."
        return f"These calls mention the surplus ID {self.effect:.60}."


def suspect_for(
    surplus: Sequence[str],
    calls: Sequence[Exchange],
    causes: Mapping[Exchange, Sequence[Operation]],
    load: Sequence[Operation],
) -> Suspect | None:
    """Return the request that has most probably caused one of the effects with these IDs."""
    pattern, ranked = pattern_for(surplus), []
    untraced = {each for each in calls if each.caller != CLIENT and _sends_id(each, pattern)}
    for requests, own in _by_request(calls, causes, load, pattern):
        untraced.difference_update(own)
        counts = Counter(each.kind for each in own)
        repeated = [each for each in own if counts[each.kind] > 1]
        was_hit = any(each.held or each.is_lost or each.end is None for each in own)
        known = by_id(requests)
        # A number may be anything, so it counts only as the result of work that was done twice.
        ids = [found for each in repeated for found in pattern.findall(each.response)]
        mentioned = (found for c in own for found in pattern.findall(f"{c.request} {c.response}"))
        ids += [each for each in mentioned if not each.isdigit() and each not in known]
        # A request without a response explains one effect.
        is_excused = len({*ids}) < 2 and all(o.outcome is Outcome.UNKNOWN for o in requests)
        if not is_excused and (ids or (was_hit and repeated)):
            rank = (bool(ids), was_hit, bool(repeated), -len(requests))
            ranked.append((rank, Suspect(requests, ids[0] if ids else None)))
    if untraced:  # the effect stems from such a call, and not from any request that was repeated
        ranked = [(rank, suspect) for rank, suspect in ranked if suspect.effect]
    return max(ranked, key=lambda each: each[0])[1] if ranked else None


def _sends_id(call: Exchange, surplus: re.Pattern[str]) -> bool:
    """Return whether a call sends a surplus ID. A number does not count, as it may be anything."""
    return any(not each.isdigit() for each in surplus.findall(call.request))


def _by_request(
    calls: Sequence[Exchange],
    causes: Mapping[Exchange, Sequence[Operation]],
    load: Sequence[Operation],
    surplus: re.Pattern[str],
) -> Iterator[tuple[list[Operation], list[Exchange]]]:
    """Group the calls by the requests that they serve, or that a worker names in them.

    A worker that sends a surplus ID right after a response was lost or cut may be acting on a part
    of that response, so the call belongs to the request that the response names.
    """
    named, requests = by_id(load), {each.index: each for each in load}
    groups = defaultdict[tuple[int, ...], list[Exchange]](list)
    previous: dict[str, Exchange] = {}

    def named_in(text: str) -> list[Operation]:
        return [named[word] for word in re.findall(r"[\w-]+", text) if word in named]

    for call in calls:
        served = causes.get(call)
        if served is None:
            served, before = named_in(call.request), previous.get(call.caller)
            if not served and before and before.is_lost and _sends_id(call, surplus):
                served = named_in(before.response)
        previous[call.caller] = call
        groups[tuple(sorted({o.index for o in served if o.call_time <= call.start}))].append(call)
    for indexes, own in groups.items():
        if 0 < len(indexes) <= SUBJECTS_MAX and all(each in requests for each in indexes):
            alone = [c for each in indexes if len(indexes) > 1 for c in groups.get((each,), ())]
            yield [requests[each] for each in indexes], own + alone
