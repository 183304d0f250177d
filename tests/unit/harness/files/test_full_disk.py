"""A full disk is one clear error, and not a bug in gong or in the tested system."""

import errno
from pathlib import Path
from types import SimpleNamespace

import pytest

from gong.harness import cli
from gong.harness.errors import InputError
from gong.harness.files import full_disk


def fill_the_disk(*_, **__):
    try:
        Path("/dev/full").write_text("x")
    except OSError as error:
        raise ExceptionGroup("tasks", [ValueError(), error]) from None


def test_a_command_ends_with_one_line(monkeypatch, capsys):
    monkeypatch.setattr(cli.group, "main", fill_the_disk)
    with pytest.raises(SystemExit, match="254"):
        cli.main([])
    [line] = capsys.readouterr().err.splitlines()
    assert line.startswith("gong: the disk is full (No space left on device)")


def test_other_errors_pass(tmp_path):
    with (
        pytest.raises(InputError, match=f"full at {tmp_path}"),
        full_disk.reporting_full_disk(tmp_path),
    ):
        fill_the_disk()
    with pytest.raises(OSError, match="other"), full_disk.reporting_full_disk(tmp_path):
        raise OSError(errno.EIO, "other")


def test_an_error_may_be_its_own_cause():
    error = ValueError()
    error.__cause__ = ExceptionGroup("tasks", [error])
    assert full_disk.full_disk_error(error) is None


def test_a_server_is_believed_only_if_the_disk_is_nearly_full(tmp_path, monkeypatch):
    (tmp_path / "db.log").write_text("PANIC: could not write: No space left on device")
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=1 << 40))
    full_disk.require_space_for_servers(tmp_path)
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=1 << 20))
    with pytest.raises(InputError, match=r"db\.log says"):
        full_disk.require_space_for_servers(tmp_path)
