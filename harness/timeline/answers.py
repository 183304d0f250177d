"""Recognise the failures that are responses of a working system, and so no sign of an outage.

Jepsen's clients record a cas that found another value, an absent key or an empty queue as a failure.
Nothing in a history tells these from a refusal, so gong knows the usual errors, and the user can name
others. `gong stats` shows how it has counted each error.
"""

from collections.abc import Callable
from enum import Enum, auto
from functools import cache
from typing import Final

from gong.history.operation import TAKES, reports_empty
lazy from gong.history import History, Operation, Outcome

ANSWERS: Final = "answers"
"""The field of a history's header in which the user names further errors."""

_USUAL: Final = (
    *("mismatch", "precondition", "precondition-failed", "cas-failed", "compare-failed"),
    *("bad-version", "not-found", "key-not-found", "key-does-not-exist", "no-such-key"),
    *("key-already-exists", "conflict", "txn-conflict"),
)
"""These include Maelstrom's errors 20, 21, 22 and 30."""
_CONDITIONAL: Final = TAKES | {"cas", "acquire", "release"}
"""In Jepsen's histories, these fail without an error if their condition does not hold."""


class Refusal(Enum):
    """How gong knows that a failure is a response."""

    KNOWN = auto()
    """The operation's model allows it, or the user has declared it."""
    LIKELY = auto()
    """Only its name suggests that. A lock that is never released also causes conflicts."""


def refusal_test(history: History) -> Callable[[Operation], Refusal | None]:
    """Return a function that classifies the failed operations of this history. None is an error."""
    declared = history.header.get(ANSWERS)
    texts = [*filter(None, map(_plain, declared if isinstance(declared, list) else ()))]
    usual = {*map(_plain, _USUAL)}
    is_jepsen = history.format.startswith("jepsen")

    @cache
    def refusal_named(f: str, name: str, whole: str) -> Refusal | None:
        if reports_empty(f, name) or any(text in _plain(whole) for text in texts):
            return Refusal.KNOWN
        return Refusal.LIKELY if _plain(name) in usual else None

    def refusal_of(operation: Operation) -> Refusal | None:
        if operation.is_mismatch:
            return Refusal.KNOWN
        if operation.outcome is not Outcome.FAILED:
            return None
        if operation.error is None:
            return Refusal.KNOWN if is_jepsen and operation.f.lower() in _CONDITIONAL else None
        whole = str(operation.error) if texts else ""
        return refusal_named(operation.f, _name_of(operation.error), whole)

    return refusal_of


def _name_of(error: object) -> str:
    """Return the text of an error, or the keyword of one that Jepsen has recorded with details."""
    match error:
        case [str(name), *_] | {":type": str(name)} | {"type": str(name)}:
            return name
        case _:
            return str(error)


def _plain(name: object) -> str:
    return "".join(filter(str.isalnum, str(name))).lower()
