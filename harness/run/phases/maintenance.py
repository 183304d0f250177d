"""Call an adapter's maintenance during the load, so that it meets requests and faults."""

from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final

import trio

from gong.harness.cluster.interface import DEFECTS
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.cluster.servers import prepare
from gong.harness.errors import StartError
from gong.harness.faults.traits import Need
from gong.harness.formatting.plurals import times
from gong.harness.run.system_under_test import RunContext
from gong.harness.streams import stream

_CALLS_PER_RUN: Final = 15


@asynccontextmanager
async def maintaining(
    cluster: SystemCluster, context: RunContext, log: Callable[[str], None]
) -> AsyncIterator[dict[str, str]]:
    """Call the methods that the run has drawn, at random times and on random nodes.

    After the block, the result has an error for each method that never succeeded.
    """
    system, options, failed = cluster.system, context.options, dict[str, str]()
    names = [name for name in options.maintenance if name in system.varied_maintenance]
    if not names:
        yield failed
        return
    random = stream(options.seed, "maintenance")
    done, errors = Counter[str](), dict[str, str]()
    interval_s = options.maintenance_interval_s or options.time_limit_s / _CALLS_PER_RUN

    async def maintain() -> None:
        while True:
            await trio.sleep(random.expovariate(1 / interval_s))
            name, node = random.choice(names), random.choice(cluster.client_places)
            at_s = trio.current_time() - context.progress.started_at
            log(f"{at_s:.3f} s: {name} on {node.name}")
            try:
                await prepare(system, getattr(system, name), node)
                done[name] += 1
            except StartError as error:  # a fault may have hit the node
                errors[name] = str(error)
                log(str(error))
                if isinstance(error.__cause__, DEFECTS):
                    cluster.defects.append(str(error))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(maintain)
        yield failed
        nursery.cancel_scope.cancel()
    context.remarks.note(*(f"The maintenance {n} ran {times(count)}." for n, count in done.items()))
    stats = context.fault_stats
    stats.survey.maintained.update(done)
    if any(Need.MAINTENANCE in stats.traits[n].needs for n in stats.traits if stats.effects.get(n)):
        return  # a fault has called it with success, and has kept the nodes down for these calls
    failed |= {name: str(why) for name, why in errors.items() if not done[name]}
