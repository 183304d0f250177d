"""The test harness: it runs clusters, injects faults, checks the history and writes reports.

Start with `run` for tests of real processes, `simulation` for deterministic simulation, and `cli`
for the commands. `store` holds what serves only gong's own store. The modules beside the
packages are what every layer may use: errors, exit codes, calls of a user's code and random streams.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
