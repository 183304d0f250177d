"""Measure the CPU time of all processes of a command, including the runs in progress."""

import os
import time
from pathlib import Path

from gong.harness.virtual.usage import tree_cpu_s


class CpuMeter:
    """The CPU time that this process and its runs have used since the meter was created."""

    def __init__(self, *, has_remote_runs: bool = False) -> None:
        self._sees_runs = not has_remote_runs and Path("/proc/thread-self/children").exists()
        self._own_before_s = time.process_time()
        self._tree_before_s = tree_cpu_s(os.getpid())
        self._finished_s = 0.0
        self._highest_s = 0.0

    def add_run(self, cpu_s: float) -> None:
        """Count a run that has finished. On another machine, or without /proc, no other run counts."""
        self._finished_s += cpu_s

    def own_s(self) -> float:
        """Return the time of this process alone."""
        return time.process_time() - self._own_before_s

    def total_s(self) -> float:
        """Return the time of all processes."""
        total_s = self.own_s() + self._finished_s
        if self._sees_runs:
            total_s = max(total_s, tree_cpu_s(os.getpid()) - self._tree_before_s)
        # A reading misses a process that ends while the tree is being read.
        self._highest_s = max(self._highest_s, total_s)
        return self._highest_s
