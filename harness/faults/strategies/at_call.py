"""Inject a fault at a call from one service to another, preferring the calls that are untried.

A proxy holds the request or the response back until the fault is in place. To both ends this is
only a slow network, so the fault is exact however long gong takes to send a signal.
"""

from collections.abc import Callable, Sequence
from math import inf
from random import Random
from typing import Final

import trio

from gong.harness.cluster.network.call_names import ids_in
from gong.harness.cluster.network.calls import Call, Request, Side, Stop
from gong.harness.cluster.network.interface import CLIENTS, Ability
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.roles import layout_of, stated_settle_s
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.coverage.calls import LONG_PAUSE, is_minor, point_of
from gong.harness.faults.coverage.points import DELAY_MAX_S
from gong.harness.faults.fault import Fault, Kind, Need, Needs, Placement
from gong.harness.faults.plan import (
    ACTIONS,
    CALL_FAULT_MAX_S,
    REPLAY_WAIT_S,
    WAIT_S,
    Action,
    CallFault,
)
from gong.harness.virtual.supervisor import is_supervised

_HASTE: Final = 3.0
"""Calls come up more often than the rare crash points, so gong waits less for a better one."""
_NEW_S: Final = 1.0
"""How long a call is spared at its first occurrence, because its name may contain random data."""
_HANG_S: Final = (2.0, 6.0, 12.0)
_HOLD_S: Final = (0.25, 1.0, 3.0)
_OVERTAKE_S: Final = 4.0
"""How much longer a request is held, if no other has passed it yet."""
_PAUSE_S: Final = (1.5, 3.0, 6.0, 12.0, 35.0, 70.0, 130.0, 310.0)
"""Each of these outlasts a common length of a lease."""
_LAST_PART_S: Final = 10.0
"""In this part of a run in virtual time, a long pause takes no time away from other faults."""
_LAST_PAUSE_S: Final = (70.0, 70.0, 70.0, 130.0, 310.0)
"""A queue may need another 30 s to notice that a lease of 30 s has expired."""
_LEASE_MARGIN: Final = 1.2
_STALL_S: Final = 40.0
"""How long the last pause waits for its call, which the lease of a killed process may hold up."""
_AFTERMATH_S: Final = 3.0
"""The clients should still send requests for this long after a fault."""
_DELIVERY_S: Final = 0.02
_OF_CALLERS: Final = ("kill-caller", "pause-caller")
_OF_REQUESTS: Final = ("hold-request", "late-request")
_BRIEF: Final = ("lose-response", "kill-caller")
"""These come first at each call, because they leave the most time to other faults."""
_LEFT_OUT_WITH: Final = {"kill": "kill-caller", "pause": "pause-caller"}
_LINKS: Final = (Need.CALLS, Ability.BREAK)
_NO_TIME: Final = "no call came up in time; raise --time-limit"
_NO_CALLS: Final = (
    "gong saw no call to which it applies; a service must use the address that gong gives it for "
    "another, and gong's own clients are neither killed nor paused"
)


class AtCall(Fault):
    """Loses a response, kills or pauses a caller, or holds a request, at each distinct call."""

    name = "calls"
    actions: tuple[Action, ...] = (*_BRIEF, "pause-caller", "hold-request")
    needs: Needs = (*_LINKS, Need.KILL, Need.PAUSE)
    placement = (Placement.EVERY_ROUND, Placement.DURING_RECOVERY, Placement.ALONE)
    marks_start = is_momentary = chooses_moment = acts_on_links = in_stacks = True
    in_all = tests_failover = False
    affects = "calls"

    @classmethod
    def without(cls, kind: str) -> Kind | None:
        """Return a fault that lacks one of the actions, if that or its like is left out."""
        left_out = _LEFT_OUT_WITH.get(kind, kind)
        if left_out not in ACTIONS or cls.name.partition(":")[0] in ACTIONS:
            return None
        actions = tuple(each for each in cls.actions if each != left_out)
        changed = {"__module__": __name__, "name": cls.name, "actions": actions}
        return type(cls.__name__, (cls,), changed)

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Wait for a call, and carry out one of the actions at it."""
        assert isinstance(cluster.network, Proxies)
        assert cluster.network.calls is not None
        self._cluster, self._calls, self._random = cluster, cluster.network.calls, random
        self._coverage = cluster.stats.calls
        stored = (cluster.planned and cluster.planned.call) or None
        self._is_last_pause = False
        try:
            if stop := await (self._repeat(stored) if stored else self._choose()):
                try:
                    await self._strike(stop)
                finally:
                    stop.released.set()
        finally:
            self._learn()

    def _learn(self) -> None:
        seen, links = self._calls.seen, self._calls.links
        possible = {
            call: {action for link in links[call] for action in self._actions_on(*link)}
            for call in seen
        }
        self._coverage.learn(seen, possible)

    def _actions_on(self, source: int, target: int) -> Sequence[Action]:
        """Return the actions that may hit a link. A role that makes calls spares its own callers."""
        if self.links and (source, target) not in self.links:
            return ()
        callers = {caller for caller, _ in self.links} & {*self.among}
        is_spared = source == CLIENTS or (callers and source not in callers)
        return [each for each in self.actions if not (is_spared and each in _OF_CALLERS)]

    async def _wait(self, limit_s: float, wants: Callable[[Request, Side], bool]) -> Stop | None:
        """Wait for a call. The last pause may also hit the backlog that remains at the time limit."""

        def is_wanted(request: Request, side: Side) -> bool:
            is_up = request.source == CLIENTS or self._cluster.running(request.source)
            return bool(is_up) and wants(request, side)

        deadline = inf if self._is_last_pause else self._cluster.deadline
        with trio.move_on_at(min(deadline, trio.current_time() + limit_s)):
            return await self._calls.stop_at(is_wanted)
        return None

    async def _repeat(self, stored: CallFault) -> Stop | None:
        """Wait for the stored call, from whichever node of the same role."""

        def wants(request: Request, side: Side) -> bool:
            names = (request.call, request.call._replace(name=request.full_name))
            is_allowed = stored.action in self._actions_on(request.source, request.target)
            return is_allowed and side == stored.at and stored.call in map(str, names)

        self._fault = stored
        left_s = self._cluster.deadline - trio.current_time()
        is_pause = stored.action == "pause-caller"
        self._is_last_pause = is_supervised() and is_pause and stored.seconds > left_s
        limit_s = _STALL_S + WAIT_S if self._is_last_pause else REPLAY_WAIT_S
        if (stop := await self._wait(limit_s, wants)) is None:
            self._cluster.stats.note_missed(self.name, [stored])
        return stop

    async def _choose(self) -> Stop | None:
        """Wait for a call, and decide what to do at it."""
        self._learn()
        links = self._calls.links
        pausable = [
            c for c in links if any("pause-caller" in self._actions_on(*on) for on in links[c])
        ]
        pause_s = self._last_pause_s() if pausable else None
        if stop := await (self._last_pause(pausable, pause_s) if pause_s else self._least_tried()):
            self._cluster.store_call(self._fault)
        else:
            applies = any(self._actions_on(*link) for each in links.values() for link in each)
            self._cluster.stats.not_injected[self.name] = _NO_TIME if applies else _NO_CALLS
        return stop

    async def _last_pause(self, calls: Sequence[Call], seconds: float) -> Stop | None:
        """Wait for the most promising of these calls, or for any if that one does not come."""
        layout, began = layout_of(self._cluster.system), trio.current_time()
        replicated = [role for role, nodes in layout.roles.items() if nodes[1:]] if layout else []
        best = self._coverage.choose_for_long_pause(calls, replicated, self._random)

        def wants(request: Request, side: Side) -> bool:
            is_due = request.call == best or trio.current_time() > began + _STALL_S
            possible = self._actions_on(request.source, request.target)
            return is_due and side == "response" and "pause-caller" in possible

        self._is_last_pause = True
        if stop := await self._wait(_STALL_S + WAIT_S, wants):
            call = str(stop.request.call)
            self._fault = CallFault(action="pause-caller", call=call, at=stop.side, seconds=seconds)
        return stop

    async def _least_tried(self) -> Stop | None:
        """Wait for the first call at which an action is untried, or for the least tried."""
        coverage, began = self._coverage, trio.current_time()
        order = [*self._random.sample(_BRIEF, len(_BRIEF)), *_OF_REQUESTS, "pause-caller"]
        delays_s = coverage.delays_across_calls_s()
        chosen: list[Action] = []

        def wants(request: Request, side: Side) -> bool:
            call, possible = request.call, self._actions_on(request.source, request.target)
            if not possible:
                return False
            action = min(
                possible, key=lambda a: (coverage.tries(point_of(a, call)), order.index(a))
            )
            point, waited_s = point_of(action, call), trio.current_time() - began
            delay_s = delays_s.get(point)
            if delay_s is None:  # the call is new in this run
                delay_s = DELAY_MAX_S if coverage.tries(point) or is_minor(call) else 0.0
            if self._calls.seen[call] <= 1:
                waited_s -= _NEW_S
            chosen[:] = [action]
            return waited_s * _HASTE >= delay_s and side == self._side_of(action, call)

        wait_s = (self._cluster.planned and self._cluster.planned.wait_s) or WAIT_S
        if stop := await self._wait(wait_s, wants):
            action, call = chosen[0], stop.request.call
            seconds = self._seconds(action, call)
            self._fault = CallFault(action=action, call=str(call), at=stop.side, seconds=seconds)
        return stop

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
        if layout_of(system) and (lease_s := stated_settle_s(system)):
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

    async def _strike(self, stop: Stop) -> None:
        cluster, fault, request = self._cluster, self._fault, stop.request
        counted_as = LONG_PAUSE if self._is_last_pause else fault.action
        self._coverage.tried[point_of(counted_as, request.call)] += 1
        node = request.target if request.source == CLIENTS else request.source
        details = {"event": self._describe(stop), "ids": ids_in(bytes(request.sent))}
        cluster.begin(node, step=fault.action, details=details)
        if fault.action != "hold-request":
            cluster.count_effect()
        match fault.action:
            case "lose-response":
                await cluster.sleep(fault.seconds)
                stop.connection.reset()
            case "kill-caller":
                await cluster.kill(node)
                stop.connection.reset()
            case "pause-caller":
                await cluster.pause(node)
                await (trio.sleep if is_supervised() else cluster.sleep)(fault.seconds)
                # The caller must find the response when it resumes, or it would report a timeout.
                stop.released.set()
                await trio.sleep(_DELIVERY_S)
            case "hold-request":
                await self._hold(request.call.callee, fault.seconds)
            case "late-request":
                stop.connection.reset_caller(stop.held, stop.released)
                await cluster.sleep(fault.seconds)

    async def _hold(self, callee: str, seconds: float) -> None:
        cluster, responses = self._cluster, self._calls.responses
        before = responses[callee]
        await cluster.sleep(seconds)
        with trio.move_on_at(min(cluster.deadline, trio.current_time() + _OVERTAKE_S)):
            while responses[callee] == before:  # noqa: ASYNC110 - the proxies only count
                await trio.sleep(_HOLD_S[0])
        cluster.count_effect(int(responses[callee] > before))

    def _describe(self, stop: Stop) -> str:
        """Say what happens, and at which call."""
        request, name_of, seconds = stop.request, self._cluster.name_of, self._fault.seconds
        caller = "a client" if request.source == CLIENTS else name_of(request.source)
        sent = f"{caller} sent {request.call.name} to {name_of(request.target)}"
        match self._fault.action:
            case "lose-response":
                hang = f"hung for {seconds:g} s and " if seconds else ""
                return f"after {sent}, the response was lost: the connection {hang}was reset"
            case "kill-caller":
                return f"killed {'before' if stop.side == 'request' else 'after'} {sent}"
            case "pause-caller":
                return f"paused for {seconds:g} s after {sent}"
            case "hold-request":
                return f"when {sent}, the request was held back for {seconds:g} s"
            case "late-request":
                return f"when {sent}, its connection was reset, and it arrived {seconds:g} s later"


def _draw(lengths: Sequence[float], random: Random) -> float:
    """Draw a length, and prefer the short ones, which leave more time to other faults."""
    return random.choices(lengths, [each**-0.5 for each in lengths])[0]


class LoseResponse(AtCall):
    """Lets a request take effect, and resets its connection instead of delivering the response."""

    actions, needs, in_stacks = ("lose-response",), _LINKS, False


class KillCaller(AtCall):
    """Kills a service after its request has taken effect, before it can act on the response."""

    actions, needs, in_stacks = ("kill-caller",), (*_LINKS, Need.KILL), False


class PauseCaller(AtCall):
    """Pauses a service just as a response arrives, for long enough that a lease may expire."""

    actions, needs, in_stacks = ("pause-caller",), (*_LINKS, Need.PAUSE), False


class HoldRequest(AtCall):
    """Holds one request back, while those on other connections pass."""

    actions, needs, in_stacks = ("hold-request",), _LINKS, False


class LateRequest(AtCall):
    """Resets a caller's connection while its request is in flight, and then delivers the request."""

    actions, needs, in_stacks = ("late-request",), _LINKS, False
