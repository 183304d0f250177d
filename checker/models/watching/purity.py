"""Prove that a method changes nothing, although it is not marked with `read_only`.

Watching cannot show that for a method that reads a whole container, because it would have to try every
combination of entries. The proof accepts only syntax, functions and methods that are known to change nothing but
the method's own new containers. It covers the code that can run implicitly too: the special methods of all
classes in the object, and the factories of its dictionaries.
"""

import ast
import builtins
import copyreg
import inspect
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Container, Iterable
from datetime import date, datetime, timedelta
from decimal import Decimal
from enum import Enum
from types import FunctionType, MemberDescriptorType
from typing import Any, Final, Generic

from gong.checker.models.classes.locks import Lock
from gong.checker.support.rewriting import syntax_of

_CONTAINERS: Final = (list, dict, set, deque, Counter, OrderedDict, defaultdict, Lock)
"""`with` leaves a lock as it was. Any other context manager has special methods, which the proof examines."""

_VALUES: Final = (
    object, bool, int, float, str, bytes, tuple, frozenset, Decimal, date, datetime, timedelta,
    Generic,
)  # fmt: skip

_FUNCTIONS: Final[tuple[Any, ...]] = (
    abs, all, any, bool, dict, enumerate, filter, float, frozenset, int, isinstance, iter, len,
    list, map, max, min, next, range, reversed, round, set, sorted, str, sum, tuple, zip, Counter,
)  # fmt: skip

_DATA: Final = (type(None), bool, int, float, str, bytes, MemberDescriptorType)

_READING: Final = frozenset({
    "copy", "count", "difference", "get", "index", "intersection", "isdisjoint", "issubset",
    "issuperset", "items", "keys", "most_common", "total", "union", "values",
})  # fmt: skip

_CHANGING: Final = {name for kind in _CONTAINERS for name in dir(kind)} - _READING | {"format_map"}

_NEW: Final = (
    ast.Constant, ast.List, ast.Dict, ast.Set, ast.ListComp, ast.DictComp, ast.SetComp,
)  # fmt: skip

_REFUSED: Final = (
    ast.Global, ast.Nonlocal, ast.Import, ast.ImportFrom, ast.Try, ast.TryStar, ast.Match,
    ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef, ast.Delete,
)  # fmt: skip

_CREATING: Final = ("__init__", "__post_init__", "__new__", "__annotate_func__", "__annotate__")


def changes_nothing(
    kind: type, f: str, constants: Iterable[object], tallies: Container[str] = ()
) -> bool:
    """Whether the method changes no object whose snapshot refers only to these classes and functions.

    Its own statements may add to the attributes `tallies`, which always hold a number, a list or a deque.
    """
    proof, method = _Proof([kind, *constants]), inspect.getattr_static(kind, f, None)
    if type(method) is not FunctionType:
        return False
    return proof.are_constants_passive() and proof.is_pure(method, tallies)


class _Proof:
    def __init__(self, constants: list[Any]) -> None:
        self._constants = constants
        kinds = [one for one in constants if isinstance(one, type)]
        self._bases = list(dict.fromkeys(base for kind in kinds for base in kind.__mro__))
        self._own = [one for one in self._bases if one not in (*_CONTAINERS, *_VALUES)]
        self._has_factories = defaultdict in self._bases
        self._assumed: set[FunctionType] = set()

    def are_constants_passive(self) -> bool:
        """Whether no code that might change the object can run without being named."""
        for one in self._constants:
            if isinstance(one, FunctionType) and one is not copyreg.__newobj__:  # type: ignore[attr-defined]
                if not (self._has_factories and self.is_pure(one)):
                    return False
            elif callable(one) and not isinstance(one, type | FunctionType):
                return False  # such as `iter`, which restores an iterator
        special = (name for one in self._own for name in vars(one) if name.startswith("__"))
        return all(self.is_member_pure(name) for name in special if name not in _CREATING)

    def is_member_pure(self, name: str) -> bool:
        """Whether the members of this name in the user's classes are data, or change nothing."""
        for kind in self._own:
            member = vars(kind).get(name)
            if Enum in kind.__mro__ and kind.__module__ == "enum":
                continue
            code = member.fget if type(member) is property else member
            if type(code) is FunctionType:
                # A dataclass or a named tuple has generated methods, which only read.
                is_generated = code.__code__.co_filename == "<string>" or _is_library(code)
                if not ((is_generated and name.startswith("__")) or self.is_pure(code)):
                    return False
            elif callable(code) or not (name.startswith("__") or type(code) in _DATA):
                return False
        return True

    def is_pure(self, function: FunctionType, tallies: Container[str] | None = None) -> bool:
        """Whether a function changes nothing, apart from the `tallies` of its first argument."""
        if function in self._assumed:
            return True  # any failure ends the whole proof
        if tallies is None:
            self._assumed.add(function)
        tree = syntax_of(function)
        defaults = [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]
        if tree is None or function.__closure__ or any(map(callable, defaults)):
            return False
        body = tree.body if isinstance(tree.body, list) else [tree.body]
        nodes = [node for statement in body for node in _walk(statement)]
        own = _own_containers(tree, nodes)
        if tallies and tree.args.args and not _is_rebound(first := tree.args.args[0].arg, nodes):
            kept = (_without_tally(statement, first, tallies) for statement in body)
            nodes = [node for parts in kept for part in parts for node in _walk(part)]
        return all(self._is_allowed(node, function, own) for node in nodes)

    def _is_allowed(self, node: ast.AST, function: FunctionType, own: set[str]) -> bool:  # noqa: PLR0911 - a table of cases
        match node:
            case ast.AugAssign(target=ast.Name(id=name)):
                return name in own
            case ast.AugAssign(value=value):  # adding a number changes no list
                is_number = isinstance(value, ast.Constant) and type(value.value) is int
                return is_number and isinstance(node.op, ast.Add | ast.Sub)
            case ast.Subscript(value=ast.Name(id=name)) if name in own:
                return True
            case ast.Attribute(value=ast.Name(id=name), ctx=ast.Load()) if name in own:
                return not node.attr.startswith("__")
            case ast.Subscript(ctx=ast.Store()) | ast.Attribute(ctx=ast.Store()):
                return False
            case ast.Subscript() | ast.BinOp(op=ast.Mod()):  # these add a missing key
                return not self._has_factories
            case ast.Attribute(attr=name):
                is_special = name.startswith("__")  # a private name is stored under another
                return not is_special and name not in _CHANGING and self.is_member_pure(name)
            case ast.Name(id=name, ctx=ast.Load()):
                return _is_harmless_global(name, function)
            case _:
                return not isinstance(node, _REFUSED)


def _is_rebound(name: str, nodes: list[ast.AST]) -> bool:
    return any(isinstance(n, ast.Name) and n.id == name and type(n.ctx) is ast.Store for n in nodes)


def _without_tally(statement: ast.AST, first: str, tallies: Container[str]) -> list[ast.AST]:
    """Return what is left to examine of `self.calls += 1` or `self.log.append(item)`."""
    match statement:
        case ast.AugAssign(
            target=ast.Attribute(ast.Name(owner), name), op=ast.Add(), value=ast.Constant() as rest
        ) | ast.Expr(
            ast.Call(ast.Attribute(ast.Attribute(ast.Name(owner), name), "append"), [rest], [])
        ) if owner == first and name in tallies and all(map(_is_scalar_syntax, ast.walk(rest))):
            return [rest]
        case _:
            return [statement]


def _is_scalar_syntax(node: ast.AST) -> bool:
    """A call could create a value of a class that the proof has not examined."""
    return not isinstance(node, ast.Lambda | ast.GeneratorExp | ast.Call)


def _is_library(function: FunctionType) -> bool:
    return function.__globals__.get("__name__") in ("dataclasses", "reprlib", "collections")


def _walk(node: ast.AST) -> Iterable[ast.AST]:
    """Like `ast.walk`, but without the annotations of variables, which are not evaluated."""
    yield node
    for child in ast.iter_child_nodes(node):
        if not (isinstance(node, ast.AnnAssign) and child is node.annotation):
            yield from _walk(child)


def _own_containers(tree: ast.AST, nodes: list[ast.AST]) -> set[str]:
    """Return the variables that only ever refer to values which the function has created."""
    fresh: list[ast.expr] = []
    for node in nodes:
        match node:
            case (
                ast.Assign(targets=[target], value=value)
                | ast.AnnAssign(target=target, value=value)
            ) if isinstance(value, _NEW):
                fresh.append(target)
            case ast.AugAssign(target=target):
                fresh.append(target)
            case _:
                pass
    stored = [one for one in nodes if isinstance(one, ast.Name) and isinstance(one.ctx, ast.Store)]
    others = {one.id for one in stored if one not in fresh}
    parameters = {one.arg for one in ast.walk(tree) if isinstance(one, ast.arg)}
    return {one.id for one in stored} - others - parameters


def _is_harmless_global(name: str, function: FunctionType) -> bool:
    """Whether a name is harmless if it refers to a global. It may also be that of a local variable."""
    if not _may_be_global(name, function.__code__):
        return True
    value = function.__globals__.get(name, vars(builtins).get(name))
    is_constant = value is None or type(value) in (bool, int, float, str, bytes)
    return is_constant or any(value is one for one in _FUNCTIONS)


def _may_be_global(name: str, code: Any) -> bool:  # noqa: ANN401 - any constant of a function
    inner = (one for one in code.co_consts if hasattr(one, "co_consts"))
    return name in code.co_names or any(_may_be_global(name, one) for one in inner)
