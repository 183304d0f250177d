"""Small random histories on which the native search is compared with the reference search."""

import random
from collections.abc import Sequence

from gong.checker import NotLinearizable
from gong.history import Operation
from tests.support.strategies import (
    Letter,
    operation,
)


def same_culprit(verdict: object, reference: object) -> bool:
    """Both point at the same operation, if at any: the first return that cannot be explained."""
    if not isinstance(verdict, NotLinearizable):
        return True
    assert isinstance(reference, NotLinearizable)
    return verdict.counterexample.operation == reference.counterexample.operation


def small_history(
    rng: random.Random, letters: Sequence[Letter], *, operations_max: int
) -> list[Operation]:
    """All overlapping in any way, or each with the few that were called around it."""
    count = rng.randrange(2, operations_max + 1)
    ends = [number for number in range(count) for _ in range(2)]
    if rng.random() < 0.5:
        rng.shuffle(ends)
    else:
        width = rng.randrange(2, 5)
        ends.sort(key=lambda number: number + rng.random() * width)
    positions: list[list[int]] = [[] for _ in range(count)]
    for position, number in enumerate(ends):
        positions[number].append(position)
    chosen = rng.sample(letters, min(len(letters), rng.randrange(3, 8)))
    crashing = rng.choice([0, 0.15, 0.3])
    operations = []
    for number, (call, return_) in enumerate(positions):
        f, value, output = rng.choice(chosen)
        end = None if rng.random() < crashing else return_
        operations.append(operation(number, f, value, output, call=call, return_=end))
    return operations
