"""Prove that a read iterates over a dictionary without seeing its order; see `orders`.

The read must consist of one `return` with one of these expressions, in which `d` is an attribute of `self`:

- `sorted` of the keys or the items of `d`, or of a comprehension whose elements begin with the key. Keys are distinct, so
  there is only one result if all are strings or all are integers.
- A dictionary with keys of `d`. A result matches a recorded dictionary in any order.
- `sum(d.values())` of integers, or `sum(1 for …)`.

The source does not show what the items do. The proof therefore holds only for a call that was seen to iterate once,
and to return without an exception.
"""

import ast
import inspect
from functools import lru_cache
from types import FunctionType
from typing import Final

lazy from gong.checker.support.rewriting import syntax_of

_BUILT_IN: Final = frozenset({"sorted", "dict", "sum"})

_PASSIVE: Final = (
    ast.Name, ast.Constant, ast.Attribute, ast.Subscript, ast.Tuple, ast.List, ast.Compare,
    ast.BoolOp, ast.UnaryOp, ast.cmpop, ast.boolop, ast.unaryop, ast.Load,
)  # fmt: skip
"""With this syntax, one round of a comprehension cannot affect another, because a read changes nothing."""


def hides_order(value: object, f: str, attribute: str) -> bool:
    """Whether the read `f` of this object has the same result for every order of one of its dictionaries."""
    kind: type = type(value)
    if (result := _result_of(kind, f)) is None:
        return False
    entries = vars(value).get(attribute)
    if not isinstance(entries, dict) or {*map(type, dict.keys(entries))} not in (
        {str},
        {int},
        set(),
    ):
        return False
    has_integers = {*map(type, dict.values(entries))} <= {int}
    return _is_blind(result, f"self.{attribute}", has_integers=has_integers)


@lru_cache(maxsize=256)
def _result_of(kind: type, f: str) -> ast.expr | None:
    method = inspect.getattr_static(kind, f, None)
    if type(method) is not FunctionType or method.__code__.co_varnames[:1] != ("self",):
        return None
    code = method.__code__
    if _BUILT_IN & {*method.__globals__, *code.co_varnames, *code.co_freevars}:
        return None
    match syntax_of(method):
        case ast.FunctionDef(
            body=[ast.Return(result)] | [ast.Expr(ast.Constant()), ast.Return(result)]
        ):
            return result
        case _:
            return None


@lru_cache(maxsize=256)
def _is_blind(result: ast.expr, source: str, *, has_integers: bool) -> bool:
    sortings = [f"sorted({source}{view})" for view in ("", ".keys()", ".items()")]
    if ast.unparse(result) in (*sortings, f"dict({source})", f"{source}.copy()"):
        return True
    match result:
        case ast.Call(
            ast.Name("sorted"), [ast.GeneratorExp(item, [loop]) | ast.ListComp(item, [loop])], []
        ):
            first = item.elts[0] if isinstance(item, ast.Tuple | ast.List) and item.elts else item
            return ast.unparse(first) == _key_of(loop, source) and _are_passive(item, *loop.ifs)
        case ast.DictComp(ast.Name(key), ast.expr() as item, [loop]):
            return key == _key_of(loop, source) and _are_passive(item, *loop.ifs)
        case ast.Call(ast.Name("sum"), [ast.GeneratorExp(ast.Constant(1), [loop])], []):
            views = [f"{source}{view}" for view in ("", ".keys()", ".items()", ".values()")]
            return ast.unparse(loop.iter) in views and _are_passive(*loop.ifs)
        case _:
            return has_integers and ast.unparse(result) == f"sum({source}.values())"


def _key_of(loop: ast.comprehension, source: str) -> str | None:
    """Return the variable that holds each key, if the loop is over this dictionary."""
    iterated = ast.unparse(loop.iter)
    match loop.target:
        case ast.Name(key) if iterated in (source, f"{source}.keys()"):
            return key
        case ast.Tuple([ast.Name(key), ast.Name(item)]) if iterated == f"{source}.items()":
            return key if key != item else None
        case _:
            return None


def _are_passive(*expressions: ast.expr) -> bool:
    for node in (node for one in expressions for node in ast.walk(one)):
        match node:
            case ast.Name("self"):  # a property could iterate over the dictionary again
                return False
            case ast.Call(ast.Attribute(attr="startswith" | "endswith")):
                pass
            case _:
                if not isinstance(node, _PASSIVE):
                    return False
    return True
