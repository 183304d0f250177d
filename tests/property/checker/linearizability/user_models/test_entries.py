"""The search by entries and its rule in the verifier agree with brute force on generated classes."""

import random
from collections import Counter

import pytest

from gong.checker import model_of
from gong.checker.linearizability.key_engine import Accepted
from gong.checker.linearizability.user_models.provers.entries import search
from gong.checker.support.shrink_steps import Layout, Rule, Step
from gong.checker.verifier.certificate import CoreEvidence
from gong.checker.verifier.verify import flaw_of_core
from tests.support.checker.generated_classes import (
    BuggyClassError,
    generated_class,
    has_order,
    small_history,
)


def flaw(history, model, operations, steps):
    core = CoreEvidence(
        operations=operations, steps=steps, is_minimal=False, found_by="", found=(), explanation=""
    )
    return flaw_of_core(history, model, core, 5_000)


def forged(history, rng):
    """Return a claim of a violation, with any layout and any deleted operations."""
    patterns = [(f"x{n}", *rest) for n in range(3) for rest in ([], ["*"], ["d"], ["n"])]
    roles = {"split": [], "tallied": [], "unread": [], None: []}
    for pattern in patterns:
        roles[rng.choices(list(roles), [12, 1, 1, 4])[0]].append(pattern)
    layout = Layout(**{role: tuple(chosen) for role, chosen in roles.items() if role})
    deleted = tuple(one.index for one in history if rng.random() < 0.1)
    steps = (
        Step(rule=Rule.KEY, operation=0),
        Step(
            rule=Rule.ENTRIES, layout=layout, named_max=rng.choice([None, 0, 1]), operations=deleted
        ),
    )
    return tuple(one.index for one in history if one.index not in deleted), steps


def compare(seed):
    """Return the truth about one history, and whether the search has decided it."""
    rng = random.Random(seed)
    kind, source = generated_class(rng)
    try:
        history = small_history(kind, rng, 9)
        truth = has_order(kind, history)
    except BuggyClassError:
        return "buggy", False
    model, where = model_of(kind), f"seed {seed}\n{source[source.index('class Generated') :]}"
    if truth:
        assert flaw(history, model, *forged(history, rng)) is not None, where
    found = next(filter(None, search.EntrySearch(model, history).steps()), None)
    if found is not None:
        assert isinstance(found, Accepted) == truth, where
    if found is not None and not truth:
        violation = found.counterexample
        assert flaw(history, model, violation.core, violation.steps) is None, where
    return truth, found is not None


@pytest.mark.slow
@pytest.mark.parametrize(("patience", "named_max"), [(1, 0), (30, 1)])
def test_verdicts_agree_with_brute_force_and_forged_proofs_are_rejected(
    patience, named_max, monkeypatch
):
    attempts = (patience, 1000, None), (None, 1000, named_max), (None, 1000, None)
    monkeypatch.setattr(search, "_ATTEMPTS", attempts)
    counts = Counter(compare(seed) for seed in range(1000 * patience, 1000 * patience + 200))
    assert counts[True, True] > 40
    assert counts[False, True] > 3
