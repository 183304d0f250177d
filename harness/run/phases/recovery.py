"""Find out whether a healed application serves requests again, by continuing its load for a moment.

Health checks and final reads do not show that: an API may accept connections, and still answer 500
because it never reconnects. A few errors prove nothing either. Each stale connection in a pool fails
once, and a circuit breaker stays open for a while.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from gong.harness.run.observations import Probed, Unserved
from gong.harness.run.phases.answers import Answer
from gong.harness.workloads import Worker
from gong.harness.workloads.load import Answered, Around, Context, Load, NotYet, Request, Step
from gong.history import Ok

_RECENT: Final = 5
OVERTIME: Final = 4
"""If errors come slowly, gong waits for enough of them for up to this multiple of its patience."""
_PROBE_S: Final = 10.0
"""How long gong waits for the load to produce each of its operations, unless one is failing."""
_GAP_S: Final = 0.1
_SLOWING: Final = 40
"""The gap between two requests grows to this fraction of the time since the first."""


def pause_after(waited_s: float, gap_s: float = _GAP_S) -> float:
    """Return the pause before the next probe, which grows with the time since the first."""
    return max(gap_s, waited_s / _SLOWING)


@dataclass(slots=True)
class _Streak:
    """The attempts of one operation at one node since it last succeeded."""

    f: str
    attempts: int = 0
    before_faults: int = 0
    probes: list[Answer] = field(default_factory=list)
    requests: tuple[Request, ...] = ()
    """The latest of the probes."""
    error: str = ""
    node: str = ""
    last: Answer = "served"
    is_recovered: bool = False

    @property
    def is_failing(self) -> bool:
        return not self.is_recovered and bool({"error", "unclear"} & {*self.probes[-_RECENT:]})


class Recovery:
    """Follows the responses to a load, and keeps that load so that it can be continued."""

    errors_min = 5
    """The number of attempts without a success from which gong concludes anything."""
    requests_max = 20
    gap_s = _GAP_S
    """The pause between two requests while none fails."""
    draws = 1
    """How many requests may be generated in search of one whose recovery is still open."""

    def __init__(self) -> None:
        self.rest: Load | None = None
        self.probed: Final = Probed()
        self.errors: Final[dict[int | None, BaseException | None]] = {}
        """What the latest request of each client has raised, if its worker says so."""
        self.route_of: Callable[[Request], object] = lambda _: None
        """Says which nodes a request calls, if each of them has to recover."""
        self._streaks: dict[tuple[str, object], _Streak] = {}
        """Only what has succeeded once can recover."""
        self._is_probing = False
        self.waited_s = self._patience_s = 0.0

    def following(self, load: Load) -> Load:
        """Return a load that sends the same requests, and leaves its state in `rest`."""
        return _Followed(load, self)

    def follow(self, answered: Answered) -> None:
        """See a response. By default, the workers call `note`, because they know its exception."""

    def kind_of(self, request: Request) -> str:
        """Name the kind of request that has to work again."""
        return request.f

    def is_open(self, request: Request) -> bool:
        """Return whether such a request has worked once, but not since the probes began."""
        kind = self.kind_of(request)
        return any(k == kind and not s.is_recovered for (k, _), s in self._streaks.items())

    @property
    def has_failures(self) -> bool:
        """Whether the last request of some kind has failed, although an earlier one was served."""
        return any(each.last in {"error", "unclear"} for each in self._streaks.values())

    @property
    def is_waiting(self) -> bool:
        """Whether some kind of request has been probed, and has not been served since."""
        return any(each.probes and not each.is_recovered for each in self._streaks.values())

    def note(self, answered: Answered, answer: Answer, *, route: object, has_faults: bool) -> None:
        """Count a response. Clients with the same `route` call the same nodes."""
        request, response = answered.request, answered.response
        place = self.kind_of(request), route
        streak = self._streaks.get(place)
        if answer == "served":
            self._streaks[place] = _Streak(str(response.f), is_recovered=self._is_probing)
            if self._is_probing:
                self._note_served_probe(answered)
        elif streak is not None:
            streak.attempts += 1
            streak.node, streak.last = response.node or "", answer
            if not has_faults:
                streak.before_faults += 1
            if self._is_probing:
                streak.probes.append(answer)
                streak.requests = (*streak.requests, request)[-_RECENT:]
            streak.error = str(response.error or "the result False")

    def _note_served_probe(self, answered: Answered) -> None:
        kind = self.kind_of(answered.request)
        self.probed.served.update(Probed.of_key(kind, key) for key in answered.request.keys)
        self.probed.served.add(Probed.of_node(answered.response.node or ""))
        self.probed.writes.append(answered.request)

    def probes(self, now: float, patience_s: float) -> Load:
        """Return the rest of the load, which ends when each operation has been served again."""
        assert self.rest is not None
        self._is_probing, self._patience_s = True, patience_s
        return _Probes(self.rest, self, began=now, due=now)

    def limit_s(self, sent: int) -> float:
        """Return for how long in all the probes go on, as things stand."""
        streaks = self._streaks.values()
        if errors := [len(each.probes) for each in streaks if each.is_failing]:
            return self._patience_s * (OVERTIME if max(errors) < self.errors_min else 1)
        if self.is_waiting:
            return _PROBE_S  # a service may refuse a valid token while its database recovers
        is_done = sent >= self.requests_max or all(each.is_recovered for each in streaks)
        return 0.0 if is_done else _PROBE_S

    async def retry(
        self, workers: Sequence[Worker], by_node: Mapping[str, Worker]
    ) -> list[Unserved]:
        """Repeat single requests after the probes. An application could take those for new ones."""
        return []

    def unserved(self) -> Iterator[Unserved]:
        """Yield the operations whose recovery the probes have not shown."""
        recovered = {kind for (kind, _), each in self._streaks.items() if each.is_recovered}
        for (kind, route), streak in self._streaks.items():
            node = "" if route is None else streak.node
            found = Unserved(
                "untested",
                streak.f,
                node,
                streak.attempts,
                streak.error,
                self.waited_s,
                kind,
                requests=streak.requests,
            )
            is_erring = streak.is_failing or (not streak.probes and streak.last != "refused")
            if streak.is_recovered:
                continue
            if is_erring and streak.attempts >= self.errors_min:
                is_proven = (
                    streak.probes.count("error") >= self.errors_min > streak.before_faults
                    and self.waited_s >= self._patience_s
                )
                yield replace(found, state="broken" if is_proven else "unclear")
            elif kind not in recovered:
                recovered.add(kind)  # one finding is enough
                yield found


class ApplicationRecovery(Recovery):
    """Also follows each key. gong cannot repeat a request, so it waits for the load to send another."""

    def __init__(self) -> None:
        super().__init__()
        self._worked: set[tuple[str, str]] = set()
        self._failing: dict[tuple[str, str], _Streak] = {}
        """The keys whose latest request has failed, unless they have only ever been refused."""

    def note(self, answered: Answered, answer: Answer, *, route: object, has_faults: bool) -> None:
        """Count a response for its kind and for its key."""
        super().note(answered, answer, route=route, has_faults=has_faults)
        request, response = answered.request, answered.response
        if request.key is None:
            return
        name = Probed.of_key(self.kind_of(request), request.key)
        if isinstance(response, Ok) or answer == "served":
            self._worked.add(name)
            self._failing.pop(name, None)
        elif name in self._worked or answer != "refused":
            streak = self._failing.setdefault(name, _Streak(request.f))
            streak.attempts += 1
            streak.last = answer
            streak.requests, streak.error = (request,), str(response.error)
            if self._is_probing:
                streak.probes.append(answer)

    @property
    def has_failures(self) -> bool:
        """Whether some kind is failing, or some key. The other keys would hide that."""
        is_failing = (
            each.last != "refused" and each.attempts > 1 for each in self._failing.values()
        )
        return super().has_failures or any(is_failing)

    def _suspects(self) -> Iterator[tuple[str, _Streak]]:
        """Yield the failing keys with their kinds. One error says nothing about a key that is used once."""
        for name, streak in self._failing.items():
            if name in self._worked or streak.attempts > 1:
                yield name[0], streak

    def limit_s(self, sent: int) -> float:
        """Go on for a few requests if a key was left failing, and for longer if it fails again."""
        is_open = any(each.probes or sent < self.requests_max for _, each in self._suspects())
        return max(super().limit_s(sent), _PROBE_S if is_open else 0.0)

    def unserved(self) -> Iterator[Unserved]:
        """Also yield the keys that keep failing, although their operation has been served again."""
        yield from super().unserved()
        for kind in dict.fromkeys(k for (k, _), each in self._streaks.items() if each.is_recovered):
            own = [each for k, each in self._suspects() if k == kind]
            stopped = [each for each in own if each.probes and each.attempts >= self.errors_min]
            # The load has sent too few requests to the other keys to show whether they work again.
            reported = {id(each) for each in stopped}
            if unproven := [each for each in own if id(each) not in reported]:
                keys = tuple(each.requests[-1].key for each in unproven)
                yield Unserved("unused", unproven[0].f, "", 0, "", self.waited_s, keys=keys)
            if stopped:
                worst = max(stopped, key=lambda each: each.attempts)
                requests = tuple(each.requests[-1] for each in stopped)
                yield Unserved(
                    "suspect",
                    worst.f,
                    "",
                    worst.attempts,
                    worst.error,
                    self.waited_s,
                    keys=tuple(request.key for request in requests),
                    requests=requests,
                )


@dataclass(frozen=True, slots=True)
class _Followed(Around):
    recovery: Recovery

    def update(self, answered: Answered, context: Context) -> Load:
        self.recovery.follow(answered)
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
        step = NotYet(self.due) if context.time < self.due else self._draw(context)
        if isinstance(step, NotYet):
            return NotYet(min(step.until, self.began + limit_s + _GAP_S), step.load)
        return step

    def _draw(self, context: Context) -> Step:
        step = None
        for _ in range(self.recovery.draws):
            step = Around.next(self, context)
            if not isinstance(step, tuple) or self.recovery.is_open(step[0]):
                break
        return step

    def update(self, answered: Answered, context: Context) -> Load:
        self.recovery.follow(answered)
        return Around.update(self, answered, context)

    def pass_on(self, request: Request, after: Load) -> Step:
        recovery, waited_s = self.recovery, self.recovery.waited_s
        gap_s = _GAP_S if recovery.is_waiting else recovery.gap_s
        due = self.began + waited_s + pause_after(waited_s, gap_s)
        return request, replace(self, load=after, due=due, sent=self.sent + 1)
