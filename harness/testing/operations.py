"""Find the methods of a client that are the operations of a model, and the arguments that are their keys."""

import queue
import sys
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from inspect import Parameter
from typing import Any, Final

from gong.history import Call
from gong.history.event import Value
from gong.history.python_calls import WAIT_PARAMETERS
from gong.history.recording.binding import ARGUMENTS, FIRST, take_key
from gong.history.recording.calls import Signature
from gong.history.recording.mapping import OperationCall
from gong.methods import has_method

_PUTS: Final = ("put", "put_nowait")
_GETS: Final = ("get", "get_nowait")

_USUAL_NAMES: Final = {
    "put": ("set",),
    "write": ("set",),
    "read": ("get",),
    **dict.fromkeys(("enqueue", "push"), _PUTS),
    **dict.fromkeys(("dequeue", "pop"), _GETS),
}
"""What Python's classes call an operation. `PriorityQueue` is no `priority-queue`, as it returns the least item."""

_OPERATORS: Final = {"__getitem__": "get", "__setitem__": "put", "__delitem__": "delete"}

_ABSENT: Final[Mapping[str, Value]] = {"__getitem__": None, "__delitem__": False}
"""The result for which a `KeyError` stands."""

type _Exceptions = tuple[type[BaseException], ...]


def usual_names(client: object, operations: Sequence[str]) -> dict[str, str]:
    """Map the methods that stand for operations under other names, where the client lacks the model's."""
    own = {f for f in operations if has_method(client, f)}
    found: dict[str, str] = {}
    for f in operations:
        has_synonym = f in ("put", "write") and not own.isdisjoint(("put", "write"))
        for name in () if f in own or has_synonym else _USUAL_NAMES.get(f, ()):
            if name not in operations and has_method(client, name):
                found.setdefault(name, f)
    if "acquire" in own and has_method(client, "acquire_nowait"):
        found["acquire_nowait"] = "acquire"
    if hasattr(type(client), "__setitem__") and {"put", "get"} <= {*operations}:
        found |= {
            name: f
            for name, f in _OPERATORS.items()
            if f in operations and hasattr(type(client), name)
        }
        if isinstance(client, defaultdict | Counter):  # it makes up a value for a missing key
            del found["__getitem__"]
    return found


def operation_calls(
    client: object, names: Mapping[str, str], refuses: _Exceptions, *, is_by_name: bool
) -> dict[str, Call]:
    """Describe how to record these methods for a model that is not a class."""
    keys = _keys({name: (f, Signature(getattr(client, name))) for name, f in names.items()})
    calls: dict[str, Call] = {}
    for name, f in names.items():
        answers, refused, key = dict[type[BaseException], Value](), refuses, keys.get(name)
        if is_by_name and name != f:
            if name in _ABSENT:
                answers = {KeyError: _ABSENT[name]}
            elif name in _PUTS + _GETS and f != "read":
                empty, full = _queue_exceptions()
                answers = dict.fromkeys(empty if name in _GETS else ())
                refused += full if name in _PUTS else ()
                key = None if key == FIRST else key  # `get(True)` has no key
        kind = OperationCall if f in ARGUMENTS else Call
        calls[name] = kind(f, key=key, answers=answers, refuses=refused)
    return calls


def _queue_exceptions() -> tuple[_Exceptions, _Exceptions]:
    """Return the exceptions of an empty and of a full queue. A queue of asyncio has imported that."""
    if (queues := sys.modules.get("asyncio.queues")) is None:
        return (queue.Empty,), (queue.Full,)
    return (queue.Empty, queues.QueueEmpty), (queue.Full, queues.QueueFull)


def _keys(methods: Mapping[str, tuple[str, Signature]]) -> dict[str, str]:
    """Return the parameter that holds the key of each method, if the client has keys.

    It has none if its main methods have no room for one, as with `acquire()` and `release(token)`.
    """
    known = {name: one for name, one in methods.items() if one[0] in ARGUMENTS}
    unnamed = {name: FIRST for name, (_, signature) in known.items() if signature.is_unnamed}
    named = {name: one for name, one in known.items() if name not in unnamed}
    room = {name: _first_parameter(*one) for name, one in named.items()}
    has_keys = any(_needs_key(*one) for one in named.values()) and all(list(room.values())[:2])
    return unnamed | {name: first for name, first in room.items() if first and has_keys}


def _parameters(signature: Signature) -> list[Parameter]:
    return [one for name, one in signature.parameters.items() if name not in WAIT_PARAMETERS]


def _first_parameter(f: str, signature: Signature) -> str | None:
    """Return the first parameter, if the others suffice for the operation."""
    parameters = _parameters(signature)
    has_room = len(parameters) > ARGUMENTS[f] or (parameters and signature.has_rest)
    return parameters[0].name if has_room else None


def _needs_key(f: str, signature: Signature) -> bool:
    required = sum(one.default is one.empty for one in _parameters(signature))
    return required > ARGUMENTS[f] or _first_parameter(f, signature) == "key"


def has_key(
    name: str, method: Callable[..., Any], args: Sequence[Any], named: Mapping[str, Any]
) -> bool:
    """Return whether the first argument of this call of a method is a key."""
    if (f := "put" if name == "set" else name) not in ARGUMENTS:
        return False
    signature = Signature(method)
    if not signature.is_unnamed:
        return bool(args or named) and _needs_key(f, signature)
    return take_key(FIRST, f, signature.bind(args, named)) is not None
