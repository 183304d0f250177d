"""The scoreboard's store survives a crash at any sync, and its bugs lose what they claim to lose."""

import os
import shutil
from contextlib import closing

import pytest

from benchmarks.scoreboard import lsm

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("bug", ["none", "early-checkpoint", "replay-checkpoint", "large-record"])
def test_only_a_bug_loses_acknowledged_writes(bug, tmp_path, monkeypatch):
    live = tmp_path / "live"
    live.mkdir()
    acknowledged, crashes = {}, []

    def copy_the_disk(_descriptor):
        crashes.append((shutil.copytree(live, tmp_path / str(len(crashes))), dict(acknowledged)))

    def survives(directory, expected):
        with closing(lsm.Store(directory, bug)) as recovered:
            return expected.items() <= recovered.values.items()

    monkeypatch.setattr(os, "fsync", copy_the_disk)
    for keys in ("abc", "def", "ghi"):
        with closing(lsm.Store(live, bug)) as store:
            for key in keys:
                value = key * (lsm.LOG_BYTES_MAX // 2)
                store.put(key, value)
                acknowledged[key] = value
    monkeypatch.setattr(os, "fsync", lambda _descriptor: None)
    assert all(survives(*crash) for crash in crashes) == (bug == "none")
