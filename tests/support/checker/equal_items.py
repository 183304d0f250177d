"""Histories of a collection with one to three different items and concurrent clients.

Items of the beginning, empty answers, looks, and inserts and takes without an answer are among them.
"""

import random

from gong.checker import Model, find_model
from gong.history import Operation
from tests.support.checker.overlapping_items import NAMES, Row, around, ranked


def equal_items(rng: random.Random, name: str) -> tuple[list[Operation], Model]:
    """A history of eight operations at most, and the model that starts as it did."""
    insert, take = NAMES[name]
    kinds, width = rng.choice((1, 2, 2, 3)), rng.choice((0.2, 1.0, 2.0, 4.0))
    initial = [rng.randrange(kinds) for _ in range(rng.choice((0, 0, 0, 1, 2)))]
    content, rows = list(initial), list[Row]()
    for number in range(rng.randint(1, 8)):
        is_lost = rng.random() < 0.12
        has_effect = not is_lost or rng.random() < 0.5
        times = around(rng, float(number), width)
        f = rng.choices((insert, take, "peek"), (50, 37, 13))[0]
        if f == insert:
            item = rng.randrange(kinds)
            rows.append((insert, item, None, *times, is_lost))
            content += [item] * has_effect
            continue
        found = _next(name, content)
        answer = found if rng.random() > 0.15 else rng.choice((None, *range(kinds)))
        rows.append((f, None, None if is_lost else answer, *times, is_lost))
        if f == take and found is not None and has_effect:
            if name == "stack":
                content.pop()
            else:
                content.remove(found)
    return ranked(rows), find_model(name).with_initial(initial)


def _next(name: str, content: list[int]) -> int | None:
    if not content:
        return None
    return {"fifo-queue": content[0], "stack": content[-1], "priority-queue": max(content)}[name]
