"""The process of an embedded store leaves out only what nothing but the test needs."""

import pytest

from gong.harness.adapters.embedded_source import lines_of_test
from tests.support.paths import ROOT

EXAMPLES = ROOT / "examples"
FILE = """import gong
class Store: ...
class System(gong.Embedded): store = Store
test = gong.Test(System)
"""


@pytest.mark.parametrize(
    ("more", "skipped"),
    [
        ("import lmdb\nSIZE = 3", [1, 3, 4]),
        ("def main(): gong.run(test)\nif __name__ == '__main__': main()", [1, 3, 4, 5]),
        ("gong.run(test)", []),
        ("def size(): return System.size\nclass Store: size = size()", [4]),
        ("from gong.harness.adapters import NotExecuted as No\nStore.error = No", [1, 3, 4]),
        ("@register\ndef get(): gong.Node", [3, 4]),
        ("class Plugin(Registry): node = gong.Node", [3, 4]),
        ("def patch(): gong.Node\nPATCHED = patch()", [3, 4]),
        ("def find(name): return globals()[name]", []),
        ("from gong import *", []),
        ("from gong import Node; import os", []),
    ],
)
def test_a_definition_stays_if_anything_else_may_need_it(more, skipped):
    assert lines_of_test((FILE + more).encode(), "Store") == skipped


@pytest.mark.parametrize("file", sorted(EXAMPLES.glob("systems/*_store.py")), ids=lambda f: f.stem)
def test_the_example_stores_restart_without_gong(file):
    source = file.read_bytes()
    assert source.splitlines().index(b"import gong") + 1 in lines_of_test(source, "Store")
