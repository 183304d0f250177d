"""What a trace follows. It gives up when it meets any other syntax, value or library function.

`calls` and `symbols` list the functions and methods that may be applied to the state.
"""

import ast
import dataclasses
import json
import operator
from collections.abc import Iterator, MappingView
from types import BuiltinFunctionType, FunctionType, MethodDescriptorType, MethodType, ModuleType
from typing import Final

from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model
from gong.checker.models.source.plain_data import CONTAINERS, is_atom, is_record
from gong.checker.models.source.symbols import MAPPINGS, Lazy, Symbol, SymbolicMethod
from gong.checker.models.source.terms import ATOMS, Data
from gong.checker.support.records import fields_of
from gong.checker.values import token

STATEMENTS: Final = (
    ast.AnnAssign, ast.Assert, ast.Assign, ast.AugAssign, ast.Break, ast.Continue, ast.Delete,
    ast.Expr, ast.For, ast.FunctionDef, ast.If, ast.Match, ast.Pass, ast.Raise, ast.Return,
    ast.While,
)  # fmt: skip

EXPRESSIONS: Final = (
    ast.Attribute, ast.BinOp, ast.BoolOp, ast.Call, ast.Compare, ast.Constant, ast.Dict,
    ast.DictComp, ast.FormattedValue, ast.GeneratorExp, ast.IfExp, ast.JoinedStr, ast.Lambda,
    ast.List, ast.ListComp, ast.Name, ast.NamedExpr, ast.Set, ast.SetComp, ast.Slice, ast.Starred,
    ast.Subscript, ast.Tuple, ast.UnaryOp,
)  # fmt: skip

_PURE_FUNCTIONS: Final = (
    abs, all, any, bool, dict, dict.fromkeys, divmod, enumerate, filter, float, frozenset, getattr,
    hasattr, int, isinstance, iter, len, list, map, max, min, next, range, repr, reversed, round,
    set, sorted, str, sum, tuple, type, zip, dataclasses.asdict, dataclasses.replace, json.dumps,
    frozendict, operator.itemgetter, token,
)  # fmt: skip
"""These change none of their arguments, except that they may advance an iterator."""

_OWNERS: Final = (*CONTAINERS, *MAPPINGS, str)
"""The types whose methods may be called. The tracer sees which of them change a container."""

_LEAVES: Final = frozenset({
    *ATOMS, float, range, Symbol, SymbolicMethod, FunctionType, MethodType, BuiltinFunctionType,
    MethodDescriptorType, ModuleType, operator.itemgetter, super,
})  # fmt: skip


def unlisted_value(value: Data, *, allows_iterators: bool) -> str | None:
    """Describe what a variable, an attribute or an item must not hold, if this value has such a part.

    Any other object could have operators that see the state, or that change the object. So does an iterator when
    it is used, which matters where one run stands for many, as in a comprehension.
    """
    kind = type(value)
    if kind in _LEAVES or value is UNKNOWN or value is ILLEGAL:
        return None
    if kind in CONTAINERS:
        parts = () if ATOMS.issuperset(map(type, value)) else value
    elif kind in MAPPINGS:
        parts = (tuple(value), tuple(value.values()))
    elif isinstance(value, Action | Model | type | MappingView) or is_atom(value):
        return None
    elif kind is Lazy or isinstance(value, Iterator):
        return None if allows_iterators else "an iterator inside a comprehension over the state"
    elif is_record(kind):
        parts = (fields_of(value) or {}).values()
    else:
        return f"a value of the type {kind.__name__}"
    found = (unlisted_value(one, allows_iterators=allows_iterators) for one in parts)
    return next(filter(None, found), None)


def may_call(function: Data, arguments: tuple[Data, ...]) -> bool:
    """Whether a library function may be called on these known arguments, because it cannot change them."""
    owner = getattr(function, "__self__", None)
    if type(owner) in _OWNERS or is_record(type(owner)):
        return not function.__name__.startswith("__")
    if function in _PURE_FUNCTIONS or type(function) is operator.itemgetter:
        return True
    if isinstance(function, type) and is_record(function):
        return True
    is_unbound = owner is None or isinstance(owner, ModuleType | type | Model)
    is_function = isinstance(function, type) or hasattr(function, "__name__")
    return is_function and (is_unbound or is_atom(owner)) and _is_immutable(arguments)


def _is_immutable(value: Data) -> bool:
    if type(value) in (tuple, frozenset):
        return all(map(_is_immutable, value))
    if is_record(type(value)):
        return _is_immutable(tuple((fields_of(value) or {}).values()))
    return is_atom(value)
