"""Inject a fault at a call from one service to another, preferring the calls that are untried."""

from collections.abc import Iterator, Sequence
from math import inf
from random import Random
from typing import Final

import trio

from gong.harness.cluster.calls.names import is_http
from gong.harness.cluster.calls.responses import Content
from gong.harness.cluster.calls.tracking import Call, Request, Side
from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.roles import stated_settle_s
from gong.harness.faults.actions.calls import AT_CALLS
from gong.harness.faults.actions.links import links_in_use
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.coverage.calls import HTTP_CALL, is_minor, point_of
from gong.harness.faults.coverage.points import DELAY_MAX_S
from gong.harness.faults.fault import (
    Actions,
    Kind,
    Need,
    Needs,
    Placement,
    Strategy,
    variant,
)
from gong.harness.faults.moments.traffic import calls_of
from gong.harness.faults.moments.watch import Choice, Event
from gong.harness.faults.obstacle import Obstacle
from gong.harness.faults.plan import (
    ACTIONS,
    CALL_FAULT_MAX_S,
    LOSING,
    WAIT_S,
    Action,
    Moment,
    Step,
)
from gong.harness.virtual.supervisor import is_supervised

_HASTE: Final = 3.0
"""Calls come up more often than the rare crash points, so gong waits less for a better one."""
_NEW_S: Final = 1.0
"""How long a call is spared at its first occurrence, because its name may contain random data."""
_EMPTY_POLL_SHARE: Final = 0.7
"""A fault spends this share of its wait on a poll that finds work, before it takes an empty one."""
_HANG_S: Final = (2.0, 6.0, 12.0)
_HOLD_S: Final = (0.25, 1.0, 3.0)
_PAUSE_S: Final = (1.5, 3.0, 6.0, 12.0, 35.0, 70.0, 130.0, 310.0)
"""Each of these outlasts a common length of a lease."""
_LAST_PART_S: Final = 10.0
"""In this part of a run in virtual time, a long pause takes no time away from other faults."""
_LAST_PAUSE_S: Final = (70.0, 70.0, 70.0, 130.0, 310.0)
"""A queue may need another 30 s to notice that a lease of 30 s has expired."""
_LEASE_MARGIN: Final = 1.2
_STALL_S: Final = 40.0
"""How long the last pause waits for its call, which the lease of a killed process may hold up."""
LAST_PAUSE: Final = Moment("response", within_s=_STALL_S + WAIT_S, outlasts_load=True)
"""The last pause may also hit the backlog that remains at the time limit."""
_AFTERMATH_S: Final = 3.0
"""The clients should still send requests for this long after a fault."""
_OF_CALLERS: Final = ("kill-caller", "pause-caller")
_OF_REQUESTS: Final = ("http-503", "hold-request", "late-request", "http-429")
_OF_HTTP: Final = ("http-504", "http-503", "http-429")
_BRIEF: Final = ("lose-response", "kill-caller")
"""These come first at each call, because they leave the most time to other faults."""
_LEFT_OUT_WITH: Final = {
    "kill": ("kill-caller",),
    "pause": ("pause-caller",),
    "http-errors": _OF_HTTP,
}
_LINKS: Final = (Need.CALLS, Ability.BREAK)
_NO_TIME: Final = Obstacle("no call came up in time", needs_time=True)
_NO_CALLS: Final = (
    "gong saw no call to which it applies; a service must use the address that gong gives it for "
    "another, and gong's own clients are neither killed nor paused"
)


class AtCall(Strategy):
    """Loses a response, kills or pauses a caller, or holds a request, at each distinct call."""

    name = "calls"
    choices: tuple[Action, ...] = (*_BRIEF, "pause-caller", "hold-request", *_OF_HTTP)
    needs: Needs = (*_LINKS, Need.KILL, Need.PAUSE)
    placement: tuple[Placement, ...] = (
        Placement.EVERY_ROUND,
        Placement.DURING_RECOVERY,
        Placement.ALONE,
    )
    chooses_moment = acts_on_links = in_stacks = True
    in_all = tests_failover = False
    affects = "calls"
    pattern = ""
    """If this regular expression is set, the fault takes all calls that it matches, and no other."""
    never_killed: tuple[int, ...] = ()
    """The callers that it does not kill."""

    @property
    def actions(self) -> Actions:
        """The actions at calls."""
        return AT_CALLS

    @classmethod
    def without(cls, kind: str) -> Kind | None:
        """Return a fault that lacks one of the actions, if that or its like is left out."""
        left_out = _LEFT_OUT_WITH.get(kind, (kind,))
        if left_out[0] not in ACTIONS or issubclass(cls, _OneAction):
            return None
        return variant(cls, choices=tuple(each for each in cls.choices if each not in left_out))

    @classmethod
    def at_event(cls, source: str, text: str) -> Kind:
        """Return a fault that takes only the calls that match."""
        return (
            variant(cls, pattern=text) if source == "response" else super().at_event(source, text)
        )

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the step, and note the calls that have been seen."""
        self._cluster, self._calls, self._random = cluster, calls_of(cluster.network), random
        self._coverage = cluster.stats.calls
        self._learn()
        try:
            await super().inject(cluster, random)
        finally:
            self._learn()

    def propose(self, cluster: ClusterControl, random: Random) -> Iterator[Choice]:
        """Propose one action at one call."""
        possible = self._possible()
        pausable = [call for call, actions in possible.items() if "pause-caller" in actions]
        pause_s = self._last_pause_s() if pausable and not self.pattern else None
        cluster.stats.not_injected[self.name] = _NO_TIME if any(possible.values()) else _NO_CALLS
        yield self._last_pause(pausable, pause_s) if pause_s else self._least_tried()

    def _learn(self) -> None:
        self._coverage.learn(self._calls.seen, self._possible(), self._calls.contents)

    def _possible(self) -> dict[Call, list[Action]]:
        possible = {}
        for call, links in self._calls.links.items():
            allowed = {each for link in links for each in self._actions_on(call, *link)}
            possible[call] = [each for each in ACTIONS if each in allowed]
        return possible

    def _actions_on(self, call: Call, source: int, target: int) -> Sequence[Action]:
        """Return the actions that may hit a link. A role that makes calls spares its own callers."""
        links = links_in_use(self, self._cluster)
        if self.links and (source, target) not in links:
            return ()
        callers = {caller for caller, _ in links} & {*self.among}
        is_spared = source == CLIENTS or (callers and source not in callers)
        # To gong's own clients, an error status means no more than a lost response.
        has_statuses = HTTP_CALL.match(call.name.words) and (
            source != CLIENTS or isinstance(self, _OneAction)
        )
        excluded = (*(_OF_CALLERS if is_spared else ()), *(() if has_statuses else _OF_HTTP))
        if source in self.never_killed:
            excluded += ("kill-caller",)
        if not isinstance(self, _OneAction):
            for kind in "kill", "pause":
                if self._cluster.leaves_out(f"{kind}:{call.caller}"):
                    excluded += _LEFT_OUT_WITH[kind]
        return [each for each in self.choices if each not in excluded]

    def _actions_at(self, event: Event) -> tuple[Call, Sequence[Action]]:
        assert event.stop is not None
        request = event.stop.request
        is_up = request.source == CLIENTS or self._cluster.running(request.source)
        actions = self._actions_at_request(request) if is_up else ()
        return request.call, actions

    def _actions_at_request(self, request: Request) -> Sequence[Action]:
        actions = self._actions_on(request.call, request.source, request.target)
        return [each for each in actions if each not in _OF_HTTP or is_http(request.sent)]

    def _last_pause(self, calls: Sequence[Call], seconds: float) -> Choice:
        """Pause at the most promising of these calls, or at any if that one does not come."""
        replicated = {
            call.caller
            for call, links in self._calls.links.items()
            if len({s for s, _ in links}) > 1
        }
        best = self._coverage.choose_for_long_pause(calls, replicated, self._random)

        def delay_s(event: Event) -> float:
            call, possible = self._actions_at(event)
            return inf if "pause-caller" not in possible else 0.0 if call == best else _STALL_S

        return Choice(LAST_PAUSE, lambda _: Step(kind="pause-caller", length_s=seconds), delay_s)

    def _least_tried(self) -> Choice:
        """Take the first call at which an action is untried, or else the least tried."""
        coverage, planned = self._coverage, self._cluster.planned
        order = [
            *self._random.sample(_BRIEF, len(_BRIEF)),
            "http-504",
            "cut-response",
            *_OF_REQUESTS,
            "pause-caller",
        ]
        delays_s = coverage.delays_across_calls_s()
        wait_s = (planned and planned.wait_s) or WAIT_S

        def best(call: Call, possible: Sequence[Action]) -> Action:
            return min(possible, key=lambda a: (coverage.tries(point_of(a, call)), order.index(a)))

        def delay_s(event: Event) -> float:
            call, possible = self._actions_at(event)
            if not possible or event.source != self._side_of(action := best(call, possible), call):
                return inf
            if action in LOSING and self._may_find_work(event):
                return _EMPTY_POLL_SHARE * wait_s
            if self.pattern:
                return 0.0
            point = point_of(action, call)
            if_new_s = DELAY_MAX_S if coverage.tries(point) or is_minor(call) else 0.0
            return delays_s.get(point, if_new_s) / _HASTE + (
                _NEW_S if self._calls.seen[call] <= 1 else 0.0
            )

        def step(event: Event) -> Step:
            assert event.stop is not None
            call = event.stop.request.call
            action = best(call, self._actions_at_request(event.stop.request))
            return Step(kind=action, length_s=self._seconds(action, call))

        at = Moment("response", pattern=self.pattern, within_s=wait_s)
        return Choice(at, step, delay_s, also=("request",))

    def _may_find_work(self, event: Event) -> bool:
        """Return whether the event is an empty poll of a call that has had work at other times."""
        assert event.stop is not None
        has_had_work = self._calls.contents[event.stop.request.call, Content.SOMETHING] > 0
        return event.stop.is_empty_poll and has_had_work

    def _is_second_try(self, action: Action, call: Call) -> bool:
        return self._coverage.tries(point_of(action, call)) % 2 == 1

    def _side_of(self, action: Action, call: Call) -> Side:
        # The previous step of a caller may have had no response, as a message to a queue has none.
        is_before = action == "kill-caller" and self._is_second_try(action, call)
        return "request" if is_before or action in _OF_REQUESTS else "response"

    def _last_pause_s(self) -> float | None:
        """Return the length of the long pause that ends a run in virtual time, if it is due."""
        if not (is_supervised() and self._coverage.tried):
            return None
        system, left_s = self._cluster.system, self._cluster.deadline - trio.current_time()
        if lease_s := stated_settle_s(system):
            pause_s = min(round(_LEASE_MARGIN * lease_s, 1), CALL_FAULT_MAX_S)
        else:
            pause_s = _draw(_LAST_PAUSE_S, self._random)
        return pause_s if left_s < min(pause_s, _LAST_PART_S) else None

    def _seconds(self, action: Action, call: Call) -> float:
        """Choose how long the action lasts. A lost response is a reset and a hang in turn."""
        match action:
            case "pause-caller":
                lengths: Sequence[float] = _PAUSE_S
            case "hold-request" | "late-request":
                lengths = _HOLD_S
            case "lose-response" if self._is_second_try(action, call):
                lengths = _HANG_S
            case _:
                return 0.0
        left_s = self._cluster.deadline - trio.current_time() - _AFTERMATH_S
        return _draw([each for each in lengths if each <= left_s] or lengths[:1], self._random)


def _draw(lengths: Sequence[float], random: Random) -> float:
    """Draw a length, and prefer the short ones, which leave more time to other faults."""
    return random.choices(lengths, [each**-0.5 for each in lengths])[0]


class _OneAction(AtCall):
    in_stacks = False


class LoseResponse(_OneAction):
    """Lets a request take effect, and resets its connection instead of delivering the response."""

    choices, needs = ("lose-response",), _LINKS


class CutResponse(_OneAction):
    """Delivers only the beginning of a response, and then closes its connection."""

    choices, needs = ("cut-response",), _LINKS
    placement = (*AtCall.placement, Placement.OWN_RUNS)

    def _actions_on(self, call: Call, source: int, target: int) -> Sequence[Action]:
        """Spare gong's clients if the fault has other links.

        A test's client may take a part of a response for the whole, and so record a wrong result.
        """
        if source == CLIENTS and any(CLIENTS not in link for link in self.links):
            return ()
        return super()._actions_on(call, source, target)


class KillCaller(_OneAction):
    """Kills a service after its request has taken effect, before it can act on the response."""

    choices, needs = ("kill-caller",), (*_LINKS, Need.KILL)


class PauseCaller(_OneAction):
    """Pauses a service just as a response arrives, for long enough that a lease may expire."""

    choices, needs = ("pause-caller",), (*_LINKS, Need.PAUSE)


class HoldRequest(_OneAction):
    """Holds one request back, while those on other connections pass."""

    choices, needs = ("hold-request",), _LINKS


class HttpErrors(_OneAction):
    """Answers an HTTP request with 503 or 429, or with 504 after it has taken effect."""

    choices, needs = _OF_HTTP, _LINKS


class LateRequest(_OneAction):
    """Resets a caller's connection while its request is in flight, and then delivers the request."""

    choices, needs = ("late-request",), _LINKS
