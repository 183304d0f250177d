"""A call that is bound by its form gets the arguments that binding the call itself gives."""

import random
from collections import Counter

import pytest

import gong
from gong.checker.models.classes import binding
from gong.checker.models.classes.calls import Parameters
from gong.history.recording.calls import Signature, arguments_of, listed, value_of

METHODS = [
    lambda name: None,
    lambda name, value: None,
    lambda value, name: None,
    lambda first, second=0: None,
    lambda name, value=None, timeout=None: None,
    lambda name, /, value=1, *others: None,
    lambda name, *, value=0, **others: None,
    lambda *all_of, **others: None,
]
VALUES = [None, 0, 1, True, 1.0, "a", [1], (1, 2), {"name": 1}]


@pytest.mark.medium
def test_a_form_puts_the_arguments_of_each_call_where_binding_that_call_would():
    rng, binder, seen = random.Random(0), binding.Binder(__name__), Counter()
    pairs = [(Signature(one), Parameters("f", other)) for one in METHODS for other in METHODS]
    for signature, parameters in pairs * 20:
        names = rng.sample(["value", "timeout", "other"], rng.choice([0, 0, 1]))
        named = {name: rng.choice(VALUES) for name in names}
        given = signature.bind(rng.choices(VALUES, k=rng.randint(1, 3)), named)
        recorded, value = arguments_of(given, is_copied=False), value_of(listed(given))
        found = binder.value(parameters, recorded, value)
        try:
            by_position, by_name = binding._bound(parameters.signature, recorded)
        except binding._MisfitError:
            assert found is value or "does not fit" in found.problem
            seen["misfit"] += 1
            continue
        decoded = binder.decoder.decoded
        expected = decoded(by_position), {name: decoded(one) for name, one in by_name.items()}
        assert repr(parameters.arguments(found)) == repr(expected), recorded
        seen["plain" if found is value else "bound"] += 1
    assert min(seen[kind] for kind in ("misfit", "plain", "bound")) > 50


def test_the_shortcut_for_the_usual_call_applies_only_where_binding_gives_the_value():
    rng, taken = random.Random(0), 0
    methods = lambda: None, lambda key: None, lambda key, value: None, lambda value, key: None
    scalars = [None, 1, True, 1.0, "a", [1]]
    for _ in range(1_000):
        parameters, signature = Parameters("f", rng.choice(methods)), Signature(rng.choice(methods))
        given = signature.bind(rng.choices(scalars, k=len(signature.parameters)), {})
        recorded = arguments_of(given, is_copied=False)
        value = rng.choice(
            [value_of(listed(given)), rng.choice(scalars), rng.choices(scalars, k=2)]
        )
        if binding._repeats_value(parameters, recorded, value):
            expected = binding._bound(parameters.signature, recorded)
            assert repr(parameters.arguments(value)) == repr(expected)
            taken += 1
    assert taken > 50


class Store:
    def __init__(self):
        self.data = {}

    def put(self, name, value):
        self.data[name] = value

    def get(self, name, default=None):
        return self.data.get(name, default)


@pytest.mark.medium
def test_a_check_binds_once_for_each_form_of_call(monkeypatch):
    recording, bound, plainly = gong.record(Store(), Store), [], binding._bound
    for number in range(20):
        recording.object.put(number % 3, [number])
        recording.object.get(number % 4)
        recording.object.get(number % 4, default=number)
    monkeypatch.setattr(binding, "_bound", lambda *both: bound.append(both) or plainly(*both))
    assert gong.check(recording, gong.model_of(Store))
    assert len(bound) == 3
