"""The benchmark of the weaker guarantees runs as a script, and writes its table."""

import re
import subprocess
import sys

import pytest

from tests.support.paths import ROOT

SCRIPT = ROOT / "benchmarks/guarantees.py"


@pytest.mark.slow
def test_the_script_replaces_the_table_of_a_page(tmp_path):
    (page := tmp_path / "page.md").write_text("| History | old |\n\nThe rest.\n")
    command = [sys.executable, SCRIPT, "--operations=100", "--write", page, "echo"]
    subprocess.run(command, cwd=tmp_path, check=True)
    assert re.search(
        r"\| `echo` \| \S+ s \| \d+ MB \|\n\nMeasured on .+\n\nThe rest", page.read_text()
    )
