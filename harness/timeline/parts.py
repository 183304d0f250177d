"""Say to which kind, shard, node and key each request belongs."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Hashable, Iterator, Sequence
from functools import cached_property
from itertools import compress, count
from typing import Final, NamedTuple

from gong.harness.timeline.access import TXN, Access
lazy from gong.harness.timeline.clients import Sources, clients_of
lazy from gong.harness.timeline.responses import Responses
lazy from gong.harness.timeline.shards import in_order, recorded_shards, shards_of
lazy from gong.harness.timeline.steps import Steps, steps_of
lazy from gong.harness.timeline.successes import arguments_at, column_of
lazy from gong.harness.timeline.suspects import Part
lazy from gong.harness.timeline.timeline import Timeline
lazy from gong.history import Outcome
lazy from gong.history.analysis import Timings
lazy from gong.history.columns import OUTCOMES

KINDS: Final = {"reads": (Access.READ,), "writes": (Access.WRITE, Access.UNKNOWN)}
"""The kinds of operation whose outages are found separately."""


class Write(NamedTuple):
    """One of `Parts.writes`."""

    call: float
    end: float
    outcome: Outcome
    node: str | None
    key: Hashable


class Parts:
    """The parts of the system that some requests went to, by the places of those requests."""

    def __init__(self, timeline: Timeline, responses: Responses) -> None:
        self._timeline = timeline
        self.responses = responses

    def labels(self, part: Part) -> Sequence[Hashable] | None:
        """Return the shard, the node or the key of each request."""
        if part == "shard":
            return self._shards
        if part == "node":
            return self.responses.in_order(self.responses.nodes)
        return self.responses.in_order(self.keys)

    @cached_property
    def keys(self) -> Sequence[Hashable]:
        """The key of each operation, by its position in the history."""
        keys = column_of(self._timeline.history, "key")
        if _are_hashable({*map(type, keys)}):
            return keys
        return [None if key is None else repr(key) for key in keys]

    @cached_property
    def steps(self) -> Steps:
        """The steps of the transactions among the requests."""
        places = [*compress(count(), map(TXN.__eq__, self.responses.names))]
        positions = map(self.responses.timings.positions.__getitem__, places)
        transactions = arguments_at(self._timeline.history.operations, positions)
        shards = recorded_shards(self._timeline.history)
        return steps_of(zip(places, transactions, strict=True), lambda key: shards.get(repr(key)))

    @cached_property
    def shard_places(self) -> dict[str, list[int]]:
        """The places of each shard's requests, in ascending order."""
        places = defaultdict[str | None, list[int]](list)
        for place, shard in enumerate(self._shards or ()):
            for each in self._transactions.get(place) or (shard,):
                places[each].append(place)
        return {shard: places[shard] for shard in in_order(filter(None, places))}

    @cached_property
    def served(self) -> dict[str, dict[str | None, Timings]]:
        """For each of `KINDS`, its part of `Responses.served` in the system and in each shard."""
        responses = self.responses
        return {kind: self._of_kind(kind, responses.served, responses.accesses) for kind in KINDS}

    @cached_property
    def writes(self) -> dict[str | None, Timings]:
        """The writes of the system and of each shard, among which the `doubtful` ones have failed."""
        accesses = bytearray(self.responses.accesses)
        for place in self.responses.doubtful:
            accesses[place] = Access.WRITE
        return self._of_kind("writes", self.responses.proven, bytes(accesses))

    def writes_between(self, start: float, end: float, shard: str | None = None) -> Iterator[Write]:
        """Yield the `writes` that were sent in a period. A shard without known keys has none."""
        if (writes := self.writes.get(shard)) is None:
            return
        nodes, keys = self.responses.nodes, self.keys
        for place in range(bisect_left(writes.calls, start), bisect_left(writes.calls, end)):
            position, outcome = writes.positions[place], OUTCOMES[writes.outcomes[place]]
            call, returned = writes.calls[place], writes.returns[place]
            yield Write(call, returned, outcome, nodes[position], keys[position])

    def _of_kind(self, kind: str, timings: Timings, accesses: bytes) -> dict[str | None, Timings]:
        is_chosen = accesses.translate(bytes(code in KINDS[kind] for code in range(256)))
        found: dict[str | None, Timings] = {None: timings.chosen(is_chosen)}
        for shard, places in self.shard_places.items():
            reading = self._only_reading.get(shard, ())
            chosen = [p for p in places if (kind == "reads" if p in reading else is_chosen[p])]
            found[shard] = timings.at(chosen)
        return found

    @cached_property
    def _only_reading(self) -> dict[str | None, set[int]]:
        """For each shard, the places of the transactions that write only to others."""
        found = defaultdict[str | None, set[int]](set)
        for place, shards in self._transactions.items():
            for shard, writes in shards.items():
                if not writes and any(shards.values()):
                    found[shard].add(place)
        return found

    @cached_property
    def sources(self) -> Sources:
        """The node of each request, or else its client, by its position in the history."""
        history, timings = self._timeline.history, self.responses.timings
        if None not in self.responses.nodes:
            return self.responses.nodes
        processes = self.responses.in_order(column_of(history, "process"))
        unknown = timings.has(Outcome.UNKNOWN)
        clients = clients_of(processes, unknown, history.header.get("concurrency"))
        pairs = [*zip(self.responses.in_order(self.responses.nodes), clients, strict=True)]
        # A client that names nodes does not stand for one. Its errors without a node would otherwise
        # form a single streak, which none of its successes ends. Each is a source of its own.
        naming = {client for node, client in pairs if node is not None}
        found = [
            node if node is not None else (client, place) if client in naming else client
            for place, (node, client) in enumerate(pairs)
        ]
        is_sorted = isinstance(self._timeline.timings.positions, range)
        return found if is_sorted else dict(zip(timings.positions, found, strict=True))

    @cached_property
    def _shards(self) -> Sequence[str | None] | None:
        shards = shards_of(self._timeline.history)
        return None if shards is None else self.responses.in_order(shards)

    @cached_property
    def _transactions(self) -> dict[int, dict[str | None, bool]]:
        """For each transaction, the shards for which it counts, and whether it writes there.

        One that fails may have been refused for its writes, so it says nothing about other shards.
        """
        if TXN not in self._timeline.names or self._shards is None:
            return {}
        found = self.steps.writes_by_shard()
        for place in compress(count(), self.responses.proven.outcomes):  # OK has the index 0
            written = {shard: True for shard, writes in found.get(place, {}).items() if writes}
            if written:
                found[place] = written
        return found


def _are_hashable(types: Collection[type]) -> bool:
    return all(each in (str, int, bytes, type(None)) for each in types)
