"""`gong doctor` reports what runs would find, with a remedy for whatever is missing."""

import json
import subprocess
import sys

import pytest

from gong.harness.virtual import supervisor

pytestmark = pytest.mark.process


def test_it_names_what_to_install_and_leaves_nothing_behind(tmp_path):
    command, empty = [sys.executable, "-m", "gong", "doctor", "--json"], {"PATH": str(tmp_path)}
    result = json.loads(subprocess.check_output(command, env=empty, cwd=tmp_path))
    features = result["features"]
    assert features["virtual_time"]["available"] == (not supervisor.why_not())
    assert not features["disk_faults"]["available"]
    assert "install the package fuse3" in features["disk_faults"]["reason"]
    assert {"etcd", "nats", "postgres"} <= result["servers"].keys()
    assert not any(tmp_path.iterdir())
