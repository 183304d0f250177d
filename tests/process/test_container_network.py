"""Containers have the same network in virtual and in real time."""

import sys
from pathlib import Path

import pytest

from gong.harness.virtual import supervisor
from gong.harness.virtual.snapshot import preloaded
from tests.process import container_links
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

CHECKS = [name for name in vars(container_links.Checks) if name.startswith("check_")]
COMMAND = (sys.executable, "-P", container_links.__file__)


def passes(tmp_path, start, **options):
    if problem := supervisor.why_not():
        is_missing(problem)
    (directory := tmp_path / "run").mkdir(exist_ok=True)
    with (tmp_path / "output").open("w+") as output:
        with start(output=output.fileno(), directory=directory, **options) as process:
            try:
                status = process.wait(300)
            finally:
                process.kill()
        output.seek(0)
        printed = output.read()
    assert (status, [word for word in printed.split() if word in CHECKS]) == (0, CHECKS), printed


def test_the_network_works_and_repeats_in_virtual_time(tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(Path(container_links.__file__).parent))
    digests = []
    with preloaded(["container_links"], name="checks", day=supervisor.next_date()) as program:
        for _ in range(2):
            options = {"command": program.command, "restore": program.snapshot, "day": program.day}
            passes(tmp_path, supervisor.start, seed=1, report=tmp_path / "report", **options)
            digests.append(supervisor.read_report(tmp_path / "report").digest)
    assert digests[0] == digests[1]


def test_the_network_works_in_real_time_and_leaves_no_mount(tmp_path):
    passes(tmp_path, supervisor.start_in_real_time, command=COMMAND)
    assert "gong-files" not in Path("/proc/self/mountinfo").read_text()
