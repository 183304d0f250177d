"""Give the methods the `contextvars` of the code that has opened the member, under any event loop.

`decimal` keeps its precision and rounding there. Under asyncio and in blocking code, a member runs in a
thread of its own, which begins with an empty context.

gong 0.11.0 ran the methods in the context of the member's tasks. The calls in its logs must keep their
results, so that rule holds until the log says otherwise; see `offers`.
"""

import decimal
from collections.abc import Callable
from contextvars import Context, ContextVar, copy_context
from operator import attrgetter
from typing import Any, Final

_UNSET = sentinel("_UNSET")

_settings_of: Final = attrgetter("prec", "rounding", "Emin", "Emax", "capitals", "clamp")


class MethodContext:
    """A copy of the opener's context, which later changes by the application do not reach."""

    def __init__(self, opener: Context | None = None) -> None:
        self._context = copy_context() if opener is None else opener.copy()
        self._context.run(_detach_decimal)
        self._described = decimal.Context(), ""

    def run[T](self, work: Callable[..., T], *arguments: Any) -> T:  # noqa: ANN401
        """Run a method. As in plain Python, the next one sees the variables that it sets."""
        return self._context.run(work, *arguments)

    def run_aside[T](self, work: Callable[..., T], *arguments: Any) -> T:  # noqa: ANN401
        """Run an encoding or a decoding, which any thread may do at any time."""
        return self._context.copy().run(work, *arguments)

    def value_of(self, variable: ContextVar[Any]) -> object:
        """Return what a method has in a variable, or None."""
        return self._context.get(variable)

    def decimal_settings(self) -> str:
        """Describe the methods' decimal context, apart from its flags. This is quick if it is as before."""
        now = self.run_aside(decimal.getcontext)
        before, text = self._described
        if _settings_of(now) != _settings_of(before) or now.traps != before.traps or not text:
            self._described = now.copy(), (text := f"{_settings_of(now)} {now.traps}")
        return text

    def construct(self, kind: type) -> object:
        """Create the initial object. What the constructor sets also holds for the calls of 0.11.0."""
        settings = _NotingSettings(self.run(decimal.getcontext))
        self.run(decimal.setcontext, settings)
        before = self._context.copy()
        initial = self.run(kind)
        for variable, value in self._context.items():
            if before.get(variable, _UNSET) is not value:
                variable.set(value)
        if self.run(decimal.getcontext) is settings:
            settings.apply()
        self.run(_detach_decimal)
        return initial


def _detach_decimal() -> None:
    """A copy of a context shares the mutable settings with its original."""
    decimal.setcontext(decimal.getcontext().copy())


class _NotingSettings(decimal.Context):
    """Notes which settings a constructor assigns, even if they already have those values."""

    def __init__(self, first: decimal.Context) -> None:
        super().__init__(*_settings_of(first))
        self.traps = dict(first.traps)
        vars(self).update(assigned=set(), first_traps=dict(first.traps))

    def __setattr__(self, name: str, value: object) -> None:
        super().__setattr__(name, value)
        vars(self).get("assigned", set()).add(name)

    def apply(self) -> None:
        """Make the same changes in the current context."""
        for name in vars(self)["assigned"]:
            setattr(decimal.getcontext(), name, getattr(self, name))
        for signal, is_set in vars(self)["first_traps"].items():
            if self.traps[signal] != is_set:
                decimal.getcontext().traps[signal] = not is_set
