"""Watch a cluster for events: log lines, changes of leader, and messages between Maelstrom nodes."""

import re
from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from math import inf
from pathlib import Path
from typing import Final

import trio

from gong.harness.cluster.log_excerpt import plain_text
from gong.harness.cluster.network.traffic import Held, traffic_of
from gong.harness.faults.interface import Target

LOG, LEADER, SENT, RECEIVED = SOURCES = "log", "leader", "sent", "received"

_LOG_POLL_S: Final = 0.004
_LEADER_POLL_S: Final = 0.02
_READ_BYTES: Final = 1 << 16
"""If a log has grown by more since the last look, only its end is read."""
_SIGNATURES_MAX: Final = 500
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

    source: str
    """One of `SOURCES`."""
    node: int
    text: str = ""
    """The log line, or the type of the message."""

    @property
    def signature(self) -> str:
        """What the repetitions of the event share. For a log line, that is its words without digits."""
        if self.source == LOG:
            words = _WORD.findall(_VARYING.sub("", self.text[: 2 * _SHOWN]))
            return f"{LOG}:{' '.join(words[:_SIGNATURE_WORDS])}"
        return LEADER if self.source == LEADER else f"{self.source}:{self.text}"

    def describe(self, name: str) -> str:
        """Return a phrase such as `after n2 became the leader`, given the node's name."""
        text = self.text if len(self.text) <= _SHOWN else f"{self.text[:_SHOWN]}…"
        phrases = {LOG: f'logged "{text}"', LEADER: "became the leader"}
        return f"after {name} {phrases.get(self.source, f'{self.source} {text}')}"


class Events:
    """The events of a cluster. gong looks for them only while a fault waits."""

    def __init__(self, target: Target) -> None:
        self._target, self._cluster = target, target.cluster

    async def wait(
        self, accept: Callable[[Event], object], sources: Collection[str] = SOURCES
    ) -> Event:
        """Return the next event of a running node for which `accept` returns true."""
        found: list[Event] = []

        def offer(source: str, node: int, text: str) -> None:
            is_candidate = not found and source in sources and self._cluster.is_up(node)
            if is_candidate and accept(event := Event(source, node, text)):
                found.append(event)
                watching.cancel_scope.cancel()

        traffic = traffic_of(self._cluster.network)
        listeners = traffic.listeners if traffic else []
        async with trio.open_nursery() as watching:
            if LOG in sources:
                offsets = {node: _size(self._cluster.log_of(node)) for node in self._target.hosts}
                watching.start_soon(self._watch_logs, offsets, offer)
            if LEADER in sources:
                watching.start_soon(self._watch_leaders, offer)
            listeners.append(offer)
            try:
                await trio.sleep(inf)
            finally:
                listeners.remove(offer)
        return found[0]

    def holding(self, kind: str) -> AbstractContextManager[Held]:
        """Hold back the messages of this type between nodes until the block ends."""
        if (traffic := traffic_of(self._cluster.network)) is None:
            raise TypeError("to hold messages back, the fault must have `needs = (Need.MESSAGES,)`")
        return traffic.holding(kind)

    @property
    def common_response(self) -> str | None:
        """The type of the responses that Maelstrom nodes have sent each other most, if any."""
        traffic = traffic_of(self._cluster.network)
        return traffic.responses.most_common(1)[0][0] if traffic and traffic.responses else None

    def learn(self) -> None:
        """Add the events since the last call to the run's statistics."""
        coverage = self._target.fault_stats.events
        for node, line in self._new_lines(coverage.log_offsets):
            signature = Event(LOG, node, line).signature
            if signature in coverage.seen or len(coverage.seen) < _SIGNATURES_MAX:
                coverage.seen[signature] += 1
        if any(map(self._cluster.leads, self._cluster.nodes)):
            coverage.seen[LEADER] = 1
        if traffic := traffic_of(self._cluster.network):
            for kind, count in traffic.sent.items():
                coverage.seen[f"{SENT}:{kind}"] = count

    async def _watch_logs(
        self, offsets: dict[int, int], offer: Callable[[str, int, str], None]
    ) -> None:
        while True:
            await trio.sleep(_LOG_POLL_S)
            for node, line in self._new_lines(offsets):
                offer(LOG, node, line)

    async def _watch_leaders(self, offer: Callable[[str, int, str], None]) -> None:
        known = [*filter(self._cluster.leads, self._cluster.nodes), *await self._cluster.leaders()]
        while True:
            await trio.sleep(_LEADER_POLL_S)
            leaders = await self._cluster.leaders()
            for node in leaders:
                if node not in known:
                    offer(LEADER, node, "")
            known = leaders or known  # a leader that misses one poll is not new afterwards

    def _new_lines(self, offsets: dict[int, int]) -> Iterator[tuple[int, str]]:
        """Yield the complete lines after each node's offset, and advance the offsets."""
        for node in self._target.hosts:
            log, offset = self._cluster.log_of(node), offsets.get(node, 0)
            if (size := _size(log)) <= offset:
                offsets[node] = size  # the log may have been truncated
                continue
            with log.open("rb") as file:
                if file.seek(max(offset, size - _READ_BYTES)) > offset:
                    file.readline(_READ_BYTES)
                *lines, torn = file.read(_READ_BYTES).split(b"\n")
                offsets[node] = file.tell() - len(torn)
            yield from ((node, text) for line in lines if (text := plain_text(line).strip()))


def _size(log: Path) -> int:
    try:
        return log.stat().st_size
    except FileNotFoundError:  # gong has no log of a server that it does not start
        return 0
