"""Which modules are the program's own, and which belong to others."""

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from gong.harness.simulation.programs.memory import reach


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A place where packages are installed."""
    place = tmp_path / "site-packages"
    place.mkdir()
    monkeypatch.syspath_prepend(place)
    reach._installed_from_here.cache_clear()
    yield place
    reach._installed_from_here.cache_clear()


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
    assert reach.is_program("own_server")
    assert not reach.is_program("others_library")


@pytest.mark.parametrize("module", ["__main__", __name__])
def test_scripts_and_their_sibling_modules_count_as_user_code(module: str) -> None:
    assert reach.is_program(module)


@pytest.mark.parametrize("module", ["os.path", "trio._core", "gong.node.runtime", "pytest", ""])
def test_stdlib_installed_packages_and_gong_do_not_count_as_user_code(module: str) -> None:
    assert not reach.is_program(module)


def test_a_generated_function_without_a_module_is_not_part_of_the_program() -> None:
    assert not reach.is_program(eval("lambda: None", {}).__module__)
