"""Rewrite what Python's operators cannot intercept, so that `gong.checker.models.source.tracing` sees it.

Control flow, assignments and most operators stay as they are, and Python itself runs them.
"""

import ast
import copy
from typing import Final

from gong.checker.models.source.constructs import EXPRESSIONS, STATEMENTS
from gong.checker.support.rewriting import ADDED, hook, hook_value

Shape = tuple["Shape | str", ...] | None
"""The form of the target of an assignment: None for a name, and `STAR` for a starred name."""

STAR: Final = "*"

_NAMES: Final[dict[type, str]] = {
    ast.Try: "a try statement",
    ast.TryStar: "a try statement",
    ast.With: "a with statement",
    ast.Global: "a global variable",
    ast.Nonlocal: "a nonlocal variable",
    ast.ClassDef: "a class definition",
    ast.Import: "an import",
    ast.ImportFrom: "an import",
    ast.Yield: "a generator function",
    ast.YieldFrom: "a generator function",
}
"""How messages call some of the syntax that is not listed."""


def _refusal(node: ast.AST) -> ast.expr:
    return _unfamiliar(_NAMES.get(type(node), f"the syntax {type(node).__name__}"))


def _unfamiliar(what: str) -> ast.expr:
    return hook("unfamiliar", ast.Constant(what))


def _shape(target: ast.expr) -> Shape | str:
    if isinstance(target, ast.Starred):
        return STAR
    return tuple(map(_shape, target.elts)) if isinstance(target, ast.Tuple | ast.List) else None


def _is_simple(pattern: ast.pattern) -> bool:
    """Whether a pattern only binds its subject, or compares it with `==`."""
    match pattern:
        case ast.MatchOr(patterns):
            return all(map(_is_simple, patterns))
        case ast.MatchAs(inner):
            return inner is None or _is_simple(inner)
    return isinstance(pattern, ast.MatchValue)


class _Singletons(ast.NodeTransformer):
    def visit_MatchSingleton(self, node: ast.MatchSingleton) -> ast.pattern:
        return ast.MatchValue(hook_value("none")) if node.value is None else node


class Instrumenter(ast.NodeTransformer):
    """The methods have the names that `ast.NodeTransformer` looks for."""

    def visit(self, node: ast.AST) -> ast.AST | list[ast.AST]:
        """Put a refusal before all syntax that is not listed. The node stays, because it may define functions."""
        if isinstance(node, ast.stmt) and not isinstance(node, STATEMENTS):
            self.generic_visit(node)
            refusal = ast.copy_location(ast.Expr(_refusal(node)), node)
            # The compiler wants some imports and all declarations first.
            is_first = isinstance(node, ast.ImportFrom | ast.Global | ast.Nonlocal)
            if getattr(node, "module", None) == "__future__":
                return node
            return [node, refusal] if is_first else [refusal, node]
        if isinstance(node, ast.expr) and not isinstance(node, EXPRESSIONS):
            return ast.BoolOp(ast.Or(), [_refusal(node), self.generic_visit(node)])  # type: ignore[list-item]
        visited: ast.AST = super().visit(node)
        return ast.copy_location(visited, node)  # the line of a decorator identifies its function

    def visit_Name(self, node: ast.Name) -> ast.expr:
        return hook("listed", node) if isinstance(node.ctx, ast.Load) else node

    def visit_Call(self, node: ast.Call) -> ast.expr:
        function, node.func = node.func, ast.Constant(None)
        self.generic_visit(node)
        if isinstance(function, ast.Attribute) and not function.attr.startswith("__"):
            function = hook("method", self._owner(function), ast.Constant(function.attr))
        elif not isinstance(function, ast.Name):
            function = self.visit(function)  # type: ignore[assignment]
        node.func = hook("callee", function)
        return node

    def _owner(self, node: ast.Attribute) -> ast.expr:
        """Any object may be asked for an attribute, such as a helper that the model holds."""
        owner = node.value
        if isinstance(owner, ast.Attribute) and not owner.attr.startswith("__"):
            return hook("member", self._owner(owner), ast.Constant(owner.attr))
        return owner if isinstance(owner, ast.Name) else self.visit(owner)  # type: ignore[return-value]

    def visit_Attribute(self, node: ast.Attribute) -> ast.expr:
        if not isinstance(node.ctx, ast.Load):
            node.value = hook("assigned", self._owner(node))
            return node
        if node.attr.startswith("__"):  # the compiler may change such a name
            node.value = hook("concrete", self._owner(node))
            return hook("listed", node)
        return hook("attribute", self._owner(node), ast.Constant(node.attr))

    def visit_Subscript(self, node: ast.Subscript) -> ast.expr:
        self.generic_visit(node)
        if not isinstance(node.ctx, ast.Load):
            node.value = hook("target", node.value)
        elif isinstance(node.slice, ast.Slice):
            return node
        else:
            return hook("item", node.value, node.slice)
        return node

    def visit_AugAssign(self, node: ast.AugAssign) -> ast.stmt:
        if any(isinstance(one, ast.Call | ast.NamedExpr) for one in ast.walk(node.target)):
            return ast.copy_location(
                ast.Expr(_unfamiliar("a call on the left of an assignment")), node
            )
        changed = copy.deepcopy(node.target)
        changed.ctx = ast.Load()
        self.generic_visit(node)
        node.value = hook("augmenting", self.visit(changed), node.value)  # type: ignore[arg-type]
        return node

    def visit_Assign(self, node: ast.Assign) -> ast.stmt:
        self.generic_visit(node)
        target = node.targets[0]
        if len(node.targets) > 1 or not isinstance(target, ast.Tuple | ast.List):
            return node
        for at, one in enumerate(target.elts):
            if isinstance(one, ast.Starred):
                target.elts[at] = one.value
                counts = ast.Constant(at), ast.Constant(len(target.elts) - at - 1)
                node.value = hook("split", node.value, *counts)
        node.value = hook("unpack", node.value, ast.Constant(_shape(target)))  # type: ignore[arg-type]
        return node

    def visit_Raise(self, node: ast.Raise) -> ast.stmt:
        return ast.copy_location(ast.Expr(hook("fail")), node)

    def visit_Assert(self, node: ast.Assert) -> ast.stmt:
        """Python may run without assertions, so a trace must not rely on one."""
        self.generic_visit(node)
        return ast.copy_location(ast.Expr(node.test), node)

    def visit_Compare(self, node: ast.Compare) -> ast.expr:
        self.generic_visit(node)
        names = {ast.Is: "same", ast.IsNot: "not_same", ast.In: "among", ast.NotIn: "not_among"}
        if not any(type(one) in names for one in node.ops):
            return node
        if len(node.ops) > 1:
            return _unfamiliar("a chain of comparisons with `is` or `in`")
        return hook(names[type(node.ops[0])], node.left, *node.comparators)

    def visit_BinOp(self, node: ast.BinOp) -> ast.expr:
        self.generic_visit(node)
        return hook("remainder", node.left, node.right) if isinstance(node.op, ast.Mod) else node

    def visit_FormattedValue(self, node: ast.FormattedValue) -> ast.expr:
        self.generic_visit(node)
        node.value = hook("concrete", node.value)
        return node

    def visit_Match(self, node: ast.Match) -> ast.stmt:
        """Say which parts of the subject meet a pattern that tests their type: by position, or None for all."""
        node.subject = self.visit(node.subject)  # type: ignore[assignment]
        tested: list[tuple[int, int] | None] = []
        for case in node.cases:
            pattern = _Singletons().visit(case.pattern)
            case.pattern = ast.MatchAs()  # a pattern must not contain calls of hooks
            self.generic_visit(case)
            case.pattern = pattern
            if isinstance(pattern, ast.MatchSequence):
                parts = [
                    -1,
                    *(at for at, one in enumerate(pattern.patterns) if not _is_simple(one)),
                ]
                has_star = any(isinstance(one, ast.MatchStar) for one in pattern.patterns)
                tested += [None] if has_star else [(len(pattern.patterns), at) for at in parts]
            elif not _is_simple(pattern):
                tested.append(None)
        node.subject = hook("subject", node.subject, ast.Constant(tuple(tested)))  # type: ignore[arg-type]
        return node

    def _display(self, node: ast.Tuple | ast.List | ast.Set) -> ast.expr:
        self.generic_visit(node)
        is_plain = not any(isinstance(one, ast.Starred) for one in node.elts)
        if not isinstance(node, ast.Set) and (is_plain or not isinstance(node.ctx, ast.Load)):
            return node
        parts = [
            hook("spread", one.value)
            if isinstance(one, ast.Starred)
            else ast.List([one], ast.Load())
            for one in node.elts
        ]
        return hook("display", ast.Constant(type(node).__name__.lower()), *parts)

    visit_Tuple = visit_List = visit_Set = _display  # noqa: N815

    def visit_Dict(self, node: ast.Dict) -> ast.expr:
        self.generic_visit(node)
        if None not in node.keys:
            return node
        parts = zip(node.keys, node.values, strict=True)
        return hook(
            "merge",
            *(
                hook("entries", one) if key is None else ast.Dict([key], [one])
                for key, one in parts
            ),
        )

    def _comprehension(
        self, node: ast.GeneratorExp | ast.ListComp | ast.SetComp | ast.DictComp
    ) -> ast.expr:
        if any(isinstance(one, ast.NamedExpr | ast.Await) for one in ast.walk(node)):
            return _unfamiliar("an assignment in a comprehension")
        item = node.value if isinstance(node, ast.DictComp) else node.elt
        if item is None or isinstance(item, ast.Starred):  # `{**d for …}` has no value
            return _unfamiliar("unpacking in a comprehension")
        self.generic_visit(node)
        if isinstance(node, ast.DictComp):
            assert node.value
            element: ast.expr = ast.Tuple([node.key, node.value], ast.Load())
        else:
            element = node.elt
        loop = node.generators[0]
        source, loop.iter = loop.iter, ast.Name(ADDED, ast.Load())
        parameters = ast.arguments([], [ast.arg(ADDED)], None, [], [], None, [])
        body = ast.Lambda(parameters, ast.GeneratorExp(element, node.generators))
        each = hook("each", source, body, ast.Constant(_shape(loop.target)))  # type: ignore[arg-type]
        if isinstance(node, ast.GeneratorExp):
            return each
        return hook("display", ast.Constant(type(node).__name__.removesuffix("Comp").lower()), each)

    visit_GeneratorExp = visit_ListComp = visit_SetComp = visit_DictComp = _comprehension  # noqa: N815
