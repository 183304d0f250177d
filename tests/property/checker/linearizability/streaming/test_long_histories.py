"""Long histories of every model, as a stream and as a whole: one verdict, and no false alarm.

Some operations have their answer very late, some never, and some are known to be lost. Of a
history that an atomic object gave, none may ring. `GONG_BUDGET=100` takes some minutes.
"""

import os
import random
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

import pytest
from msgspec import structs

from gong.checker import Budget, Linearizable, Model, VerdictKind
from gong.checker.formal import check
from gong.checker.linearizability.streaming.checker import StreamingChecker
from gong.history import Event, Operation, pair
from tests.support.checker.event_streams import events_of, spoilt
from tests.support.checker.generators import KINDS, legal_history

BUDGET = int(os.environ.get("GONG_BUDGET", "1"))

LOCK = replace(KINDS["owned-mutex"], answers=lambda *_: [None, False])
"""Whose attempts are refused while another session holds it."""

OF_FEW_STATES = {"register", "cas-register", "kv", "set", "mutex", "owned-mutex", "lock", "counter"}
"""Some 10 ms a history. Of the others, lost operations make a new state each."""


def late(rng: random.Random, part: Sequence[Operation]) -> list[Operation]:
    """The same, with the answers of some operations later; what was legal stays so."""
    last = 2 * len(part)
    ends = [(float(o.call), o.index, False) for o in part]
    ends += [
        (rng.uniform(o.return_, last) if rng.random() < 0.05 else o.return_, o.index, True)
        for o in part
        if o.return_ is not None
    ]
    rank = {(index, is_end): rank for rank, (_, index, is_end) in enumerate(sorted(ends))}
    return [
        structs.replace(o, call=rank[o.index, False], return_=rank.get((o.index, True)))
        for o in part
    ]


def hold_to_each_other(events: Sequence[Event], model: Model) -> str:
    """What both said."""
    whole = check(pair(enumerate(events)).operations, model, budget=Budget(time_limit_s=2))
    stream = StreamingChecker(model, configurations_max=300)
    for position, event in enumerate(events):
        if stream.feed(event) is not None:
            assert not isinstance(whole, Linearizable), (stream.alarms, events)
            so_far = pair(enumerate(events[:position])).operations
            assert not isinstance(check(so_far, model, shrink=False), Linearizable), stream.alarms
            break
    kind = stream.finish().kind
    if VerdictKind.UNDECIDED in {kind, whole.kind}:
        return "undecided"
    assert kind is whole.kind, events
    return kind.value


@pytest.mark.slow
@pytest.mark.parametrize("name", [*KINDS, "lock"])
def test_a_long_history_has_one_verdict_as_a_stream_and_as_a_whole(name: str) -> None:
    kind, verdicts = KINDS.get(name, LOCK), Counter[str]()
    count = BUDGET * (30 if name in OF_FEW_STATES else 4)
    for seed in range(count):
        rng = random.Random(f"{name} {seed}")
        part = legal_history(
            rng, kind, 80, processes=rng.choice((2, 4)), crashed=rng.choice((0.0, 0.02, 0.1))
        )
        part = late(rng, part)
        verdict = hold_to_each_other(events_of(rng, part), kind.model)
        assert verdict != "not-linearizable", (name, seed)
        verdicts[verdict] += 1
        verdicts[hold_to_each_other(events_of(rng, spoilt(rng, part)), kind.model)] += 1
    assert verdicts["linearizable"] > 0
    assert name not in OF_FEW_STATES or verdicts["undecided"] < count / 10, verdicts
