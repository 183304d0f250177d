"""Deterministic simulation of any Trio program, with hosts, a network and disks that can fail.

    result = simulate(main, seed=1)        main(world) starts programs and injects faults

The same seed always reproduces the same run. Nothing in this package depends on gong's replicas.
Start reading at `simulation.py` and `hosts.py`; docs/databases/simulating-your-own-program.md is the guide
for users.
"""

from gong.harness.simulation.programs.boundary import (
    NotSimulatedError as NotSimulatedError,
    SharedStateWarning as SharedStateWarning,
)
from gong.harness.simulation.programs.hosts import (
    Host as Host,
    HostCrashed as HostCrashed,
    Life as Life,
    Program as Program,
)
from gong.harness.simulation.programs.scheduling import SchedulingError as SchedulingError
from gong.harness.simulation.programs.simulation import (
    CALM as CALM,
    Simulated as Simulated,
    Simulation as Simulation,
    TooLongError as TooLongError,
    simulate as simulate,
)
from gong.harness.simulation.programs.watchdog import Hung as Hung
from gong.node.runtime.persistence.disk import Disk as Disk, DiskFile as DiskFile, OsDisk as OsDisk
