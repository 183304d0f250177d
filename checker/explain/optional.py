"""Enclose a step of a check without which its verdict still stands."""

from collections.abc import Callable
from contextlib import AbstractContextManager

from gong.checker.errors import ModelError
lazy from gong.bugs import surviving
lazy from gong.checker.limits import LimitReached
lazy from gong.checker.support.user_code import place_in_user_code


def optional(
    step: str, refusal: type[Exception] = ModelError, *, only_if: Callable[[], bool] = lambda: True
) -> AbstractContextManager[None]:
    """Survive a bug of gong in the block, if `only_if` is true by then.

    The caller still gets a `refusal`, a limit that was reached, and an exception in the user's code.
    """

    def is_for_caller(error: Exception) -> bool:
        if isinstance(error, (refusal, LimitReached)) or not only_if():
            return True
        return place_in_user_code(error) is not None

    return surviving(step, unless=is_for_caller)
