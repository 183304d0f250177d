"""Test an application that consists of services, such as an API, its workers and a database.

Read `stack` first. `gong.harness.faults.aimed` aims faults at roles and links, and
`gong.harness.run.phases.quiet` waits for the application to finish its work before the final reads.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
