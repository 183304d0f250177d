"""A check with an ordinary class agrees with trying every order on real objects, which are never copied."""

import random
from itertools import permutations

import pytest
from msgspec.structs import replace

import gong
from gong.checker.formal import check
from gong.history import Outcome
from tests.support.checker.brute_force import keeps_real_time, subsets
from tests.support.checker.classes import CLASSES, respond, served

# An attribute's first value, statements that change it with the argument `v`, and results.
PARTS = (
    ("0", ["self.X += v", "self.X = v", "self.X = self.X * 2 % 5"], ["self.X", "self.X > v"]),
    ("[]", ["self.X.append(v)", "del self.X[:1]", "self.X.sort()"], ["self.X", "self.X.count(v)"]),
    ("set()", ["self.X.add(v)", "self.X ^= {v, 8 * v}"], ["self.X", "min(self.X, default=-1)"]),
    ("deque(maxlen=2)", ["self.X.append(v)", "self.X.rotate()"], ["tuple(self.X)"]),
    (
        "{}",
        ["self.X[v] = len(self.X)", "self.X[v] = 1", "self.X.pop(v, None)"],
        ["self.X.get(v, -1)", "self.X", "list(self.X)", "len(self.X) == 2 and next(iter(self.X))"],
    ),
    ("Counter()", ["self.X[v] += 1"], ["self.X[v]", "self.X.most_common(1)"]),
    (
        "[Box(), Box()]",
        ["self.X[v % 2].n += v", "self.X[0] = self.X[1]", "self.X[1] = Box()"],
        ["[box.n for box in self.X]", "self.X[0] is self.X[1]"],
    ),
)
HEAD = """
from collections import Counter, deque
import gong
class Box:
    n = 0
class Generated:
    @staticmethod
    def _request(rng, _):
        return f"m{rng.choice([0, 0, 1, 1, 2, 3])}", rng.randrange(1, 4)
    def __init__(self):
"""


def generated(rng):
    parts = dict(zip("ab", rng.choices(PARTS, k=rng.randrange(1, 3)), strict=False))

    def choose(column):
        name = rng.choice(list(parts))
        return rng.choice(parts[name][column]).replace(".X", f".{name}")

    source = HEAD + "".join(f"        self.{name} = {part[0]}\n" for name, part in parts.items())
    for n in range(4):
        body = [choose(1)] if n < 2 else []
        body += [f"return {choose(2)}"] if n else []
        source += "    @gong.read_only\n" if n == 3 else ""
        source += f"    def m{n}(self, v):\n" + "".join(f"        {line}\n" for line in body)
    names = {"__name__": "generated"}
    exec(source, names)
    return names["Generated"], source


def has_order(kind, history):
    def is_legal(order):
        target = kind()
        results = ((one, respond(target, one.f, one.value)) for one in order)
        return all(one.return_ is None or repr(found) == repr(one.output) for one, found in results)

    completed = [one for one in history if one.outcome is Outcome.OK]
    return any(
        keeps_real_time(order) and is_legal(order)
        for some in subsets([one for one in history if one.outcome is Outcome.UNKNOWN])
        for order in permutations([*completed, *some])
    )


def verdicts(kind, seed, rng, label):
    """Compare on a history in which some results come from another history."""
    history, _ = served(kind, seed, length=6, clients=rng.randrange(1, 5), crashes=rng.randrange(2))
    other, _ = served(kind, seed + 1, length=12)
    for at in rng.sample(range(6), rng.randrange(3)):
        outputs = [o.output for o in other if o.f == history[at].f]
        if outputs and history[at].return_ is not None:
            history[at] = replace(history[at], output=rng.choice(outputs))
    expected = has_order(kind, history)
    for engine in ("auto", "reference"):
        verdict = check(history, gong.model_of(kind), engine=engine)
        assert bool(verdict) == expected, (label, seed, engine)
    return expected


@pytest.mark.slow
def test_generated_classes_agree_with_trying_every_order():
    found = []
    for seed in range(300):
        kind, source = generated(rng := random.Random(seed))
        found.append(verdicts(kind, seed, rng, source))
    assert min(found.count(True), found.count(False)) > 50


@pytest.mark.slow
@pytest.mark.parametrize("kind", CLASSES)
def test_everyday_classes_agree_with_trying_every_order(kind):
    found = {verdicts(kind, seed, random.Random(seed), kind) for seed in range(25)}
    assert found == {True, False}
