"""Find out whether a healed application serves requests again, by continuing its load for a moment.

Health checks and final reads do not show that: an API may accept connections, and still answer 500
because it never reconnects. A few errors prove nothing either. Each stale connection in a pool fails
once, and a circuit breaker stays open for a while.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Final, Literal

from gong.harness.run.observations import Unserved
from gong.harness.stack.handles import HttpError
from gong.harness.workloads.load import Answered, Around, Context, Load, NotYet, Request, Step
from gong.history import MISMATCH, Fail, Ok, Response

_ERRORS_MIN: Final = 5
"""The number of attempts without a success from which gong concludes anything."""
_REQUESTS_MAX: Final = 20
_PROBE_S: Final = 10.0
"""How long gong waits for the load to produce each of its operations, unless one is failing."""
_GAP_S: Final = 0.1
_SLOWING: Final = 40
"""The gap between two requests grows to this fraction of the time since the first."""

Answer = Literal["served", "refused", "error", "unclear"]


def answer_of(response: Response, error: BaseException | None) -> Answer:
    """Classify a response. A refusal, such as 429 or "sold out", comes from a working application."""
    if isinstance(response, Ok):
        return "refused" if response.value is False else "served"
    if response.error == MISMATCH:
        return "served"
    if isinstance(error, HttpError):
        return "error" if error.response is None or error.response.status >= 500 else "refused"
    if error is None or isinstance(error, ConnectionError | TimeoutError):
        return "error"
    return "refused" if isinstance(response, Fail) else "unclear"


@dataclass(slots=True)
class _Streak:
    """The attempts of one operation at one node since it last succeeded."""

    attempts: int = 0
    before_faults: int = 0
    probes: list[Answer] = field(default_factory=list)
    error: str = ""
    node: str = ""
    last: Answer = "served"
    is_recovered: bool = False

    @property
    def is_failing(self) -> bool:
        return not self.is_recovered and bool({"error", "unclear"} & {*self.probes[-_ERRORS_MIN:]})


class Recovery:
    """Follows the responses to a load, and keeps that load so that it can be continued."""

    def __init__(self) -> None:
        self.rest: Load | None = None
        self._streaks: dict[tuple[str, object], _Streak] = {}
        """Only what has succeeded once can recover."""
        self._is_probing = False
        self.waited_s = self._patience_s = 0.0

    def following(self, load: Load) -> Load:
        """Return a load that sends the same requests, and leaves its state in `rest`."""
        return _Followed(load, self)

    def note(self, response: Response, answer: Answer, *, route: object, has_faults: bool) -> None:
        """Count a response. Clients with the same `route` call the same nodes."""
        place = str(response.f), route
        streak = self._streaks.get(place)
        if answer == "served":
            self._streaks[place] = _Streak(is_recovered=self._is_probing)
        elif streak is not None:
            streak.attempts += 1
            streak.node, streak.last = response.node or "", answer
            if not has_faults:
                streak.before_faults += 1
            if self._is_probing:
                streak.probes.append(answer)
            streak.error = str(response.error or "the result False")

    def probes(self, now: float, patience_s: float) -> Load:
        """Return the rest of the load, which ends when each operation has been served again."""
        assert self.rest is not None
        self._is_probing, self._patience_s = True, patience_s
        return _Probes(self.rest, self, began=now, due=now)

    def limit_s(self, sent: int) -> float:
        """Return for how long in all the probes go on, as things stand."""
        streaks = self._streaks.values()
        if any(each.is_failing for each in streaks):
            return self._patience_s
        if any(each.probes and not each.is_recovered for each in streaks):
            return _PROBE_S  # a service may refuse a valid token while its database recovers
        is_done = sent >= _REQUESTS_MAX or all(each.is_recovered for each in streaks)
        return 0.0 if is_done else _PROBE_S

    def unserved(self) -> Iterator[Unserved]:
        """Yield the operations whose recovery the probes have not shown."""
        recovered = {f for (f, _), each in self._streaks.items() if each.is_recovered}
        for (f, _), streak in self._streaks.items():
            found = Unserved(
                "untested", f, streak.node, streak.attempts, streak.error, self.waited_s
            )
            is_erring = streak.is_failing or (not streak.probes and streak.last != "refused")
            if streak.is_recovered:
                continue
            if is_erring and streak.attempts >= _ERRORS_MIN:
                is_proven = (
                    streak.probes.count("error") >= _ERRORS_MIN > streak.before_faults
                    and self.waited_s >= self._patience_s
                )
                yield replace(found, state="broken" if is_proven else "unclear")
            elif f not in recovered:
                recovered.add(f)  # one warning is enough
                yield found


@dataclass(frozen=True, slots=True)
class _Followed(Around):
    recovery: Recovery

    def update(self, answered: Answered, context: Context) -> Load:
        # Each request has a response, so the last update sees the final state.
        self.recovery.rest = load = self.load.update(answered, context)
        return replace(self, load=load)


@dataclass(frozen=True, slots=True)
class _Probes(Around):
    recovery: Recovery
    began: float
    due: float
    sent: int = 0

    def next(self, context: Context) -> Step:
        self.recovery.waited_s = waited_s = context.time - self.began
        if waited_s >= (limit_s := self.recovery.limit_s(self.sent)):
            # A request that is still in flight may fail, and so prolong the probes.
            return None if len(context.free) == len(context.clients) else NotYet()
        step = NotYet(self.due) if context.time < self.due else Around.next(self, context)
        if isinstance(step, NotYet):
            return NotYet(min(step.until, self.began + limit_s + _GAP_S), step.load)
        return step

    def pass_on(self, request: Request, after: Load) -> Step:
        waited_s = self.recovery.waited_s
        due = self.began + waited_s + max(_GAP_S, waited_s / _SLOWING)
        return request, replace(self, load=after, due=due, sent=self.sent + 1)
