"""The Click parameter type for `--workload`."""

from typing import Any

import click

from gong.harness.adapters.maelstrom import NOT_JUDGED
from gong.harness.run.references import is_reference
from gong.harness.workloads.catalogue import WORKLOADS


class WorkloadName(click.Choice):  # type: ignore[type-arg]  # generic since click 8.2 only
    """The name of a workload. Those that only Maelstrom has are rejected with advice."""

    def __init__(self) -> None:
        super().__init__([*WORKLOADS])

    def convert(
        self,
        value: Any,  # noqa: ANN401 - the signature is click's
        param: click.Parameter | None,
        ctx: click.Context | None,
    ) -> str:
        """Return gong's name for the workload."""
        if is_reference(str(value)):
            return str(value)
        if value == "lin-kv":
            return "kv"
        if value in NOT_JUDGED and value not in WORKLOADS:
            self.fail(f"{value} is a workload of Maelstrom: {NOT_JUDGED[value]}", param, ctx)
        return str(super().convert(value, param, ctx))
