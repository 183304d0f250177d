"""Real runs for the pages to show, from the golden tests."""

import json

import pytest

from gong.harness.cli.judge import judge_stored
from gong.harness.report import write_run_report
from tests.compatibility.samples import unpack
from tests.golden.record_runs import ARCHIVES, PROJECT


def stored_run(name, folder):
    """Unpack and judge a run, and return its report."""
    unpack(ARCHIVES / f"{name}.tar.xz", folder)
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(PROJECT)
        (folder / "result.json").write_text(json.dumps(judge_stored(folder, {}).as_json()))
    return write_run_report(folder)
