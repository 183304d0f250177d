"""Consensus protocols as deterministic state machines, without I/O, clocks or global randomness.

Start with `interface`, which defines the events that a core consumes and the `Ready` that it
produces. Each subpackage implements one protocol; `multipaxos` is the default. The other modules
are shared by the protocols.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
