"""Values: what a history holds as it is, and what is refused before it is written."""

from decimal import Decimal
from typing import Any

import pytest

from gong.history import Recorder
from gong.history.values import check_value


@pytest.mark.parametrize(
    "value", [None, True, 0, 2**80, -1.5, 0.0, "é", [], [1, (2, "a")], {"a": [None, {"b": 1e300}]}]
)
def test_json_values_are_accepted(value: Any) -> None:  # noqa: ANN401 - any JSON value
    check_value(value)


@pytest.mark.parametrize(
    ("value", "words"),
    [
        (float("nan"), "nan is a number"),
        (float("-inf"), "-inf is a number"),
        (-0.0, "-0.0 is a number"),
        ([1, [float("inf")]], "inf is a number"),
        (b"ab", "b'ab' is of type bytes"),
        ({1, 2}, "{1, 2} is of type set"),
        ({"a": Decimal(1)}, "Decimal('1') is of type Decimal"),
        ({1: 2}, "{1: 2} has a key that is not a string: 1"),
    ],
)
def test_a_recorder_rejects_values_that_would_not_survive_a_round_trip(
    value: Any,  # noqa: ANN401 - anything
    words: str,
) -> None:
    recorder = Recorder(None, iter(range(9)).__next__, keep_events=True)
    with pytest.raises((ValueError, TypeError)) as caught:
        recorder.invoke(1, "write", value)
    assert words in str(caught.value)
    assert recorder.events == []
    call = recorder.invoke(1, "read")
    with pytest.raises((ValueError, TypeError)):
        recorder.ok(call, value)
    recorder.ok(call, 1)
    assert len(recorder.events) == 2


def test_a_recorded_value_does_not_change() -> None:
    recorder = Recorder(None, iter(range(9)).__next__, keep_events=True)
    items = [1]
    call = recorder.invoke(1, "write", items)
    items.append(2)
    recorder.ok(call)
    assert recorder.events[0].value == [1]
