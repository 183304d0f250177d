"""Flags and Compose files write durations alike."""

import pytest

from gong.durations import seconds_in
from gong.harness.applications.stack.compose.model import duration_s
from gong.harness.errors import InputError


@pytest.mark.parametrize(
    ("text", "seconds"), [("1h30m", 5400), ("1m.5s", 60.5), ("250ms", 0.25), ("500us", 0.0005)]
)
def test_the_parts_add_up(text, seconds):
    assert seconds_in(text) == duration_s(text, 7) == seconds


@pytest.mark.parametrize("text", ["5", "-5s", "5mm", "2d", "1m 30s", "s"])
def test_anything_else_is_refused(text):
    with pytest.raises(InputError, match="is not a duration; expected one such as 10s"):
        duration_s(text, 7)


def test_a_compose_file_may_have_zero_or_nothing():
    assert (duration_s("0", 7), duration_s("", 7)) == (0, 7)
