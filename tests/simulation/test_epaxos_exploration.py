"""All schedules of a small EPaxos group, as far as there is time; `python -m tests.support.node.exploration` goes further."""

import os

import pytest

from gong.harness.store.mutants.epaxos import FastQuorumTooSmall, MissesConflicts, NoOpOverCommitted
from gong.node.core.epaxos.replica import EPaxos
from tests.support.node.exploration import Broken, Exploration, walks

pytestmark = pytest.mark.slow

DEPTH = int(os.environ.get("GONG_DEPTH", "7"))

TWO_COORDINATORS = (("a", 1), ("b", 2))
ONE_COORDINATOR = (("a", 1), ("b", 1))


def explore(core: type[EPaxos], asks: tuple[tuple[str, int], ...], depth: int) -> list[int]:
    return [states for _, states in Exploration(core, asks=asks).run(depth)]


@pytest.mark.parametrize("asks", [TWO_COORDINATORS, ONE_COORDINATOR])
def test_nothing_is_lost_in_any_explored_schedule(asks: tuple[tuple[str, int], ...]) -> None:
    states = explore(EPaxos, asks, DEPTH)
    assert len(states) == DEPTH
    assert states[-1] > 10_000


def test_exploration_finds_injected_bugs() -> None:
    with pytest.raises(Broken, match="one has executed"):
        explore(MissesConflicts, TWO_COORDINATORS, 7)
    with pytest.raises(Broken, match="PreAccept"):
        explore(NoOpOverCommitted, ONE_COORDINATOR, 9)


@pytest.mark.parametrize("members", [5, 7])
def test_larger_groups_agree_in_random_schedules(members: int) -> None:
    assert walks(range(80), members=members) > 200


def test_random_schedules_expose_a_fast_quorum_that_is_too_small() -> None:
    with pytest.raises(Broken, match="one has executed"):
        walks(range(100), members=5, core=FastQuorumTooSmall)
