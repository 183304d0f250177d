"""Read every key from each node after a load, for `gong run` and for the pytest fixtures.

This exposes a write that only one node has lost. The first node is read again at the end because,
if it alone had lost an unacknowledged write, no earlier read would show that the write took effect.

In a system with a primary, the secondaries may refuse every read by design. A node that responds
with a refusal is therefore not stuck, as long as another node serves the reads. `Service` learns from
the load whether a system has such nodes.
"""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field

import trio

from gong.harness.cluster.clients import Client
from gong.harness.workloads import Played


@dataclass(slots=True)
class Service:
    """Which requests the nodes have served. *Early* means before the first fault."""

    _early: set[int] = field(default_factory=set)
    _early_readers: set[int] = field(default_factory=set)
    _with_failed_reads: set[int] = field(default_factory=set)
    _forwarders: set[int] = field(default_factory=set)
    """The nodes that have failed a read early, or have served a write after failing a read."""
    _has_reads: bool = False
    """A load without reads cannot show which nodes serve them."""

    def note(self, node: int, *, is_write: bool, is_ok: bool, is_early: bool) -> None:
        """Count the response to a request of one of the node's clients."""
        self._has_reads |= not is_write
        if is_ok and is_early:
            self._early.add(node)
        if is_write:
            if is_ok and node in self._with_failed_reads:
                self._forwarders.add(node)
        elif is_early and is_ok:
            self._early_readers.add(node)
        elif is_early:
            self._forwarders.add(node)
        elif not is_ok:
            self._with_failed_reads.add(node)

    def has_secondaries(self, nodes: int) -> bool:
        """Return whether a node may refuse reads by design, even if it forwards writes."""
        may_forward = bool(self._forwarders - self._early_readers) or not self._has_reads
        return may_forward or len(self._early) < nodes


async def read_each_node(
    clients: Sequence[Client],
    read_all: Callable[[Client], Awaitable[Played]],
    *,
    limit_s: float,
    has_secondaries: bool,
    blamed: Callable[[Client], str] = lambda client: client.node.name,
) -> str | None:
    """Perform the final reads with one client for each node. Return the problem if that fails.

    Each node has `limit_s` to respond. `has_secondaries` says whether a node may refuse the reads.
    `blamed` returns the name of the node that has failed a client.
    """
    deadline = trio.current_time() + limit_s
    served: list[Client] = []
    while not served:
        for client in clients:
            has_served = await _read(client, read_all, limit_s, may_refuse=has_secondaries)
            if has_served is None:
                return _problem(f"{blamed(client)} did not serve", client)
            if has_served:
                served.append(client)
        if not served and trio.current_time() > deadline:
            return _problem("every node refused", clients[-1])
    if len(served) > 1:
        client = served[0]
        if await _read(client, read_all, limit_s, may_refuse=has_secondaries) is None:
            return _problem(f"{blamed(client)} did not serve", client)
    return None


def _problem(beginning: str, client: Client) -> str:
    said = f"{beginning} the final reads after the cluster was healed"
    if (failure := client.last_failure) is None:
        return f"{said}; they did not end in time"
    return f"{said}; the last error of {failure.f} was: {' '.join(str(failure.error).split()):.300}"


async def _read(
    client: Client,
    read_all: Callable[[Client], Awaitable[Played]],
    limit_s: float,
    *,
    may_refuse: bool,
) -> bool | None:
    """Return True if the node served the reads, False if it refused them, and None on a timeout."""
    with trio.move_on_after(limit_s):
        while True:
            refusals = client.refusals
            played = await read_all(client)
            await trio.lowlevel.checkpoint()
            # A cluster that is healthy again may still be electing a leader, and fail for a while.
            if played.ok >= played.failed + played.unknown:
                return True
            if client.defects:  # waiting does not fix the client
                return None
            if may_refuse and client.refusals - refusals == played.failed + played.unknown:
                return False
    return None
