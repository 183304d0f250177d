"""Run a load with an adapter's clients, for `gong run` and for the pytest fixtures."""

from collections.abc import Callable, Sequence
from random import Random

import trio

from gong.harness.cluster.clients import Client
from gong.harness.workloads import Gate, Load, Played, Request, Worker, play
from gong.history import Ok, Response


async def play_with(
    clients: Sequence[Client],
    load: Load,
    *,
    random: Random,
    stop: trio.Event | None = None,
    gate: Gate | None = None,
    played: Played | None = None,
    heard: Callable[[Response], None] = lambda _: None,
    served: Callable[[Client], None] = lambda _: None,
) -> Played:
    """Run `play` with these clients and then close them.

    `heard` is called with each response, and `served` with the client of each successful one.
    """

    def worker(client: Client) -> Worker:
        async def perform(request: Request) -> Response:
            response = await client.perform(request)
            heard(response)
            if isinstance(response, Ok):
                served(client)
            return response

        return perform

    workers = [worker(client) for client in clients]
    try:
        return await play(load, workers, random=random, stop=stop, gate=gate, played=played)
    finally:
        with trio.CancelScope(shield=True):  # each close takes at most a second
            async with trio.open_nursery() as closing:
                for client in clients:
                    closing.start_soon(client.close)


def is_answered(played: Played) -> bool:
    """Return whether at least half of the final reads succeeded.

    A cluster that is healthy again may still be electing a leader, and fail for a while.
    """
    return played.ok >= played.failed + played.unknown
