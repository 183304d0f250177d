"""The templates of the write and the read, and the client that sends them."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, Self

from gong.harness.adapters.text_clients import HttpClient, LineClient, RespClient, TextClient
from gong.harness.errors import InputError
from gong.harness.first_test.literals import Code, string

CLIENTS: Final[dict[str, type[TextClient]]] = {
    "http": HttpClient,
    "lines": LineClient,
    "resp": RespClient,
}
_PLACEHOLDER: Final = re.compile(r"(\{[\w.]+\})")
_CODE: Final = {
    "{key}": Code("key"),
    "{key.int}": Code("key[1:]"),
    "{value}": Code("value"),
    "{value.int}": Code("value[1:]"),
    "{nonce}": Code("self.nonce()"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Requests:
    """How to write and read a key."""

    api: str
    put: str
    get: str
    headers: dict[str, str]

    @classmethod
    def parse(cls, api: str, *, put: str, get: str, headers: Sequence[str]) -> Self:
        """Validate the options of `gong init`. Raises InputError."""
        for flag, text, needed in ("--put", put, ["{key}", "{value}"]), ("--get", get, ["{key}"]):
            used = {*_PLACEHOLDER.findall(text)} - {"{nonce}"}
            if sorted(each.replace(".int}", "}") for each in used) != needed:
                raise InputError(
                    f"{flag}: the request needs {' and '.join(needed)}; the only other placeholder "
                    "is {nonce}; for integers, write {key.int} or {value.int}"
                )
            if api == "http" and not re.match(r"[A-Z]+ /[!-~]*( |$)", text):
                raise InputError(
                    f"{flag}: expected METHOD /PATH [BODY], without a host; for another protocol, "
                    "pass --api lines or --api resp"
                )
        if headers and api != "http":
            raise InputError("--header is for --api http")
        if api == "lines":
            put, get = _with_line_ends(put), _with_line_ends(get)
        return cls(api=api, put=put, get=get, headers=dict(map(_header, headers)))

    @property
    def has_integer_values(self) -> bool:
        """Whether the server gets v17 as 117. That avoids 0, which often stands for an absent key."""
        return "{value.int}" in self.put


def _with_line_ends(text: str) -> str:
    return text.replace(r"\r", "\r").replace(r"\n", "\n").removesuffix("\n")


def _header(text: str) -> tuple[str, str]:
    found = re.fullmatch(r"([\w-]+): *([ -~]*)", text, re.ASCII)
    if found is None:
        raise InputError(f"--header: expected NAME: VALUE, but got {text!r}")
    return found[1], found[2]


def filled(template: str, key: str, value: str) -> str:
    """Return a request. `value` already has the form in which the server gets it."""
    request = template.replace("{key}", key).replace("{key.int}", key[1:])
    request = request.replace("{value}", value).replace("{value.int}", value)
    return request.replace("{nonce}", str(TextClient.nonce()))


def as_code(template: str) -> str:
    """Return the f-string with which a client's method makes the same request."""
    pieces = _PLACEHOLDER.split(template.replace("{value.int}", "1{value.int}"))
    return string(*(_CODE.get(piece, piece) for piece in pieces))
