"""Partition shapes: functions that choose which links to cut.

Each shape takes the node numbers and a `random.Random`, and returns the directed links to cut.
Except with `clients_from_one`, clients can still reach every node, because it is the clients that
observe a node's stale state.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import combinations, product
from random import Random
from types import MappingProxyType
from typing import Final

from gong.harness.cluster.network.interface import CLIENTS, Network

type Cut = tuple[int, int]
"""A directed link to cut, as `(source, target)`."""
type Shape = Callable[[Sequence[int], Random], list[Cut]]


def cut_links(cuts: Sequence[Cut], network: Network) -> None:
    """Cut these links of the network."""
    for link in cuts:
        network.cut(*link)


def apart(some: Collection[int], others: Collection[int]) -> list[Cut]:
    """Cut all links between the two groups, in both directions."""
    return sorted({*product(some, others), *product(others, some)})


def alone(node: int, nodes: Iterable[int]) -> list[Cut]:
    """Isolate one node, such as a leader, from the others."""
    return apart([node], [each for each in nodes if each != node])


def one_node(nodes: Sequence[int], random: Random) -> list[Cut]:
    """Isolate one random node."""
    return alone(random.choice(nodes), nodes)


def halves(nodes: Sequence[int], random: Random) -> list[Cut]:
    """Split the nodes randomly into a majority and a minority, or into equal halves."""
    mixed = random.sample(nodes, len(nodes))
    middle = len(nodes) // 2
    return apart(mixed[:middle], mixed[middle:])


def bridge(nodes: Sequence[int], random: Random) -> list[Cut]:
    """Split the nodes into two groups, plus one bridge node that can reach both."""
    _, *mixed = random.sample(nodes, len(nodes))
    middle = len(mixed) // 2
    return apart(mixed[:middle], mixed[middle:])


def majority_ring(nodes: Sequence[int], random: Random) -> list[Cut]:
    """Let every node reach a majority, but no two nodes the same majority.

    The nodes form a ring, and each reaches as many others as a majority requires: equally many
    neighbours on both sides and, if that number is odd, a node opposite.
    """
    ring_order = random.sample(nodes, len(nodes))
    size = len(ring_order)
    sides, has_opposite = divmod(size // 2, 2)
    seen = {
        frozenset((at, (at + step) % size)) for at in range(size) for step in range(1, sides + 1)
    }
    if has_opposite:
        seen |= {frozenset((at, at + size // 2)) for at in range((size + 1) // 2)}
    return sorted(
        cut
        for one, other in combinations(range(size), 2)
        if frozenset((one, other)) not in seen
        for cut in apart([ring_order[one]], [ring_order[other]])
    )


def one_way(nodes: Sequence[int], random: Random) -> list[Cut]:
    """Cut either all outgoing links or all incoming links of one random node."""
    node = random.choice(nodes)
    others = [each for each in nodes if each != node]
    if random.random() < 0.5:
        return list(product([node], others))
    return list(product(others, [node]))


def clients_from_one(nodes: Sequence[int], random: Random) -> list[Cut]:
    """Cut one random node off from the clients, but not from the other nodes."""
    return apart([CLIENTS], [random.choice(nodes)])


SHAPES: Final[Mapping[str, Shape]] = MappingProxyType(
    {
        "one": one_node,
        "half": halves,
        "ring": majority_ring,
        "bridge": bridge,
        "one-way": one_way,
        "clients": clients_from_one,
    }
)
"""The shapes, by the names that users pass."""
