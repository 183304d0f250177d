"""No public name, parameter, command or flag disappears, and none is added unnoticed."""

import pytest

from tests.compatibility.public_names import REGENERATE, breaking_changes, present, stored


def test_everything_in_the_list_still_works():
    assert list(breaking_changes(stored(), present())) == []


def test_the_list_has_everything_that_is_public():
    added = sorted(present().items() - stored().items())
    assert added == [], f"if these are meant to be public, run: {REGENERATE}"


@pytest.mark.parametrize("name", ["gong.nothing", "gong.Test.nothing", "gong run --nothing"])
def test_a_removal_is_a_breaking_change(name):
    assert list(breaking_changes({name: ""}, {})) == [f"{name} is gone"]


@pytest.mark.parametrize(
    ("now", "is_breaking"),
    [
        ("(a, b=..., d=..., *, e=..., c=...)", False),
        ("(a=..., b=..., c=...)", False),
        ("(a, b=..., **others)", False),
        ("(a, b=...)", True),
        ("(a, d=..., b=..., *, c=...)", True),
        ("(a, *, b=..., c=...)", True),
        ("(a, /, b=..., *, c=...)", True),
        ("(a, b, *, c=...)", True),
        ("(a, b=..., *, c=..., d)", True),
        ("(x, b=..., *, c=...)", True),
        ("", True),
    ],
)
def test_parameters_may_change_only_if_all_old_calls_still_work(now, is_breaking):
    assert any(breaking_changes({"f": "(a, b=..., *, c=...)"}, {"f": now})) == is_breaking
