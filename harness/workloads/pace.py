"""Combinators that control the timing of requests.

They are `stagger`, `delay`, `open_loop`, `time_limit`, `cycle_times`, `sleep` and `log`.
"""

from dataclasses import dataclass, replace
from typing import Final

from gong.harness.workloads.load import (
    LOG,
    NOTHING,
    Answered,
    Around,
    Context,
    Load,
    NotYet,
    Once,
    Request,
    Source,
    Step,
    load_of,
)

CATCH_UP_S: Final = 0.01
"""How far a paced load may fall behind schedule and still catch up. Tasks wake up late by less than
this. A longer delay means that no client was free, and is not made up for."""


def stagger(source: Source, *, rate: float) -> Load:
    """Limit the total rate to `rate` requests per second, with gaps of up to twice the mean.

    The gaps are random. This is a closed loop: while all clients are waiting for responses, no
    request is sent, and the load does not catch up afterwards.
    """
    return Paced(load_of(source), 1 / rate, is_random=True)


def delay(source: Source, seconds: float) -> Load:
    """Leave `seconds` between consecutive requests, or longer while no client is free.

    `each_client(delay(load, 0.1))` gives every client its own think time.
    """
    return Paced(load_of(source), seconds, is_random=False)


def open_loop(source: Source, *, rate: float, timeout_s: float = 1.0) -> Load:
    """Generate `rate` requests per second on average, whether or not the system keeps up.

    Arrivals follow a Poisson process, as if from many independent users. Each request has an
    intended start, `request.at`, from which latency is measured. If no client is free, the request
    waits for at most `timeout_s`. It is then dropped, and counted in the next request's `given_up`.
    """
    return _OpenLoop(load_of(source), rate, timeout_s)


def time_limit(source: Source, seconds: float) -> Load:
    """End the load `seconds` after it is first asked for a request."""
    return _TimeLimit(load_of(source), seconds)


def cycle_times(*sources: tuple[float, Source]) -> Load:
    """Rotate through `(seconds, load)` pairs. Each load resumes where it left off."""
    return _CycleTimes(tuple((seconds, load_of(source)) for seconds, source in sources))


def sleep(seconds: float) -> Load:
    """Return a load that sends nothing, and ends after `seconds`."""
    return _Sleep(seconds)


def log(text: str) -> Load:
    """Return a load that writes one line to the log, without involving a client."""
    return Once(Request(LOG, value=text))


@dataclass(frozen=True, slots=True)
class Paced(Around):
    """A load that leaves a gap between its requests."""

    gap_s: float
    is_random: bool
    due: float | None = None

    def next(self, context: Context) -> Step:
        """Return the inner load's next step, unless it is too early."""
        due = context.time if self.due is None else self.due
        if context.time < due:
            return NotYet(due)
        match self.load.next(context):
            case (request, after) if request.f == LOG:
                return request, replace(self, load=after)
            case (request, after):
                if self.is_random:
                    gap = self.gap_s * 2 * context.random.random()
                    due = max(due, context.time - CATCH_UP_S) + gap
                else:
                    due = context.time + self.gap_s
                return request, Paced(after, self.gap_s, self.is_random, due)
            case NotYet() as step:
                return self.waiting(step)
            case None:
                return None


@dataclass(frozen=True, slots=True)
class _OpenLoop(Around):
    rate: float
    timeout_s: float
    due: float | None = None
    given_up: int = 0

    def next(self, context: Context) -> Step:
        due, given_up = self.due, self.given_up
        if due is None:
            due = context.time + context.random.expovariate(self.rate)
        while due < context.time - self.timeout_s:
            due += context.random.expovariate(self.rate)
            given_up += 1
        now = replace(self, due=due, given_up=given_up)
        if context.time < due:
            return NotYet(due, now)
        match self.load.next(context):
            case (request, after) if request.f == LOG:
                return request, replace(now, load=after)
            case (request, after):
                request = replace(request, at=due, given_up=given_up)
                due += context.random.expovariate(self.rate)
                return request, replace(self, load=after, due=due, given_up=0)
            case NotYet(until, after):
                return NotYet(until, now if after is None else replace(now, load=after))
            case None:
                return None


@dataclass(frozen=True, slots=True)
class _TimeLimit(Around):
    seconds: float
    end: float | None = None

    def next(self, context: Context) -> Step:
        end = context.time + self.seconds if self.end is None else self.end
        if context.time >= end:
            return None
        match self.load.next(context):
            case (request, after):
                return request, _TimeLimit(after, self.seconds, end)
            case NotYet(until, after):
                return NotYet(min(until, end), _TimeLimit(after or self.load, self.seconds, end))
            case None:
                return None


@dataclass(frozen=True, slots=True)
class _CycleTimes(Load):
    parts: tuple[tuple[float, Load], ...]
    """The durations and loads, with the current load first."""
    end: float | None = None

    def next(self, context: Context) -> Step:
        parts = self.parts
        end = context.time + parts[0][0] if self.end is None else self.end
        while context.time >= end:
            parts = (*parts[1:], parts[0])
            end += parts[0][0]
        seconds, load = parts[0]
        match load.next(context):
            case (request, after):
                return request, _CycleTimes(((seconds, after), *parts[1:]), end)
            case NotYet(until, after):
                waiting = ((seconds, after or load), *parts[1:])
                return NotYet(min(until, end), _CycleTimes(waiting, end))
            case None:
                return None

    def update(self, answered: Answered, context: Context) -> Load:
        parts = tuple((seconds, load.update(answered, context)) for seconds, load in self.parts)
        return _CycleTimes(parts, self.end)


@dataclass(frozen=True, slots=True)
class _Sleep(Load):
    seconds: float
    end: float | None = None

    def next(self, context: Context) -> Step:
        end = context.time + self.seconds if self.end is None else self.end
        return NOTHING.next(context) if context.time >= end else NotYet(end, _Sleep(0.0, end))
