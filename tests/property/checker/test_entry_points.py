"""A history gets the same verdict from every engine and entry point.

Histories here are what careless recorders write: answers of every JSON type, clients by number and by name,
fields that are missing. What is said of one is not looked at, only that all say the same: a verdict,
or that it cannot be judged.

`GONG_BUDGET=20` takes twenty times as many histories.
"""

import io
import json
import math
import os
import random
from collections import Counter
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final

import msgspec
import pytest

from gong.checker import CheckerError, Model, StreamingChecker, find_model
from gong.checker.formal import check
from gong.checker.models.catalogue import MODELS
from gong.history import (
    Event,
    Fail,
    History,
    HistoryError,
    Info,
    Invocation,
    Ok,
    Operation,
    Recorder,
    load,
    pair,
)
from gong.history.formats import operations as finished

BUDGET: Final = int(os.environ.get("GONG_BUDGET", "1"))

CLIENTS: Final = ((0, 1, 2), ("client-1", "client-2", "b"), ("1", 2, "x"))
ODD: Final[tuple[Any, ...]] = (
    None,
    True,
    False,
    0,
    1,
    7,
    1.5,
    -1,
    "",
    "OK",
    "1",
    [],
    [1, 2],
    {"a": 1},
    2**70,
)
"""Of every JSON type; what a recorder may have taken for an answer."""

ARGUMENTS: Final[dict[str, tuple[Any, ...]]] = {
    "cas": ([1, 2], [2, 1], [None, 1]),
    "append": ("a", "b"),
    "acquire": (None,),
    "release": (None,),
    "delete": (None,),
}

Row = dict[str, Any]


def events_of(rng: random.Random, model: Model) -> list[Row]:
    """Up to seven operations of three clients; the answers are mostly of a kind that the model has."""
    clients, made = rng.choice(CLIENTS), list[Row]()
    open_: dict[int | str, Row] = {}
    oddity, last = rng.choice((0.0, 0.0, 0.1, 0.4)), None
    is_keyed = rng.random() < 0.3
    for time in range(rng.randint(4, 14)):
        client = rng.choice(clients)
        if client not in open_:
            f = rng.choice(model.operations)
            event: Row = {"type": "invoke", "process": client, "f": f, "time": 10 * time}
            if is_keyed:
                event["key"] = rng.choice(("k", "l"))
            if f not in model.without_argument or rng.random() < 0.1:
                event["value"] = rng.choice(ARGUMENTS.get(f, (1, 2)))
            open_[client] = event
        else:
            asked = open_.pop(client)
            answers = (None, asked.get("value"), True, last, last, 1, [1], [1, 2])
            event = {**asked, "type": "ok", "time": 10 * time}
            event["value"] = rng.choice(ODD if rng.random() < oddity else answers)
            if rng.random() < 0.15:
                event["type"] = "fail"
                event["error"] = rng.choice(("mismatch", "refused"))
            last = asked.get("value", last)
        if rng.random() < oddity / 4:
            del event[rng.choice(sorted(event))]
        made.append(event)
    return made


def said(judge: Callable[[], str]) -> str:
    try:
        return str(judge())
    except HistoryError, CheckerError:
        return "refused"


def lines(rows: Iterable[Row]) -> bytes:
    return b"".join(json.dumps(row).encode() + b"\n" for row in rows)


def typed(rows: list[Row]) -> list[Event]:
    """As a program holds them that feeds a stream."""
    made: list[Event] = msgspec.convert(rows, list[Invocation | Ok | Fail | Info])
    return made


def recorded(events: list[Event]) -> list[Event]:
    """The same once more, written down by our own recorder as it happens."""
    times = iter([event.time or 0 for event in events])
    recorder, asked = Recorder(None, lambda: next(times), keep_events=True), dict[Any, Any]()
    for event in events:
        client: Any = event.process
        match event:
            case Invocation():
                asked[client] = recorder.invoke(client, event.f or "", event.value, key=event.key)
            case Ok():
                recorder.ok(asked.pop(client), event.value)
            case _:
                recorder.fail(asked.pop(client), event.error)
    return recorder.events


def streamed(events: list[Event], model: Model) -> str:
    checker = StreamingChecker(model)
    for event in events:
        if checker.feed(event):
            return "not-linearizable"
    return checker.finish().kind


def judged(data: bytes, model: Model) -> str:
    return check(load(io.BytesIO(data)), model).kind


def as_operations(history: History) -> bytes:
    file = io.BytesIO()
    finished.write(file, history.operations)
    return file.getvalue()


def all_say(rows: list[Row], model: Model) -> dict[str, str]:
    """What each judge and each entry says of one history."""

    def read(data: bytes) -> History:
        return load(io.BytesIO(data))

    def operations() -> list[Operation]:
        return list(read(lines(rows)).operations)

    found = {
        "a file": said(lambda: judged(lines(rows), model)),
        "an array": said(lambda: judged(json.dumps(rows).encode(), model)),
        "a list": said(lambda: check(operations(), model).kind),
        "native": said(lambda: check(operations(), model, engine="native").kind),
        "reference": said(lambda: check(operations(), model, engine="reference").kind),
        "finished operations": said(lambda: judged(as_operations(read(lines(rows))), model)),
    }
    if all({"type", "process", "f", "time"} <= row.keys() for row in rows):
        found["a recording"] = said(
            lambda: check(pair(enumerate(recorded(typed(rows)))).operations, model).kind
        )
    return found


def assert_stream_agrees(rows: list[Row], model: Model, verdict: str) -> None:
    """It may know less, never something else: it does not see what comes, nor sums in what was added."""
    told = said(lambda: streamed(typed(rows), model))
    match told, verdict:
        case "refused", "not-linearizable" if len({row.get("key") for row in rows}) > 1:
            pass  # another key was broken
        case ("not-linearizable", "refused") | ("refused", "not-linearizable"):
            # Broken before it became unreadable, or unreadable before somebody wrote what had been read.
            beginnings = [lines(rows[:end]) for end in range(len(rows))]
            assert told in {said(partial(judged, data, model)) for data in beginnings}
        case "undecided", "linearizable":
            assert model.name == "counter"
        case _:
            assert told == verdict


@pytest.mark.slow
@pytest.mark.parametrize("name", MODELS)
def test_all_checkers_and_entry_points_agree(name: str) -> None:
    model, seen = find_model(name), Counter[str]()
    for seed in range(100 * BUDGET):
        rows = events_of(random.Random(f"{name} {seed}"), model)
        found = all_say(rows, model)
        assert len(set(found.values())) == 1, (seed, found, rows)
        if "a recording" in found:
            assert_stream_agrees(rows, model, found["a file"])
        seen.update(set(found.values()))
    assert min(seen[kind] for kind in ("linearizable", "not-linearizable", "refused")) > 1, seen


def test_all_engines_agree_on_values_that_json_cannot_represent() -> None:
    """A recording of objects, or EDN, may have numbers that are none."""
    model = find_model("register")
    for answer, verdict in ((math.nan, "linearizable"), (math.inf, "not-linearizable")):
        word = "##NaN" if math.isnan(answer) else "##Inf"
        text = f"""{{:process 0, :type :invoke, :f :write, :value ##NaN}}
            {{:process 0, :type :ok, :f :write, :value ##NaN}}
            {{:process :b, :type :invoke, :f :read, :value nil}}
            {{:process :b, :type :ok, :f :read, :value {word}}}"""
        operations = load(io.BytesIO(text.encode())).operations
        for engine in ("auto", "native", "reference"):
            assert check(operations, model, engine=engine).kind == verdict
