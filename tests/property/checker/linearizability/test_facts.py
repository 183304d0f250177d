"""With and without each declared fact, the checker and the verifier agree with trying every order."""

from collections import Counter
from random import Random

import pytest
from msgspec import UNSET, structs

import gong
from benchmarks.custom_models.fact_classes import REQUESTS
from benchmarks.custom_models.fact_histories import DEADLINE_S, Server, simulate
from gong.checker.assumptions import Assumptions
from gong.checker.formal import check
from gong.checker.stamps import batching_shards
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.facts import has_order_under_facts
from gong.checker.verifier.verify import verify
from tests.support.checker.facts import generated_class, generated_history, has_order
from tests.support.checker.generators import KINDS, histories

pytestmark = pytest.mark.slow

FACTS = [
    {},
    {"trust_stamps": True},
    {"effect_within_s": 1.0},
    {"trust_stamps": True, "effect_within_s": 1.0},
]


def compare(seed, keys):
    """Return the verdict of the oracle under each choice of facts."""
    random = Random(seed)
    kind = generated_class(random)
    history, model = generated_history(random, kind, keys=keys), gong.model_of(kind)
    if all(o.stamp is None for o in history):
        return None
    batching, found = batching_shards(history, model), []
    for facts in FACTS:
        expected = has_order(history, kind, batching=batching, **facts)
        verdict = check(history, model, **facts)
        assert bool(verdict) == expected, (seed, facts)
        declared = Assumptions(**facts)
        each_key = {o.key: o for o in history}.values()
        swept = all(has_order_under_facts(history, model, declared, o, 10**6) for o in each_key)
        assert swept == expected, (seed, facts)
        if facts:
            certificate = certify(history, verdict, model="kv")
            assert certificate.assumptions is not UNSET
            assert verify(history, certificate, model) is None, (seed, facts)
        found.append(expected)
    return tuple(found)


@pytest.mark.parametrize("keys", [(None,), ("x", "y")])
def test_generated_classes_get_the_verdicts_of_brute_force(keys):
    seen = Counter(compare(seed, keys) for seed in range(300))
    # Each fact must have decided some verdicts on its own.
    assert seen[True, False, True, False] > 10
    assert seen[True, True, False, False] > 0
    assert seen[True, True, True, True] > 100


@pytest.mark.parametrize("name", KINDS)
def test_a_deadline_that_never_passes_changes_no_verdict_of_a_built_in_model(name):
    model = KINDS[name].model
    for history in histories(name, 40):
        plain = check(history, model, shrink=False)
        verdict = check(history, model, effect_within_s=10**6)
        assert verdict.kind == plain.kind
        if verdict.kind != "undecided":
            assert verify(history, certify(history, verdict, model="kv"), model) is None


@pytest.mark.parametrize("batch_share", [0, 0.3])
@pytest.mark.parametrize("kind", REQUESTS)
def test_a_correct_server_with_gaps_and_crashes_passes(kind, batch_share):
    model = gong.model_of(kind)
    for seed in range(4):
        server = Server(numbers_refusals=bool(seed % 2), batch_share=batch_share)
        history = simulate(
            kind, REQUESTS[kind], server, seed=seed, operations=90, clients=4, crashes=2
        )
        verdict = check(history, model, trust_stamps=True, effect_within_s=DEADLINE_S)
        assert verdict, seed
        assert verify(history, certify(history, verdict, model="kv"), model) is None


@pytest.mark.parametrize("kind", REQUESTS)
def test_wrong_stamps_that_are_not_declared_cannot_convict(kind):
    history = simulate(kind, REQUESTS[kind], Server(), seed=1, operations=40, clients=3, crashes=1)
    backwards = [structs.replace(o, stamp=o.stamp and (0, -o.stamp[1])) for o in history]
    assert check(backwards, gong.model_of(kind))
    assert not check(backwards, gong.model_of(kind), trust_stamps=True)
