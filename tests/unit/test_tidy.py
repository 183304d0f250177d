"""Ratchets: what nobody decides to let slip, and what slips when nobody looks."""

import ast
import re
import tokenize
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any, Final, NamedTuple

import pytest

ROOT: Final = Path(__file__).parents[2]
FOLDERS: Final = ("benchmarks", "checker", "clients", "harness", "history", "node", "src", "tests")
GENERATED: Final = frozenset({"__pycache__", "node_modules"})
MODULES: Final = sorted(
    path
    for folder in FOLDERS
    for path in (ROOT / folder).rglob("*.py")
    if GENERATED.isdisjoint(path.parts)
)
GOLDEN: Final = sorted((ROOT / "tests" / "golden" / "testdata").rglob("*.txt"))

FUNCTION_LINES_MAX: Final = 70
LONG_FUNCTIONS: Final = {
    "tests/browser/sample.py:write_sample": 75,  # a table of made-up figures
}
"""What is over the limit, with a limit of its own. This list shrinks."""

_TEXT: Final = {".py", ".md", ".toml", ".txt", ".js", ".css", ".html", ".jsonl", ".hpp", ".cpp", ""}
_BANNED: Final = {
    r"(?<![\w./])/(?:wor[k]|roo[t]|hom[e])/": "a path on somebody's machine",
    r"\b(?:FIXM[E]|XX[X]|TOD[O])\b": "finish it, or write down why not",
    r"(?i)\b(?:assistan[t]|chatbo[t]|agen[t])s?\b": "the repository is about gong",
    r"(?i)pyp[i]\.org|pythonhoste[d]|npmj[s]\.": "installers know where packages are",
}
"""What must not appear, and why. The brackets keep this table from finding itself."""


def name(path: Path) -> str:
    return path.relative_to(ROOT).as_posix()


def sources() -> Iterator[Path]:
    """Every text file that belongs to the project."""
    folders = (*FOLDERS, "docs", ".ci")
    nested = (path for folder in folders for path in (ROOT / folder).rglob("*"))
    for path in (*ROOT.glob("*.md"), *ROOT.glob("*.toml"), ROOT / "Makefile", *nested):
        if path.is_file() and path.suffix in _TEXT and GENERATED.isdisjoint(path.parts):
            yield path


class Outline(NamedTuple):
    """What is looked at of a module. Its tree is not kept: with a thousand of them all else is slow."""

    docstring: str
    functions: tuple[tuple[str, int], ...]
    """Their names and lengths."""
    prose: frozenset[int]
    """Lines of docstrings."""


@cache
def outline(path: Path) -> Outline:
    module = ast.parse(path.read_text())
    functions, prose = [], set[int]()
    # However deep; but expressions are many more than statements, and nobody asks for those in them.
    nested: list[Any] = [module]
    for node in nested:
        for block in ("body", "orelse", "finalbody", "handlers", "cases"):
            nested += getattr(node, block, ())
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            functions.append((node.name, (node.end_lineno or 0) - node.lineno + 1))
        elif isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
            prose.update(range(node.lineno, (node.end_lineno or node.lineno) + 1))
    return Outline(ast.get_docstring(module) or "", tuple(functions), frozenset(prose))


def test_a_module_says_what_it_is_for_and_its_functions_are_short() -> None:
    silent = [name(path) for path in MODULES if len(outline(path).docstring.split()) < 3]
    assert silent == [], "the first line says what the module is for"
    long = [
        f"{name(path)}:{function}: {lines} lines"
        for path in MODULES
        for function, lines in outline(path).functions
        if lines > LONG_FUNCTIONS.get(f"{name(path)}:{function}", FUNCTION_LINES_MAX)
    ]
    assert long == []


def test_lines_of_code_are_short() -> None:
    assert [place for path in MODULES for place in _long_lines(path)] == []


def _long_lines(path: Path) -> Iterator[str]:
    """Of code: a sentence may be longer."""
    lines = path.read_text().splitlines(keepends=True)
    long = {
        number
        for number, line in enumerate(lines, 1)
        if len(line) > 101 and not line.lstrip().startswith("#")
    }
    if not long or not (long := long - outline(path).prose):
        return
    code = {
        token.end[0]
        for token in tokenize.generate_tokens(iter(lines).__next__)
        if token.end[1] > 100
        and token.type not in {tokenize.COMMENT, tokenize.NL, tokenize.NEWLINE}
    }
    yield from (f"{name(path)}:{number}" for number in sorted(code & long))


def test_no_module_is_called_util() -> None:
    vague = {"util", "utils", "common", "helpers", "base", "misc"}
    assert [name(path) for path in MODULES if path.stem in vague] == []


def test_no_module_imports_a_test_file() -> None:
    found = [
        f"{name(path)}: {module}"
        for path in MODULES
        for module in re.findall(
            r"(?:from|import) tests[\w.]*(?:\.| import )(test_\w+)", path.read_text()
        )
        if module != path.stem  # a test may start a process that imports its own file
    ]
    assert found == [], "move what they share to tests/support"


def test_a_golden_file_opens_with_why() -> None:
    assert GOLDEN
    first = {name(path): path.read_text().splitlines()[0] for path in GOLDEN}
    assert [path for path, line in first.items() if not re.match(r"# +\S+ +\S+ +\S+", line)] == []


@pytest.mark.parametrize("pattern", _BANNED, ids=list(_BANNED.values()))
def test_forbidden_text_does_not_appear(pattern: str) -> None:
    texts = ((path, path.read_text(errors="replace")) for path in sources())
    found = [
        f"{name(path)}:{text.count(chr(10), 0, match.start()) + 1}: {match[0]}"
        for path, text in texts
        for match in re.finditer(pattern, text)
    ]
    assert found == []
