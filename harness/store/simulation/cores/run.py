"""Run one scenario with simulated cores, and return its outcome."""

from msgspec import structs

from gong.checker.support.garbage import without_gc
from gong.harness.simulation.programs.trace import Trace
from gong.harness.simulation.programs.watchdog import TooManyEvents
from gong.harness.store.simulation import event_limit
from gong.harness.store.simulation.cores.cluster import Cluster
from gong.harness.store.simulation.cores.faults import Faults
from gong.harness.store.simulation.cores.liveness import play_liveness_phase
from gong.harness.store.simulation.faults.injector import failpoints_heard
from gong.harness.store.simulation.judging.outcome import Outcome
from gong.harness.store.simulation.worlds.world import World
from gong.node import marks


@without_gc()
def run(world: World, *, trace: Trace | None = None) -> Outcome:
    """Run `world` deterministically, independently of earlier runs in this process."""
    trace = trace or Trace()
    marks.reset()
    cluster = Cluster(world, trace)
    faults = Faults(cluster)
    cluster.loop.events_max = event_limit.events_max(world)
    try:
        with failpoints_heard(faults.at_failpoint):
            _play(cluster, faults)
    except TooManyEvents as error:
        cluster.why_cut_short = str(error)
    outcome = cluster.outcome(cluster.simulated_clients.recorder, cluster.messages)
    if (failure := outcome.failure) is not None:
        cluster.fail(failure.kind, failure.rule, failure.what)  # the trace ends with the failure
    return structs.replace(outcome, trace_hash=trace.digest())


def _play(cluster: Cluster, faults: Faults) -> None:
    cluster.begin()
    cluster.loop.run_until(
        cluster.world.horizon,
        unless=lambda: cluster.failure is not None or cluster.simulated_clients.is_done,
    )
    if cluster.failure is None:
        play_liveness_phase(cluster, faults)
