"""Send the load's requests again after healing, to see whether each kind is still served.

The steps are `probe`, `retry_suspects` and, for an adapter, `excuse_refusals`. Each may take a minute,
and returns what is known by its end, so that a run that is interrupted can report that.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial

import trio

from gong.harness.run.checks.refusals import predictions_of
from gong.harness.run.observations import Healed
from gong.harness.run.phases.load import write_load_log
from gong.harness.run.phases.rate_limits import RateLimits
from gong.harness.run.phases.recovery import Recovery
from gong.harness.run.phases.replica_recovery import ReplicaRecovery
from gong.harness.run.system_under_test import RunContext
from gong.harness.workloads import Played, Worker, Workload, play


def recovery_of_replicas(workload: Workload, context: RunContext) -> Recovery:
    """Return what follows a load whose requests may be repeated."""
    return ReplicaRecovery(
        workload,
        nodes=context.options.nodes,
        is_pure=context.test.own_workload is None,
        has_faults=lambda: bool(context.fault_stats.faults),
        predictions=lambda: predictions_of(workload, context.history(), None),
        has_known_failures=bool(context.options.known_failures),
    )


def needs_probes(recovery: Recovery, context: RunContext) -> bool:
    """Return whether there is any doubt that the load's requests still work."""
    has_faults = bool(context.fault_stats.faults)
    return recovery.rest is not None and (has_faults or recovery.has_failures)


async def probe(
    healed: Healed,
    recovery: Recovery,
    workers: Sequence[Worker],
    context: RunContext,
    *,
    patience_s: float,
    played: Played | None = None,
) -> Healed:
    """Continue the load until each kind of request has been served again, or has failed for long."""
    probes = recovery.probes(trio.current_time(), patience_s + context.fault_stats.backoff_s)
    log = partial(write_load_log, context.directory)
    await play(probes, workers, random=context.random, log=log, played=played)
    return replace(healed, probed=recovery.probed, unserved=tuple(recovery.unserved()))


async def retry_suspects(
    healed: Healed,
    recovery: Recovery,
    workers: Sequence[Worker],
    by_node: Mapping[str, Worker] | None = None,
) -> Healed:
    """Repeat the suspect requests. `by_node` has a client for each node that can be chosen."""
    unserved = await recovery.retry(workers, by_node or {})
    return replace(healed, unserved=(*healed.unserved, *unserved))


async def excuse_refusals(healed: Healed, rate_limits: RateLimits) -> Healed:
    """Cast doubt on each unserved operation that a rate limit may explain."""
    unserved = [*healed.unserved]
    for place, each in enumerate(unserved):
        if each.state == "broken" and (doubt := await rate_limits.doubt(each.includes)):
            unserved[place] = replace(each, state="unclear", doubt=doubt)
    return replace(healed, unserved=unserved)
