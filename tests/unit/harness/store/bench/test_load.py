"""The load asks for the same, whether its operations are drawn one by one or as a stream."""

from itertools import islice
from random import Random

import pytest

from gong.harness.store.bench.load import Keys, bodies, draw, keyed_bodies


@pytest.mark.parametrize("put_fraction", [1.0, 0.5])
@pytest.mark.parametrize(("conflict_fraction", "zipf"), [(0, 0), (0.3, 0), (0, 1.1)])
def test_a_stream_contains_the_generated_operations(
    put_fraction: float, conflict_fraction: float, zipf: float
) -> None:
    keys, random = Keys(conflict_fraction=conflict_fraction, zipf=zipf), Random(1)
    drawn = [draw(random, put_fraction, "v", keys) for _ in range(200)]
    assert list(islice(keyed_bodies(Random(1), put_fraction, "v", keys), 200)) == drawn
    bare = [body for _, body in drawn]
    assert list(islice(bodies(Random(1), put_fraction, "v", keys), 200)) == bare
