"""`benchmarks/README.md` lists every benchmark."""

import re

from tests.support.paths import ROOT


def test_the_list_of_benchmarks_is_complete():
    folder = ROOT / "benchmarks"
    listed = re.findall(r"(?m)^\| `([\w.]+)", (folder / "README.md").read_text())
    assert sorted(listed) == sorted(path.name for path in folder.glob("[a-z]*"))
