"""Combinators that decide which client sends the next request of a run.

`seeded` gives every client its own random generator, so that a client's requests do not depend on
the timing of the others. `with_standbys` keeps requests flowing to a node whose clients all hang.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from math import inf
from random import Random
from typing import Final

from gong.harness.streams import stream
from gong.harness.timeline.access import Accesses
from gong.harness.workloads.load import Answered, Around, Context, Load, NotYet, Request, Step

_PATIENCE: Final = (0.05, 0.15, 0.2, 0.25)
"""How long each standby client of a chain waits after the previous one has started to hang, as a
share of the client timeout. The standbys thus spread over the time until regular clients retry."""
STANDBYS_PER_NODE: Final = 2 * len(_PATIENCE)
_DRAWS_MAX: Final = 20
"""The number of requests that a read-only client draws in search of a read."""


def seeded(load: Load, *, seed: int, clients: int) -> Load:
    """Generate the requests of each client from its own generator, in the order it became free.

    The load must not have timers, because it is asked separately for each client.
    """
    randoms = tuple(stream(seed, "client", client) for client in range(clients))
    return _Seeded(load, randoms, sent=(0,) * clients)


def with_standbys(
    load: Load, *, nodes: Sequence[int], timeout_s: float, accesses: Accesses | None = None
) -> Load:
    """Use the last clients of each node only while its other clients hang.

    During a partition, a client's first write to the minority hangs until it times out. Without
    standby clients, no request would then reach that side, and a stale read would go unseen. Each
    node has a chain of standbys that only read, and a chain that sends any request.

    Args:
        load: the requests. It must not have timers.
        nodes: the node of each client. The last `STANDBYS_PER_NODE` of each node are standbys.
        timeout_s: the time after which a client gives up a request.
        accesses: what tells the reads from the writes. By default, their usual names do.
    """
    standbys: dict[int, _Standby] = {}
    for node in dict.fromkeys(nodes):
        of_node = [client for client, each in enumerate(nodes) if each == node]
        regulars, spare = of_node[:-STANDBYS_PER_NODE], of_node[-STANDBYS_PER_NODE:]
        for chain, only_reads in ((spare[::2], True), (spare[1::2], False)):
            for place, (client, share) in enumerate(zip(chain, _PATIENCE, strict=True)):
                ahead = (*regulars, *chain[:place])
                standbys[client] = _Standby(ahead, share * timeout_s, only_reads)
    return _WithStandbys(load, standbys, sent_at={}, accesses=accesses or Accesses())


@dataclass(frozen=True, slots=True)
class _Seeded(Around):
    randoms: tuple[Random, ...]
    sent: tuple[int, ...]
    """The number of requests of each client so far."""

    def next(self, context: Context) -> Step:
        for client in context.free:
            count = self.sent[client]
            serial = count * len(self.sent) + client
            own = Context(context.time, self.randoms[client], (client,), context.clients, serial)
            match self.load.next(own):
                case None:
                    return None
                case NotYet():
                    continue
                case (request, after):
                    sent = (*self.sent[:client], count + 1, *self.sent[client + 1 :])
                    return request, _Seeded(after, self.randoms, sent)
        return NotYet()


@dataclass(frozen=True, slots=True)
class _Standby:
    ahead: tuple[int, ...]
    """The clients that must all hang before this one is used."""
    patience_s: float
    only_reads: bool


@dataclass(frozen=True, slots=True)
class _WithStandbys(Around):
    standbys: dict[int, _Standby]
    sent_at: dict[int, float]
    """The start of each client's request in flight."""
    accesses: Accesses

    def next(self, context: Context) -> Step:
        until = inf
        for client in context.free:
            standby = self.standbys.get(client)
            if standby is not None and (due := self._due(standby)) > context.time:
                until = min(until, due)
                continue
            own = Context(context.time, context.random, (client,), context.clients, context.serial)
            match self._draw(own, only_reads=standby is not None and standby.only_reads):
                case None:
                    return None
                case NotYet():
                    continue
                case (request, after):
                    sent_at = {**self.sent_at, client: context.time}
                    return request, _WithStandbys(after, self.standbys, sent_at, self.accesses)
        return NotYet(until)

    def update(self, answered: Answered, context: Context) -> Load:
        sent_at = {c: at for c, at in self.sent_at.items() if c != answered.request.client}
        after = self.load.update(answered, context)
        return _WithStandbys(after, self.standbys, sent_at, self.accesses)

    def _due(self, standby: _Standby) -> float:
        """Return the time from which the standby is needed, unless a response arrives."""
        if not standby.ahead or standby.ahead[-1] not in self.sent_at:
            return inf
        return max(self.sent_at.get(client, inf) for client in standby.ahead) + standby.patience_s

    def _draw(self, context: Context, *, only_reads: bool) -> Step:
        for _ in range(_DRAWS_MAX):
            match step := self.load.next(context):
                case (Request() as each, _) if only_reads and not self.accesses.is_read(
                    each.f, each.value
                ):
                    continue
                case _:
                    return step
        return NotYet()
