"""Each dotted name that a page spells out works after a plain `import gong`."""

import re
import subprocess
import sys

import pytest

from tests.support.paths import ROOT

# Each name gets a process of its own, so that it cannot rely on the imports of another.
RESOLVE = """
import operator, os, sys
import gong

for name in sys.argv[1:]:
    if os.fork() == 0:
        try:
            operator.attrgetter(name.removeprefix("gong."))(gong)
        except AttributeError:
            print(name, flush=True)
        os._exit(0)
    assert os.wait()[1] == 0, name
"""


def unresolved(names):
    return subprocess.check_output([sys.executable, "-c", RESOLVE, *names], text=True).split()


@pytest.mark.slow
def test_the_names_of_the_manual_resolve():
    pages = [ROOT / "README.md", *ROOT.glob("docs/**/*.md")]
    text = "".join(page.read_text() for page in pages)
    text = re.sub(r"<!-- table: .*", "", text)  # readers do not see these directives
    names = sorted(set(re.findall(r"(?<![\w./-])gong(?:\.\w+)+", text)))
    assert "gong.node.errors.Removed" in names
    assert unresolved([*names, "gong.node.absent"]) == ["gong.node.absent"]
