"""Perform and judge a whole run against a sharded cluster in memory."""

import time
from contextlib import nullcontext
from random import Random

import trio
from trio.testing import MockClock

from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Progress
from gong.harness.run.runner import run_cluster
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.verdicts import judge
from tests.support.harness.prepared import prepared


def runner(tmp_path, monkeypatch):
    """Everything uses the fake clock, which would jump to the next timeout while a thread works."""

    async def run_sync(function, *arguments, **_):
        await trio.lowlevel.checkpoint()
        return function(*arguments)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_sync)
    # Its thread wakes the loop in real time, which would make the order of tasks depend on the machine.
    monkeypatch.setattr("gong.harness.run.runner.interrupting_hangs", lambda *_: nullcontext())

    def run(system, **given):
        shards = len(system.truth.replicas)
        defaults = {
            "faults": ("kill-leader",),
            "fault_interval_s": 7,
            "time_limit_s": 7 * shards + 10 * len(system.truth.without_failover) + 4,
            "rate": 10 * shards,
        }
        options = RunOptions(
            **defaults | given,
            nodes=system.truth.nodes,
            clients=8,
            keys=shards,
            seed=1,
            out=tmp_path,
        )
        directory, planned = RunDirectory.create(options, model="kv"), prepared(options, system)
        # The order of the tasks decides which requests meet a fault, and so the measured times.
        monkeypatch.setattr("trio._core._run._ALLOW_DETERMINISTIC_SCHEDULING", True)
        monkeypatch.setattr("trio._core._run._r", Random(1))
        clock = MockClock(autojump_threshold=0)
        monkeypatch.setattr(time, "monotonic_ns", lambda: round(clock.current_time() * 1e9))
        observed = trio.run(run_cluster, planned, directory, Progress(), clock=clock)
        return judge(planned, directory, observed)

    return run
