"""Where servers are found."""

import sys
from pathlib import Path

import pytest

from gong.harness.adapters.programs import find_program


def program(folder: Path, name: str = "server") -> str:
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / name
    path.write_text("#!/bin/sh\n")
    path.chmod(0o755)
    return str(path)


def test_lookup_prefers_path_then_wheels_then_the_newest_distribution_version(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path / "path"))
    monkeypatch.setattr(sys, "executable", str(tmp_path / "venv" / "python"))
    places = f"{tmp_path}/lib/*/bin"
    assert find_program("server", places) is None
    program(tmp_path / "lib" / "14" / "bin")
    newest = program(tmp_path / "lib" / "15" / "bin")
    assert find_program("server", places) == newest
    beside = program(tmp_path / "venv")
    assert find_program("server", places) == beside
    first = program(tmp_path / "path")
    assert find_program("server", places) == first
