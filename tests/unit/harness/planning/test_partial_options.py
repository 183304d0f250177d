"""mypy checks the options of a job against `PartialOptions`. These tests cover what it cannot see."""

import ast
from collections.abc import Sequence
from pathlib import Path
from typing import get_type_hints

import pytest

import gong.harness
from gong.harness.planning.options import TYPES, PartialOptions

HARNESS = Path(gong.harness.__file__).parent
USUAL_NAMES = {"given", "chosen", "recommended"}


def test_a_job_can_ask_for_each_option_with_its_declared_type():
    with_commas = dict.fromkeys(("faults", "hosts"), str | Sequence[str])
    assert get_type_hints(PartialOptions) == {**TYPES, **with_commas}


def looked_up_names(node):
    """Return the strings in `given.get("name")` or `"name" in given`, where mypy accepts any."""
    match node:
        case ast.Call(ast.Attribute(options, "get"), [ast.Constant(str(name)), *_]):
            pass
        case ast.Compare(ast.Constant(str(name)), [ast.In() | ast.NotIn()], [options]):
            pass
        case _:
            return []
    return [name] if ast.unparse(options).rpartition(".")[2] in USUAL_NAMES else []


@pytest.mark.medium
def test_no_code_looks_for_an_option_that_does_not_exist():
    sources = [path.read_text() for path in HARNESS.rglob("*.py")]
    trees = [ast.parse(text) for text in sources if "PartialOptions" in text]
    names = {name for tree in trees for node in ast.walk(tree) for name in looked_up_names(node)}
    assert "faults" in names
    assert names <= TYPES.keys()
