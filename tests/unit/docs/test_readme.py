"""The README has a short test and real make targets. tests/manual runs its commands."""

import re
from typing import Final

import pytest

from tests.support.paths import ROOT

README: Final = (ROOT / "README.md").read_text()


def blocks(language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```$", README, re.MULTILINE | re.DOTALL)


def test_its_test_is_the_file_that_it_runs() -> None:
    _, code = (ROOT / "examples" / "etcd_leader_kills.py").read_text().split("\n\n", 1)
    assert blocks("python")[0] == code


def test_its_tree_has_the_nurseries_of_a_replica() -> None:
    (tree,) = blocks("text")
    source = (ROOT / "node" / "runtime" / "replica.py").read_text()
    assert re.findall(r"(?m)^\W*(\w+)", tree) == re.findall(r"open_nursery\(\) as (\w+)", source)


@pytest.mark.parametrize("target", ["demo", "test"])
def test_its_two_commands_are_targets_of_make(target: str) -> None:
    assert re.search(rf"^(\$ )?make {target}\b", README, re.MULTILINE)
    assert re.search(rf"^{target}:", (ROOT / "Makefile").read_text(), re.MULTILINE)
