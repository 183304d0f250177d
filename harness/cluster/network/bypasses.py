"""Traffic between nodes that the faults of their link do not reach."""

from collections.abc import Sequence
from itertools import permutations
from typing import Final

from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.formatting.plurals import count_of

ANY_NODE: Final = -1
"""The target of traffic whose other end gong does not know."""
_NOTED_MAX: Final = 1000


class Bypasses:
    """The ways around the links of one network, and the links that have had a fault."""

    def __init__(self) -> None:
        self._ways: dict[tuple[int, int, str], str] = {}
        self._disturbed: set[tuple[int, int]] = set()

    def note(self, source: int, target: int, how: str, remedy: str = "") -> None:
        """Note that a node has used `how`, such as "the Unix socket /a", to reach another."""
        if len(self._ways) < _NOTED_MAX:
            self._ways[source, target, how] = remedy or "let the nodes use TCP or plain UDP"

    def note_fault(self, source: int, target: int) -> None:
        """Note a fault on a link."""
        if CLIENTS not in {source, target}:
            self._disturbed |= {*permutations((source, target, ANY_NODE), 2)}

    def describe(self, names: Sequence[str]) -> list[str]:
        """Describe the traffic that has avoided a fault, given the names of the nodes."""
        by_remedy: dict[str, list[str]] = {}
        for (source, target, how), remedy in sorted(self._ways.items()):
            if (source, target) in self._disturbed:
                destination = "" if target == ANY_NODE else f" to reach {names[target - 1]}"
                by_remedy.setdefault(remedy, []).append(
                    f"{names[source - 1]} used {how}{destination}"
                )
        return [
            f"the network faults did not reach all traffic of the nodes: {first}"
            + (f" (and {count_of(len(others), 'similar case')})" if others else "")
            + f"; to test it, {remedy}"
            for remedy, (first, *others) in by_remedy.items()
        ]


def bypasses_of(network: object) -> Bypasses:
    """Return the bypasses of a network, which are empty if gong cannot see them."""
    return getattr(network, "bypasses", None) or Bypasses()
