"""The shortcut for objects of flat attributes never hides a change that the full comparison sees."""

import random
from collections import Counter
from operator import is_
from types import SimpleNamespace

from gong.history.recording import unseen

VALUES = [
    lambda: 1,
    lambda: "a",
    object,
    list,
    SimpleNamespace,
    lambda: [1, 2],
    lambda: [[1], 2],
    lambda: {"a": 1},
    lambda: {"a": SimpleNamespace()},
    lambda: {1, 2},
    lambda: list(range(201)),
]


def change(rng, value):
    """Change a value or one of its parts, if it is mutable."""
    new = rng.choice(VALUES)()
    if isinstance(value, set):
        value.add(3)
    elif isinstance(value, list) and (not value or rng.random() < 0.3):
        value.append(new)
    elif isinstance(value, list | dict | SimpleNamespace):
        items = vars(value) if isinstance(value, SimpleNamespace) else value
        at = 0 if isinstance(items, list) else rng.choice("ab")
        if (isinstance(items, list) or at in items) and rng.random() < 0.7:
            change(rng, items[at])
        else:
            items[at] = new


def test_an_object_that_the_shortcut_accepts_has_the_same_contents():
    rng, seen = random.Random(0), Counter()
    for _ in range(2_000):
        target = SimpleNamespace(
            **{name: rng.choice(VALUES)() for name in "ab"[: rng.randint(1, 2)]}
        )
        before = unseen._contents(target)
        if rng.random() < 0.8:
            change(rng, target)
        after = unseen._contents(target)
        is_same = before.keys() == after.keys() and all(
            len(before[name]) == len(after[name]) and all(map(is_, before[name], after[name]))
            for name in before
        )
        is_accepted = unseen._is_flat_and_same(target, before)
        assert is_same or not is_accepted, target
        seen[is_same, is_accepted] += 1
    assert min(seen[True, True], seen[True, False], seen[False, False]) > 100
