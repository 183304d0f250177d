"""Sweeps from an initial state, against trying every order and against the general search."""

import random
from collections import Counter
from dataclasses import replace

import pytest
from msgspec import structs

from benchmarks.built_in_models.grid_histories import Cell, history_of
from gong.checker import find_model
from gong.checker.formal import check
from gong.checker.linearizability.columnar import IS_NATIVE, sweeps
from gong.checker.linearizability.witness import validate_order
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Outcome
from gong.history.files.columnar import columns_of
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.generators import KINDS, random_history
from tests.support.checker.sweeps import swept_order
from tests.support.strategies import is_ambiguous

pytestmark = pytest.mark.skipif(not IS_NATIVE, reason="no native engine in this build")

STATES = {
    "register": [1, 0, False, "unmentioned"],
    "cas-register": [1, 2],
    "kv": [1, "x"],
    "kv-text": ["", "<0>"],
    "append-list": [[1], [90, 91]],
    "fifo-queue": [[1], [90, 91]],
    "stack": [[1], [90, 91]],
    "priority-queue": [[2], [91, 90]],
    "set": [[1], [1, 90]],
    "mutex": ["held"],
    "counter": [1, 100],
}


def drawn(name, count):
    """Yield histories of one or two keys, each with its model and the verdict of trying every order."""
    rng = random.Random(name)
    for _ in range(count):
        initial = rng.choice(STATES[name])
        model = KINDS[name].model.with_initial(initial)
        # One in four histories is of an object that began empty, which the check must notice.
        kind = replace(KINDS[name], model=rng.choice([model, model, model, KINDS[name].model]))
        parts = {key: random_history(rng, kind) for key in rng.choice([[None], [None, "y"]])}
        history = []
        for key, part in parts.items():
            for one in part:
                shift = 0 if key is None else 100
                end = None if one.return_ is None else one.return_ + shift
                changes = {"key": key, "call": one.call + shift, "return_": end}
                history.append(structs.replace(one, index=len(history), **changes))
        if any(one.outcome is Outcome.OK for one in history) and not is_ambiguous(history, model):
            reading = model.reading(history)
            yield history, model, all(exhaustive(part, reading) for part in parts.values())


@pytest.mark.medium
@pytest.mark.parametrize("name", STATES)
def test_a_sweep_from_an_initial_state_finds_only_valid_orders_and_most_of_them(name):
    answers = Counter()
    for history, model, is_valid in drawn(name, 60):
        if (columns := columns_of(history)) is not None and model.reading(history) is model:
            order = swept_order(columns, model)
            answers[is_valid, order is not None] += 1
            assert order is None or validate_order(history, model, order) is None, history
    assert not answers[False, True]
    assert answers[False, False]
    assert answers[True, False] < answers[True, True]


@pytest.mark.slow
@pytest.mark.parametrize("name", STATES)
def test_a_verdict_from_an_initial_state_is_right_and_has_a_certificate(name, monkeypatch):
    monkeypatch.setattr(sweeps, "NARROW_ABOVE", 0)
    for history, model, is_valid in drawn(name, 40):
        verdict = check(history, model)
        assert bool(verdict) is is_valid, history
        assert verify(history, certify(history, verdict, model=model.name), model) is None, history


@pytest.mark.slow
@pytest.mark.parametrize("flaw", ["valid", "altered"])
@pytest.mark.parametrize("name", ["register", "cas-register", "kv", "counter"])
def test_a_long_history_has_the_verdict_of_the_general_search(name, flaw):
    def shifted(one):
        if name == "counter":
            return structs.replace(one, output=one.output + 7) if one.f == "read" else one
        if one.f == "cas":
            return structs.replace(one, value=[7 if v is None else v for v in one.value])
        is_first = one.f in ("read", "get") and one.output is None and "delete" not in names
        return structs.replace(one, output=7) if is_first else one

    recorded = history_of(Cell(name, 3, 300, "few", 0.0, flaw))
    names = {one.f for one in recorded}
    history, model = [*map(shifted, recorded)], find_model(name).with_initial(7)
    verdict = check(history, model)
    assert verdict.kind is check(history, model, engine="native").kind
    assert (swept_order(columns_of(history), model) is not None) is bool(verdict)
    assert verify(history, certify(history, verdict, model=name), model) is None
