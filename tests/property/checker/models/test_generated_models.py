"""Every engine gives the true verdict for generated models, and leaves the model unchanged."""

import copy
import random

import pytest

from gong.checker import Budget, Linearizable, NotLinearizable, Undecided, with_weaker_orders
from gong.checker.budget import Meter
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import native_search
from tests.support.checker.generated_models import DATA_TYPES, DECLARATIONS, generate

HAS_NATIVE = native_search() is not None
ENGINES = ["auto", "reference", *["native"] * HAS_NATIVE]


def slow(*values):
    return pytest.param(*values, marks=pytest.mark.slow)


def refuse_copy(model, *_):
    pytest.fail(f"gong copied {model!r}")


def checked(history, generated, **options):
    """Return the verdict, and assert that the model was neither changed nor copied."""
    model = generated.model()
    kind = type(model)
    kind.__copy__ = kind.__deepcopy__ = refuse_copy
    before = copy.deepcopy(vars(model)), dict(vars(kind))
    verdict = check(history, model, **options)
    if isinstance(verdict, NotLinearizable) and len(history) < 20:
        with_weaker_orders(history, verdict, model)
    assert (vars(model), dict(vars(kind))) == before
    return verdict


@pytest.mark.medium
@pytest.mark.parametrize("seeds", [range(10), slow(range(10, 250))])
@pytest.mark.parametrize(
    "options", [*({"engine": engine} for engine in ENGINES), {"partitioned": False}], ids=str
)
def test_short_histories_get_the_verdict_of_trying_every_order(options, seeds):
    truths = set()
    for seed in seeds:
        generated, rng = generate(seed), random.Random(seed)
        correct = generated.history(rng, operations=8, clients=4, unknown=0.15)
        assert generated.is_linearizable(correct)
        for history in correct, *(generated.with_other_result(correct, rng) for _ in range(2)):
            truths.add(truth := generated.is_linearizable(history))
            verdict = checked(history, generated, **options)
            assert bool(verdict) is truth, seed
            assert truth or (verdict.is_confirmed and verdict.counterexample.core), seed
    assert truths == {True, False}


def assert_known_verdicts(generated, rng, engine, **shape):
    """Check a correct history and one with an impossible read. Return how many were decided."""
    correct = generated.history(rng, operations=rng.randint(100, 300), **shape)
    decided = 0
    for history, expected in (
        (correct, Linearizable),
        (generated.with_impossible_read(correct, rng), NotLinearizable),
    ):
        # Unlike a time limit, counted work gives the same verdict on a busy machine.
        budget = Meter(Budget()).allowing(1_000_000, is_excerpt=False).as_budget()
        verdict = checked(history, generated, engine=engine, budget=budget)
        if isinstance(verdict, Undecided):
            assert "limit on the work" in verdict.reason, generated.source
            # The verifier may run out of work, but must not be what prevents a false verdict.
            assert "verifier" not in verdict.reason or history is not correct, generated.source
        else:
            assert isinstance(verdict, expected), generated.source
            decided += 1
    return decided


@pytest.mark.slow
@pytest.mark.parametrize("engine", ENGINES)
def test_long_histories_with_unknown_outcomes_get_their_known_verdict(engine):
    seeds = range(ENGINES.index(engine) * 20, ENGINES.index(engine) * 20 + 20)
    decided = sum(
        assert_known_verdicts(generate(seed), random.Random(seed), engine, clients=4, unknown=0.02)
        for seed in seeds
    )
    assert decided >= len(seeds) // 2


@pytest.mark.slow
@pytest.mark.skipif(not HAS_NATIVE, reason="only the native search has windows")
@pytest.mark.parametrize("data_type", DATA_TYPES, ids=lambda each: each.name)
def test_a_window_does_not_change_what_self_initial_means(data_type):
    decided = 0
    for seed in range(12 if data_type.name == "owner" else 2):
        generated = generate(
            seed, data_type=data_type, uses_initial=True, keys="none", must_open=False,
            nondeterministic=False, declarations=DECLARATIONS[:2],
        )  # fmt: skip
        decided += assert_known_verdicts(
            generated, random.Random(seed), "auto", clients=8, unknown=0.01
        )
    assert decided
