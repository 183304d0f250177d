"""The protocol-specific parts of the simulator: invariants, core arguments and mutants.

Start with `SimulatedParts` below, which defines them. Each protocol's module has one instance.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from gong.harness.store.mutants import MUTANTS, Mutant
from gong.harness.store.mutants.mutant import NO_MUTANT
from gong.harness.store.simulation.judging.executions import Executions, Members
from gong.harness.store.simulation.judging.watching import Watcher
from gong.harness.store.simulation.worlds.world import World
from gong.node.protocols import Protocol, find_part, find_protocol

OBJECT: Final = f"{__name__}.objects:OBJECT"
"""What `--protocol object` stands for. No server can run it, so it is not a built-in protocol."""


class UnknownMutant(Exception):
    """The protocol has no mutant with this name."""


def _nothing_else(_: World) -> dict[str, Any]:
    return {}


def _none(_: object) -> None:
    """Return None, because the shards of most protocols do not wait for each other."""


@dataclass(frozen=True, kw_only=True)
class SimulatedParts:
    """What the simulator needs to know about a protocol, in addition to its replica's parts."""

    watcher: Callable[[Sequence[Any], Sequence[Any]], Watcher] = Executions
    """Creates the invariant checker from a group's replicas and its initial members."""
    arguments: Callable[[World], dict[str, Any]] = _nothing_else
    """Returns extra arguments for the core that the configuration does not supply."""
    pending_operations: Callable[[Any], Any] = _none
    """Returns the operations that are waiting for other shards at a leader's core."""
    mutants: Iterable[Mutant] = ()
    """The protocol's injected bugs, each of which must be detected."""


def simulated(protocol: Protocol) -> SimulatedParts:
    """Return the simulator's parts for `protocol`."""
    found = find_part(protocol.testing) if protocol.testing else SimulatedParts()
    assert isinstance(found, SimulatedParts), found
    if protocol.orders_sessions and found.watcher is Executions:
        # Such a log does not consist of the clients' commands. `Orders` checks the executions.
        return replace(found, watcher=Members)
    return found


def possible_mutants(protocol: Protocol) -> dict[str, Mutant]:
    """Return the mutants that apply to `protocol`, by name: its own and the shared ones."""
    of_storage = (mutant for mutant in MUTANTS.values() if mutant.is_of_storage)
    return {mutant.name: mutant for mutant in (*simulated(protocol).mutants, *of_storage)}


def mutant_of(world: World) -> Mutant:
    """Return the scenario's mutant, or `NO_MUTANT` if it has none.

    Raises:
        UnknownMutant: its protocol has no such mutant.
    """
    if not world.mutant:
        return NO_MUTANT
    found = possible_mutants(protocol_of(world)).get(world.mutant)
    if found is None:
        raise UnknownMutant(f"{world.protocol} has no injected bug named {world.mutant!r}")
    return found


def protocol_of(world: World) -> Protocol:
    """Return the protocol that the scenario's replicas use."""
    return find_protocol(world.protocol)
