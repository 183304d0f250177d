"""A step that raises is shown as gong's bug, and the code after it goes on."""

import errno

import pytest

from gong.bugs import STRICT, StepFailed, has_bugs, noting_bugs, surviving
from gong.input_errors import InputError


@pytest.fixture
def _as_for_users(monkeypatch):
    monkeypatch.delenv(STRICT)


def raising(error, **options):
    with surviving("count", **options):
        raise error


@pytest.mark.usefixtures("_as_for_users")
def test_a_bug_is_shown_once_and_noted_in_each_block(capsys):
    with noting_bugs() as outer:
        raising(KeyError(7))
        with noting_bugs() as inner:
            assert not has_bugs()
            raising(KeyError(7))
            assert has_bugs()
    assert [each.text for each in outer] == ["gong could not count (KeyError: 7)"]
    assert inner == outer
    said = capsys.readouterr().err
    assert (said.count("Traceback"), said.count("this is a bug in gong")) == (1, 1)


@pytest.mark.usefixtures("_as_for_users")
@pytest.mark.parametrize(
    "error", [InputError("bad"), OSError(errno.ENOSPC, "full"), KeyboardInterrupt(), IndexError()]
)
def test_what_is_not_a_bug_reaches_the_caller(error):
    with pytest.raises(type(error)):
        raising(error, unless=lambda error: isinstance(error, IndexError))


def test_a_bug_fails_a_test_of_gong():
    with pytest.raises(StepFailed, match="could not count"), surviving("do more"):
        raising(KeyError(7))
