"""The words of `--faults` that stand for a choice of faults. The help needs them without the faults."""

from typing import Final

ALL: Final = "all"
SWARM: Final = "swarm"
