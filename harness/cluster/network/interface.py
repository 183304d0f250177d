"""The interface of a network: the addresses of nodes, and the faults on the links between them."""

from enum import Enum
from typing import Final, Protocol

CLIENTS: Final = 0
"""The number that stands for all clients together as one end of a link. Nodes count from 1."""


class Ability(Enum):
    """A kind of fault that a network may support."""

    CUT = "cut links"
    SLOW = "slow links down"
    BREAK = "break connections"
    LOSE = "lose packets"
    DUPLICATE = "send packets twice"
    REORDER = "change the order of packets"


class CannotIsolate(Exception):
    """This machine cannot create the requested kind of network. The message gives the reason."""


class Network(Protocol):
    """The directed links between nodes, and between clients and nodes.

    No method blocks. Every method except `way` must be called from Trio's thread.
    """

    @property
    def abilities(self) -> frozenset[Ability]:
        """The faults that this network supports. Other faults raise NotImplementedError."""

    def host(self, node: int) -> str:
        """Return the IP address on which the node's server must listen.

        A process outside the nodes, including gong itself, may reach a port at this address only
        a moment after the server has begun to listen.
        """

    def inside(self, node: int) -> tuple[str, ...]:
        """Return the prefix, often empty, that runs a command in the node's network.

        The prefix executes the command in place, with the same process, user, working directory and
        environment.
        """

    def way(self, source: int, target: int, port: int) -> str:
        """Return the `host:port` at which `source` reaches a port of `target`, subject to faults.

        Any thread may call this. Like the port itself, the address refuses connections while no
        server is listening.
        """

    @property
    def hits(self) -> int:
        """The number of times that a fault has delayed, dropped or reset traffic so far."""

    def cut(self, source: int, target: int) -> None:
        """Stop delivering what `source` sends to `target`."""

    def slow(self, source: int, target: int, *, delay_s: float, jitter_s: float = 0.0) -> None:
        """Delay traffic by `delay_s` plus up to `jitter_s`, preserving its order."""

    def disturb(
        self,
        source: int,
        target: int,
        *,
        lose: float = 0.0,
        duplicate: float = 0.0,
        reorder: float = 0.0,
    ) -> None:
        """Drop, duplicate and reorder the given shares of the packets."""

    def break_connections(self, source: int, target: int) -> None:
        """Reset the open connections between the two ends, whichever end opened them.

        New connections succeed. An end whose incoming link is cut does not receive the reset, so
        its connection is half-open.
        """

    def heal(self) -> None:
        """Restore all links."""


def hits_of(network: Network, ability: Ability) -> int:
    """Return the hits of one kind of fault, or all hits if the network has no method `hits_of`.

    Without that method, a fault is also credited with the hits of the faults that overlap it.
    """
    separately = getattr(network, "hits_of", None)
    return network.hits if separately is None else int(separately(ability))


class WithMessages:
    """Marks an adapter whose nodes send whole messages through gong, as Maelstrom's do."""
