"""The tasks that a worker runs: a range of seeds, or a single scenario."""

import time
from collections.abc import Iterator
from contextlib import contextmanager

from gong.checker.support.garbage import without_gc
from gong.harness.store.simulation.campaigns.tally import Finished
from gong.harness.store.simulation.judging.outcome import Outcome
from gong.harness.store.simulation.simulators import find_simulator
from gong.harness.store.simulation.worlds.world import Size, World


def run_seeds(floor: str, size: Size, first: int, end: int) -> list[Finished]:
    """Run the seeds in `range(first, end)` one after another."""
    found = find_simulator(floor)
    finished = []
    for seed in range(first, end):
        begun = time.perf_counter()
        with _in_order(f"seed {seed} of simulator {floor}"):
            outcome = found.run(found.draw_world(seed, size))
        finished.append(Finished.of(seed, outcome, round(time.perf_counter() - begun, 6)))
    return finished


def run_world(floor: str, world: World) -> Outcome:
    """Run one scenario."""
    found = find_simulator(floor)
    with _in_order(f"seed {world.seed} of simulator {floor}, while shrinking"):
        return found.run(world)


@contextmanager
def _in_order(what: str) -> Iterator[None]:
    """Isolate a run from earlier runs, and add `what` to any exception that it raises."""
    try:
        with without_gc():  # its timing would depend on what was allocated before this run
            yield
    except Exception as error:
        error.add_note(f"in {what}")
        raise
