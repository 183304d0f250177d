"""Compile a user's function again, with calls of hooks in its source. The original is not changed."""

import ast
import linecache
import warnings
from collections.abc import Callable, Iterator
from functools import lru_cache
from types import CodeType, FunctionType, MethodType
from typing import Any, Final

lazy from gong.introspection.ownership import is_users_namespace

_HOOKS: Final = "<the hooks of gong>"
"""A constant that stands for the hooks until the code is compiled, so that no global is needed."""

ADDED: Final = "_gong_argument"
"""The parameter of a lambda that a transformer adds."""


def hook_value(name: str) -> ast.expr:
    """Return the syntax for an attribute of the hooks."""
    return ast.Attribute(ast.Constant(_HOOKS), name, ast.Load())


def hook(name: str, *arguments: ast.expr) -> ast.expr:
    """Return the syntax of a call of the hook with this name."""
    return ast.Call(hook_value(name), list(arguments), [])


def is_users(function: object) -> bool:
    """Whether this is a Python function or method that belongs neither to gong nor to the standard library."""
    if type(function) is MethodType:
        function = function.__func__
    if type(function) is not FunctionType:
        return False
    if function.__code__.co_filename == "<string>":  # such as the methods of a dataclass
        return False
    return is_users_namespace(function.__globals__)


class Rewriter:
    """Rewrites functions with one transformer, whose output calls the methods of `hooks`."""

    def __init__(self, transformer: Callable[[], ast.NodeTransformer], hooks: object) -> None:
        self._transformer, self._hooks = transformer, hooks
        self._modules: dict[str, tuple[list[CodeType], list[CodeType]]] = {}
        self._codes: dict[int, tuple[CodeType, CodeType | None]] = {}
        """Maps the identity of a code object to that object, which keeps it alive, and its replacement."""

    def __call__(self, function: Any) -> Callable[..., Any] | None:  # noqa: ANN401 - see `is_users`
        """Return the rewritten function or method, or None if its source is missing or has changed."""
        if type(function) is MethodType:
            plain = self(function.__func__)
            return plain and MethodType(plain, function.__self__)
        original = function.__code__
        if id(original) not in self._codes:
            self._codes[id(original)] = original, self._replacement(original, function.__globals__)
        code = self._codes[id(original)][1]
        if code is None or code is original:
            return code and function
        copy = FunctionType(
            code, function.__globals__, None, function.__defaults__, function.__closure__
        )
        copy.__kwdefaults__ = function.__kwdefaults__
        return copy

    def _replacement(self, original: CodeType, names: dict[str, Any]) -> CodeType | None:
        file = original.co_filename
        if file not in self._modules:
            self._modules[file] = self._compiled(file, "".join(linecache.getlines(file, names)))
        plain, rewritten = (
            [code for code in codes if _place(code) == _place(original)]
            for codes in self._modules[file]
        )
        if len(plain) != 1 or len(rewritten) != 1 or not _is_same(original, plain[0]):
            return None
        return rewritten[0] if rewritten[0].co_freevars == original.co_freevars else None

    def _compiled(self, file: str, source: str) -> tuple[list[CodeType], list[CodeType]]:
        """Return the code of a module's functions before and after rewriting."""
        if (modules := _compile(file, source, self._transformer)) is None:
            return [], []
        codes = list(_nested(self._with_hooks(modules[1])))
        self._codes |= {id(code): (code, code) for code in codes}
        return list(_nested(modules[0])), [code for code in codes if ADDED not in code.co_varnames]

    def _with_hooks(self, code: CodeType) -> CodeType:
        def replaced(constant: object) -> object:
            if isinstance(constant, CodeType):
                return self._with_hooks(constant)
            return self._hooks if isinstance(constant, str) and constant == _HOOKS else constant

        return code.replace(co_consts=tuple(map(replaced, code.co_consts)))


def syntax_of(function: FunctionType) -> ast.FunctionDef | ast.Lambda | None:
    """Return the definition of a function, or None if its source is missing or has changed."""
    code = function.__code__
    source = "".join(linecache.getlines(code.co_filename, function.__globals__))
    if (modules := _compile(code.co_filename, source, ast.NodeTransformer)) is None:
        return None
    compiled = [one for one in _nested(modules[0]) if _place(one) == _place(code)]
    if len(compiled) != 1 or not _is_same(code, compiled[0]):
        return None
    return _definitions(source).get(_place(code))


@lru_cache(maxsize=8)
def _definitions(source: str) -> dict[tuple[str, int], ast.FunctionDef | ast.Lambda]:
    with warnings.catch_warnings(action="ignore"):
        tree = ast.parse(source)
    found: dict[tuple[str, int], ast.FunctionDef | ast.Lambda] = {}
    for node in ast.walk(tree):
        if isinstance(node, ast.Lambda):
            found["<lambda>", node.lineno] = node
        elif isinstance(node, ast.FunctionDef):
            line = node.decorator_list[0].lineno if node.decorator_list else node.lineno
            found[node.name, line] = node
    return found


@lru_cache(maxsize=8)
def _compile(
    file: str, source: str, transformer: Callable[[], ast.NodeTransformer]
) -> tuple[CodeType, CodeType] | None:
    """Return a module's code before and after rewriting, without running it."""
    try:
        with warnings.catch_warnings(action="ignore"):  # the import has shown them
            tree = ast.fix_missing_locations(transformer().visit(ast.parse(source)))
            plain, rewritten = (
                compile(one, file, "exec", dont_inherit=True) for one in (source, tree)
            )
    except SyntaxError, ValueError:  # the file has changed, or the transformer does not fit it
        return None
    return plain, rewritten


def _nested(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield constant
            yield from _nested(constant)


def _place(code: CodeType) -> tuple[str, int]:
    return code.co_name, code.co_firstlineno


def _is_same(loaded: CodeType, compiled: CodeType) -> bool:
    """Whether the file still has the code that was imported.

    pytest rewrites assertions, so a function with one can only be compared by its names and constants.
    """
    if any(name.startswith("@py") for name in (*loaded.co_names, *loaded.co_varnames)):
        constants = [one for one in compiled.co_consts if not isinstance(one, CodeType)]
        return {*compiled.co_names} <= {*loaded.co_names} and {*constants} <= {*loaded.co_consts}
    return loaded == compiled
