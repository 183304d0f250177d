"""The advice on a missing extra fits the installation."""

import shlex
import sys
import tomllib

import pytest

from gong import extras
from tests.support.paths import ROOT

DECLARED = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]


@pytest.mark.parametrize("extra", [name for name in DECLARED if DECLARED[name]])
def test_pip_gets_the_packages_of_the_extra(extra, monkeypatch):
    monkeypatch.setattr(extras, "find_spec", lambda name: name)
    words = shlex.split(extras.install_command(extra))
    assert words == [sys.executable, "-m", "pip", "install", *DECLARED[extra]]


def test_uv_and_pipx_get_their_own_commands(tmp_path, monkeypatch):
    monkeypatch.setattr(extras, "find_spec", lambda name: None)
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    monkeypatch.setattr(sys, "executable", "/my tools/python")
    with_uv = "uv pip install --python '/my tools/python' 'redis>=8.2'"
    assert extras.install_command("redis") == with_uv
    (tmp_path / "pipx_metadata.json").touch()
    assert extras.install_command("redis") == f"pipx inject {tmp_path.name} 'redis>=8.2'"
