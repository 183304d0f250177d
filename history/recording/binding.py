"""Bind the arguments of a mapped method to those of the built-in operation that it stands for.

`set(key, value, expire=600)` is `put value`, and a `get(key, 0)` that returns 0 has found nothing. An option
may change what a call does, so `PythonCall.unclear` names it, and the checker reports no violation that it
could explain. A model of the user's may give the same names another meaning, and gets the calls as they were
made. `gong.checker.input.mapped_calls` does both.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from inspect import Parameter
from typing import Any, Final

from msgspec import structs

from gong.history.event import Value
from gong.history.operation import Operation, Outcome
from gong.history.python_calls import WAIT_PARAMETERS
from gong.history.recording.calls import Given, Signature, is_same
from gong.history.typed_values import encoded

ARGUMENTS: Final = {
    **dict.fromkeys(("get", "read", "delete", "dequeue", "peek", "pop", "poll"), 0),
    **dict.fromkeys(("acquire", "release"), 0),
    **dict.fromkeys(("put", "write", "append", "enqueue", "push", "insert"), 1),
    **dict.fromkeys(("add", "remove", "contains"), 1),
    "cas": 2,
}
"""The number of values that each operation takes, apart from its key."""

_MAY_FIND_NOTHING: Final = frozenset({"get", "read", "dequeue", "peek", "pop", "poll"})

DEFAULT: Final = "default"
"""The parameter of `dict.get` and its imitators."""

FIRST: Final = "*"
"""As the key of a method whose parameters have no names: its first argument, if it gets one too many."""

SEVERAL_KEYS: Final = "several keys"
"""In place of a parameter's name: `delete` got a list or a set, which no dictionary takes for one key."""

type Key = Callable[..., Value] | str | None


class Binding:
    """How the calls of one method become one of the operations in `ARGUMENTS`."""

    def __init__(self, name: str, f: str, key: Key, signature: Signature) -> None:
        self._name, self._f, self._key, self._signature = name, f, key, signature
        self._takes = ARGUMENTS[f]
        parameters = signature.parameters
        self._optional = {n for n, one in parameters.items() if one.default is not Parameter.empty}
        self._may_find_nothing = f in _MAY_FIND_NOTHING
        own = parameters.get(DEFAULT) if self._may_find_nothing and key != DEFAULT else None
        self._default_at = None if own is None else list(parameters).index(DEFAULT)
        self._own_default = None if own is None or own.default is own.empty else own.default
        has_no_names = not parameters or (signature.is_unnamed and own is None)
        if self._may_find_nothing and has_no_names and key is not None:
            self._default_at = 1
        self.has_default: Final = self._default_at is not None
        self.usual_count: Final = self._usual_count()
        """A call with this many arguments, all by position, has nothing but a key and the operation's values."""

    def _usual_count(self) -> int | None:
        names = list(self._signature.parameters)
        first = [self._key] if isinstance(self._key, str) else []
        count = len(first) + self._takes
        fits = names[: len(first)] == first and len(names) >= count and DEFAULT not in names[:count]
        return count if fits and WAIT_PARAMETERS.isdisjoint(names[:count]) else None

    def default(self, args: Sequence[Any], kwargs: dict[str, Any]) -> object:
        """Return what this call returns if it finds nothing."""
        if self._default_at is not None and len(args) > self._default_at:
            return args[self._default_at]
        return kwargs.get(DEFAULT, self._own_default)

    def bound(self, given: Sequence[Given], key: Value) -> tuple[list[Any], tuple[str, str] | None]:
        """Return the operation's values and `PythonCall.unclear`. A key that has a name is not among `given`."""
        values, others = self._split([one for one in given if one[0] not in WAIT_PARAMETERS], key)
        surplus = values[self._takes :]
        if self._takes == 0 and not isinstance(self._key, str):
            surplus = []  # a function has made the key of them, or the checker asks for a key
        names = [
            name or "*args"
            for name, role, _ in (*surplus, *others)
            if role not in ("default", "same") and not (name == DEFAULT and self._may_find_nothing)
        ]
        if self._f == "delete" and type(key) in (list, set) and isinstance(self._key, str):
            names.append(SEVERAL_KEYS)
        unclear = (", ".join(dict.fromkeys(names)), self._mapping()) if names else None
        return [one[2] for one in values], unclear

    def _split(self, given: list[Given], key: Value) -> tuple[list[Given], list[Given]]:
        """Separate the arguments that may be the operation's from the options."""
        values, options = list[Given](), list[Given]()
        for one in given:
            is_default = one[0] == DEFAULT and self._default_at is not None
            is_option = one[1] == "extra" or one[0] in self._optional or is_default
            (options if is_option else values).append(one)
        if callable(self._key) and len(values) > self._takes:
            at = next((at for at, one in enumerate(values) if is_same(one[2], key)), None)
            if at is not None:
                del values[at]
        if self._key is not None and len(values) > self._takes and values[-1][0] is None:
            unnamed = [one for one in values[self._takes :] if one[0] is None]
            del values[-len(unnamed) :]
            options += unnamed[1:] if self._default_at == 1 else unnamed
        missing = max(self._takes - len(values), 0)
        return values + options[:missing], options[missing:]

    def _mapping(self) -> str:
        """Return the entry of a mapping that declares all other arguments to be irrelevant."""
        parameters = self._signature.parameters
        names = [n for n, one in parameters.items() if one.kind is not Parameter.KEYWORD_ONLY]
        names = names or ["key"] * (self._key is not None) + ["value", "new"][: self._takes]
        key = self._key if self._key in names else names[0] if self._key is not None else None
        values = [name for name in names if name != key][: self._takes]
        used = max((names.index(name) + 1 for name in (key, *values) if name in names), default=0)
        head = ", ".join([*names[:used], "*_", "**__"])
        value = f"[{', '.join(values)}]" if len(values) > 1 else values[0] if values else "None"
        parts = [f'"{self._f}"', f"value=lambda {head}: {value}"]
        if key is not None:
            is_named = key == self._key
            parts.insert(1, f'key="{key}"' if is_named else f"key=lambda {head}: {key}")
        return f'"{self._name}": gong.Call({", ".join(parts)})'


def take_key(name: str, f: str, given: list[Given]) -> Value:
    """Remove the argument that is the key, and return its value."""
    if name == FIRST:
        values = [one for one in given if one[0] not in WAIT_PARAMETERS]
        count, takes = sum(one[0] is None for one in values), ARGUMENTS[f]
        has_key = count > takes or (len(values) == takes + 1 and values[0][0] in (None, "key"))
        return given.pop(given.index(values[0]))[2] if has_key else None
    for place, one in enumerate(given):
        if one[0] == name:
            return given.pop(place)[2]
    return None


def with_found_defaults(operations: list[Operation]) -> list[Operation]:
    """Let a read that returned its default have found that value, if it was written and not deleted.

    Either reading is true to the call, so a pass with any choice is right. The checker refuses a violation
    that rests on one.
    """
    defaults = [o for o in operations if o.pycall is not None and o.pycall.default is not None]
    if not defaults:
        return operations
    reads = [(o.return_ or 0, o) for o in defaults]
    changes = [
        (o.call, o)
        for o in operations
        if (ARGUMENTS.get(o.f) or o.f == "delete") and o.outcome is not Outcome.FAILED
    ]
    wanted = {repr(call.default) for o in defaults if (call := o.pycall)}
    stored = defaultdict[str, dict[str, Value]](dict)
    found = list(operations)
    for _, o in sorted(reads + changes, key=lambda pair: pair[0]):
        of_key = stored[repr(o.key)]
        if o.pycall is not None and o.pycall.default is not None:
            found[o.index] = structs.replace(o, output=of_key.get(repr(o.pycall.default)))
        elif o.f == "delete":
            of_key.clear()
        elif (text := repr(encoded(written_by(o), is_copied=False))) in wanted:
            of_key[text] = written_by(o)
    return found


def written_by(operation: Operation) -> Value:
    """Return the value that an update may have stored."""
    value = operation.value
    return value[-1] if operation.f == "cas" and isinstance(value, list) and value else value
