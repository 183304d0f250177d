"""Notice nodes that claim a lead which only one of them can have.

gong asks the nodes at slightly different times, and an adapter may read a node's role and its term one
after the other. A single poll therefore proves nothing, and only claims that last are compared.
"""

import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from gong.harness.cluster.interface import Term
from gong.harness.cluster.leaders import Claims

LASTING_S: Final = 1.0
"""A deposed leader hears of its successor well within this time, unless a fault is in the way."""

type _Lead = tuple[str, int | None]
"""A shard and a term, or None for the whole time before the first fault."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Rivals:
    """Nodes that have led one shard in the same term, or together before any fault."""

    nodes: tuple[str, ...]
    shard: str
    term: int | None
    is_guess: bool
    """Whether the user has yet to confirm that the number is a term."""
    is_after_fault: bool
    time: int
    """When gong noticed them, on the history's clock."""


class Rivalries:
    """Compares the claims of the nodes."""

    def __init__(self, *, has_unnamed_shards: bool) -> None:
        """With `has_unnamed_shards`, two claims that name no shard may be for different shards."""
        self._has_unnamed_shards = has_unnamed_shards
        self._is_after_fault = False
        self._since: dict[str, dict[_Lead, float]] = {}
        """For each node, when it first made each claim that it has repeated in every answer since."""
        self._winners: dict[_Lead, list[str]] = {}
        """The nodes that have ever had a lasting claim to each term."""
        self.found: dict[_Lead, Rivals] = {}
        self.is_in_doubt = False
        """Whether a claim has a rival, but has not lasted yet."""

    def note_fault(self) -> None:
        """Note that faults have begun. From now on, a leader may not know that it was deposed."""
        self._is_after_fault = True

    def update(self, answers: Mapping[str, Claims | None], *, asked: float, now: float) -> None:
        """Take the answers of one poll, with None for a node that is down or has given none."""
        lasting: dict[_Lead, list[str]] = {}
        guesses: set[_Lead] = set()
        for node, claims in answers.items():
            before, self._since[node] = self._since.get(node, {}), {}
            for shard, term in (claims or {}).items():
                for lead in self._leads_of(shard, term):
                    self._since[node][lead] = before.get(lead, now)
                    if asked - self._since[node][lead] >= LASTING_S:
                        lasting.setdefault(lead, []).append(node)
                    if term and term.is_guess:
                        guesses.add(lead)
        for lead, nodes in lasting.items():
            shard, number = lead
            leaders = [*dict.fromkeys([*self._winners.get(lead, ()), *nodes])]
            if number is not None:
                self._winners[lead] = leaders
            if len(leaders) > 1 and lead not in self.found:
                self.found[lead] = Rivals(
                    nodes=tuple(leaders),
                    shard=shard,
                    term=number,
                    is_guess=lead in guesses,
                    is_after_fault=self._is_after_fault,
                    time=time.monotonic_ns(),
                )
        self.is_in_doubt = self._has_contested_claim()

    def _has_contested_claim(self) -> bool:
        claimants: dict[_Lead, set[str]] = {}
        for node, leads in self._since.items():
            for lead in leads:
                claimants.setdefault(lead, {*self._winners.get(lead, ())}).add(node)
        return any(len(nodes) > 1 for lead, nodes in claimants.items() if lead not in self.found)

    def _leads_of(self, shard: str, term: Term | None) -> list[_Lead]:
        """Return what no other node may have if a node makes this claim."""
        if self._has_unnamed_shards and not shard:
            return []
        leads: list[_Lead] = [(shard, term.number)] if term else []
        # Guessed terms excuse nothing, because they may be the IDs of the nodes.
        if (term is None or term.is_guess) and not self._is_after_fault:
            leads.append((shard, None))
        return leads
