"""Find the lines of a store's file that only define the test, so that a restart need not import gong.

These are the imports from gong and the top-level definitions that depend on them, unless any other
statement mentions them. A definition that may have a further effect, such as a decorated one, stays.
"""

import ast
from collections import Counter
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

_DYNAMIC: Final = frozenset({"*", "__getattr__", "eval", "exec", "globals", "locals", "vars"})
"""Code with one of these names can use a definition without mentioning it."""
_GONG: Final = "<gong>"
"""An import from gong counts as a mention of this name."""


@dataclass(frozen=True, slots=True, eq=False)
class _Statement:
    lines: range
    mentions: set[str]
    defines: set[str]
    """This is empty if the statement may do more than define names."""
    bases: set[str]
    """The names in the bases of a class. They must all depend on gong, or they might register it."""


@lru_cache(maxsize=8)
def lines_of_test(source: bytes, store: str) -> list[int]:
    """Return the numbers of the lines that the class `store` does not need; raises SyntaxError."""
    body = [each for each in ast.parse(source).body if not _is_main_block(each)]
    own = {each.name for each in body if isinstance(each, ast.FunctionDef | ast.ClassDef)}
    statements = [_describe(each, own) for each in body]
    shares = Counter(line for each in statements for line in each.lines)
    if any(each.mentions & _DYNAMIC for each in statements) or max(shares.values(), default=0) > 1:
        return []
    of_gong, skipped = {_GONG}, list[_Statement]()
    while more := [
        each
        for each in statements
        if each not in skipped
        and each.defines
        and each.mentions & of_gong
        and each.bases <= of_gong
    ]:
        skipped += more
        of_gong.update(*(each.defines for each in more))
    while True:
        needed = {store}.union(*(each.mentions for each in statements if each not in skipped))
        if not any(each.defines & needed for each in skipped):
            return sorted(line for each in skipped for line in each.lines)
        skipped = [each for each in skipped if not each.defines & needed]


def _is_main_block(statement: ast.stmt) -> bool:
    match statement:
        case ast.If(test=test, orelse=[]):
            return ast.unparse(test) == "__name__ == '__main__'"
        case _:
            return False


def _describe(statement: ast.stmt, own: set[str]) -> _Statement:
    """`own` has the names of the file's functions and classes, whose calls may have any effect."""
    mentions, defines, bases = _names_in(statement), set[str](), set[str]()
    match statement:
        case ast.Import(names=names) | ast.ImportFrom(names=names, level=0):
            modules = [getattr(statement, "module", each.name) for each in names]
            if all(module.partition(".")[0] == "gong" for module in modules):
                defines = {each.asname or each.name.partition(".")[0] for each in names}
                mentions = {_GONG} | (defines & _DYNAMIC)
        case ast.FunctionDef(decorator_list=[]) | ast.AsyncFunctionDef(decorator_list=[]):
            defines = {statement.name}
            mentions |= defines
        case ast.ClassDef(decorator_list=[], keywords=[]):
            defines, bases = {statement.name}, _names_in(*statement.bases)
        case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
            value = statement.value
            if not (isinstance(value, ast.Call) and _names_in(value.func) & own):
                defines = {name}
        case _:
            pass
    lines = range(statement.lineno, (statement.end_lineno or statement.lineno) + 1)
    return _Statement(lines, mentions, defines, bases)


def _names_in(*trees: ast.AST) -> set[str]:
    return {node.id for tree in trees for node in ast.walk(tree) if isinstance(node, ast.Name)}
