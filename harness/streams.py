"""Give each part of a run its own random generator, which depends only on a seed and a name.

One more draw in one part then changes no other part. A branch of a run in virtual time reseeds the
streams that exist at its moment.
"""

import random
from itertools import count
from typing import Final
from weakref import WeakValueDictionary

_STREAMS: Final[WeakValueDictionary[int, random.Random]] = WeakValueDictionary()
_NUMBERS: Final = count()


def stream(seed: float, *name: object) -> random.Random:
    """Return a new generator. Only a part that has a seed of its own, as a step has, needs no name."""
    key = " ".join(map(str, (name[0], seed, *name[1:]))) if name else seed
    _STREAMS[next(_NUMBERS)] = generator = random.Random(key)
    return generator


def reseed_streams(seed: int) -> None:
    """Change the further draws of all streams, and of the `random` module, which users may call."""
    for generator in _STREAMS.values():
        generator.seed(f"{seed} {generator.random()}")
    random.seed(f"{seed} {random.random()}")  # noqa: TID251
