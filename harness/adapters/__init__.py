"""The adapters that gong includes, and what they share. `catalogue` finds one by its name.

The included adapters reach the rest of the harness only through the names below, which users'
adapters may import too.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of
lazy from gong.harness.cluster.interface import (
    DEFECTS,
    Node,
    NotExecuted,
    RateLimited,
    System,
    Term,
    search_path,
)
lazy from gong.harness.cluster.session import DualMethod
lazy from gong.harness.containers.declared import ContainerImage
lazy from gong.harness.errors import StartError
lazy from gong.history.recording.stamps import set_stamp

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)

__all__ = [
    "DEFECTS",
    "ContainerImage",
    "DualMethod",
    "Node",
    "NotExecuted",
    "RateLimited",
    "StartError",
    "System",
    "Term",
    "search_path",
    "set_stamp",
]
