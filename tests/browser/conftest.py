"""The tests share one Chromium, because starting it costs more than most of them."""

import pytest

from tests.browser.chromium import find_chromium
from tests.browser.hands import open_hands
from tests.support.command_line import caller
from tests.support.needed import is_missing


@pytest.fixture(scope="package")
def chromium(tmp_path_factory):
    if find_chromium() is None:
        is_missing("chromium is not installed")
    with open_hands(tmp_path_factory.mktemp("chromium")) as hands:
        yield hands


@pytest.fixture
def gong(capsys, tmp_path, monkeypatch):
    """Calls a command in an empty directory."""
    monkeypatch.chdir(tmp_path)
    return caller(capsys)
