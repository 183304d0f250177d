"""The calls that a run has seen, the faults that it has tried at each, and which to try next."""

import re
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from math import inf
from random import Random
from typing import Any, Final

from gong.harness.cluster.calls.names import BINARY, ENCRYPTED, Name
from gong.harness.cluster.calls.responses import Content
from gong.harness.cluster.calls.tracking import CALLS_MAX, Call
from gong.harness.faults.coverage.points import PointCoverage
from gong.harness.faults.plan import ACTIONS, LOSING, Action
from gong.harness.formatting.plurals import count_of

_HARMLESS: Final = re.compile(
    r"# |(?:auth|begin|client|connect|deallocate|get|head|hello|hget\w*|exists|info|ping|pong|"
    r"connection|channel|confirm|basic\.qos|(?:queue|exchange)\.(?:declare|bind)|"
    r"rollback|select|set autocommit|set names|show|start transaction|sub|user)\b",
    re.IGNORECASE,
)
"""Requests that begin like this usually change nothing. They are only tried later than others."""
_SAVEPOINT: Final = re.compile(r"(?:release )?savepoint\b", re.IGNORECASE)
READ: Final = re.compile(r"(?:exists|get|head|hget\w*|select)\b", re.IGNORECASE)
HTTP_CALL: Final = re.compile(r"(?:GET|HEAD|POST|PUT|PATCH|DELETE) /")
_REPEAT_S: Final = 3.5
"""How long a call is spared while others have had fewer faults. Minor calls wait longer still."""
_RARE_SHARE: Final = 0.05
"""gong does not wait for a call that is this much rarer than the most common one."""
_REGULAR: Final = 10
"""A call that has occurred this often will probably occur again."""
LONG_PAUSE: Final = "long pause"
"""It is counted apart from `pause-caller`, because a short pause says nothing about a lease."""


def point_of(action: str, call: Call | str) -> str:
    """Return the name under which the tries of one fault at one call are counted."""
    return f"{action} at {call}"


def at_empty_poll(action: str) -> str:
    """Return the name under which an action is counted if it hit a poll that found no work."""
    return f"{action} without work"


def is_minor(call: Call) -> bool:
    """Return whether a call probably changes nothing, or ends a transaction that did not."""
    name = call.name
    is_greeting = name == Name(BINARY)
    is_harmless = any(_HARMLESS.match(words) for words in (name.words, name.after))
    return is_greeting or is_harmless or bool(_SAVEPOINT.match(name.words))


@dataclass(slots=True)
class CallCoverage(PointCoverage):
    """A point is one kind of fault at one call. `seen` has those that the run's faults can try."""

    kind = "call"
    calls: Counter[Call] = field(default_factory=Counter)
    contents: Counter[tuple[Call, Content]] = field(default_factory=Counter)
    lost: Counter[Call] = field(default_factory=Counter)
    """How many responses to each call a fault has lost, apart from those to empty polls."""
    _empty_points: dict[str, str] = field(default_factory=dict)
    """For the points of polls that have never found work, the names of their tries without work."""

    def learn(
        self,
        seen: Mapping[Call, int],
        actions: Mapping[Call, Collection[Action]],
        contents: Mapping[tuple[Call, Content], int] | None = None,
    ) -> None:
        """Take over how often each call has occurred, and add what a fault can do at each."""
        self.calls, self.contents = Counter(seen), Counter(contents)
        self._empty_points = {
            point_of(action, call): point_of(at_empty_poll(action), call)
            for call in seen
            if not self.contents[call, Content.SOMETHING]
            for action in LOSING
        }
        for call, possible in actions.items():
            for action in possible:
                self.seen[point_of(action, call)] = seen[call]

    def tries(self, point: str) -> int:
        """Also count the tries at a poll that has never found work, or it would get every fault."""
        names = filter(None, (point, self._empty_points.get(point)))
        return sum(PointCoverage.tries(self, name) for name in names)

    def delays_across_calls_s(self) -> dict[str, float]:
        """Return `delays_s` for all points, such that each call gets a fault before any gets two.

        Otherwise the calls of an API, which come first and most often, would take the whole run.
        """
        calls = {point_of(action, call): call for call in self.calls for action in ACTIONS}
        delays_s = self.delays_s(self.seen, {each for each in calls if is_minor(calls[each])})
        tries = Counter[Call]()
        for point, call in calls.items():
            tries[call] += self.tries(point)
        best = [point for point, delay_s in delays_s.items() if not delay_s]
        common = _RARE_SHARE * max(self.calls.values(), default=0)
        fewest = min((tries[calls[p]] for p in best if self.seen[p] >= common), default=inf)
        return delays_s | {point: _REPEAT_S for point in best if tries[calls[point]] > fewest}

    def choose_for_long_pause(
        self, calls: Sequence[Call], replicated: Collection[str], random: Random
    ) -> Call:
        """Return the call at which a pause that outlasts a lease is most likely to do harm.

        That needs another node which takes over, as a `replicated` role has, and the response to a
        read, on which the caller acts when it is out of date.
        """

        def rank(call: Call) -> tuple[object, ...]:
            return (
                self.calls[call] < _REGULAR,
                self.tries(point_of(LONG_PAUSE, call)),
                call.caller not in replicated,
                not READ.match(call.name.words),
                is_minor(call),
            )

        return min(random.sample(calls, len(calls)), key=rank)

    def _tries_at(self, call: Call) -> dict[Action, int]:
        tries = Counter({each: self.tried[point_of(each, call)] for each in ACTIONS})
        tries["pause-caller"] += self.tried[point_of(LONG_PAUSE, call)]
        for action in LOSING:
            tries[action] += self.tried[point_of(at_empty_poll(action), call)]
        return dict(+tries)

    def _untried_at(self, call: Call) -> list[Action]:
        tried = self._tries_at(call)
        return [each for each in ACTIONS if point_of(each, call) in self.seen and each not in tried]

    def _polls_at(self, call: Call) -> dict[str, Any]:
        if not (empty := self.contents[call, Content.NOTHING]):
            return {}
        with_work = self.contents[call, Content.SOMETHING]
        return {"polls": {"empty": empty, "with_work": with_work, "lost": self.lost[call]}}

    def notes(self) -> list[str]:
        """Return the sentences that accompany a verdict."""
        if not self.calls:
            return []
        tried = sum(bool(self._tries_at(call)) for call in self.calls)
        hit = {point.replace(at_empty_poll(""), "", 1) for point in self.tried}
        note = (
            f"gong saw {count_of(len(self.calls), 'distinct call')} and tried {tried}, with "
            f"{len(hit)} of the {len(hit.union(self.seen))} possible faults. The report "
            "and result.json list them."
        )
        return [note]

    def hints(self) -> list[str]:
        """Say which calls gong could not tell apart."""
        found = [
            f"the calls from {call.caller} to {call.callee} are encrypted, so gong cannot tell "
            "them apart, and a replay may hit another one; turn TLS off to try each call"
            for call in self.calls
            if call.name.words == ENCRYPTED
        ]
        if len(self.calls) > CALLS_MAX:
            found.append(f"gong tells {CALLS_MAX} calls apart, and took all further ones for one")
        return found

    def as_json(self) -> dict[str, Any] | None:
        """Return the field `calls` of a result, ordered by link and then with the rarest first."""
        ordered = sorted(self.calls, key=lambda call: (call.caller, call.callee, self.calls[call]))
        calls = [
            {
                "caller": call.caller,
                "callee": call.callee,
                "request": str(call.name),
                "seen": self.calls[call],
                "may_write": not is_minor(call),
                "tried": self._tries_at(call),
                "untried": self._untried_at(call),
            }
            | self._polls_at(call)
            for call in ordered
        ]
        tried = sum(bool(each["tried"]) for each in calls)
        return {"seen": len(calls), "tried": tried, "calls": calls} if calls else None
