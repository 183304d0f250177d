"""Go back through a sweep, to find the configurations of an entry from which it can get to the end."""

from bisect import bisect_left
from collections import deque
from collections.abc import Container, Mapping

from gong.checker.linearizability.user_models.provers.entries.sweep import (
    Edges,
    Entry,
    Node,
    Stage,
    add_minimal,
    edges_from,
)
lazy from gong.checker.limits import spend
lazy from gong.checker.linearizability.user_models.provers.entries.calls import Call
lazy from gong.checker.models.watching.entries import Content, Place

Demands = dict[Node, list[int]]
"""For each node, the minimal sets of bits that a configuration must not have among its handicaps: required calls
that must have had their turn, and optional ones that must still be available."""


class Outlook:
    """The demands of one entry in each of its stages."""

    def __init__(self, place: Place, entry: Entry) -> None:
        self._place, self._stages = place, entry.stages
        self._ends = [stage.end for stage in entry.stages]
        self._demands: list[Demands] = []
        later: Demands | None = None
        for stage in reversed(entry.stages):
            self._demands.append(demands := _demands(stage, later))
            later = _at_start(stage, demands)
        self._demands.reverse()

    def allows(
        self,
        event: int,
        content: Content,
        placed: Container[Call],
        writes: Mapping[Call, Container[Place]],
    ) -> bool:
        """Whether the entry can get to the end from before this event, if these calls have been placed."""
        number = bisect_left(self._ends, event)
        if number == len(self._ends):
            return True
        changed = handicaps = 0
        for call, bit in self._stages[number].bits.items():
            if (call in placed) == call.is_optional:
                handicaps |= bit
            elif self._place in writes.get(call, ()):
                changed |= bit
        demands = self._demands[number].get((content, changed), ())
        return any(not mask & handicaps for mask in demands)


def _demands(stage: Stage, later: Demands | None) -> Demands:
    ending, known = stage.bits[stage.ended], dict[Content, Edges]()
    sources: dict[Node, list[tuple[Node, int]]] = {}
    todo = deque[tuple[Node, int]]()
    for node in stage.nodes:
        content, changed = node
        if (edges := known.get(content)) is None:
            edges = known[content] = edges_from(content, stage.moves)
        for bit, is_optional, after in edges[1]:
            if is_optional:
                sources.setdefault((after, changed), []).append((node, bit))
            elif not changed & bit:
                sources.setdefault((after, changed | bit), []).append((node, 0))
        turn = ending if stage.is_needed and not changed & ending else 0
        for mask in [0] if later is None else later.get((content, changed & ~ending), ()):
            todo.append((node, mask | turn))
    found: Demands = {}
    while todo:
        node, mask = todo.popleft()
        mask &= ~(known[node[0]][0] | node[1])
        if add_minimal(found.setdefault(node, []), mask):
            todo += (
                (source, mask | bit) for source, bit in sources.get(node, ()) if not mask & bit
            )
    spend(len(stage.nodes) * (2 + len(stage.moves)))
    return found


def _at_start(stage: Stage, demands: Demands) -> Demands:
    """Leave out the calls that came to the entry during the stage. They are available, and have had no turn."""
    new = sum(bit for call, bit in stage.bits.items() if not call.is_optional) & ~stage.carried
    return {
        node: [mask & stage.carried for mask in masks if not mask & new]
        for node, masks in demands.items()
        if not node[1] & new
    }
