"""The interface between a step that waits and the sources of events.

A source is a task that offers events to a `Watch`. If it can hold a node at the event that is
accepted, as disks and proxies can, it does so until it is cancelled.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import Final

import trio

from gong.harness.cluster.calls.tracking import Stop
from gong.harness.faults.interface import Target
from gong.harness.faults.plan import Moment, Source, Step

LOG: Final = "log"
LEADER: Final = "leader"
SENT: Final = "sent"
RECEIVED: Final = "received"
FILE: Final = "file"
MESSAGE: Final = "message"
RETURNING: Final = "a returning node"
"""How the text of a numbered message refers to its node."""
OR_MORE: Final = " or more "
"""In the text of a large message, this stands between its size and its direction."""

_SIGNATURE_WORDS: Final = 20
_SHOWN: Final = 200
_VARYING: Final = re.compile(
    r"(?<![\w/])/[\w./-]+|\b(Mon|Tue|Wed|Thu|Fri|Sat|Sun"
    r"|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b"
)
"""Absolute paths and parts of dates, which differ in a replay."""
_WORD: Final = re.compile(r"\b[^\W\d]{2,40}\b")


@dataclass(frozen=True, slots=True)
class Event:
    """Something that one node did."""

    source: Source
    node: int
    text: str = ""
    """The log line, the type, position or size of the message, the crash point or the call."""
    stop: Stop | None = None
    """At a call, the request and its connection."""
    unmasked: str = field(default="", repr=False)
    """A log line with its secrets. Patterns are searched in it, and it is never stored."""
    peer: int | None = None
    """At a numbered or a large message, the node at its other end."""

    @property
    def point(self) -> str:
        """What the repetitions of the event share. For a log line, that is its words without digits."""
        if self.source != LOG:
            return self.text
        words = _WORD.findall(_VARYING.sub("", self.text[: 2 * _SHOWN]))
        return " ".join(words[:_SIGNATURE_WORDS])

    @property
    def signature(self) -> str:
        """The source and the point."""
        return LEADER if self.source == LEADER else f"{self.source}:{self.point}"

    def is_at(self, moment: Moment) -> bool:
        """Return whether the event has the point and matches the pattern of a moment."""
        if moment.skips_empty and self.stop and self.stop.is_empty_poll:
            return False
        texts = [self.text, self.unmasked] if self.unmasked else [self.text]
        if self.stop:  # the short name of a call depends on the calls before it
            texts.append(str(self.stop.request.call._replace(name=self.stop.request.full_name)))
        points = moment.points_of(self.source)
        has_point = not (points or moment.among) or not {self.point, *texts}.isdisjoint(points)
        return has_point and any(re.search(moment.pattern, text) for text in texts)

    def describe(self, name: str) -> str:
        """Return a phrase such as `after n2 became the leader`, given the node's name."""
        text = self.text if len(self.text) <= _SHOWN else f"{self.text[:_SHOWN]}…"
        if self.source == FILE:
            return text
        if self.source == MESSAGE:
            text = text.replace(RETURNING, f"{name} after its return")
            return f"at a message of {text}" if OR_MORE in text else f"at message {text}"
        if self.stop:
            return f"at the {self.source} of the call {text}"
        phrases = {LOG: f'logged "{text}"', LEADER: "became the leader"}
        return f"after {name} {phrases.get(self.source, f'{self.source} {text}')}"


type Delay = Callable[[Event], float]
"""Returns how long a wait must have lasted before it accepts the event, which may be infinite."""


def at_once(_: Event) -> float:
    """Accept every event."""
    return 0.0


@dataclass(frozen=True, slots=True)
class Choice:
    """A step that is decided when its event occurs. It is recorded with the point of that event."""

    at: Moment
    step: Callable[[Event], Step]
    delay_s: Delay = at_once
    """It lets a strategy wait for the more promising events first."""
    also: tuple[Source, ...] = ()
    """Further sources, in addition to that of the moment."""


class Watch:
    """One wait for an event of some of the run's `hosts`."""

    def __init__(self, run: Target, moment: Moment, hosts: Sequence[int], delay_s: Delay) -> None:
        self.run, self.moment, self.hosts = run, moment, hosts
        self.began = trio.current_time()
        self.to_skip = moment.skip
        self.event: Event | None = None
        self.is_over = trio.Event()
        """Set when an event has been accepted, or when none is to be expected any more."""
        self.sources = trio.CancelScope()
        """Cancel this to let a node go on that is held at the event."""
        self.spared_s = 0.0
        """For a call, a time of the wait that lies between it and the previous one of its name."""
        self._delay_s = delay_s
        self._calls_passed: dict[str, float] = {}

    def accepts_from(self, event: Event) -> float:
        """Return the time from which an event like this one is accepted."""
        return self.began + self._delay_s(event) if event.is_at(self.moment) else inf

    def offer(self, event: Event) -> bool:
        """Return whether this is the event that ends the wait."""
        is_watched = self.run.host_of(event.node) in self.hosts
        if self.is_over.is_set() or not (is_watched and self.run.cluster.is_up(event.node)):
            return False
        now = trio.current_time()
        if self.to_skip:
            self.to_skip -= 1
        elif self.accepts_from(event) <= now:
            self.event = event
            self.is_over.set()
            if (passed := self._calls_passed.get(event.signature)) is not None:
                self.spared_s = round((passed + now) / 2 - self.began, 4)
        elif event.stop:
            self._calls_passed[event.signature] = now
        return self.event is not None

    async def wait(self, deadline: float = inf) -> Event | None:
        """Return the event, or None if it has not occurred by the deadline."""
        with trio.move_on_at(deadline):
            await self.is_over.wait()
        self.is_over.set()
        return self.event
