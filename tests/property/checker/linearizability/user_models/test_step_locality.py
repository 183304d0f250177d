"""What the trace of a `step` proves of its keys and fields holds for the real `step`, and so do the excerpts.

Each generated model is mostly one that a proof accepts, with a branch or two that is written to defeat it.
"""

import json
import random
from collections import Counter
from contextlib import suppress

import pytest
from msgspec import structs

from gong.checker import ILLEGAL, UNKNOWN, Action, CheckerError
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.user_models import split
from gong.checker.linearizability.user_models.provers import nearby
from gong.checker.models.locality import Locality
from gong.checker.models.source import families
from gong.history import Operation, Outcome
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.generated_classes import compiled

pytestmark = pytest.mark.slow

BEGINNING = """
import enum
from typing import NamedTuple
from gong import ILLEGAL, UNKNOWN, Model
class Level(enum.IntEnum):
    ONE = 1
class Pair(NamedTuple):
    x: int
    y: int
def pairs(entries):
    return frozenset(entries.items())
class Generated(Model):
 name = "generated"
 def step(self, s, action):
  result, after = self.outcome(s, action.f, *action.value)
  return after if action.output is UNKNOWN or action.output == result else ILLEGAL
"""

# Each piece is the result of a call with the arguments a and b in the state s, and the next state.
MAPS = (
    ["frozenset()", "()", "frozenset({(0, 1)})", "frozenset({(0, 1), (0, 2)})"],
    [
        "None, pairs(dict(s) | {a: b})", "dict(s).get(a), s", "a in dict(s), s", "len(s), s",
        "dict(s).get(a, 5), tuple(sorted({**dict(s), a: b}.items()))", "dict(s).get(b), s",
        "None, pairs(dict(s) | {a: dict(s).get(a, 0) + b})",
    ],
    [
        "None, pairs(dict(s) | {a: dict(s).get(b, 0)})", "None, pairs(dict(s) | {a: len(s)})",
        "None, pairs({a: b})", "None, pairs(dict(s) | {a: 1, b: 2})",
        "None, frozenset(s) | {(a, b)}",
        "dict(s).get(a, dict(s).get(0)), s", "dict(s).get(dict(s).get(a)), s", "(a, b) in s, s",
        "None, pairs(dict(s) | {a: b}) if len(s) < 2 else s", "None, pairs(dict(s) | {a == 1: b})",
        "None, pairs({a: b} | dict(s))", "None, tuple(sorted((dict(s) | {a: b}).items()))[:2]",
        "None, pairs(dict(s) | {a: sum(v for _, v in s)})",
        "None, frozenset(p for p in s if p[1] != a)",
    ],
)  # fmt: skip

FROZEN_MAPS = (
    ["frozendict()", "frozendict({0: 1})"],
    [
        "None, s | {a: b}", "s.get(a), s", "a in s, s", "len(s), s", "s.get(b), s",
        "s.get(a, 5), frozendict({**s, a: b})", "None, s | {a: s.get(a, 0) + b}",
    ],
    [
        "None, s | {a: s.get(b, 0)}", "None, s | {a: len(s)}", "None, frozendict({a: b})",
        "None, s | {a: 1, b: 2}", "s.get(a, s.get(0)), s", "s.get(s.get(a)), s",
        "None, s | {a: b} if len(s) < 2 else s", "None, frozendict({a: b}) | s",
        "None, s | {a: sum(s.values())}", "None, frozendict(p for p in s.items() if p[1] != a)",
        "None, s | {a: next(iter(s), 0)}",
    ],
)  # fmt: skip

SETS = (
    ["frozenset()", "frozenset({1})"],
    ["None, s | {a}", "a in s, s", "a in s, s - {a}", "len(s), s", "None, s.union([b])"],
    [
        "None, s | {a, b}", "b in s, s | {a}", "None, s & {a}", "None, frozenset({a}) - s",
        "None, s | {len(s)}", "None, s | {a} if 0 in s else s", "None, s ^ {a}", "bool(s), s - {a}",
    ],
)  # fmt: skip

FIELDS = (
    ["(0, 0)", "(0, 0)", "(0, 0)", "Pair(0, 0)", "(0.0, 0)", "(False, 0)", "(0, Level.ONE)"],
    [
        "list(s), s", "s[0] + 1, SAME(s[0] + 1, a)", "None, SAME(s[0] + a, s[1])", "s[0], s",
        "None, SAME(s[0], b)", "s[0] == a, SAME(s[0] + 1, b) if s[0] == a else s",
        "[s[1], s[0]], SAME(s[0] + 2, s[1] * 2)",
    ],
    [
        "None, SAME(s[0] / 1, s[1])", "None, SAME(s[0], a == b)", "None, SAME(s[0], Level.ONE)",
        "None, SAME(s[0] - 1, s[1])", "None, SAME(s[0] + (a - b), s[1])", "None, SAME(s[1], s[0])",
        "None, SAME(s[0] + s[1], -1)", "list(s) if a else [0, 0], s", "s[0] + 1, s", "-s[0], s",
        "None, SAME(s[0], s[1] > 0)", "None, SAME(s[0], 1.0)", "[s[0], s[1] % 2], s", "None, s[:1]",
        "s[0] if s[1] else a, s", "None, SAME(a, b)", "None, SAME(s[0], (a, b))", "s[0] > a, s",
    ],
)  # fmt: skip


def generated(pieces, rng):
    initials, usual, traps = pieces
    initial, bodies = rng.choice(initials), rng.sample(usual, 5)
    for _ in range(rng.choice([0, 1, 1, 2])):
        bodies[rng.randrange(5)] = rng.choice(traps)
    lines = [BEGINNING, f" initial = {initial}", " def outcome(self, s, f, a, b):"]
    for number, body in enumerate(bodies):
        maker = "Pair(" if initial.startswith("Pair") else "("
        lines += [f"  if f == 'm{number}':", f"   return {body.replace('SAME(', maker)}"]
    kind, source = compiled(lines, rng)
    return kind(), source[source.index(" initial =") :]


def played(model, rng, count):
    """Return a sequence of legal actions, and the state after each."""
    numbers = [0, 1, 2, *([1.0, True, -1] if rng.random() < 0.1 else [])]
    state, steps = model.initial, []
    for _ in range(count):
        f, value = f"m{rng.randrange(5)}", rng.choices(numbers, k=2)
        with suppress(TypeError, IndexError):
            result, state = model.outcome(state, f, *value)
            steps.append((Action(f, value, json.loads(json.dumps(result))), state))
    return [action for action, _ in steps], [state for _, state in steps]


@pytest.fixture(autouse=True)
def _without_comparison(monkeypatch):
    """The proofs must be right without the test that guards them."""
    monkeypatch.setattr(families, "_COMPARED", 0)


@pytest.mark.parametrize("pieces", [MAPS, FROZEN_MAPS, SETS], ids=["maps", "frozendicts", "sets"])
def test_the_actions_on_one_key_are_legal_without_the_others(pieces):
    proved = 0
    for seed in range(300):
        model, source = generated(pieces, rng := random.Random(seed))
        actions, _ = played(model, rng, 25)
        if (keys := Locality(model, actions).keys) is not None:
            proved += 1
            states = dict.fromkeys(keys, model.initial)
            for key, action in zip(keys, actions, strict=True):
                if key is not None:
                    states[key] = model.step(states[key], action)
                    assert states[key] is not ILLEGAL, f"seed {seed}\n{source}"
    assert 50 < proved < 250


def test_a_state_that_is_shown_is_the_real_one_and_a_rising_value_never_falls():
    counts = Counter()
    for seed in range(400):
        model, source = generated(FIELDS, rng := random.Random(seed))
        actions, states = played(model, rng, 25)
        locality, where = Locality(model, actions), f"seed {seed}\n{source}"
        shown = [locality.state_after(action, model.initial) for action in actions]
        counts["shown"] += any(shown)
        for found, state in zip(shown, states, strict=True):
            assert found is None or repr(found) == repr(state), where
        for values in locality.rising_values().values():
            numbers = [one for one in values if one is not None]
            counts["rising"] += len(set(numbers)) > 1
            assert numbers == sorted(numbers), where
    assert 80 < counts["shown"] < 380
    assert 80 < counts["rising"] < 300


def overlapping(model, rng):
    """Return a history of a few operations, in which one result may be wrong."""
    actions, _ = played(model, rng, 8)
    if rng.random() < 0.6:
        at = rng.randrange(len(actions))
        others = [one.output for one in actions if one.f == actions[at].f]
        actions[at] = structs.replace(actions[at], output=rng.choice(others))
    actions = [structs.replace(a, output=UNKNOWN) if rng.random() < 0.15 else a for a in actions]
    return [
        Operation(
            index=n, process=n, f=one.f, value=one.value, call_time=None, return_time=None,
            output=None if one.output is UNKNOWN else one.output,
            outcome=Outcome.UNKNOWN if one.output is UNKNOWN else Outcome.OK,
            call=100 * n,
            return_=None if one.output is UNKNOWN else 100 * rng.choice([n, n, n + 1]) + n + 1,
        )
        for n, one in enumerate(actions)
    ]  # fmt: skip


@pytest.mark.skipif(native_search() is None, reason="excerpts are searched by the native engine")
@pytest.mark.parametrize("pieces", [MAPS, SETS, FIELDS], ids=["maps", "sets", "fields"])
def test_the_verdict_is_that_of_brute_force(pieces, monkeypatch):
    monkeypatch.setattr(split, "_OPERATIONS_MIN", 0)
    monkeypatch.setattr(nearby, "_SUSPECT_MIN", 0)
    counts = Counter()
    for seed in range(260):
        model, source = generated(pieces, rng := random.Random(seed))
        history = overlapping(model, rng)
        # Some of the models fail in some orders, or have results that gong refuses as ambiguous.
        with suppress(CheckerError, TypeError, IndexError):
            truth, verdict = exhaustive(history, model), check(history, model, shrink=False)
            assert verdict.kind == ("linearizable" if truth else "not-linearizable"), (seed, source)
            assert truth or verdict.is_confirmed, (seed, source)
            rules = set() if truth else {step.rule.value for step in verdict.counterexample.steps}
            counts[truth, not rules.isdisjoint(("values", "after", "versions"))] += 1
    assert counts[True, False] > 50
    assert counts[False, True] > 3
