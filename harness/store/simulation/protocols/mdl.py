"""Plug mdl into the simulator."""

from collections.abc import Sequence
from typing import Any, Final

from gong.harness.store.mutants import catalogue_mdl
from gong.harness.store.simulation.judging.watching import Watched
from gong.harness.store.simulation.protocols import SimulatedParts
from gong.harness.store.simulation.protocols.multipaxos_invariants import Invariants
from gong.harness.store.simulation.worlds.small_limits import limits_of
from gong.harness.store.simulation.worlds.world import World
from gong.node.core.mdl import Mdl
from gong.node.core.mdl.pending_operations import PendingOperations
from gong.node.wire.messages import Answer, Failed


class _OfOperations(Invariants):
    """Invariants for a log whose commands are not client operations. `Orders` counts those."""

    def on_executed(
        self, replica: Watched, slot: int, commands: Sequence[Any], answers: Sequence[Answer]
    ) -> None:
        """Compare the responses without the reasons of failures, which only a leader knows."""
        plain = [Failed(a.client, a.number, "") if isinstance(a, Failed) else a for a in answers]
        super().on_executed(replica, slot, commands, plain)

    def _check_once(
        self, replica: Watched, slot: int, commands: Sequence[Any], answers: Sequence[Answer]
    ) -> None:
        """Skip the check, because one command may answer several requests or none."""


def _arguments(world: World) -> dict[str, Any]:
    return {"limits": limits_of(world)}


def _pending_operations(core: Mdl | None) -> PendingOperations | None:
    return None if core is None else core.pending_operations


MDL: Final = SimulatedParts(
    watcher=_OfOperations,
    arguments=_arguments,
    pending_operations=_pending_operations,
    mutants=catalogue_mdl.MDL,
)
