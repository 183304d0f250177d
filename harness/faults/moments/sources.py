"""The table of all sources of events, and the one way to wait for them."""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import Final, NamedTuple

import trio

from gong.harness.cluster.disk.mount import DiskError
from gong.harness.cluster.network.interface import Ability
from gong.harness.faults.interface import Target
from gong.harness.faults.moments.files import watch_files
from gong.harness.faults.moments.leaders import watch_leaders, watch_roles
from gong.harness.faults.moments.logs import watch_logs
from gong.harness.faults.moments.messages import watch_opaque_messages
from gong.harness.faults.moments.traffic import watch_calls, watch_messages
from gong.harness.faults.moments.watch import Delay, Watch, at_once
from gong.harness.faults.plan import Moment, Source
from gong.harness.faults.traits import Need, Needs
from gong.node.runtime.nursery import bare_errors


class _Source(NamedTuple):
    task: Callable[..., Awaitable[None]]
    """It is started with a `Watch`, and reports that it has started once it can miss no event."""
    needs: Needs
    missing: str
    """Says that the event did not occur, and what may help."""


_CAUSE_IT: Final = "during the load; check the event, or add a fault that causes it"
_NO_ELECTION: Final = "the leader never changed; add a fault such as partition-leader"
_NO_POINT: Final = "no crash point matched in time; result.json lists them under crash_points"
_NO_CALL: Final = "no call matched in time; a run with --faults calls lists them in result.json"
_PROXIES: Final = (Need.CALLS, Ability.BREAK)

SOURCES: Final[Mapping[Source, _Source]] = {
    "log": _Source(watch_logs, (), f"no node logged a matching line {_CAUSE_IT}"),
    "leader": _Source(watch_leaders, (Need.LEADER,), _NO_ELECTION),
    "election": _Source(partial(watch_roles, only_leaders=True), (), _NO_ELECTION),
    "role": _Source(partial(watch_roles, only_leaders=False), (), _NO_ELECTION),
    "sent": _Source(
        partial(watch_messages, "sent"),
        (Need.MESSAGES,),
        f"no node sent such a message {_CAUSE_IT}",
    ),
    "received": _Source(
        partial(watch_messages, "received"),
        (Need.MESSAGES,),
        f"no node received such a message {_CAUSE_IT}",
    ),
    "message": _Source(
        watch_opaque_messages,
        (),
        "only a storm numbers messages, and gong sees their sizes only on slow links",
    ),
    "file": _Source(watch_files, (Need.DISK,), _NO_POINT),
    "request": _Source(partial(watch_calls, "request"), _PROXIES, _NO_CALL),
    "response": _Source(partial(watch_calls, "response"), _PROXIES, _NO_CALL),
}


@asynccontextmanager
async def watching(
    run: Target,
    moment: Moment,
    *,
    previous: Sequence[int] = (),
    delay_s: Delay = at_once,
    also: Iterable[Source] = (),
) -> AsyncIterator[Watch]:
    """Watch for a moment. A node that is held at its event goes on when the block ends.

    `previous` has the targets of the previous step. The other arguments are those of a `Choice`.
    """
    hosts, hit = run.hosts, {*map(run.host_of, previous)}
    if hit and moment.nodes != "any":
        hosts = [node for node in hosts if (node in hit) == (moment.nodes == "same")]
    watch = Watch(run, moment, hosts, delay_s)

    async def run_sources(task_status: trio.TaskStatus[None]) -> None:
        with watch.sources:
            async with trio.open_nursery() as sources:
                for source in (*moment.sources, *also):
                    await sources.start(SOURCES[source].task, watch)
                task_status.started()

    with bare_errors(DiskError):
        async with trio.open_nursery() as nursery:
            await nursery.start(run_sources)
            yield watch
            watch.sources.cancel()
