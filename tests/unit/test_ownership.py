"""Which modules are the program's own, and which belong to others."""

import os
import queue
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from gong.checker.support.user_code import module_from_file, place_in_user_code
from gong.introspection import ownership


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A place where packages are installed."""
    place = tmp_path / "site-packages"
    place.mkdir()
    monkeypatch.syspath_prepend(place)
    ownership._installed_from_directories.cache_clear()
    yield place
    ownership._installed_from_directories.cache_clear()


def install(site: Path, package: str, url: str) -> None:
    """As pip does."""
    (site / f"{package}.py").write_text("")
    notes = site / f"{package}-1.0.dist-info"
    notes.mkdir()
    (notes / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {package}\nVersion: 1.0\n")
    (notes / "RECORD").write_text(f"{package}.py,,\n")
    if url:
        (notes / "direct_url.json").write_text(f'{{"dir_info": {{}}, "url": "{url}"}}')


def test_a_package_is_the_users_own_when_it_was_installed_from_a_directory(
    site: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    install(site, "own_server", "file:///home/somebody/server")
    install(site, "others_library", "")
    for name in ("own_server", "others_library"):
        monkeypatch.setitem(sys.modules, name, __import__(name))
    assert ownership.is_program("own_server")
    assert not ownership.is_program("others_library")
    assert not ownership.is_project_module("own_server")
    assert ownership.is_users_module("others_library")


@pytest.mark.parametrize("module", ["__main__", __name__])
def test_scripts_and_their_sibling_modules_count_as_user_code(module: str) -> None:
    assert ownership.is_program(module)


@pytest.mark.parametrize("module", ["os.path", "trio._core", "gong.node.runtime", "pytest", ""])
def test_stdlib_installed_packages_and_gong_do_not_count_as_user_code(module: str) -> None:
    assert not ownership.is_program(module)


def test_a_generated_function_without_a_module_is_not_part_of_the_program() -> None:
    assert not ownership.is_program(eval("lambda: None", {}).__module__)


@pytest.mark.parametrize("module", [queue, os, sys, ownership], ids=lambda one: one.__name__)
def test_the_globals_of_python_and_gong_are_not_the_users(module: object) -> None:
    assert not ownership.is_users_namespace(vars(module))


def test_an_error_has_its_line_even_if_the_file_is_named_like_a_standard_module(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", sys.path.copy())
    file = tmp_path / "queue.py"
    file.write_text("items = []\nitems.pop()\n")
    with pytest.raises(IndexError) as raised:
        module_from_file(file)
    assert place_in_user_code(raised.value.with_traceback(raised.tb.tb_next)) == "queue.py, line 2"
