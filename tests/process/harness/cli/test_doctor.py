"""`gong doctor` reports what runs would find, with a remedy for whatever is missing."""

import json
import os
import subprocess
import sys

import pytest

from gong import native_parts
from gong.harness.cli import doctor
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


def test_it_names_native_programs_that_are_missing(monkeypatch):
    monkeypatch.setattr(native_parts, "path_of", lambda part: None if part == "keeper" else part)
    assert "keeper is missing" in doctor._why_no_native_parts()


@pytest.mark.parametrize(
    ("capability", "feature"), [("SYS_PTRACE", "other_users"), ("NET_ADMIN", "virtual_time")]
)
def test_the_doctor_and_the_supervisor_name_a_missing_capability(capability, feature, tmp_path):
    if os.geteuid() != 0 or supervisor.why_not():
        pytest.skip("needs root and virtual time")
    assert supervisor.why_no_other_user() == ""
    without = ["setpriv", "--inh-caps=-all", f"--bounding-set=-{capability.lower()}"]
    command = [*without, sys.executable, "-m", "gong", "doctor", "--json"]
    features = json.loads(subprocess.check_output(command, cwd=tmp_path))["features"]
    assert capability in features[feature]["reason"]
    command = [*without, supervisor.program(), "--", "setpriv", "--reuid=65534", "ls", "/"]
    assert capability in subprocess.run(command, capture_output=True, text=True, check=False).stderr
