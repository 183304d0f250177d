"""The parts of a fault-injection run that are the same for every system.

Start with `job`, whose values describe a run, and `preparation`, which decides it. `launch` has it
performed by `runner`, either directly or in a `supervised` process. `system_under_test` is the
interface that the runner drives, and `verdicts` decides what the run proved.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
