"""Find a call to the cluster that an async method of a fault does not await."""

import ast
from collections.abc import Callable
from inspect import iscoroutinefunction
from typing import Any

from gong.checker.support.user_code import place_at
from gong.harness.faults.control import ClusterControl
from gong.harness.user_code import syntax_of


def missing_await(method: Callable[..., Any]) -> str | None:
    """Return the place where an async method discards a call to the cluster, which never runs."""
    syntax = syntax_of(method)
    if isinstance(syntax, ast.AsyncFunctionDef) and len(syntax.args.args) > 1:
        for node in ast.walk(syntax):
            if isinstance(node, ast.Expr) and _is_async_call(node.value, syntax.args.args[1].arg):
                return place_at(method.__code__.co_filename, node.lineno)
    return None


def _is_async_call(node: ast.expr, cluster: str) -> bool:
    match node:
        case ast.Call(ast.Attribute(ast.Name(owner), name)):
            return owner == cluster and iscoroutinefunction(getattr(ClusterControl, name, None))
        case ast.Call(ast.Attribute(ast.Call(ast.Attribute(ast.Name(owner), "client")))):
            return owner == cluster
        case _:
            return False
