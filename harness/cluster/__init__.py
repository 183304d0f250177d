"""The nodes of a system under test: their processes, network, disks, clocks and clients.

Start with `interface`, which defines what an adapter implements. `nodes` starts and stops the
servers, and `clients` records the operations of their clients.
"""

from gong.packages import submodules_of

__getattr__ = submodules_of(__name__)
