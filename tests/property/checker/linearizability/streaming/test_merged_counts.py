"""A streaming check that merges counts of crashed operations raises no false alarm.

The histories are those where that hurts: most mutators crash, and take effect late or never. Some
reads lie. `GONG_BUDGET` sets how many histories the large test looks at.
"""

import os
import random
from collections.abc import Callable
from typing import Any

import pytest

from gong.checker import UNKNOWN, Action, Model, VerdictKind, find_model
from gong.checker.formal import check
from gong.checker.linearizability.streaming.checker import StreamingChecker
from gong.history import MISMATCH, Event, Fail, Info, Invocation, Ok, pair

Ask = Callable[[random.Random], tuple[str, Any]]


def ask_cas(rng: random.Random) -> tuple[str, Any]:
    kind = rng.choices(["read", "write", "cas"], [7, 3, 10])[0]
    if kind == "read":
        return kind, None
    return kind, rng.randrange(4) if kind == "write" else [rng.randrange(4), rng.randrange(4)]


def ask_kv(rng: random.Random) -> tuple[str, Any]:
    """Appends too: what they lead to is not known beforehand."""
    texts = ["a", "b", "ab"]
    return rng.choices(
        [
            ("get", None),
            ("put", rng.choice(texts)),
            ("delete", None),
            ("cas", [rng.choice([None, *texts]), rng.choice(texts)]),
            ("append", rng.choice("ab")),
        ],
        [7, 3, 2, 3, 5],
    )[0]


def ask_counter(rng: random.Random) -> tuple[str, Any]:
    """There and back: with merged counts this could go on for ever."""
    return ("read", None) if rng.random() < 0.4 else ("add", rng.choice([1, 2, -1]))


MODELS: dict[str, tuple[Model, Ask, list[Any]]] = {
    "cas-register": (find_model("cas-register").with_initial(0), ask_cas, [0, 1, 2, 3]),
    "kv": (find_model("kv"), ask_kv, [None, "a", "b", "ab"]),
    "counter": (find_model("counter"), ask_counter, [-1, 0, 1, 2]),
}


def late_effects(rng: random.Random, name: str, operations: int, lies: float) -> list[Event]:
    """What clients of one object saw whose lost operations take effect at any later time."""
    model, ask, values = MODELS[name]
    state = model.initial
    events: list[Event] = []
    lost: list[tuple[str, Any]] = []
    waiting: list[tuple[int, str, Any, Event | None]] = []
    started = 0
    while started < operations or waiting:
        if lost and rng.random() < 0.5:
            f, value = lost.pop(rng.randrange(len(lost)))
            state = model.step(state, Action(f, value, UNKNOWN))
        time = len(events)
        if started < operations and (not waiting or (len(waiting) < 3 and rng.random() < 0.4)):
            f, value = ask(rng)
            events.append(Invocation(time=time, process=started, f=f, value=value))
            waiting.append((started, f, value, None))
            started += 1
            continue
        process, f, value, answer = waiting.pop(rng.randrange(len(waiting)))
        if answer is not None:
            fields = {field: getattr(answer, field) for field in answer.__struct_fields__}
            events.append(type(answer)(**{**fields, "time": time}))
            continue
        if f in {"read", "get"}:
            seen = rng.choice(values) if rng.random() < lies else state
            answer = Ok(process=process, f=f, value=seen)
        elif rng.random() < 0.7:
            answer = Info(process=process, f=f)
            if rng.random() < 0.7:
                lost.append((f, value))
        elif f == "cas" and value[0] != state:
            answer = Fail(process=process, f=f, error=MISMATCH)
        else:
            state = model.step(state, Action(f, value, value))
            answer = Ok(process=process, f=f, value=value)
        waiting.append((process, f, value, answer))
    return events


def judged(events: list[Event], model: Model) -> VerdictKind:
    return check(pair(enumerate(events)).operations, model, engine="reference", shrink=False).kind


def compare(rng: random.Random, name: str, counts_max: int) -> tuple[VerdictKind, VerdictKind]:
    """What is right and what the stream says, which must not contradict it."""
    model = MODELS[name][0]
    lies = rng.choice([0, 0, 0.1, 0.3])
    events = late_effects(rng, name, rng.randrange(5, 13), lies)
    expected = judged(events, model)
    if expected is VerdictKind.UNDECIDED:  # nobody was answered
        return compare(rng, name, counts_max)
    if not lies:
        assert expected is VerdictKind.LINEARIZABLE, events
    pace = rng.choice([{}, {"trial_min": 1, "trial_growth": 1}])
    checker = StreamingChecker(model, has_ties=False, counts_max=counts_max, **pace)
    for count, event in enumerate(events, start=1):
        if checker.feed(event) is not None:
            assert judged(events[:count], model) is VerdictKind.NOT_LINEARIZABLE, events
    verdict = checker.finish()
    if verdict.kind is VerdictKind.UNDECIDED:
        assert checker.doubts, events
        assert "the check is approximate" in str(verdict.reason), events
    else:
        assert verdict.kind is expected, events
    return expected, verdict.kind


@pytest.mark.parametrize("name", list(MODELS))
@pytest.mark.parametrize("counts_max", [1, 2, 1_000_000])
@pytest.mark.slow
def test_alarms_and_clean_verdicts_are_true_and_the_rest_is_undecided(
    name: str, counts_max: int
) -> None:
    rng = random.Random(f"{name} {counts_max}")
    said = [compare(rng, name, counts_max) for _ in range(100)]
    undecided = sum(kind is VerdictKind.UNDECIDED for _, kind in said)
    wrong = [kind for expected, kind in said if expected is VerdictKind.NOT_LINEARIZABLE]
    assert (undecided == 0) if counts_max > 2 else (undecided < 50)
    assert wrong.count(VerdictKind.NOT_LINEARIZABLE) > 0.8 * len(wrong) > 0


@pytest.mark.slow
def test_thousands_of_small_streams_with_late_effects() -> None:
    rng = random.Random(int(os.environ.get("GONG_SEED", "11")))
    for _ in range(int(os.environ.get("GONG_BUDGET", "1500"))):
        compare(rng, rng.choice(list(MODELS)), rng.choice([1, 1, 2, 8, 1_000_000]))
