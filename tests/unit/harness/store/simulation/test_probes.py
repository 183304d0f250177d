"""What is seen through the probes in a whole replica."""

from types import SimpleNamespace
from typing import Any

import pytest

from gong.harness.simulation.programs.hosts import CURRENT
from gong.harness.store.simulation.judging.watching import Violation
from gong.harness.store.simulation.replicas import draw_world
from gong.harness.store.simulation.replicas.probes import Probes
from gong.harness.store.simulation.worlds.world import Size
from gong.node.core.multipaxos import MultiPaxos
from gong.node.state_machine.sessions import SessionedStateMachine


def broken() -> None:
    raise Violation("one value a slot", "two of them")


@pytest.mark.parametrize("is_over", [False, True])
def test_actions_of_a_replica_after_its_crash_are_ignored(is_over: bool) -> None:
    heard: list[Violation] = []
    probes = Probes(
        draw_world(1, Size()),
        MultiPaxos,
        SessionedStateMachine,
        groups=(),
        orders=None,
        on_violation=heard.append,
    )
    life: Any = SimpleNamespace(is_over=is_over)
    token = CURRENT.set(life)
    try:
        if is_over:
            probes.look(broken)
        else:
            with pytest.raises(Violation, match="two of them"):
                probes.look(broken)
    finally:
        CURRENT.reset(token)
    assert len(heard) == (not is_over)
