"""Recognise the failures that are responses of a working system, and so no sign of an outage.

Jepsen's clients record a cas that found another value, an absent key or an empty queue as a failure.
Nothing in a history tells these from a refusal, so gong knows the usual errors, and the user can name
others. `gong stats` shows how it has counted each error.
"""

from collections.abc import Callable
from functools import cache
from typing import Final

from gong.history import History, Operation
from gong.history.operation import TAKES, reports_empty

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


def answer_test(history: History) -> Callable[[Operation], bool]:
    """Return a function that says whether a failed operation of this history got an answer."""
    declared = history.header.get(ANSWERS)
    texts = [*filter(None, map(_plain, declared if isinstance(declared, list) else ()))]
    is_jepsen = history.format.startswith("jepsen")

    @cache
    def is_named(name: str, whole: str) -> bool:
        return _plain(name) in map(_plain, _USUAL) or any(text in _plain(whole) for text in texts)

    def is_answer(operation: Operation) -> bool:
        if operation.error is None:
            return is_jepsen and operation.f.lower() in _CONDITIONAL
        name = _name_of(operation.error)
        return is_named(name, str(operation.error) if texts else "") or reports_empty(
            operation.f, name
        )

    return is_answer


def _name_of(error: object) -> str:
    """Return the text of an error, or the keyword of one that Jepsen has recorded with details."""
    match error:
        case [str(name), *_] | {":type": str(name)} | {"type": str(name)}:
            return name
        case _:
            return str(error)


def _plain(name: object) -> str:
    return "".join(filter(str.isalnum, str(name))).lower()
