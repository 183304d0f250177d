"""The registry of protocols by name. A new built-in protocol is added here.

A protocol names its parts without importing them, because a client does not need the replica's
code, and a replica does not need the simulator's. A name with a colon, `package.module:NAME`,
refers to a user-defined protocol; docs/internals/a-new-protocol.md shows how to build one.
"""

import importlib
import sys
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any, Final


class UnknownProtocol(Exception):
    """The protocol cannot be found. The message says what was expected."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Protocol:
    """A consensus protocol: the properties that clients, replicas and the harness all need."""

    name: str
    """The name used in a configuration file and with `--protocol`."""
    replica: str
    """The location of its `ReplicaParts`, as `package.module:NAME`."""
    testing: str = ""
    """The location of its `SimulatedParts`; empty if the simulator's defaults are sufficient."""
    has_leader: bool = True
    """If False, any replica serves any client, and there is no leadership to transfer."""
    orders_sessions: bool = False
    """Whether a session's operations take effect in issue order across all shards. If so, the
    shards communicate with each other, and clients may have many operations in flight.
    """
    options: tuple[str, ...] = ()
    """The names of its protocol-specific options, in configuration files and as flags."""
    names_journals: bool = True
    """Whether its journals record the protocol's name. Multi-Paxos journals do not."""

    @property
    def consistency(self) -> str:
        """The consistency model that it guarantees, as named by `gong check --consistency`."""
        return "mdl" if self.orders_sessions else "linearizable"


PROTOCOLS: Final = {
    protocol.name: protocol
    for protocol in (
        Protocol(
            name="multipaxos",
            replica="gong.node.protocols.multipaxos:MULTIPAXOS",
            testing="gong.harness.store.simulation.protocols.multipaxos:MULTIPAXOS",
            names_journals=False,
        ),
        Protocol(
            name="mdl",
            replica="gong.node.protocols.mdl:MDL",
            testing="gong.harness.store.simulation.protocols.mdl:MDL",
            orders_sessions=True,
            options=("coordination",),
        ),
        Protocol(
            name="epaxos",
            replica="gong.node.protocols.epaxos:EPAXOS",
            testing="gong.harness.store.simulation.protocols.epaxos:EPAXOS",
            has_leader=False,
        ),
        Protocol(
            name="spaxos",
            replica="gong.node.protocols.spaxos:SPAXOS",
            testing="gong.harness.store.simulation.protocols.spaxos:SPAXOS",
            has_leader=False,
        ),
    )
}
"""The built-in protocols."""

OBJECT_PROTOCOL: Final = "gong.node.replicated.core:PROTOCOL"
"""What the members of a replicated object report as their protocol. They have no keys."""


@cache
def find_protocol(name: str) -> Protocol:
    """Return the built-in protocol `name`, or the one that `package.module:NAME` refers to.

    Raises:
        UnknownProtocol: the name is unknown, or does not refer to a `Protocol`.
    """
    if name in PROTOCOLS:
        return PROTOCOLS[name]
    if ":" not in name:
        known = ", ".join(PROTOCOLS)
        raise UnknownProtocol(
            f"there is no protocol {name!r}; expected one of {known}, or package.module:NAME"
        )
    found = find_part(name)
    if not isinstance(found, Protocol):
        raise UnknownProtocol(f"{name}: expected a Protocol, found {found!r:.80}")
    return found


def protocols_with(option: str) -> str:
    """Return the names of the protocols that have `option`, formatted for a message."""
    return " or ".join(name for name, protocol in PROTOCOLS.items() if option in protocol.options)


def find_part(name: str) -> Any:  # noqa: ANN401 - whatever is there
    """Import and return the object that `package.module:NAME` refers to.

    Raises:
        UnknownProtocol: the module cannot be imported, or has no such attribute.
    """
    module_name, _, attribute = name.partition(":")
    if not module_name.startswith("gong.") and str(Path.cwd()) not in sys.path:
        # A console script does not search the current directory, where a user-defined protocol
        # usually is.
        sys.path.append(str(Path.cwd()))
    try:
        return getattr(importlib.import_module(module_name), attribute)
    except (ImportError, SyntaxError, ValueError) as why:
        raise UnknownProtocol(f"{name}: cannot import {module_name!r}: {why}") from why
    except AttributeError as why:
        raise UnknownProtocol(f"{name}: {module_name} has no {attribute!r}") from why
