"""What a life changed at module level is changed in the same way for whoever else sees it."""

from collections import OrderedDict, deque
from typing import Any

import pytest

from gong.harness.simulation.programs.memory.holders import (
    Collection,
    Dictionary,
    Image,
    Sequence,
    merge,
)


@pytest.mark.parametrize(
    ("image", "old", "new", "merged"),
    [
        ([1, 2], [], [3], [1, 2, 3]),
        ([1, 2, 3], [2], [2, 4], [1, 2, 3, 4]),
        ([1, 2, 1, 3], [1], [], [2, 1, 3]),
        ([7, 8], [1, 2], [1, 5], [7, 5]),
        ([1, 9, 2], [1, 2], [5, 1, 2], [1, 9, 2, 5]),
        ([1, 2], [1, 2], [2, 1], [2, 1]),
        ({"a": 1, "b": 2}, {"a": 1}, {"a": 3}, {"a": 3, "b": 2}),
        ({"a": 1, "b": 2}, {"a": 1}, {}, {"b": 2}),
        ({"b": 2}, {"a": 1}, {"a": 1, "c": 3}, {"b": 2, "c": 3}),
        ({1, 2}, {3}, {4}, {1, 2, 4}),
        ({1, 2}, {2}, set(), {1}),
    ],
)
def test_a_change_is_merged_into_different_contents(
    image: Image, old: Image, new: Image, merged: Image
) -> None:
    assert merge(image, old, new) == merged


class Upper(dict[str, int]):
    def __setitem__(self, key: str, value: int) -> None:
        super().__setitem__(key.upper(), value)


@pytest.mark.parametrize(
    ("holder", "image"),
    [
        (Dictionary({"a": 1, "b": 2}, ""), {"b": 2, "a": 1}),
        (Dictionary(OrderedDict(a=1, b=2), ""), {"b": 2, "c": 1}),
        (Dictionary(Upper(a=1), ""), {"b": 2}),
        (Sequence([1, 2], ""), [3]),
        (Sequence(deque([1, 2]), ""), [3]),
        (Sequence(deque([1, 2]), ""), [3, 4]),
        (Sequence(bytearray(b"ab"), ""), [99]),
        (Collection({1, 2}, ""), {2, 3}),
    ],
)
def test_a_holder_contains_what_was_written_in_its_order(holder: Any, image: Image) -> None:  # noqa: ANN401
    target = holder.target
    holder.write(image)
    assert holder.target is target
    assert holder.read() == image
    assert list(target) == list(image)
