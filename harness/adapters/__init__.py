"""The adapters that gong includes, and what they share. `catalogue` finds one by its name."""

from gong.harness.cluster.interface import Node as Node, System as System
from gong.harness.errors import StartError as StartError
