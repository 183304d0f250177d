"""The templates of the requests, and the client that sends them."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple, Self

from gong.harness.adapters.text_clients import (
    CommandClient,
    HttpClient,
    LineClient,
    RespClient,
    TextClient,
)
from gong.harness.errors import InputError
from gong.harness.first_test.literals import Code, raw_string, string
from gong.harness.first_test.placeholders import Translator

CLIENTS: Final[dict[str, type[TextClient | CommandClient]]] = {
    "http": HttpClient,
    "lines": LineClient,
    "resp": RespClient,
    "command": CommandClient,
}
BEGIN_SHARE: Final = 2 / 3
"""The share of a start's time limit for which a request that forms the cluster is repeated. The error
of a wrong request is then its reply, and not that limit."""
_PLACEHOLDER: Final = re.compile(r"\{([\w.]+)\}")
_CODE: Final = {
    "key": Code("key"),
    "key.int": Code("key[1:]"),
    "value": Code("value"),
    "value.int": Code("value[1:]"),
    "old": Code("old"),
    "old.int": Code("old[1:]"),
    "nonce": Code("self.nonce()"),
}


class Request(NamedTuple):
    """The code that makes a request. The trial runs the same code as the test."""

    lines: Sequence[str]
    """The statements that precede the expression."""
    expression: str

    def evaluate(self, /, **names: object) -> str | list[str]:
        """Return the request, given the values of its variables."""
        exec("\n".join([*self.lines, f"request = {self.expression}"]), names)  # noqa: S102 - gong's own
        request = names["request"]
        return [*map(str, request)] if isinstance(request, list) else str(request)


@dataclass(frozen=True, slots=True, kw_only=True)
class Requests:
    """How to read and change a key, how to form the cluster, and how to ask for its leader."""

    api: str
    put: Request
    get: Request
    delete: Request | None
    cas: Request | None
    join: Request | None
    setup: Sequence[Request]
    """The requests to the first node that follow the joins."""
    leader: Request | None
    leader_test: Request | None
    """Whether `node` leads, given a `client` and its `reply` to `leader`."""
    written: str | None
    """The user's pattern for the replies that acknowledge a write."""
    attributes: dict[str, object]
    """The attributes of the client that the options set."""
    has_integer_values: bool
    """Whether the server gets v17 as 117. That avoids 0, which often stands for an absent key."""

    @property
    def assumes_localhost(self) -> bool:
        """Whether a request names a node by its port alone."""
        of_cluster = self.join, *self.setup, self.leader
        requests = filter(None, (self.put, self.get, self.delete, self.cas, *of_cluster))
        sources = (" ".join([*each.lines, each.expression]) for each in requests)
        return any(
            ".port(" in each and not re.search(r"\.(host|address)", each) for each in sources
        )

    @classmethod
    def parse(
        cls,
        api: str,
        *,
        put: str,
        get: str,
        delete: str | None = None,
        cas: str | None = None,
        headers: Sequence[str] = (),
        join: str | None = None,
        written: str | None = None,
        setup: Sequence[str] = (),
        leader_request: str | None = None,
        leader_path: str | None = None,
        leader_pattern: str | None = None,
    ) -> Self:
        """Validate the options of `gong init`. Raises InputError."""
        if headers and api != "http":
            raise InputError("--header is for --api http")
        if leader_path is not None and leader_request is None:
            raise InputError("--leader-path needs --leader-request")
        attributes: dict[str, object] = {}
        if headers:
            attributes["headers"] = dict(map(_header, headers))
        templates = filter(None, (put, get, delete, cas, join, *setup, leader_request))
        if api == "resp" and any(re.search(r"\s[\"']", text) for text in templates):
            attributes["has_quoted_words"] = True
        has_integer_values = "{value.int}" in put
        if cas and any(
            (f"{{{name}.int}}" in cas) != has_integer_values for name in ("old", "value")
        ):
            raise InputError(
                "--cas: use {old.int} and {value.int} if --put has {value.int}, "
                "and otherwise {old} and {value}"
            )
        return cls(
            api=api,
            put=_about_key(api, "--put", put, needed=["key", "value"]),
            get=_about_key(api, "--get", get, needed=["key"]),
            delete=None if delete is None else _about_key(api, "--delete", delete, needed=["key"]),
            cas=None
            if cas is None
            else _about_key(api, "--cas", cas, needed=["key", "old", "value"]),
            written=written,
            join=None if join is None else _about_node(api, "--join", join),
            setup=[_about_node(api, "--setup", each) for each in setup],
            leader=None
            if leader_request is None
            else _about_node(api, "--leader-request", leader_request),
            leader_test=None
            if leader_request is None
            else _leader_test(leader_path, leader_pattern),
            attributes=attributes,
            has_integer_values=has_integer_values,
        )


def _about_key(api: str, flag: str, template: str, *, needed: list[str]) -> Request:
    used = {*_PLACEHOLDER.findall(template)} - {"nonce"}
    others = "the only other placeholder is {nonce}"
    if api == "command":
        used &= _CODE.keys()
        others = "it may also have {nonce}, and the placeholders of --command"
    if sorted(name.removesuffix(".int") for name in used) != needed:
        wanted = " and ".join(f"{{{name}}}" for name in needed)
        raise InputError(
            f"{flag}: the request needs {wanted}; {others}; "
            "for integers, write {key.int} or {value.int}"
        )
    template = re.sub(r"\{(value|old)\.int\}", r"1\g<0>", _checked(api, flag, template))
    if api == "command":
        translator = Translator(flag, node="self.node", own=_CODE)
        words = translator.words(template)
        return Request(translator.lines, words)
    pieces = enumerate(_PLACEHOLDER.split(template))
    return Request([], string(*(_CODE[piece] if index % 2 else piece for index, piece in pieces)))


def _about_node(api: str, flag: str, template: str) -> Request:
    translator = Translator(flag, own={"nonce": Code("client.nonce()")})
    translate = translator.words if api == "command" else translator.text
    expression = translate(_checked(api, flag, template))
    return Request(translator.lines, expression)


def _leader_test(path: str | None, pattern: str | None) -> Request:
    """Translate `--leader-path PATH[=VALUE]` or `--leader REGEX`."""
    if path is not None and pattern is not None:
        raise InputError("pass either --leader-path or --leader")
    place, equals, value = (path or "").partition("=")
    field = f"client.field(reply, {string(place)})" if place else "client.field(reply)"
    lines = [f"answer = {field}"]
    if pattern is not None:
        return Request(lines, f"bool(re.search({raw_string(pattern)}, answer))")
    if not equals:
        return Request(lines, 'answer in (node.name, "true") or node.find(answer) is node')
    if not value:
        raise InputError("--leader-path: expected PATH or PATH=VALUE, but the value is empty")
    translator = Translator("--leader-path")
    expected = translator.text(value)
    return Request([*lines, *translator.lines], f"answer == {expected}")


def _checked(api: str, flag: str, template: str) -> str:
    if api == "http" and not re.match(r"[A-Z]+ /[!-~]*( |$)", template):
        raise InputError(
            f"{flag}: expected METHOD /PATH [BODY], without a host; for another protocol, "
            "pass --api lines, --api resp or --api command"
        )
    if api == "lines":
        return template.replace(r"\r", "\r").replace(r"\n", "\n").removesuffix("\n")
    return template


def _header(text: str) -> tuple[str, str]:
    found = re.fullmatch(r"([\w-]+): *([ -~]*)", text, re.ASCII)
    if found is None:
        raise InputError(f"--header: expected NAME: VALUE, but got {text!r}")
    return found[1], found[2]
