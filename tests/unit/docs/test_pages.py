"""Pages agree with the repository: links lead somewhere, what they show is in the files they show."""

import ast
import re
import runpy
from functools import cache
from pathlib import Path
from typing import Final

import pytest

from gong.harness.cli import group
from tests.support.pages import blocks
from tests.support.paths import ROOT

NOTES: Final = [
    ROOT / "benchmarks/README.md",
    *ROOT.glob("benchmarks/*/README.md"),
    *ROOT.glob("examples/systems/findings/*.md"),
]
"""The pages that stand next to the code that they describe."""
PAGES: Final = sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md"), *NOTES])

_LINK: Final = re.compile(r"\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)")
_CODE: Final = re.compile(r"^```.*?^```$", re.MULTILINE | re.DOTALL)
_OPTION: Final = re.compile(r"--[a-z][\w-]*")
_DIARY: Final = re.compile(
    r"\b20\d\d-\d\d-\d\d\b"  # a date
    r"|\b(?=[a-f]*\d)(?=\d*[a-f])[0-9a-f]{7,40}\b"  # a commit
)


def anchors(page: Path) -> set[str]:
    """What a link into `page` may name, by the rule of GitHub."""
    headings = re.findall(r"^#+ (.+)$", _CODE.sub("", page.read_text()), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.medium
@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_every_relative_link_leads_somewhere(page: Path) -> None:
    for name, anchor in _LINK.findall(_CODE.sub("", page.read_text())):
        target = page.parent / name if name else page
        assert target.exists(), f"{name} does not exist"
        if anchor:
            assert anchor in anchors(target), f"{name} has no heading {anchor}"


def test_every_page_can_be_reached_from_the_index() -> None:
    reached, todo = set(), [ROOT / "docs" / "index.md"]
    while todo:
        page = todo.pop()
        if page not in reached:
            reached.add(page)
            names = [name for name, _ in _LINK.findall(page.read_text()) if name.endswith(".md")]
            todo += [(page.parent / name).resolve() for name in names]
    assert sorted(set(PAGES) - reached) == []


def test_the_navigation_of_the_site_lists_exactly_the_pages_of_the_manual() -> None:
    listed = re.findall(r"(?m)^ +- (?:.+: )?([\w/-]+\.md)$", (ROOT / "mkdocs.yml").read_text())
    assert {ROOT / "docs" / name for name in listed} == set(ROOT.glob("docs/**/*.md"))


@pytest.mark.medium
@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_a_page_keeps_no_diary(page: Path) -> None:
    """Dates and commits are for `git log`; what a command printed may have them, and so may a link."""
    prose = re.sub(r"`[^`]*`|\(https://[^)]*\)", "", _CODE.sub("", page.read_text()))
    assert _DIARY.findall(prose) == []


@pytest.mark.slow
def test_the_generated_tables_are_up_to_date() -> None:
    script = "docs/tools/source_tables.py"
    with_current_tables = runpy.run_path(str(ROOT / script))["with_current_tables"]
    stale = [
        page.name for page in PAGES if with_current_tables(page.read_text()) != page.read_text()
    ]
    assert stale == [], f"regenerate the tables with: python {script}"


@pytest.mark.medium
def test_every_block_of_python_parses() -> None:
    for page in ROOT.glob("docs/**/*.md"):
        for block in blocks(page.read_text(), "python"):
            ast.parse(block, page.name)


def test_commands_that_pages_name_exist() -> None:
    commands = set(group.list_commands(None))
    for page in PAGES:
        named = set(re.findall(r"^\$ gong ([a-z]+)\b", page.read_text(), re.MULTILINE))
        assert named <= commands, page


def test_options_that_pages_show_exist() -> None:
    reference = (ROOT / "docs" / "commands.md").read_text()
    sections = re.findall(r"(?ms)^## `?gong (\w+)(.*?)(?=^## |\Z)", reference)
    options = {name: {"--help", *_OPTION.findall(text)} for name, text in sections}
    of_a_run = {flag for option in group.get_command(None, "run").params for flag in option.opts}
    for name in ("run", "search", "replay", "suite"):
        options[name] |= of_a_run | options["run"]
    unknown = [
        f"{page.name}: gong {name} {option}"
        for page in PAGES
        for name, rest in re.findall(r"(?m)(?:^|`|\$ )gong ([a-z]+) ([^`|'\n]*)", page.read_text())
        for option in _OPTION.findall(rest)
        if option not in options.get(name, ())
    ]
    assert unknown == []


@cache
def source_paths() -> frozenset[str]:
    """Return every way to name a source file: its path, less any number of leading folders."""
    folders = (
        "benchmarks",
        "checker",
        "clients",
        "docs",
        "examples",
        "harness",
        "history",
        "node",
        "src",
        "tests",
    )
    files = (path.relative_to(ROOT) for folder in folders for path in (ROOT / folder).rglob("*.*"))
    return frozenset("/".join(path.parts[i:]) for path in files for i in range(len(path.parts)))


@pytest.mark.medium
@pytest.mark.parametrize(
    "page",
    [page for page in PAGES if page.name != "CHANGELOG.md"],  # it may name files of old versions
    ids=lambda page: str(page.relative_to(ROOT)),
)
def test_source_files_that_a_page_names_exist(page: Path) -> None:
    prose = _CODE.sub("", page.read_text())
    named = set(re.findall(r"`([\w/]+\.(?:py|pyi|cpp|hpp|js))`", prose)) - {"FILE.py"}
    assert sorted(named - source_paths()) == []


@pytest.mark.slow
def test_every_name_in_the_tour_of_a_run_exists():
    tour = (
        (ROOT / "docs/architecture.md").read_text().split("## `harness`")[1].split("| Subject")[0]
    )
    source = "\n".join(path.read_text() for path in (ROOT / "harness").rglob("*.py"))
    paths, names = re.findall(r"`(\w+/[\w./]*)`", tour), re.findall(r"`(\w+)`", tour)
    assert len(paths) > 3
    places = (ROOT / "harness", ROOT)
    assert [path for path in paths if not any((at / path).exists() for at in places)] == []
    assert [
        n for n in names if not re.search(rf"(?m)^((async )?def|class) {n}\b|^{n}:", source)
    ] == []
