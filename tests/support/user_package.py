"""A fixture for a package of the user's that has not been imported yet."""

import sys

import pytest


@pytest.fixture
def user_package(monkeypatch, tmp_path):
    """Return a function that writes the modules of the package `parts`."""

    def write(**sources):
        (tmp_path / "parts").mkdir()
        for name, source in {"__init__": "", **sources}.items():
            (tmp_path / "parts" / f"{name}.py").write_text(source)
        monkeypatch.syspath_prepend(tmp_path)

    _forget_parts()  # another test may have loaded a model from a file of that name
    yield write
    _forget_parts()


def _forget_parts():
    for name in [name for name in sys.modules if name.partition(".")[0] == "parts"]:
        del sys.modules[name]
