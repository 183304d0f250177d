"""Messages between Maelstrom nodes, and calls between services, as sources of events."""

from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import Final

import trio

from gong.harness.cluster.calls.tracking import Calls, Side, Stop
from gong.harness.cluster.network.proxies import Proxies
from gong.harness.cluster.network.traffic import taps_of, traffic_of
from gong.harness.faults.moments.watch import Event, Watch
from gong.harness.faults.plan import Source

_MESSAGE_S: Final = 0.03
"""The time that stands for one message on a network whose traffic gong does not see."""
_MESSAGE_MAX_S: Final = 0.3
"""A node may receive nothing more, so the wait for each message is limited."""


async def watch_messages(
    source: Source, watch: Watch, *, task_status: trio.TaskStatus[None]
) -> None:
    """Offer each message that a node has sent, or each that it has received."""

    def listen(direction: str, node: int, kind: str) -> None:
        if direction == source:
            watch.offer(Event(source, node, kind))

    traffic = traffic_of(watch.run.cluster.network)
    with added(listen, traffic.listeners if traffic else []):
        task_status.started()
        await trio.sleep_forever()


async def watch_calls(side: Side, watch: Watch, *, task_status: trio.TaskStatus[None]) -> None:
    """Offer each request or each response, and hold back the one that is accepted.

    To both ends this is only a slow network, so the step is exact however long its action takes.
    The event belongs to the caller if that is watched, and otherwise to the callee.
    """

    def holds(stop: Stop) -> bool:
        request = stop.request
        node = request.source if request.source in watch.hosts else request.target
        return stop.side == side and watch.offer(Event(side, node, str(request.call), stop))

    try:
        with calls_of(watch.run.cluster.network).offering(holds):
            task_status.started()
            await watch.is_over.wait()
        await trio.sleep_forever()
    finally:
        if watch.event and watch.event.stop:
            watch.event.stop.released.set()


def calls_of(network: object) -> Calls:
    """Return the calls that pass the proxies."""
    if not isinstance(network, Proxies) or network.calls is None:
        raise TypeError("to wait for a call, the fault must have `needs = (Need.CALLS,)`")
    return network.calls


async def wait_messages(network: object, node: int, count: int, ignored: Collection[int]) -> None:
    """Return while the `count`th message from the other nodes is on its way to `node`."""
    if (taps := taps_of(network)) is None or not count:
        await trio.sleep(count * _MESSAGE_S)
        return

    def tap(source: int, target: int, _: str) -> None:
        nonlocal count
        if target == node and source not in ignored:
            count -= 1
        if count <= 0:
            waiting.cancel()

    with trio.move_on_after(count * _MESSAGE_MAX_S) as waiting, added(tap, taps):
        await trio.sleep_forever()


@contextmanager
def added[Item](item: Item, items: list[Item]) -> Iterator[None]:
    """Keep a callback in a list during the block."""
    items.append(item)
    try:
        yield
    finally:
        items.remove(item)
