"""Base classes for clients that speak HTTP, lines or RESP, or run a program. `gong init` uses them.

They return each reply as one string, and leave its meaning to the subclass. By default, each request has
its own connection, because small servers often close it after one reply, or serve only one at a time.
"""

import gzip
import json
import re
import select
import shlex
import socket
import time
import weakref
import zlib
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from functools import cached_property, partial
from http.client import HTTPConnection, HTTPException, HTTPResponse
from io import BufferedReader, BytesIO
from itertools import count
from math import inf
from pathlib import Path
from typing import Any, Final
from urllib.parse import urljoin, urlsplit

from gong.harness.adapters import Node
from gong.harness.adapters.connection import Unreachable, connect
from gong.harness.adapters.program_client import run_program
from gong.harness.adapters.resp import Reply, encode_command, read_reply

__all__ = [
    "CommandClient",
    "HttpClient",
    "LineClient",
    "RespClient",
    "TextClient",
    "UnexpectedReply",
    "Unreachable",
]

EMPTY_OR_CUT_OFF: Final = "200 without a Content-Length"
"""The reply if the connection has ended after the headers, which it also does in a crash."""
_REDIRECTS_MAX: Final = 3
"""During an election, nodes may name each other as the leader."""
_REPLY_BYTES_MAX: Final = 1 << 20
_ANY_HOST: Final = re.compile(r"(?:localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1?\])?(:\d+)")
_RESP_WORD: Final = re.compile(r""""(?:\\.|[^"\\])*"(?!\S)|'[^']*'(?!\S)|(\S+)""")
"""A quote within a word, as in JSON, is text."""
_ESCAPE: Final = re.compile(r"\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\a\x1b]*(?:\a|\x1b\\)|[ -/]*[0-~])")
"""A terminal's control sequence, operating system command or plain escape sequence (ECMA-48)."""
_UP_TO_PROGRESS: Final = re.compile(rb"\A.*\r(?![\r\n])[^\n]*", re.DOTALL)
"""A progress meter, such as curl's, returns to the start of its line to rewrite it."""
_ERROR_START: Final = r"(?i)\W*(err|fail|timeout|(not|no)[ _-]?(the |a )?leader)"
_NO_ERRORS: Final = ("ok", "none", "nil", "null", "success", "0")
_ADDRESS: Final = re.compile(r"(?:(?<![\w.-])([\w.-]+):|^:?|=:?)(\d{2,5})(?![\w.])")
"""An address in an argument, or a port that stands alone.

A host must begin a word. Otherwise, a long value would be scanned again from each of its characters.
"""
_RETRY_S: Final = 0.4
_KEPT_S: Final = 1.0
"""A connection is not reused after this age. A client therefore notices a server that accepts no new
ones, and does not race with the usual timeouts of idle connections."""
_nonces: Final = count(1)


class UnexpectedReply(Exception):
    """The client does not know this reply, so the outcome of the operation is unknown."""


def says_error(reply: str, error_start: str = _ERROR_START) -> bool:
    """Return whether a reply is certainly no success. The names in a JSON object are not its text."""
    start, brace, rest = reply.partition("{")
    try:
        fields = json.loads(brace + rest)
    except ValueError:
        return re.match(error_start, reply) is not None
    errors = (each for name, each in fields.items() if name.lower() in ("err", "error"))
    has_error = any(each and str(each).lower() not in _NO_ERRORS for each in errors)
    return has_error or re.match(error_start, start) is not None


class _Client(ABC):
    error_start = _ERROR_START
    """A regular expression for the start of a reply that is certainly no success."""
    _status = ""
    """A regular expression for what precedes the body of a reply."""

    @abstractmethod
    def send(self, request: Any) -> str:  # noqa: ANN401 - a string, or the words of a command
        """Send a request, and return its reply."""

    def is_error(self, reply: str) -> bool:
        """Return whether a reply is certainly no success. The names in a JSON object are not its text."""
        return says_error(reply, self.error_start)

    def field(self, reply: str, path: str = "") -> str:
        """Return what a reply's JSON body has at a path such as `nodes.0.name`, or the whole body.

        Anything but a string is returned as JSON. The result is "" after an error, or without that field.
        """
        if self.is_error(reply):
            return ""
        body = re.sub(f"^{self._status}", "", reply)
        steps = re.findall(r"[^.\[\]]+", path.removeprefix("$"))
        try:
            value = json.loads(body)
            for step in steps:
                value = value[int(step) if isinstance(value, list) else step]
        except ValueError, LookupError, TypeError:
            return "" if steps else body
        return value if isinstance(value, str) else json.dumps(value)

    def send_until_accepted(self, request: str | Sequence[object], within_s: float = 20) -> str:
        """Repeat a request, such as one that adds a node, until its reply is no error.

        Raises UnexpectedReply with the last reply or error if the time is up.
        """
        deadline = time.monotonic() + within_s
        while True:
            try:
                reply = self.send(request)
                if not self.is_error(reply):
                    return reply
            except (OSError, HTTPException, UnexpectedReply) as error:
                reply = f"{type(error).__name__}: {error}"
            if time.monotonic() >= deadline:
                raise UnexpectedReply(f"{request} → {reply}")
            time.sleep(_RETRY_S)

    @staticmethod
    def nonce() -> int:
        """Return a number that no other request of the run has."""
        return next(_nonces)


class _KeptConnections:
    """One idle connection for each address, with the time at which it was opened."""

    def __init__(self) -> None:
        self.reuses = 0
        self._idle: dict[str, tuple[socket.socket, float]] = {}

    def take(self, address: str) -> tuple[socket.socket, float] | None:
        """Return the connection unless it is old or readable. It has then ended, or has stray bytes."""
        if (kept := self._idle.pop(address, None)) is None:
            return None
        connection, opened_at = kept
        looking = select.poll()
        looking.register(connection, select.POLLIN)
        if time.monotonic() - opened_at > _KEPT_S or looking.poll(0):
            connection.close()
            return None
        self.reuses += 1
        return kept

    def keep(self, address: str, connection: socket.socket, opened_at: float) -> None:
        self._idle[address] = connection, opened_at

    def close(self) -> None:
        idle, self._idle = self._idle, {}
        for connection, _ in idle.values():
            connection.close()


class TextClient(_Client):
    """A client of one node. It never repeats a request, except to follow a redirect."""

    timeout_s: float = 2
    """The time limit for connecting, and for each wait for data."""
    keeps_connections = False
    """Whether an HTTP or RESP connection carries further requests, which makes a run cheaper. The
    server must then serve all clients while their connections stay open."""
    _complete_errors = (UnexpectedReply,)
    """No late response can follow these, so a run goes on with the same client."""

    def __init__(self, node: Node, *, follows_redirects: bool = True) -> None:
        self.node = node
        self.served_by = node
        self._follows_redirects = follows_redirects

    def send(self, request: str) -> str:
        """Send a request, and return its reply. Raises Unreachable if nothing was sent."""
        self.served_by = self.node
        reply = self._send_once(request)
        for _ in range(_REDIRECTS_MAX if self._follows_redirects else 0):
            if (redirect := self._redirect(request, reply)) is None:
                break
            self.served_by, request = redirect
            try:
                reply = self._send_once(request)
            except Unreachable as error:  # the first node has seen the request
                raise UnexpectedReply(f"{reply}, but {error}") from error
        return reply

    def _send_once(self, request: str) -> str:
        """An error on a kept connection is not `Unreachable`, because the request may have arrived."""
        address = self.served_by.address()
        kept = self._kept.take(address) if self.keeps_connections else None
        connection, opened_at = kept or (connect(address, self.timeout_s), time.monotonic())
        with ExitStack() as closing:  # after an error, a late reply must not reach the next request
            closing.enter_context(connection)
            if connection.gettimeout() != self.timeout_s:
                connection.settimeout(self.timeout_s)
            reply = self._exchange(connection, request)
            if self.keeps_connections and connection.fileno() >= 0:
                closing.pop_all()
                self._kept.keep(address, connection, opened_at)
        return reply

    @cached_property
    def _kept(self) -> _KeptConnections:
        kept = _KeptConnections()
        weakref.finalize(self, kept.close)  # `leads` and `begin` use clients without closing them
        return kept

    def close(self) -> None:
        """Close the connections that were kept."""
        if self.keeps_connections:
            self._kept.close()

    @abstractmethod
    def _exchange(self, connection: socket.socket, request: str) -> str:
        """Send a request, and return its reply. Close the connection if it cannot carry another."""

    def _redirect(self, request: str, reply: str) -> tuple[Node, str] | None:
        """Return the node that a reply redirects to, and the request for it."""
        found = re.fullmatch(r"-?(?:MOVED|REDIRECT) (?:\d+ )?(\S+)", reply)
        node = self._node_at(found[1]) if found else None
        return (node, request) if node else None

    def _node_at(self, address: str) -> Node | None:
        """Return a node as clients reach it. A request never leaves the cluster."""
        if port := _ANY_HOST.fullmatch(address):
            known = list(self.node.addresses)
            address = next((each for each in known if each.endswith(port[1])), address)
        return self.node.find(address)


class _FinalResponse(HTTPResponse):
    """Skips the interim responses. The standard library skips only 100."""

    def begin(self) -> None:
        super().begin()
        while self.status in (102, 103):
            self.headers = None  # type: ignore[assignment]  # or `begin` would return at once
            super().begin()


class _OneWrite(HTTPConnection):
    """Sends the headers and the body together, because some servers call `recv` only once."""

    response_class: type[HTTPResponse] = _FinalResponse
    _unsent = b""

    def send(self, data: Any) -> None:  # noqa: ANN401 - as in the base class
        self._unsent += data

    def getresponse(self) -> HTTPResponse:
        super().send(self._unsent)
        return super().getresponse()


class HttpClient(TextClient):
    """Sends `METHOD PATH [BODY]`, and returns `STATUS [BODY]`, or `STATUS LOCATION` for a redirect."""

    error_start = r"[^2]"
    _status = r"\d+ ?"
    headers: Mapping[str, str] = {}
    """Further headers, which may contain `{nonce}`. The default content type suits the body."""

    def _exchange(self, connection: socket.socket, request: str) -> str:
        method, _, rest = request.partition(" ")
        path, _, body = rest.partition(" ")
        headers = {"Content-Type": _content_type(body)} if body else {}
        for name, text in self.headers.items():
            headers[name.title()] = text.replace("{nonce}", str(self.nonce()))
        http = _OneWrite(self.served_by.address())
        http.sock = connection
        http.request(method, path, body.encode() or None, headers)
        with http.getresponse() as response:  # this closes the connection if the server says so
            content = response.read(_REPLY_BYTES_MAX)
            if not response.isclosed():  # the rest is unread
                connection.close()
        if response.length:
            raise ConnectionError("the reply is incomplete")
        is_compressed = response.getheader("Content-Encoding", "").lower() == "gzip"
        text = _normalized(_decompressed(content) if is_compressed else content)
        if response.status == 200 and not text and response.length is None and not response.chunked:
            return EMPTY_OR_CUT_OFF
        if response.status // 100 == 3:
            text = response.getheader("Location", text)
        return f"{response.status} {text}".rstrip()

    def _redirect(self, request: str, reply: str) -> tuple[Node, str] | None:
        status, _, location = reply.partition(" ")
        method, path, *body = request.split(" ", 2)
        # A client may turn a POST into a GET after 301 or 302 (RFC 9110, 15.4.2 and 15.4.3), so
        # servers also send them for a request that they have executed, and 302 for any method.
        is_moved = (
            status in ("307", "308")
            or (status == "301" and method != "POST")
            or (status == "302" and method == "GET")
        )
        if not is_moved or not re.fullmatch(r"\S+", location):
            return None
        # Some servers name only the leader. As a relative path, its name would become a key.
        is_node = "/" not in location or re.match(r"[^/]*:\d+/", location)
        url = urlsplit(f"//{location}" if is_node else urljoin(path, location))
        node = self._node_at(url.netloc) if url.netloc or url.scheme else self.served_by
        if url.path.strip("/") and url.path != path.partition("?")[0]:
            path = url._replace(scheme="", netloc="").geturl()
        return (node, " ".join([method, path, *body])) if node else None


class LineClient(TextClient):
    """Sends each line of a request, and returns one line of reply for each."""

    greeting_lines = 0
    """The number of lines with which the server greets a new connection."""
    replies_end_lines = True
    """Whether a reply ends with a line feed. Otherwise, it is whatever arrives in one piece."""

    def _exchange(self, connection: socket.socket, request: str) -> str:
        replies = []
        # Nothing says how many lines a reply has, so a late one could pass for the next reply.
        with connection, connection.makefile("rb") as file:
            for _ in range(self.greeting_lines):
                _read_line(file)
            for line in request.split("\n"):
                connection.sendall(f"{line}\n".encode())
                reply = _read_line(file) if self.replies_end_lines else file.read1(_REPLY_BYTES_MAX)
                if not reply:
                    raise ConnectionError("the server closed the connection without a reply")
                replies.append(_normalized(reply))
        return "\n".join(replies)


class RespClient(TextClient):
    """Sends words as a Redis command. Returns `+OK`, `-ERR …`, `:1`, `$` and a string, or `(nil)`."""

    error_start = r"-"
    _status = r"[+:$]"
    has_quoted_words = False
    """Whether quotes enclose a word, as in `redis-cli`. Otherwise, they are sent to the server."""

    def _exchange(self, connection: socket.socket, request: str) -> str:
        words = request.encode().split()
        if self.has_quoted_words:
            found = _RESP_WORD.finditer(request)
            words = [(word[1] or shlex.split(word[0])[0]).encode() for word in found]
        connection.sendall(encode_command(words))
        with connection.makefile("rb") as file:
            return _resp_text(read_reply(partial(_read_line, file), partial(_read_exactly, file)))


class CommandClient(_Client):
    """Runs a program for each request, without a shell. Returns `STATUS [OUTPUT]`.

    The output is the standard output or, if that is empty, the last line of standard error that
    follows any progress meter. Reports name a node if the arguments have only its address or its port.
    """

    error_start = r"[^0]"
    _status = r"\d+ ?"
    timeout_s: float = 4
    """The time after which the program and all its children are killed."""
    directory = Path()
    """The directory in which the program runs."""
    _refusal_s = inf
    """A program may need seconds to start and to retry, so even a slow error counts as a refusal."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.served_by: Node | None = None

    def send(self, request: Sequence[object]) -> str:
        """Run a program with its arguments. Raises Unreachable if it could not be started."""
        if isinstance(request, str) or not request:
            raise TypeError(f"expected a list of a program and its arguments, but got {request!r}")
        words = [*map(str, request)]
        self.served_by = self._only_node_in(words)
        ended = run_program(words, self.directory, self.timeout_s)
        if ended.returncode < 0:
            raise UnexpectedReply(f"{words[0]} was ended by signal {-ended.returncode}")
        last_error = _UP_TO_PROGRESS.sub(b"", ended.stderr).strip().rpartition(b"\n")[2]
        output = _normalized(ended.stdout) or _normalized(last_error)
        return f"{ended.returncode} {output}".rstrip()

    def _only_node_in(self, words: Sequence[str]) -> Node | None:
        """Return the node that the program asks first. With several addresses or none, it may be any.

        That node may redirect the program, just as it may forward the request of another client.
        """
        addresses = (pair for word in words[1:] for pair in _ADDRESS.findall(word))
        found = (self.node.find(f"{host or self.node.host}:{port}") for host, port in addresses)
        nodes = {node.number: node for node in found if node}
        return nodes.popitem()[1] if len(nodes) == 1 else None


def _decompressed(content: bytes) -> bytes:
    try:
        with gzip.open(BytesIO(content)) as file:
            return file.read(_REPLY_BYTES_MAX)
    except (EOFError, zlib.error) as error:
        raise ConnectionError(f"the compressed reply is incomplete or damaged: {error}") from error


def _read_line(file: BufferedReader) -> bytes:
    line = file.readline(_REPLY_BYTES_MAX)
    if not line.endswith(b"\n"):
        raise ConnectionError("the server closed the connection before the end of its reply")
    return line


def _read_exactly(file: BufferedReader, size: int) -> bytes:
    string = file.read(min(size, _REPLY_BYTES_MAX))
    if len(string) < size:
        raise ConnectionError("the reply is incomplete")
    return string


def _resp_text(reply: Reply) -> str:
    if isinstance(reply, list):
        return "*" + " ".join(map(_resp_text, reply))
    if isinstance(reply, bytes):
        return "$" + reply.decode(errors="replace")
    return "(nil)" if reply is None else reply


def _content_type(body: str) -> str:
    if body.startswith(("{", "[", '"')):
        return "application/json"
    return "application/x-www-form-urlencoded" if re.match(r"\w+=", body) else "text/plain"


def _normalized(reply: bytes) -> str:
    """Decode a reply without its colours. A JSON object gets one layout, because its order may vary."""
    text = _ESCAPE.sub("", reply.decode(errors="replace")).strip()
    if not text.startswith("{"):
        return text
    try:
        return json.dumps(json.loads(text), sort_keys=True, ensure_ascii=False)
    except ValueError:
        return text
