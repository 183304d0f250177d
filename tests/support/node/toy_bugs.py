"""What the simulator has to know of the toy protocol: a bug that it must find."""

from typing import Final

from gong.harness.store.mutants import Mutant
from gong.harness.store.simulation.protocols import SimulatedParts
from gong.node.types import Command
from tests.support.node.toy_protocol import ToyPaxos


class _Careless(ToyPaxos):
    @staticmethod
    def conflict(one: Command | int | None, other: Command | int | None) -> bool:
        del one, other
        return False


SIMULATED: Final = SimulatedParts(
    mutants=[
        Mutant(
            name="nothing-conflicts",
            number="T1",
            core=_Careless,
            removes="Commands on one key are executed in the same order everywhere.",
            seen_as="two replicas hold different values for good",
        )
    ]
)
