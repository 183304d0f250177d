"""The nodes of a system under test: their processes, network, disks, clocks and clients.

Start with `interface`, which defines what an adapter implements. `nodes` starts and stops the
servers, and `clients` records the operations of their clients.
"""

from contextlib import suppress

from gong.on_demand import submodules_of


def __getattr__(name: str) -> object:
    """Offer the submodules, and the names that a module with this path had in version 0.1.0."""
    with suppress(AttributeError):
        return submodules_of(__name__)(name)
    from gong._compat.old_names import find_renamed  # noqa: PLC0415 - few programs need it

    return find_renamed(__name__, name)
