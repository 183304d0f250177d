"""Interpret the trace of a run: its hosts, the events of each message, and their labels."""

import re
from ast import literal_eval
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from gong.harness.simulation.programs.trace import Event, Trace
from gong.harness.store.simulation.judging.outcome import Outcome
from gong.harness.store.simulation.showing.failure_onset import Moment
from gong.harness.store.simulation.showing.words import failure_text, fault_text, size_text
from gong.harness.store.simulation.simulators import find_simulator
from gong.harness.store.simulation.worlds.world import World

FIELDS_MAX: Final = 3
"""The number of fields to show in the short form of a message."""


@dataclass(frozen=True, kw_only=True)
class Story:
    """The content of a diagram."""

    outcome: Outcome
    events: Sequence[Event]
    command: str
    """The command that reproduces the run."""
    note: str = ""
    """How the scenario was shrunk, if it was."""
    moment: Moment | None = None

    @cached_property
    def hosts(self) -> list[str]:
        """The hosts in lane order: the world, then clients, then replicas."""
        peers = {event.peer for event in self.events if event.peer}
        return sorted({event.host for event in self.events} | peers, key=_lane)

    @cached_property
    def sent(self) -> dict[int, Event]:
        """The send event of each message, by message number."""
        return {event.message: event for event in self.events if event.kind == "send"}

    @cached_property
    def _faults(self) -> dict[tuple[int, str], str]:
        """The description of each fault, by the time and the text of its event."""
        return {(each.at, each.trace_text): fault_text(each) for each in self.outcome.world.faults}

    @property
    def title(self) -> str:
        """A one-line summary of the scenario."""
        world = self.outcome.world
        mutant = f", mutant {world.mutant}" if world.mutant else ""
        return f"seed {world.seed}, {world.protocol}{mutant}: {size_text(world)}"

    @property
    def end(self) -> str:
        """A one-line summary of the outcome."""
        failure = self.outcome.failure
        if failure is not None:
            return f"{failure_text(failure)}: {failure.what}"
        return (
            f"undecided: {self.outcome.undecided}" if self.outcome.undecided else "nothing failed"
        )

    def words(self, event: Event) -> str:
        """Return a short description of the event, or of its message if it has one."""
        sending = self.sent.get(event.message)
        if sending is None:
            return self._faults.get((event.at, event.text), event.text)
        # One segment of a stream may carry several messages.
        said = " + ".join(brief(message) for message in sending.detail.split("\n"))
        return said if sending.detail else sending.text

    def type_of(self, event: Event) -> str:
        """Return the type of the event's message, or an empty string for other events."""
        sending = self.sent.get(event.message)
        return "" if sending is None else _type(sending)


def story_of(
    world: World, floor: str, command: str, *, note: str = "", moment: Moment | None = None
) -> Story:
    """Run the scenario again and record its events."""
    trace = Trace(is_kept=True)
    outcome = find_simulator(floor).run(world, trace=trace)
    return Story(outcome=outcome, events=trace.events, command=command, note=note, moment=moment)


def _type(sending: Event) -> str:
    """Return the class name of a message, or the kind of raw stream segment."""
    if sending.detail in {"b''", 'b""'}:
        return "end"
    if sending.detail.startswith(("b'", 'b"')):
        return "bytes"
    named = re.match(r"([A-Za-z_]\w*)\(", sending.detail)
    return named[1] if named else sending.text.partition(" ")[0]


def _lane(host: str) -> tuple[int, int, str]:
    """Return the sort key of a lane: the world, clients, then replicas, each by number."""
    number = re.search(r"\d+", host)
    role = 0 if host == "world" else 1 if host.startswith("c") else 2
    return role, int(number[0]) if number else 0, host


_BALLOT: Final = re.compile(r"Ballot\(round=(\d+), replica=(\d+)\)")
_LONG: Final = ("client", "answered", "session")
"""Fields whose long numbers would not help the reader."""


def brief(text: str) -> str:
    """`Accept(ballot=Ballot(round=1, replica=3), slot=7, …)` becomes `Accept 1.3 slot=7`."""
    if text.startswith(("b'", 'b"')):
        length = len(literal_eval(text))
        return f"{length} bytes" if length else "end of the stream"
    name, opened, rest = _BALLOT.sub(r"\1.\2", text).partition("(")
    if not opened or not name.isidentifier():
        return text
    words = [name]
    for part in _parts(rest):
        label, _, value = part.partition("=")
        short = re.fullmatch(r"'?([\w.-]{1,20})'?", value)
        if label in _LONG or short is None or value == "None":
            continue
        words.append(short[1] if label == "ballot" else f"{label}={short[1]}")
    return " ".join(words[: FIELDS_MAX + 1])


def _parts(text: str) -> Iterator[str]:
    """Split at the commas outside brackets and quotes."""
    depth, begun, quote = 0, 0, ""
    for i, character in enumerate(text):
        if quote:
            quote = "" if character == quote and text[i - 1] != "\\" else quote
        elif character in "'\"":
            quote = character
        elif character in "([{":
            depth += 1
        elif character in ")]}":
            depth -= 1
        if depth < 0 or (character == "," and not depth and not quote):
            yield text[begun:i].strip()
            begun = i + 1
        if depth < 0:
            return
