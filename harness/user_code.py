"""Report an exception in a user's test as a mistake at a line, and never as a finding."""

import ast
from collections.abc import Iterator
from contextlib import contextmanager
from inspect import isfunction
from pathlib import Path
from traceback import walk_tb
from typing import Any, Final

from gong.checker.support.user_code import described, place_in_user_code, place_of_definition
from gong.harness.errors import Mistake, UserCodeError
from gong.introspection.ownership import is_installed, is_users_module, package_of

_CALLERS: Final = ("outcome", "trio")
"""The installed packages through which gong calls a user's code."""


@contextmanager
def user_code(what: str) -> Iterator[None]:
    """Turn an exception of the block into a Mistake. `what` is a subject, such as "the load"."""
    try:
        yield
    except UserCodeError:
        raise
    except (Exception, SystemExit) as error:
        raise Mistake(f"{what} raised {with_place(error)}") from error


def with_place(error: BaseException, called: object = None) -> str:
    """Describe an exception, with its place in the user's code.

    A function with the wrong parameters is never entered, so the place defaults to that of `called`.
    """
    place = place_of(error) or place_of_definition(called)
    return described(error) + (f" ({place})" if place else "")


def raised_by(hook: object, error: BaseException) -> str:
    """Describe an exception of an adapter's method or of a client, with the user's line if it has one.

    If gong has defined the hook, the first foreign code is often a driver, whose line would mislead.
    """
    if is_users(hook):
        return with_place(error, hook)
    place = place_of(error)
    is_named = place and not is_installed(place)
    return described(error) + (f" ({place})" if is_named else "")


def is_users(code: object) -> bool:
    """Return whether a function or a class is defined outside gong."""
    return _is_callee(getattr(code, "__module__", "gong"))


def _is_callee(module: object) -> bool:
    """Whether a module is the user's, and does not merely pass on gong's calls."""
    return is_users_module(module) and package_of(module) not in _CALLERS


@contextmanager
def blaming_methods(
    of: type, owner: str, raises: type[Exception], expected: tuple[type[Exception], ...] = ()
) -> Iterator[None]:
    """Turn an exception that has escaped from a user's method into `raises`, with its line.

    This covers each method and property of a subclass of `of`, wherever the block calls it. Without
    it, the exception would be reported as a bug in gong. `owner` is a noun, such as "adapter". The
    `expected` errors pass unchanged.
    """
    try:
        yield
    except (raises, *expected):
        raise
    except (Exception, SystemExit, BaseExceptionGroup) as caught:
        for error in _leaves(caught):
            if name := _method_that_raised(error, of):
                raise raises(f"the {owner}'s {name}() raised {with_place(error)}") from error
        raise


def _leaves(error: BaseException) -> Iterator[BaseException]:
    if isinstance(error, BaseExceptionGroup):
        for each in error.exceptions:
            yield from _leaves(each)
    elif isinstance(error, Exception | SystemExit):
        yield error


def _method_that_raised(error: BaseException, of: type) -> str | None:
    for frame, _ in walk_tb(error.__traceback__):
        module = frame.f_globals.get("__name__")
        if _is_callee(module) and isinstance(frame.f_locals.get("self"), of):
            return frame.f_code.co_name
    return None


def syntax_of(function: object) -> ast.AST | None:
    """Return the definition of a function, or None if its source is unavailable or ambiguous."""
    code = getattr(function, "__code__", None)
    return None if code is None else syntax_at(code.co_filename, code.co_firstlineno, code.co_name)


def syntax_at(file: str, line: int, name: str) -> ast.AST | None:
    """Return the definition of the function with this name and first line, if there is just one."""
    found = [
        node
        for node in _nodes_of(file)
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda)
        and getattr(node, "name", "<lambda>") == name
        and (getattr(node, "decorator_list", None) or [node])[0].lineno == line
    ]
    return found[0] if len(found) == 1 else None


def place_of_string(text: str, file: str) -> str | None:
    """Return the first line of a file that has `text` as a string literal."""
    lines = [n.lineno for n in _nodes_of(file) if isinstance(n, ast.Constant) and n.value == text]
    return f"{Path(file).name}, line {min(lines)}" if lines else None


def compared_strings(function: object, attribute: str) -> Iterator[tuple[str, str]]:
    """Yield each literal with which a function or its helpers compare an attribute, and its place."""
    functions: list[Any] = [function]
    for each in functions:
        for node in ast.walk(syntax_of(each) or ast.Pass()):
            match node:
                case ast.Name(name) if isfunction(helper := each.__globals__.get(name)):
                    if helper.__globals__ is each.__globals__ and helper not in functions:
                        functions.append(helper)
                case ast.Compare(ast.Attribute(attr=name), _, [other]) if name == attribute:
                    place = f"{Path(each.__code__.co_filename).name}, line {node.lineno}"
                    for value in getattr(other, "elts", [other]):
                        if isinstance(value, ast.Constant) and isinstance(value.value, str):
                            yield value.value, place


def assigned_globals(file: str) -> set[str]:
    """Return the global variables that the functions of a file may create."""
    return {name for node in _nodes_of(file) if isinstance(node, ast.Global) for name in node.names}


def _nodes_of(file: str) -> list[ast.AST]:
    try:
        return list(ast.walk(ast.parse(Path(file).read_bytes())))
    except OSError, SyntaxError:  # the code has no file, or the file is being edited
        return []


def place_of(error: BaseException) -> str | None:
    """Return the last line of the user's code that led to an exception, if there is one."""
    modules = (str(frame.f_globals.get("__name__")) for frame, _ in walk_tb(error.__traceback__))
    users = [name for name in modules if _is_callee(name)]
    return place_in_user_code(error, users[:1])
