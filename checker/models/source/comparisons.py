"""Find out what a user's `step` compared when it rejected an action.

`step` only says that a result is illegal. The comparison behind that says what the model expected, which
guides the search for an order and goes into explanations. No verdict depends on it.
"""

import ast
from collections.abc import Callable
from typing import Any, NamedTuple

from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model, State
from gong.checker.models.classes.model import class_model
from gong.checker.support.rewriting import Rewriter, hook, is_users


class FailedComparison(NamedTuple):
    """Two values that `step` compared and found different, in the order of its source."""

    left: object
    right: object


class _Transformer(ast.NodeTransformer):
    def visit_Call(self, node: ast.Call) -> ast.expr:
        self.generic_visit(node)
        node.func = hook("callee", node.func)
        return node

    def visit_Compare(self, node: ast.Compare) -> ast.expr:
        self.generic_visit(node)
        names = {ast.Eq: "equal", ast.NotEq: "unequal", ast.In: "among", ast.NotIn: "not_among"}
        name = names.get(type(node.ops[0])) if len(node.ops) == 1 else None
        return node if name is None else hook(name, node.left, *node.comparators)


class _Hooks:
    def __init__(self) -> None:
        self.rewrite = Rewriter(_Transformer, self)
        self.last: tuple[object, object] | None = None
        self.name = ""

    def begin(self, name: str) -> None:
        """`name` is that of the operation, which `step` usually compares first."""
        self.last, self.name = None, name

    def callee(self, function: Callable[..., Any]) -> Callable[..., Any]:
        return (is_users(function) and self.rewrite(function)) or function

    def equal(self, left: object, right: object) -> object:
        if not (is_equal := left == right):
            self._note(left, right)
        return is_equal

    def unequal(self, left: object, right: object) -> object:
        if is_unequal := left != right:
            self._note(left, right)
        return is_unequal

    def among(self, item: object, items: Any) -> bool:  # noqa: ANN401 - any container
        """`output in (expected, UNKNOWN)` is a common way to write a comparison."""
        if item in items:
            return True
        if type(items) in (tuple, list, set) and len(items) == 2 and UNKNOWN in items:
            for other in items:
                self._note(item, other)
        return False

    def not_among(self, item: object, items: object) -> bool:
        return not self.among(item, items)

    def _note(self, left: object, right: object) -> None:
        if left is not UNKNOWN and right is not UNKNOWN and left is not self.name:
            self.last = left, right


class Comparisons:
    """Runs `step`, and returns the comparison that made an action illegal."""

    def __init__(self, model: Model) -> None:
        self._model, self._hooks = model, _Hooks()
        rewritten = None
        if is_users(model.step) and not model.nondeterministic:
            rewritten = self._hooks.rewrite(model.step)
        self._step = rewritten or model.after
        self._has_source = rewritten is not None
        self._class = class_model(model)

    def step(self, state: State, action: Action) -> State | FailedComparison:
        """Return the next state, or a `FailedComparison` in place of `ILLEGAL`.

        Without the source, the best guess is that the result was compared with the whole state. If `step`
        compared nothing, both sides are None.

        Raises:
            StepError: as for `Model.after`.
        """
        if self._class is not None:
            after, result = self._class.compared(state, action)
            return FailedComparison(result, action.output) if after is ILLEGAL else after
        hooks = self._hooks
        hooks.begin(action.f)
        try:
            after = self._step(state, action)
        except Exception:
            after = self._model.after(state, action)
        if after is not ILLEGAL:
            return after
        if self._has_source:
            return FailedComparison(*hooks.last or (None, None))
        return FailedComparison(state, action.output)
