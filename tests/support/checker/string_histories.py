"""Histories of a text that is made of few pieces: appended to, replaced, deleted and read."""

import random
from collections.abc import Sequence

from gong.checker.values import Value
from gong.history import Operation
from tests.support.strategies import operation


def texts(rng: random.Random, operations_max: int, names: Sequence[str]) -> list[Operation]:
    """What a store answered that took each operation at some moment; one answer may be another's."""
    count = rng.randint(3, operations_max)
    ends = [number for number in range(count) for _ in range(2)]
    rng.shuffle(ends)
    spans = [[at for at, end in enumerate(ends) if end == number] for number in range(count)]
    lost, text, seen = rng.choice([0.0, 0.2, 0.5]), None, [None, "a", "b"]
    made: list[Operation] = []
    for call, return_ in sorted(spans, key=lambda span: rng.uniform(*span)):
        f, piece = rng.choice(names), rng.choice("ab")
        value: Value = piece if f in ("append", "put") else None
        output: Value = None
        is_lost, is_done = f != "get" and rng.random() < lost, rng.random() < 0.5
        if f == "cas":
            value = [rng.choice([text, *seen]), piece]
            output = value[0] == text
        if f == "get":
            output = text
        elif is_done or not is_lost:
            text = {
                "append": (text or "") + piece,
                "put": piece,
                "delete": None,
                "cas": piece if output else text,
            }[f]
        seen.append(text)
        made.append(
            operation(
                len(made),
                f,
                value,
                None if is_lost else output,
                call=call,
                return_=None if is_lost else return_,
            )
        )
    gets = [o for o in made if o.f == "get"]
    if gets and rng.random() < 0.5:
        wrong = rng.choice(gets)
        made[wrong.index] = operation(
            wrong.index, "get", None, rng.choice(seen), call=wrong.call, return_=wrong.return_
        )
    return made
