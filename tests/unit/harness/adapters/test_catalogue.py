"""Adapters by their names: those of one's own, and what is wrong with them."""

from pathlib import Path

import pytest

from gong.harness.adapters.catalogue import UnknownSystem, find_system

ADAPTERS = """
from gong import System

class Shared(System):
    def command(self, node): return ["true"]

class My_System(Shared):
    def client(self, node): return None

class Broken(My_System):
    def __init__(self): raise LookupError("no licence")
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = tmp_path / "adapters_of_ours.py"
    path.write_text(ADAPTERS)
    return path


@pytest.mark.parametrize("spelling", ["My_System", "MySystem", "my-system"])
def test_a_class_is_found_in_any_spelling_beside_an_unfinished_one(
    file: Path, spelling: str
) -> None:
    assert type(find_system(f"{file}:{spelling}")).__name__ == "My_System"


@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("Shared", "Shared does not implement client"),
        ("Broken", "LookupError: no licence"),
        ("", "there is no adapter class System; available classes: Shared, My_System, Broken"),
    ],
)
def test_an_invalid_system_gets_a_one_sentence_error(file: Path, name: str, said: str) -> None:
    with pytest.raises(UnknownSystem) as raised:
        find_system(f"{file}:{name}")
    assert said in str(raised.value)
