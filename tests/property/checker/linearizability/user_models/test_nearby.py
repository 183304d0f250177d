"""The proofs of locality, and the searches that use them, agree with plain objects and with brute force.

Each generated class is mostly one that a proof accepts, with a statement or two that is written to defeat it.
"""

import json
import random
from collections import Counter
from contextlib import suppress

import pytest
from msgspec import structs

from gong.checker import CheckerError, ModelError, model_of
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.shrink.cut_down import cut_at_culprit
from gong.checker.linearizability.user_models import split
from gong.checker.linearizability.user_models.provers import nearby
from gong.checker.model import Action
from gong.checker.models.classes.snapshots import snapshot
from gong.checker.models.watching.locality import StatesShown, keys_of, rising_values
from gong.checker.support.shrink_steps import Rule, Step
from gong.checker.verifier import brute_force, versions
from gong.checker.verifier.conditions import RemainingHistory
from tests.support.checker.generated_classes import (
    PRELUDE,
    BuggyClassError,
    compiled,
    has_order,
    small_history,
)

HELPERS = """
import enum, threading
HALF = 0.5
class Level(enum.IntEnum):
    ONE = 1
def other(owner, key):
    return owner.d.get(key)
class Odd(Exception):
    r = -1
class Base:
    n = 2
    def _lower(self):
        self.r = 0
    def _add(self, amount):
        self.r += amount
    def _at(self, key):
        return self.d.get(key)
    def _next(self, key):
        return self.d.get(key + 1)
    def _second(self, first, key):
        return self.d.get(key)
    def _halve(self):
        self.n = self.n * 2 / 2
    @property
    def first(self):
        return self.d.get(0)
"""

KEYED = (
    ["self.d, self.s, self.n, self.lock = {}, set(), 1, threading.Lock()"],
    [
        "self.d = self.s = {}", "self.d = dict.fromkeys(range(3), [])", "self.d = Doubling()",
        "self.d = {0: self.s}", "self.d = defaultdict(list)", "self.d = {0: self}",
        "self.d = OrderedDict()", "self.d = defaultdict(self.s.copy)", "self.d = {True: 5, 2.0: 7}",
    ],
    [
        "self.d[a] = b", "self.d[a] = b + self.n", "return self.d.get(a)",
        "return self.d.pop(a, 5)",
        "self.s.add(a)", "return a in self.s", "return self._at(a)", "return self.d[a]",
        "with self.lock:\n  return self.d.setdefault(a, b)", "return len(self.d)",
        "if a in self.s:\n  return 'yes'\nself.d[a] = 2", "self.d[b] = a",
    ],
    [
        "a = b\nself.d[a] = 1", "self.d[a] = self.d.get(b)", "self.d[a] = len(self.d)",
        "self.n += 1", "self.d[a] = self.n\nself.n = b", "return self._next(a)", "self.d.clear()",
        "self.d[a] = self._second(a, b)", "self.d[a] = other(self, b)", "self.d[a] = self.first",
        "self.d[a] = [self.d.get(a) for a in range(3)]", "self.d[a] = (a := b)\ndel self.d[a]",
        "f = self._at\nself.d[a] = f(b)", "self.d[a] = vars()['self'].d.get(b)", "self.d = {a: b}",
        "self.d[a] = eval('self.d.get(b)')", "self.d[a] = super()._next(a)", "self.d[a] = self.s",
        "self.d.setdefault(a, []).append(b)", "self.d[a] = self._second(*[a, b][:1], b)",
        "self.d[a] = (lambda a: self.d.get(a))(b)", "self.d[a + 1] = b", "self.s.update([a, b])",
        "self.d[a] = self.d.get(a, self.d.get(0))", "self.d[a] = {b} <= self.s",
        "return self.d.popitem()", "return [self.d.pop(k) for k in list(self.d)]",
        "self.d[a] = b in self.d", "self.d[a] = self.d[b] = []", "x = self.d\nx[b] = a",
        "try:\n  return self.d[a]\nexcept KeyError:\n  self.d[b] = 1", "self.d[a == 1] = b",
        "if len(self.d) < 2:\n  self.d[a] = b", "if a == b == 2:\n  self.d.clear()\nself.d[a] = b",
    ],
)  # fmt: skip

SHOWN = (
    ["self.n, self.xs, self.step, self.lock = 0, [0, 0], 1, threading.Lock()"],
    [
        "self.n = 1.0", "self.n = self.xs", "self.xs = (0, 0)", "self.xs = deque([0, 0], 2)",
        "self.step = 1.0", "self.hidden = 0", "self.n = Level.ONE", "self.step = self.xs",
    ],
    [
        "self.n += a * self.step", "self.xs[a % 2] = b", "self.n = a == b", "return str(self.n)",
        "return self.n, self.xs", "return [list(self.xs), self.n]", "self.xs.append(a)",
        "with self.lock:\n  return self.n, self.xs.copy()", "self.n = b\nreturn self.n, self.xs[:]",
    ],
    [
        "self.n = a / 1", "self.n = 1.0", "self.n = float(a)", "self.n = 1 ** -1", "self._halve()",
        "self.n = HALF * 2", "self.n = Level.ONE", "self.n = a.__truediv__(1)", "self.step += 1",
        "self.xs = tuple(self.xs)", "self.n = self.xs", "self.xs[0] = (a, b)", "self.hidden = a",
        "return self.n, self.xs[:2]", "return self.n, sorted(self.xs)", "return self.n",
        "if a:\n  return 0, [0, 0]\nreturn self.n, self.xs", "del self.n", "self.n = (a,)",
        "try:\n  return self.n, self.xs\nfinally:\n  self.n = a", "setattr(self, 'step', a)",
        "list = sorted\nreturn self.n, list(self.xs)", "return self.n, self.xs, self.xs.pop()",
        "self.xs[0] = json.loads('1.0')", "self.xs[a] = 1\nreturn self.n, self.xs",
    ],
)  # fmt: skip

RISING = (
    ["self.r, self.d, self.lock = 0, {}, threading.Lock()"],
    [
        "self.r = 0.0", "self.r = True", "self.d = {0: self}", "self.d = {0: self._lower}",
        "self.d[0] = self.d", "self.r = [0]",
    ],
    [
        "self.r += 1\nreturn self.r", "self.r += a\nreturn self.r", "return self.r",
        "self.r += b", "return [len(self.d), self.r]", "with self.lock:\n  return self.r, a",
        "if a:\n  return None\nself.r += 2\nreturn self.r", "self.d[a + 1] = b",
    ],
    [
        "self.r -= 1", "self.r += -1", "self.r = a", "self.r *= a", "self.r += a - b",
        "a = -a\nself.r += a", "self._lower()", "self._add(-a)", "self.r, x = a, b", "del self.r",
        "for self.r in [a]:\n  pass", "for a in [-1]:\n  self.r += a", "setattr(self, 'r', a)",
        "self.__dict__['r'] = a", "vars(self).update(r=a)", "self.__init__()", "return -self.r",
        "if a:\n  return 0\nreturn self.r", "if a:\n  return a, self.r\nreturn self.r, b",
        "return [*range(a), self.r, 0]", "try:\n  return self.r\nfinally:\n  return a",
        "return self.r if a else 0", "return sorted([self.r, a])", "self.r += HALF * -2",
        "if a:\n  return False\nreturn self.r", "[0 for self.r in [a]]",
        "if a > 0:\n  self.m0(-a, -b)",
        "x = self.d.get(0)\nif callable(x):\n  x()",
        "x = self.d.get(0)\nif isinstance(x, Base):\n  x.r = 0",
        "try:\n  raise Odd\nexcept Odd as self:\n  return self.r",
    ],
)  # fmt: skip


def generated(pieces, rng):
    beginning, odd_beginnings, usual, traps = pieces
    bodies = rng.sample(usual, 5)
    for _ in range(rng.choice([0, 1, 1, 2])):
        bodies[rng.randrange(5)] = rng.choice(traps)
    if rng.random() < 0.2:
        beginning = [*beginning, rng.choice(odd_beginnings)]
    lines = [PRELUDE, HELPERS, "class Generated(Base):", " def __init__(self):"]
    lines += [f"  {line}" for line in beginning]
    for number, body in enumerate(bodies):
        lines += [f" def m{number}(self, a, b):", *(f"  {line}" for line in body.split("\n"))]
    kind, source = compiled(lines, rng)
    return kind, source[source.index("class Generated") :]


def played(value, call):
    """Return the call with its result as a file would have it."""
    try:
        result = json.loads(json.dumps(getattr(value, call.f)(*call.value), default=list))
    except (LookupError, TypeError, AttributeError, ValueError) as why:
        result = type(why).__name__
    return Action(call.f, call.value, result, None)


def random_calls(rng):
    numbers = [0, 1, 2, *([1.0, True] if rng.random() < 0.1 else [])]
    return [
        Action(f"m{rng.randrange(5)}", rng.choices(numbers, k=2), None, None) for _ in range(25)
    ]


@pytest.mark.slow
def test_the_calls_on_one_key_have_the_same_results_without_the_others():
    proved = 0
    for seed in range(600):
        kind, source = generated(KEYED, rng := random.Random(seed))
        whole = kind()
        calls = [played(whole, call) for call in random_calls(rng)]
        if (keys := keys_of(model_of(kind), calls)) is not None:
            proved += 1
            objects = {key: kind() for key in keys if key is not None}
            for key, call in zip(keys, calls, strict=True):
                assert key is None or played(objects[key], call) == call, f"seed {seed}\n{source}"
    assert 100 < proved < 400


@pytest.mark.slow
def test_a_state_that_is_shown_is_that_of_the_plain_object():
    proved = 0
    for seed in range(600):
        kind, source = generated(SHOWN, rng := random.Random(seed))
        value, calls = kind(), random_calls(rng)
        shown = StatesShown(model := model_of(kind), calls)
        proved += shown.is_possible
        for call in calls:
            if (state := shown.after(played(value, call), model.initial)) is not None:
                assert state == snapshot(value), f"seed {seed}\n{source}"
    assert 100 < proved < 400


@pytest.mark.slow
def test_a_rising_value_never_falls_on_the_plain_object():
    proved = 0
    for seed in range(1000):
        kind, source = generated(RISING, rng := random.Random(seed))
        value, calls = kind(), random_calls(rng)
        if rng.random() < 0.2:
            calls[12] = structs.replace(calls[12], value=[-2, -2])
        calls = [played(value, call) for call in calls]
        for values in rising_values(model_of(kind), calls).values():
            shown = [one for one in values if one is not None]
            proved += len(set(shown)) > 1
            assert shown == sorted(shown), f"seed {seed}\n{source}"
    assert 100 < proved < 600


def is_proof(history, model, steps):
    rest = RemainingHistory(history, model)
    if steps and steps[0].rule is Rule.VERSIONS:
        core = [rest.items[index] for index in steps[0].keep]
        return versions.has_fallen(core, list(rest.items.values()), model)
    return not any(map(rest.take, steps)) and brute_force.has_order(rest, 10_000) is False


def class_and_history(pieces, rng):
    kind, source = generated(pieces, rng)
    history = small_history(kind, rng, 9)
    if rng.random() < 0.5:  # few of those histories have a violation by themselves
        at = rng.randrange(len(history))
        others = [one.output for one in history if one.f == history[at].f and one.return_]
        output = rng.choice([*others, 1]) if history[at].output is not None else None
        history[at] = structs.replace(history[at], output=output)
    return kind, source, history


def compare(pieces, seed):
    """Return the truth about a history, and whether an excerpt has refuted it."""
    kind, source, history = class_and_history(pieces, rng := random.Random(seed))
    model = model_of(kind)
    truth, where = has_order(kind, history), f"seed {seed}\n{source}"
    assert is_proof(history, model, []) != truth, where
    everything = Step(rule=Rule.VERSIONS, keep=tuple(RemainingHistory(history, model).items))
    assert not (truth and is_proof(history, model, [everything])), where
    for one in history if truth else ():
        keep = tuple(other.index for other in history if rng.random() < 0.5)
        for forged in Step(rule=Rule.AFTER, operation=one.index), Step(rule=Rule.VALUES, keep=keep):
            assert not is_proof(history, model, [forged]), where
    problem = prepare(history, model)
    search = nearby.Nearby(native_search(), problem)
    suspects = range(problem.live_count)
    found = next(filter(None, (search.refute(suspect, 10**9) for suspect in suspects)), None)
    if found is not None:
        assert not truth, where
        proof = found.counterexample
        steps = proof.steps or cut_at_culprit(history, proof, model).steps
        assert is_proof(history, model, steps[1:]), where
    return truth, found is not None


@pytest.mark.slow
@pytest.mark.skipif(native_search() is None, reason="excerpts are searched by the native engine")
@pytest.mark.parametrize("pieces", [KEYED, SHOWN, RISING], ids=["keyed", "shown", "rising"])
def test_an_excerpt_refutes_only_what_brute_force_refutes(pieces, monkeypatch):
    monkeypatch.setattr(nearby, "_SUSPECT_MIN", 0)
    counts = Counter()
    for seed in range(150):
        # Some of the classes fail in some orders, or have results that no file can hold.
        with suppress(BuggyClassError, ModelError, ValueError):
            counts[compare(pieces, seed)] += 1
    assert counts[True, False] > 40
    assert counts[False, True] > 3


@pytest.mark.slow
@pytest.mark.parametrize(("bundle", "is_live"), [(1, True), (5, True), (5, False)])
def test_a_class_that_is_split_gets_the_verdict_of_brute_force(bundle, is_live, monkeypatch):
    counts, splits, run = Counter(), [], split.Split.run
    monkeypatch.setattr(split, "_OPERATIONS_MIN", 0)
    monkeypatch.setattr(split, "_BUNDLE", bundle)
    monkeypatch.setattr(nearby, "_SUSPECT_MIN", 0 if bundle > 1 else 50)
    monkeypatch.setattr(split.Split, "run", lambda *given: splits.append(0) or run(*given))
    live = split.LiveSearch.run  # it would decide these small histories before any split
    monkeypatch.setattr(
        split.LiveSearch, "run", lambda *given: live(*given) if is_live and splits else None
    )
    for seed in range(1000 * bundle + is_live, 1000 * bundle + 500, 2):
        splits.clear()
        # Some of the classes fail in some orders, or have results that gong refuses as ambiguous.
        with suppress(BuggyClassError, CheckerError, ValueError):
            kind, source, history = class_and_history(KEYED, random.Random(seed))
            truth, verdict = has_order(kind, history), check(history, model_of(kind), shrink=False)
            assert verdict.kind == ("linearizable" if truth else "not-linearizable"), (seed, source)
            assert truth or verdict.is_confirmed, (seed, source)
            counts[truth, bool(splits)] += 1
    assert min(counts[truth, is_split] for truth in (True, False) for is_split in (True, False)) > 5
