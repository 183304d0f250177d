"""Find the sets of requests that worked, and then stopped permanently. `availability` calls this.

A set is a kind of operation, or its requests to one shard, node or key. Many sets end with a few errors
by chance, above all if keys are short-lived, and all fail together in an outage. So the errors of a
shard, a node or a key count only if requests to the others were served between them, and only if they
are too many for the rate at which those others failed.
"""

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import compress, count
from math import inf, prod
from typing import Final, Literal, NamedTuple

lazy from gong.harness.formatting.plurals import count_of
lazy from gong.harness.formatting.text import visible
lazy from gong.harness.timeline.faults import Fault
lazy from gong.harness.timeline.warnings import listed
lazy from gong.history import Operation, Outcome, positions
lazy from gong.history.analysis import NS_PER_S, Timings

type Part = Literal["shard", "node", "key"]
_PARTS: Final[tuple[Part, ...]] = ("shard", "node", "key")
type _Set = tuple[str, Hashable]
"""A kind of operation, and its shard, node or key."""

_AT_END_S: Final = 2.0
"""Errors in a shorter period may only show that the history ended during a recovery. It is a guess."""
AFTERMATH_S: Final = 15.0
"""For this long after a fault, a request may meet a stale connection or a backlog. It is a guess."""
_CHANCE_MAX: Final = 0.001
"""The accepted probability that independent errors make any of the failing sets a suspect."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Requests:
    """The requests of a history, by their places in the order of calls."""

    timings: Timings
    """A request has been served if its outcome is OK."""
    kinds: Sequence[str]
    labels: Callable[[Part], Sequence[Hashable] | None]
    """Returns the shard, the node or the key of each request. An entry is None if it is unknown."""
    failures: Mapping[int, Operation]


@dataclass(frozen=True, slots=True, kw_only=True)
class Suspect:
    """A set of requests that worked, and then was not served for the rest of a period."""

    kind: str
    part: Part | None
    """None stands for all requests of the kind."""
    name: Hashable
    """The shard, the node or the key."""
    requests: int
    start_s: float
    end_s: float
    """The number of unserved requests, and the calls of the first and the last of them."""
    last: Operation
    keys: Sequence[object]
    """The last of these requests, and the keys of all."""
    is_final: bool
    """Whether the period is the whole history. Otherwise it is a long one between changes of the faults,
    so that a later recovery is probably the work of a restart. A set can be a suspect of both."""


def describe(suspects: Sequence[Suspect]) -> Iterator[tuple[Suspect, str]]:
    """Yield one sentence for the suspects of each part, with the one that it quotes."""
    final = {(each.kind, each.part, each.name) for each in suspects if each.is_final}
    groups = defaultdict[tuple[Part | None, str, bool], list[Suspect]](list)
    for each in suspects:
        if each.is_final or (each.kind, each.part, each.name) not in final:
            groups[each.part, "" if each.part else each.kind, each.is_final].append(each)
    for group in groups.values():
        worst = max(group, key=lambda each: each.requests)
        kinds = listed([*dict.fromkeys(each.kind for each in group)])
        names = [*dict.fromkeys(str(each.name) for each in group)]
        place = f" on {count_of(len(names), worst.part)} ({listed(names)})" if worst.part else ""
        start_s = min(each.start_s for each in group)
        end_s = max(each.end_s for each in group)
        until = "its last request at" if worst.is_final else "at least"
        error = visible(" ".join(str(worst.last.error or "no response").split()))
        text = (
            f"{kinds} stopped working{place} from {start_s:.1f} s until {until} {end_s:.1f} s; "
            f"{count_of(sum(each.requests for each in group), 'request')} went unserved, such as "
            f"that of {positions.place(worst.last.line)}, with {error:.200}"
        )
        yield worst, text


class _Period(NamedTuple):
    """A part of a history at whose end a set may have stopped."""

    places: range
    unserved: Sequence[int]
    """The places of the unserved requests that no fault excuses."""
    lasting_s: float
    is_final: bool = False


def suspects_in(
    requests: Requests,
    faults: Sequence[Fault],
    *,
    under_faults_s: float,
    parts: Sequence[Part | None] = (),
) -> list[Suspect]:
    """Return the largest sets that have stopped, by default of any part. See `Service.suspects`."""
    search, found = _Search(requests, faults), dict[tuple[Part | None, _Set, bool], Suspect]()
    wanted: Sequence[Part | None] = parts or (None, *_PARTS)
    for part in wanted:
        for period in search.periods(under_faults_s, is_of_node=part == "node"):
            for suspect in search.suspects(period, part):
                found.setdefault((part, (suspect.kind, suspect.name), period.is_final), suspect)
    return search.without_parts_of_shards([*found.values()])


class _Search:
    def __init__(self, requests: Requests, faults: Sequence[Fault]) -> None:
        self._requests, self._faults = requests, faults
        self._calls = requests.timings.calls
        self._is_served = requests.timings.has(Outcome.OK)
        self._unserved = [place for place in requests.failures if not self._is_served[place]]
        self._labels: dict[Part | None, Sequence[Hashable] | None] = {}
        self._first_served: dict[Part | None, dict[_Set, int]] = {}

    def periods(self, under_faults_s: float, *, is_of_node: bool) -> Iterator[_Period]:
        """Yield the whole history, and then each long period in which no fault began or ended.

        A fault that nothing has ended explains why a node is down, but not why a shard or a key is.
        """
        calls, unexcused, long = self._calls, list[int](), list[_Period]()
        changes = [(fault.start, 1) for fault in self._faults if is_of_node or fault.end < inf]
        changes += [(fault.end, -1) for fault in self._faults if fault.end < inf]
        start, active = -inf, 0
        for end, change in (*sorted(changes), (inf, 0)):
            places = range(bisect_left(calls, start), bisect_left(calls, end))
            unserved = self._unserved[_within(self._unserved, places.start, places.stop)]
            if not active:
                unexcused += unserved
            if active and not is_of_node:
                long.append(_Period(places, unserved, under_faults_s))
            elif not active:
                long.append(_Period(places, unserved, AFTERMATH_S))
            start, active = end, active + change
        whole = _Period(range(len(calls)), unexcused, _AT_END_S, is_final=True)
        return (each for each in (whole, *long) if self._is_lasting(each.unserved, each))

    def suspects(self, period: _Period, part: Part | None) -> Iterator[Suspect]:
        """Yield the sets of one part that have stopped in a period."""
        failing = self._by_set(period.unserved, part)
        candidates = {key: own for key, own in failing.items() if self._is_lasting(own, period)}
        streaks = self._streaks(candidates, period, part)
        if not streaks:
            return
        in_streaks = {place for streak in streaks.values() for place in streak}
        others = defaultdict[str, list[int]](list)
        for place in self._unserved[_within(self._unserved, period.places[0], period.places.stop)]:
            if place not in in_streaks:
                others[self._requests.kinds[place]].append(place)
        for (kind, name), streak in streaks.items():
            if self._chance(kind, streak, others[kind], part) * len(failing) > _CHANCE_MAX:
                continue
            if self._first_success(part).get((kind, name), inf) > streak[0]:
                continue
            if part == "node" and self._may_have_secondaries(kind, streak[0]):
                continue
            yield Suspect(
                kind=kind,
                part=part,
                name=name,
                requests=len(streak),
                start_s=(self._calls[streak[0]] - self._calls[0]) / NS_PER_S,
                end_s=(self._calls[streak[-1]] - self._calls[0]) / NS_PER_S,
                last=self._requests.failures[streak[-1]],
                keys=[self._requests.failures[place].key for place in streak],
                is_final=period.is_final,
            )

    def without_parts_of_shards(self, suspects: Sequence[Suspect]) -> list[Suspect]:
        """Leave out the keys whose whole shard is a suspect."""
        stopped = {(each.kind, each.name) for each in suspects if each.part == "shard"}
        shards, keys = (self._labels_of(part) if stopped else None for part in ("shard", "key"))
        shard_of = dict(zip(keys or (), shards or (), strict=True))
        return [
            each
            for each in suspects
            if each.part != "key" or (each.kind, shard_of.get(each.name)) not in stopped
        ]

    def _is_lasting(self, places: Sequence[int], period: _Period) -> bool:
        seconds = (self._calls[places[-1]] - self._calls[places[0]]) / NS_PER_S if places else 0
        return seconds >= period.lasting_s

    def _labels_of(self, part: Part | None) -> Sequence[Hashable] | None:
        if part not in self._labels:
            whole = [""] * len(self._calls)
            self._labels[part] = whole if part is None else self._requests.labels(part)
        return self._labels[part]

    def _by_set(self, places: Iterable[int], part: Part | None) -> dict[_Set, list[int]]:
        found, labels = defaultdict[_Set, list[int]](list), self._labels_of(part)
        for place in places:
            if labels and labels[place] is not None:
                found[self._requests.kinds[place], labels[place]].append(place)
        return found

    def _streaks(
        self, candidates: Mapping[_Set, list[int]], period: _Period, part: Part | None
    ) -> dict[_Set, list[int]]:
        """Return the unserved requests after each set's last success, if they have lasted."""
        kinds, labels = self._requests.kinds, self._labels_of(part) or ()
        last_served = dict[_Set, int]()
        first = min((own[0] for own in candidates.values()), default=period.places.stop)
        for place in reversed(range(first, period.places.stop)):
            if self._is_served[place] and (key := (kinds[place], labels[place])) in candidates:
                last_served.setdefault(key, place)
                if len(last_served) == len(candidates):
                    break
        streaks = {
            key: own[bisect_right(own, last_served.get(key, -1)) :]
            for key, own in candidates.items()
        }
        return {key: own for key, own in streaks.items() if self._is_lasting(own, period)}

    def _chance(
        self, kind: str, streak: Sequence[int], others: Sequence[int], part: Part | None
    ) -> float:
        """Return how likely a streak is if it is no worse than the `others` of its kind that failed."""
        served = self._served[kind]
        if part is None:  # it can only be compared with its own past
            errors = len(streak)
            failed = _count(self._unserved_by_kind[kind, ""], 0, streak[0])
            succeeded = _count(served, 0, streak[0])
        else:  # errors without a success between them may have one cause
            errors = len({bisect_left(served, place) for place in streak})
            failed = _count(others, streak[0], streak[-1])
            succeeded = _count(served, streak[0], streak[-1])
        # By Laplace's rule of succession, each error makes the next one more likely.
        return prod((failed + n + 1) / (failed + succeeded + n + 2) for n in range(errors))

    @cached_property
    def _served(self) -> defaultdict[str, list[int]]:
        """The places of the served requests of each kind."""
        found = defaultdict[str, list[int]](list)
        for place in compress(count(), self._is_served):
            found[self._requests.kinds[place]].append(place)
        return found

    @cached_property
    def _unserved_by_kind(self) -> dict[_Set, list[int]]:
        return self._by_set(self._unserved, None)

    def _first_success(self, part: Part | None) -> dict[_Set, int]:
        if part not in self._first_served:
            kinds, labels = self._requests.kinds, self._labels_of(part) or ()
            places = [*compress(count(), self._is_served)][::-1]
            sets = zip(map(kinds.__getitem__, places), map(labels.__getitem__, places), strict=True)
            self._first_served[part] = dict(zip(sets, places, strict=True))
        return self._first_served[part]

    def _may_have_secondaries(self, kind: str, stopped_at: int) -> bool:
        """A former primary may refuse requests. There is none if all that were asked early served."""
        first_fault = min((fault.start for fault in self._faults), default=inf)
        end = min(stopped_at, bisect_left(self._calls, first_fault))
        refusing = self._by_set(self._unserved[_within(self._unserved, 0, end)], "node")
        served_at = self._first_success("node")
        serving = {key for key, place in served_at.items() if key[0] == kind and place < end}
        return len(serving) < 2 or any(key[0] == kind and key not in serving for key in refusing)


def _within(places: Sequence[int], start: int, stop: int) -> slice:
    return slice(bisect_left(places, start), bisect_left(places, stop))


def _count(places: Sequence[int], start: int, stop: int) -> int:
    return bisect_left(places, stop) - bisect_left(places, start)
