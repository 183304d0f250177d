"""Deterministic simulation of any Trio program, with hosts, a network and disks that can fail.

    result = simulate(main, seed=1)        main(world) starts programs and injects faults

The same seed always reproduces the same run. Nothing in this package depends on gong's replicas.
Start reading at `simulation.py` and `hosts.py`; docs/databases/simulating-your-own-program.md is the guide
for users.
"""

from gong.harness.simulation.programs.boundary import NotSimulatedError, SharedStateWarning
from gong.harness.simulation.programs.hosts import Host, HostCrashed, Life, Program
from gong.harness.simulation.programs.scheduling import SchedulingError
from gong.harness.simulation.programs.simulation import (
    CALM,
    Simulated,
    Simulation,
    TooLongError,
    simulate,
)
from gong.harness.simulation.programs.watchdog import Hung
from gong.node.runtime.persistence.disk import Disk, DiskFile, OsDisk

__all__ = [
    "CALM",
    "Disk",
    "DiskFile",
    "Host",
    "HostCrashed",
    "Hung",
    "Life",
    "NotSimulatedError",
    "OsDisk",
    "Program",
    "SchedulingError",
    "SharedStateWarning",
    "Simulated",
    "Simulation",
    "TooLongError",
    "simulate",
]
