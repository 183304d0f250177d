"""The adapters that gong includes, and what they share. `catalogue` finds one by its name.

The included adapters reach the rest of the harness only through the names below, which users'
adapters may import too.
"""

from gong.harness.cluster.in_image import ContainerImage as ContainerImage
from gong.harness.cluster.interface import (
    DEFECTS as DEFECTS,
    Node as Node,
    NotExecuted as NotExecuted,
    System as System,
    search_path as search_path,
)
from gong.harness.cluster.session import DualMethod as DualMethod
from gong.harness.errors import StartError as StartError
