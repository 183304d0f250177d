"""The models whose writes return a result agree with trying every order and every unknown version.

The oracle here does not use the models. `GONG_SEEDS=20000` runs a larger sweep.
"""

import os
from collections import Counter
from random import Random

import pytest
from msgspec.structs import replace

import gong
from gong.checker.formal import check
from gong.checker.support.shrink_steps import Rule, Step
from gong.checker.verdict import Counterexample
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from tests.support.checker.versioned_histories import MODELS, versioned_history, with_wrong_result

SEEDS = int(os.environ.get("GONG_SEEDS", "200"))
VERSION_MAX = 18


def successors(model, state, operation):
    """Yield the states after the operation. A state maps each key to its entry."""
    f, key, value, output = operation.f, operation.key, operation.value, operation.output
    is_unknown = operation.outcome is gong.Outcome.UNKNOWN
    if model == "offset-log":
        log = state.get(key, ())
        if f == "append" and (is_unknown or output == len(log)):
            yield state | {key: (*log, value)}
        elif f == "read" and output == list(log[value:]):
            yield state
    elif model == "swap-register":
        if is_unknown or output == state.get(key):
            yield state | {key: value} if f == "put" else state
    else:
        old, version = state.get(key, (None, 0))
        if f == "get" or output is False:
            if output == [old, version] if f == "get" else value[0] != version:
                yield state
        elif f == "put" or value[0] == version:
            latest = max((v for _, v in state.values()), default=0)
            for new in range(1 + (latest if model == "revisioned-kv" else version), VERSION_MAX):
                if is_unknown or output == new:
                    yield state | {key: (value[1] if f == "cas" else value, new)}


def is_linearizable(model, history):
    failed = set()

    def completes(left, state):
        if all(history[index].return_ is None for index in left):
            return True
        if (name := (left, frozenset(state.items()))) in failed:
            return False
        failed.add(name)
        deadline = min(history[i].return_ for i in left if history[i].return_ is not None)
        return any(
            completes(left - {index}, after)
            for index in sorted(left)
            if history[index].call < deadline
            for after in successors(model, state, history[index])
        )

    return completes(frozenset(range(len(history))), {})


def histories(model):
    for seed in range(SEEDS):
        random = Random(seed)
        history = versioned_history(
            model, seed=seed, operations=random.randint(3, 7), clients=random.randint(1, 3),
            keys=random.randint(1, 2), unknown=random.choice((0, 0.25)),
            values=random.choice((2, None)), gaps=0.2,
        )  # fmt: skip
        if any(operation.outcome is gong.Outcome.OK for operation in history):
            yield seed, with_wrong_result(history, random) if seed % 4 else history


@pytest.mark.slow
@pytest.mark.parametrize("name", MODELS)
def test_verdicts_agree_with_the_oracle_and_their_certificates_verify(name):
    model, seen = gong.find_model(name), Counter()
    for seed, history in histories(name):
        expected = is_linearizable(name, history)
        seen[expected] += 1
        for engine in ("auto", "reference"):
            verdict = check(history, model, engine=engine)
            assert bool(verdict) == expected, (seed, engine)
            assert verify(history, certify(history, verdict, model=name), model) is None, seed
    assert min(seen[True], seen[False]) > SEEDS // 10


@pytest.mark.slow
@pytest.mark.parametrize("name", MODELS[:3])
def test_no_core_of_a_linearizable_history_is_accepted_as_a_contradiction(name):
    model = gong.find_model(name)
    for seed, history in histories(name):
        if not is_linearizable(name, history):
            continue
        for first in {model.partition(operation): operation for operation in history}.values():
            part = [o.index for o in history if model.partition(o) == model.partition(first)]
            core = tuple(sorted(Random(seed).sample(part, min(len(part), 2 + seed % 6))))
            steps = (
                Step(rule=Rule.KEY, operation=first.index),
                Step(rule=Rule.VERSIONS, keep=core),
            )
            forged = gong.NotLinearizable(Counterexample(core[0], core, "", core=core, steps=steps))
            flaw = verify(history, certify(history, forged, model=name), model)
            assert flaw.reason == "the versions in the core do not contradict each other", seed


@pytest.mark.slow
@pytest.mark.parametrize("name", MODELS[:3])
def test_long_histories_with_many_timeouts_need_no_search(name):
    model = gong.find_model(name)
    history = versioned_history(name, seed=1, operations=3000, clients=30, keys=3, unknown=0.05)
    assert check(history, model).statistics.engines.keys() == {"versions"}
    *_, read = (o for o in history if o.f in ("get", "read") and o.output)
    history[read.index] = replace(read, output=None, value=None)
    verdict = check(history, model)
    assert verdict.statistics.engines.keys() == {"versions"}
    assert read.index in verdict.counterexample.core
    assert len(verdict.counterexample.core) <= 3
