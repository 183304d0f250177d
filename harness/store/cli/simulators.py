"""The processes or Dask workers that run the seeds of `gong simulate` and `gong mutants`."""

from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Executor
from contextlib import contextmanager
from pathlib import Path

from gong.harness.cli.scheduler import connect
from gong.harness.concurrency.futures import processors
from gong.harness.store.simulation.campaigns.pool import open_executor


@contextmanager
def open_simulators(
    address: str | None,
    send: Iterable[Path],
    *,
    protocols: Sequence[str],
    jobs: int | None,
    floor: str,
) -> Iterator[tuple[Executor, int]]:
    """Yield local processes or a cluster's workers, with the number of tasks to run at a time."""
    if address is None:
        with open_executor(jobs or processors(), floor=floor) as executor:
            yield executor, jobs or processors()
    else:
        with connect(address, protocols, send) as workers:
            # Even one worker needs tasks queued, to hide the delay of the network.
            yield workers, jobs or max(2, workers.threads)
