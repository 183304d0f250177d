"""The names by which `--known-failure` can refer to the findings of a run."""

from typing import Final

from gong.checker.known import names
from gong.findings import Kind
from gong.harness.workloads import effects

NAMES: Final = (
    *Kind,
    *names.NAMES,
    effects.DUPLICATE,
    effects.LOST,
    effects.OF_REFUSED,
    effects.SURPLUS,
)
