"""How the request of a Go or Rust test, as JSON, names its operation.

Go and serde's `tag` write the name as a field, and Go often as the number of a constant:
`{"Op": 1, "Key": "x"}`. By default, serde writes a variant as `{"Put": …}`, or as `"Get"` if it has no data.
"""

import re
from functools import lru_cache
from typing import Any, Final

from gong.history.schema.fields import NAME, plain

UNNAMED: Final = "call"
"""The name of an operation whose request does not have one."""

_NAMES: Final = (*NAME, "kind", "type", "opcode", "opkind", "inputtype", "requesttype", "tag", "t")

_WORD_START: Final = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")


@lru_cache(maxsize=1024)  # each record has the same few names
def snake_case(name: str) -> str:
    """Return `compare_and_swap` for `CompareAndSwap`."""
    return re.sub(r"\W", "_", _WORD_START.sub("_", name)).lower()


def name_field(request: Any) -> str | None:  # noqa: ANN401 - JSON
    """Return the field of a struct that names the operation, if there is one."""
    if not isinstance(request, dict):
        return None
    found = {plain(str(name)): name for name in request if isinstance(request[name], str | int)}
    return next((found[name] for name in _NAMES if name in found), None)


def named(request: Any, *, is_enum: bool) -> tuple[str, Any]:  # noqa: ANN401 - JSON
    """Return the operation's name, and the rest of the request. `is_enum` allows serde's default form."""
    if (field := name_field(request)) is not None:
        code = request[field]
        rest = {name: value for name, value in request.items() if name != field}
        return snake_case(code if isinstance(code, str) else f"op_{code}"), rest
    if is_enum and isinstance(request, str):
        return snake_case(request), None
    if is_enum and isinstance(request, dict) and len(request) == 1:
        ((name, rest),) = request.items()
        return snake_case(str(name)), rest
    return UNNAMED, request


def is_zero(value: Any) -> bool:  # noqa: ANN401 - JSON
    """Whether Go writes this value for a field that was not set."""
    return all(map(is_zero, value.values())) if isinstance(value, dict) else not value
