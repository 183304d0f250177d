"""Deterministic simulation of your own program (`programs/`), and gong's pytest plugin.

The simulation of gong's own replicas builds on this, and is in `gong.harness.store.simulation`.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
