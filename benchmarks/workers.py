"""Compare simulated seeds per second on Dask workers with those of the local pool.

    python -m benchmarks.workers [SEEDS]

The scheduler and the workers run on this machine. Both ways are timed from the first task to the
last, after a warm-up, and the processor time of the scheduler and of this process is given per task.
"""

import subprocess
import sys
import tempfile
import time
from concurrent.futures import Executor
from contextlib import ExitStack
from pathlib import Path

import msgspec

from gong.harness.store.simulation.campaigns.campaign import (
    BATCH_MAX,
    Campaign,
    Plan,
    run_campaigns,
)
from gong.harness.store.simulation.campaigns.pool import open_executor
from gong.harness.store.simulation.worlds.world import Size
from gong.harness.workers.dask.workers import open_workers


def seeds_per_second(executor: Executor, jobs: int, seeds: int) -> tuple[float, str]:
    run_campaigns([Campaign(Plan(size=Size(), end=2 * jobs))], executor, jobs=jobs)
    campaign, began = Campaign(Plan(size=Size(), end=seeds)), time.perf_counter()
    run_campaigns([campaign], executor, jobs=jobs)
    return seeds / (time.perf_counter() - began), str(campaign.tally.trace_hash)


def start_dask(stack: ExitStack, file: Path, *arguments: str) -> "subprocess.Popen[bytes]":
    options = ["--scheduler-file", str(file), "--host", "127.0.0.1", "--no-dashboard"]
    command = [sys.executable, "-m", "dask", *arguments, *options]
    command += ["--dashboard-address", "127.0.0.1:0"]
    process = stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL))  # noqa: S603
    stack.callback(process.kill)
    return process


def processor_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
    return (int(fields[11]) + int(fields[12])) / 100


def main(seeds: int = 300) -> None:
    with ExitStack() as stack:
        file = Path(stack.enter_context(tempfile.TemporaryDirectory()), "scheduler.json")
        scheduler = start_dask(stack, file, "scheduler", "--port=0")
        for count in (1, 2):
            start_dask(stack, file, "worker", "--nthreads=1", "--no-nanny")
            with open_executor(count) as pool:
                local, expected = seeds_per_second(pool, count, seeds)
            with open_workers(msgspec.json.decode(file.read_bytes())["address"], []) as workers:
                assert workers.threads == count
                remote, found = seeds_per_second(workers, 2, seeds)
                assert found == expected
                print(
                    f"{count} at a time: local {local:.1f} seeds/s, Dask {remote:.1f} seeds/s, "
                    f"ratio {remote / local:.2f}; a task of {BATCH_MAX} seeds takes "
                    f"{BATCH_MAX * count / local:.2f} s"
                )
                before = processor_seconds(scheduler.pid), time.process_time()
                for future in [workers.submit(int) for _ in range(500)]:
                    future.result()
                after = processor_seconds(scheduler.pid), time.process_time()
                costs = [(end - start) * 2 for start, end in zip(before, after, strict=True)]
                print(f"  per empty task: scheduler {costs[0]:.1f} ms, gong {costs[1]:.1f} ms")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
