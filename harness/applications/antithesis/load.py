"""Decide when the commands of a run start, and in which containers.

Each operation is one command. The last client runs the anytime_ commands, and the others run drivers.
"""

from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, replace
from random import Random
from statistics import median_low
from typing import Final

import trio

from gong.harness.applications.antithesis.commands import Command, Kind, of_kind
from gong.harness.faults.cues import Cues
from gong.harness.workloads import Load, Request, stagger
from gong.harness.workloads.clients import reserve
from gong.harness.workloads.load import NOTHING, Context, NotYet, Step
from gong.harness.workloads.order import limit
from gong.harness.workloads.steering import Steering

_REMEMBERED: Final = 15
_GUESS_S: Final = 0.5
"""The duration of a command until one has ended. An interpreter needs about that long to start."""
_ANYTIME_SHARE: Final = 0.25
"""The rate of the anytime_ commands, as a share of that of the drivers."""


def request_for(command: Command, random: Random) -> Request:
    """Return a request whose key is one of the containers that have the command."""
    return Request(command.name, key=random.choice(command.nodes))


class Pace(Cues):
    """Starts drivers just before each fault, which would otherwise hit an idle system.

    The CPU can sustain only about one command in a virtual second, and many end within a tenth.
    """

    def __init__(self, random: Random, steering: Steering) -> None:
        self._random, self._steering = random, steering
        self.announced = 0
        """The number of faults that have asked for drivers."""
        self.durations_s: deque[float] = deque(maxlen=_REMEMBERED)
        """How long the last commands have taken."""

    async def wait_busy(self) -> None:
        """Have the load start a round, and wait until a random moment of a typical command."""
        self.announced += 1
        self._steering.wake()
        await trio.sleep(self._random.uniform(0, median_low(self.durations_s or [_GUESS_S])))


def load_of(
    commands: Sequence[Command], pace: Pace, *, drivers: int, rate: float, delay_s: float
) -> Load:
    """Return the load of `drivers` + 1 clients. A singleton starts with a fault, or after `delay_s`."""
    driving: Load = NOTHING
    if singletons := of_kind(commands, Kind.SINGLETON):
        start = trio.current_time() + delay_s
        driving = limit(_Rounds(tuple(singletons), rate, pace, next_round=start), 1)
    elif repeated := of_kind(commands, Kind.PARALLEL, Kind.SERIAL):
        driving = _Rounds(tuple(repeated), rate, pace)
    checking: Load = NOTHING
    if checks := of_kind(commands, Kind.ANYTIME):
        checking = stagger(
            lambda context: request_for(context.random.choice(checks), context.random),
            rate=rate if driving is NOTHING else _ANYTIME_SHARE * rate,
        )
    return reserve((drivers, driving), rest=checking)


@dataclass(frozen=True, slots=True)
class _Rounds(Load):
    """Rounds of one serial driver, or of parallel drivers that start together.

    Commands with independent starts would hardly ever overlap; see `Pace`.
    """

    drivers: tuple[Command, ...]
    rate: float
    pace: Pace
    waiting: tuple[Command, ...] = ()
    """The commands of the current round that have not started."""
    next_round: float = 0.0
    faults_served: int = 0
    follows_serial: bool = False

    def next(self, context: Context) -> Step:
        """Start the next command of the round, unless a serial driver must run alone."""
        if not self.waiting:
            if context.time < self.next_round and self.faults_served == self.pace.announced:
                return NotYet(self.next_round, self)
            return self._with_new_round(context).next(context)
        command, *later = self.waiting
        is_serial = command.kind is Kind.SERIAL
        is_idle = len(context.free) == len(context.clients)
        if not context.free or ((is_serial or self.follows_serial) and not is_idle):
            return NotYet(load=self)
        request = request_for(command, context.random)
        return (
            replace(request, client=context.free[0], at=context.time),
            replace(self, waiting=tuple(later), follows_serial=is_serial),
        )

    def _with_new_round(self, context: Context) -> _Rounds:
        random = context.random
        commands = [random.choice(self.drivers)]
        if commands[0].kind is Kind.PARALLEL:
            others = random.randrange(len(context.clients))
            commands += random.choices(of_kind(self.drivers, Kind.PARALLEL), k=others)
        pause_s = random.uniform(0, 2 * len(commands) / self.rate)
        return replace(
            self,
            waiting=tuple(commands),
            next_round=context.time + pause_s,
            faults_served=self.pace.announced,
        )
