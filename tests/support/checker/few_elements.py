"""Histories of a set with one to three elements and concurrent clients."""

import random

from gong.checker import Model, find_model
from gong.history import Operation
from tests.support.checker.overlapping_items import Row, around, ranked


def few_elements(rng: random.Random) -> tuple[list[Operation], Model]:
    """A history of nine operations at most, and the model that starts as it did."""
    kinds, width = rng.choice((1, 2, 2, 3)), rng.choice((0.2, 1.0, 2.0, 4.0, 9.0))
    there = {element for element in range(kinds) if rng.random() < 0.2}
    initial, rows = sorted(there), list[Row]()
    for number in range(rng.randint(1, 9)):
        is_lost = rng.random() < 0.12
        times = around(rng, float(number), width)
        f = rng.choices(("add", "remove", "contains", "read"), (30, 30, 10, 30))[0]
        if f == "read":
            seen = there if rng.random() > 0.15 else {e for e in range(kinds) if rng.random() < 0.5}
            rows.append((f, None, None if is_lost else sorted(seen), *times, is_lost))
            continue
        element = rng.randrange(kinds)
        does_change = f != "contains" and (element in there) is (f == "remove")
        answer = element in there if f == "contains" else does_change
        rows.append(
            (f, element, None if is_lost else answer ^ (rng.random() < 0.05), *times, is_lost)
        )
        if does_change and (not is_lost or rng.random() < 0.5):
            there ^= {element}
    return ranked(rows), find_model("set").with_initial(initial)
