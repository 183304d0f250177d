"""The trace of a flat class allows every step of its methods, also of those that raise an exception."""

import random
from itertools import product

import pytest

import gong
from gong.checker.models.classes.results import Raised
from gong.checker.models.source.projection import Projection, Traces, successors
from gong.checker.models.source.terms import ANY
from gong.checker.models.source.tracing import UntraceableError
from gong.checker.support.shrink_steps import Part, PartKind
from tests.support.checker import flat_classes
from tests.support.strategies import operation


def sequence(model, rng):
    """Return the operations of one client, which loses some responses, and the states between them."""
    value, history, states = model.new_object(), [], [model.initial]
    for index in range(20):
        f = ("offer", "poll", "dump")[index] if index < 3 else rng.choice(("offer", "poll", "dump"))
        argument = rng.randrange(4) if f == "offer" else None
        output = model.call(value, gong.Action(f, argument, []))
        output = output.name if isinstance(output, Raised) else output
        return_ = None if rng.random() < 0.2 else 2 * index + 1
        history.append(operation(index, f, argument, output, call=2 * index, return_=return_))
        states.append(model.after(states[-1], model.action(history[-1])))
    return history, states


@pytest.mark.slow
@pytest.mark.parametrize("name", ["Queue", "Raising", "Bounded"])
def test_every_part_allows_what_the_class_does(name):
    model, ruled_out = gong.model_of(getattr(flat_classes, name)), 0
    fields = [Part(PartKind.FIELD, (number,)) for number in range(3)]
    inner = [Part(PartKind.SIZE), *(Part(PartKind.ELEMENTS, some) for some in [(1,), (1, 2)])]
    for rng in map(random.Random, range(15)):
        history, states = sequence(model, rng)
        traces = Traces(model, history)
        flat = [*map(traces.state_of, states)]
        for one, before, after in zip(history, flat, flat[1:], strict=False):
            found = successors(traces.paths[one.index][0], before)
            assert after in found or (ANY in found and name == "Raising"), (before, one)
        for parts in [(), *zip(fields), *product(fields, inner)]:
            projection = Projection(traces, parts)
            assert projection.first_ruled_out(history) is None, parts
            ruled_out += projection.first_ruled_out(rng.sample(history, len(history))) is not None
    assert ruled_out > 15


@pytest.mark.medium
@pytest.mark.parametrize("name", ["Ring", "Shared", "Compared", "Aliased", "Nested", "Grown"])
def test_a_class_that_a_tuple_of_lists_would_misrepresent_is_not_traced(name):
    calls = [("offer", 1), ("poll", None), ("dump", None)]
    history = [operation(n, *one, call=2 * n, return_=2 * n + 1) for n, one in enumerate(calls)]
    with pytest.raises(UntraceableError):
        Traces(gong.model_of(getattr(flat_classes, name)), history)
