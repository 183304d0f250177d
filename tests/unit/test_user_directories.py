"""The places of a user's cache and state, which must stay where earlier releases have written."""

import os

import pytest

from gong.user_directories import cache_directory, state_directory, variables_to_share


@pytest.fixture
def home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    monkeypatch.delenv("XDG_CACHE_HOME", raising=False)
    monkeypatch.delenv("XDG_STATE_HOME", raising=False)
    return tmp_path / "home"


def test_the_directories_are_in_the_home_directory_by_default(home):
    assert state_directory("models") == home / ".local/state/gong/models"
    assert cache_directory("images") == home / f".cache/gong/images-{os.geteuid()}"


def test_the_variables_move_the_directories(home, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(home / "state"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(home / "cache"))
    assert state_directory("models") == home / "state/gong/models"
    assert cache_directory("images") == home / f"cache/gong/images-{os.geteuid()}"


def test_only_the_cache_may_be_relative_to_the_current_directory(home, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", "here")
    monkeypatch.setenv("XDG_CACHE_HOME", "here")
    assert state_directory("models") == home / ".local/state/gong/models"
    assert cache_directory("images").parent == home.parent.resolve() / "here/gong"


def test_an_environment_with_another_home_gets_the_cache_of_this_process(home):
    assert variables_to_share({"HOME": str(home)}) == {}
    assert variables_to_share({"HOME": "/other"}) == {"XDG_CACHE_HOME": f"{home}/.cache"}
