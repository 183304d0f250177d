"""Make a server refuse requests, so that no pattern takes a refusal for a result.

A write that had no effect was refused, whatever its reply says. If that reply looks like a success,
the server may also have lost an acknowledged write, and only the user can tell which it was.
"""

import shlex
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

import trio

from gong.harness.adapters import Node
from gong.harness.first_test.patterns import pattern_of
from gong.harness.first_test.probe import (
    PAUSE_S,
    Exchange,
    Probe,
    TrialFailed,
    keys_of,
    matching,
    new_key,
    replies_of,
    with_values,
)

_EARLY_MAX: Final = 6
_ROUNDS: Final = 5
"""Two for each of two nodes, and one without any."""


@dataclass(slots=True)
class Refusals:
    """The requests that a server has not served."""

    writes: list[Exchange] = field(default_factory=list)
    """The writes of any kind that had no effect."""
    reads: list[Exchange] = field(default_factory=list)
    """The reads of an existing key without a majority."""
    while_down: list[Exchange] = field(default_factory=list)
    """Those of `writes` that a client program has answered by itself."""

    @property
    def has_one_from_a_server(self) -> bool:
        """Whether a running server has replied to a write that it did not execute."""
        return bool(replies_of(each for each in self.writes if each not in self.while_down))

    def pattern_of_success(self, probe: Probe, successes: Sequence[Exchange]) -> str:
        """Return a pattern for these replies that matches no refusal. Raises TrialFailed."""
        refusals = [each for each in self.writes if not probe.is_declared(each)]
        pattern = pattern_of(replies_of(successes), refusals=replies_of(refusals))
        if not (alike := matching(pattern, refusals)):
            return pattern
        probe.shown.append(alike[0])
        when = "With all nodes down, the" if alike[0] in self.while_down else "The"
        declared = "|".join(filter(None, (probe.requests.written, pattern)))
        raise TrialFailed(
            f"{when} last request above had no effect, but got the reply of a success.\n"
            "If it was refused, let the server reply otherwise, or let the client program exit "
            "with another status, as `curl --fail` does.\n"
            "If that reply always means success, the server has lost a write. To test for that, "
            f"pass --written {shlex.quote(declared)}"
        )


async def provoke_refusals(
    probe: Probe, acknowledged: Sequence[Exchange], *, writer: Node
) -> Refusals:
    """Send requests to the writer alone, and then to another node alone. No node runs afterwards.

    At least one of the two is a follower, which may get other replies once it is a candidate.
    """
    cluster, refusals = probe.cluster, Refusals()
    success = pattern_of(replies_of(acknowledged))

    async def lost(writes: Sequence[Exchange], nodes: Sequence[Node]) -> list[Exchange]:
        """Leave out the writes that look like successes and that one of the nodes finds."""
        alike = matching(success, writes)
        keys = keys_of(alike)
        reads = await probe.read_back(nodes, alike, lambda r: keys_of(with_values(r)) == keys)
        found = keys_of(with_values(reads))
        return [each for each in writes if each.key not in found]

    early = probe.early_writes
    refusals.writes += [each for each in early if not probe.may_be_ok([each])]
    refusals.writes += await lost(matching(success, early)[:_EARLY_MAX], probe.nodes)
    others = [node for node in writer.others if cluster.is_up(node.number)]
    rounds = [await _Round.prepare(probe, writer, acknowledged[-1]) for _ in range(_ROUNDS)]

    async def try_alone(node: Node) -> list[_Round]:
        done = [await rounds.pop().send(node)]
        await trio.sleep(probe.candidacy_s)
        return [*done, await rounds.pop().send(node)]

    def note(done: Sequence[_Round], refused: Sequence[Exchange]) -> None:
        refusals.reads += [each.read for each in done]
        refusals.writes += [w for each in done if each.writes[0] in refused for w in each.writes]

    if others:
        # A restart could really lose the key, and then the test would overlook such losses.
        for node in others:
            cluster.pause(node.number)
        done = await try_alone(writer)
        # A leader that acknowledges too early does not refuse: its write takes effect now.
        for node in others:
            cluster.resume(node.number)
        note(done, await lost([each.writes[0] for each in done], probe.nodes))
        probe.kill(others[0].others)
        done = await try_alone(others[0])
        note(done, await lost([each.writes[0] for each in done], others[:1]))
    if probe.requests.api == "command":  # a program also replies if it reaches no server
        probe.kill(probe.nodes)
        down = await rounds.pop().send(writer)
        refusals.while_down = down.writes
        note([down], down.writes)
    return refusals


async def reads_of_deposed(probe: Probe, found: Exchange) -> list[Exchange]:
    """Replace the node that has served this read, and return its replies that then lack the value.

    The node has the key, so these replies do not mean that its own copy lacks it.
    """
    node, reads = found.served_by, []
    probe.cluster.pause(node.number)
    await trio.sleep(probe.failover_s)
    probe.cluster.resume(node.number)
    for pause_s in PAUSE_S, probe.candidacy_s:  # it learns of its successor only after a while
        await trio.sleep(pause_s)
        reads.append(await probe.get(node, found.key, found.value))
    return [each for each in reads if not each.has_value]


class _Round:
    """One request of each kind, each for a key of its own. If the put is refused, all of them are."""

    def __init__(self, probe: Probe, stored: Sequence[Exchange]) -> None:
        self._probe, self._stored = probe, stored
        self.read: Exchange
        self.writes: list[Exchange]
        """The first is the put."""

    @classmethod
    async def prepare(cls, probe: Probe, writer: Node, to_read: Exchange) -> _Round:
        """Write the keys to change, while the cluster still serves."""
        requests = filter(None, (probe.requests.delete, probe.requests.cas))
        return cls(probe, [to_read, *[await probe.put(writer, new_key()) for _ in requests]])

    async def send(self, node: Node) -> _Round:
        """Send the requests together, because each may take until its timeout."""
        probe, stored = self._probe, ((each.key, each.value) for each in self._stored)
        calls: list[Callable[[], Awaitable[Exchange]]] = [
            partial(probe.get, node, *next(stored)),
            partial(probe.put, node, new_key()),
        ]
        if probe.requests.delete:
            calls.append(partial(probe.delete, node, *next(stored)))
        if probe.requests.cas:
            calls.append(partial(probe.cas, node, *next(stored)))
        exchanges: dict[int, Exchange] = {}

        async def call(index: int) -> None:
            exchanges[index] = await calls[index]()

        async with trio.open_nursery() as sending:
            for index in range(len(calls)):
                sending.start_soon(call, index)
        self.read, *self.writes = (exchanges[index] for index in range(len(calls)))
        return self
