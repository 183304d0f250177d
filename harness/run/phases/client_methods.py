"""Find out from its source which methods an adapter's client can have, before any server runs.

gong must not call `client()` to see them, because that may connect or change the adapter. Whatever
the source leaves open is unknown here, and shows when the first client has been created.
"""

import ast
from abc import ABCMeta
from collections.abc import Collection, Iterator, Sequence
from inspect import getclosurevars, isfunction
from types import ModuleType
from typing import Any, Final, Generic, NamedTuple

from gong.harness.cluster.interface import System
from gong.harness.user_code import syntax_of

_HOOKS: Final = frozenset({"__new__", "__dir__", "__setattr__", "__getattribute__", "__await__"})
"""With one of these, a class does not determine what its instances offer."""
_DYNAMIC: Final = frozenset({"__dict__", "__class__", "__setattr__", "setattr", "vars", "locals"})


class ClientClasses(NamedTuple):
    """Each client is an instance of exactly one of these classes."""

    classes: Sequence[type]
    added: Collection[str] = ()
    """The names that `base` adds to each instance."""
    base: type = object
    """A base class of gong, whose code need not be read."""

    @property
    def methods(self) -> set[str]:
        """The public methods that the classes define."""
        members = ((name, getattr(kind, name, None)) for kind in self.classes for name in dir(kind))
        return {name for name, each in members if callable(each) and not name.startswith("_")}

    def possible_methods(self) -> set[str] | None:
        """Return every name that may be a method of a new client, or None if any name may be one."""
        names = {*self.added}
        for kind in self.classes:
            bases = [each for each in kind.__mro__ if each not in (*self.base.__mro__, Generic)]
            has_hooks = any(_HOOKS.intersection(vars(each)) for each in bases)
            if type(kind) not in (type, ABCMeta) or has_hooks:
                return None
            if (assigned := _assigned_by_init(bases)) is None:
                return None
            names.update(assigned, dir(kind))
        return names


def returned_classes(system: System) -> ClientClasses | None:
    """Return the classes if each `return` of the adapter's `client` calls one by its name."""
    function = getattr(system.client, "__func__", None)
    if not isfunction(function) or (syntax := syntax_of(function)) is None:
        return None
    try:
        variables = getclosurevars(function)
    except ValueError:  # a variable of an enclosing function has no value yet
        return None
    known = {**variables.globals, **variables.nonlocals}
    found = [
        _named(node.value.func, known) if isinstance(node.value, ast.Call) else None
        for node in ast.walk(syntax)
        if isinstance(node, ast.Return)
    ]
    classes = [each for each in found if isinstance(each, type)]
    return ClientClasses(classes) if classes and len(classes) == len(found) else None


def _named(expression: ast.expr, variables: dict[str, object]) -> object:
    match expression:
        case ast.Name(name):
            return variables.get(name)
        case ast.Attribute(owner, name) if isinstance(
            module := _named(owner, variables), ModuleType
        ):
            return vars(module).get(name)
    return None


def _assigned_by_init(bases: Sequence[type]) -> set[str] | None:
    """Return the attributes that `__init__` and its methods assign, unless other code gets `self`."""
    names, assigned = ["__init__"], set[str]()
    for name in names:  # the list grows by the attributes that those methods use
        for function in _functions(name, bases):
            syntax = syntax_of(function)
            if not isinstance(syntax, ast.FunctionDef | ast.AsyncFunctionDef) or _leaks_self(
                syntax
            ):
                return None
            for node in ast.walk(syntax):
                used = node.attr if isinstance(node, ast.Attribute) else getattr(node, "id", None)
                if used in _DYNAMIC:
                    return None
                if isinstance(node, ast.Attribute):
                    names += [] if node.attr in names else [node.attr]
                    assigned.update([node.attr] if isinstance(node.ctx, ast.Store) else [])
    return assigned


def _functions(name: str, bases: Sequence[type]) -> Iterator[Any]:
    """Yield whatever gets the instance when it uses this attribute."""
    for member in (vars(each)[name] for each in bases if name in vars(each)):
        if isinstance(member, property):
            yield from filter(None, (member.fget, member.fset))
        elif hasattr(type(member), "__get__") and not isinstance(
            member, staticmethod | classmethod
        ):
            yield member


def _leaks_self(function: ast.FunctionDef | ast.AsyncFunctionDef) -> bool:
    """Return whether a method uses its instance other than to reach an attribute."""
    if not (parameters := [*function.args.posonlyargs, *function.args.args]):
        return True
    nodes = [*ast.walk(function)]
    owners = [node.value for node in nodes if isinstance(node, ast.Attribute)]
    uses = (node for node in nodes if isinstance(node, ast.Name) and node.id == parameters[0].arg)
    return any(node not in owners for node in uses)
