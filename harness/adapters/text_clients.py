"""Base classes for clients that speak HTTP, lines or RESP. The tests from `gong init` use them.

They return each reply as one string, and leave its meaning to the subclass. Each request has its own
connection, because small servers often close it after one reply, or serve only one at a time.
"""

import json
import re
import socket
from abc import ABC, abstractmethod
from collections.abc import Mapping
from contextlib import closing
from http.client import HTTPConnection
from io import BufferedReader
from itertools import count
from typing import Final
from urllib.parse import urlsplit

from gong.harness.adapters import Node
from gong.harness.adapters.connection import Unreachable, connect

__all__ = ["HttpClient", "LineClient", "RespClient", "TextClient", "UnexpectedReply", "Unreachable"]

EMPTY_OR_CUT_OFF: Final = "200 without a Content-Length"
"""The reply if the connection has ended after the headers, which it also does in a crash."""
_REDIRECTS_MAX: Final = 3
"""During an election, nodes may name each other as the leader."""
_REPLY_BYTES_MAX: Final = 1 << 20
_ANY_HOST: Final = re.compile(r"(?:localhost|127\.0\.0\.1|0\.0\.0\.0|\[::1?\])?(:\d+)")
_nonces: Final = count(1)


class UnexpectedReply(Exception):
    """The client does not know this reply, so the outcome of the operation is unknown."""


class TextClient(ABC):
    """A client of one node. It never repeats a request, except to follow a redirect."""

    timeout_s: float = 2
    """The time limit for connecting, and for each wait for data."""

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

    @staticmethod
    def nonce() -> int:
        """Return a number that no other request of the run has."""
        return next(_nonces)

    def _send_once(self, request: str) -> str:
        with connect(self.served_by.address(), self.timeout_s) as connection:
            return self._exchange(connection, request)

    @abstractmethod
    def _exchange(self, connection: socket.socket, request: str) -> str:
        """Send a request over a new connection, and return its reply."""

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


class HttpClient(TextClient):
    """Sends `METHOD PATH [BODY]`, and returns `STATUS [BODY]`, or `STATUS LOCATION` for a redirect."""

    headers: Mapping[str, str] = {}
    """Further headers, which may contain `{nonce}`. The default content type suits the body."""

    def _exchange(self, connection: socket.socket, request: str) -> str:
        method, _, rest = request.partition(" ")
        path, _, body = rest.partition(" ")
        headers = {"Content-Type": _content_type(body)} if body else {}
        for name, text in self.headers.items():
            headers[name.title()] = text.replace("{nonce}", str(self.nonce()))
        with closing(HTTPConnection(self.served_by.address())) as http:
            http.sock = connection
            http.request(method, path, body.encode() or None, headers)
            with http.getresponse() as response:
                text = _normalized(response.read(_REPLY_BYTES_MAX))
        if response.length:
            raise ConnectionError("the reply is incomplete")
        if response.status == 200 and not text and response.length is None and not response.chunked:
            return EMPTY_OR_CUT_OFF
        if response.status // 100 == 3:
            text = response.getheader("Location", text)
        return f"{response.status} {text}".rstrip()

    def _redirect(self, request: str, reply: str) -> tuple[Node, str] | None:
        status, _, location = reply.partition(" ")
        # After 303, the request may already have been executed.
        if status not in ("301", "302", "307", "308") or not re.fullmatch(r"\S+", location):
            return None
        has_scheme = "://" in location
        url = urlsplit(location if has_scheme or location.startswith("/") else f"//{location}")
        node = self._node_at(url.netloc) if url.netloc or has_scheme else self.served_by
        method, path, *body = request.split(" ", 2)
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
        with connection.makefile("rb") as file:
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

    def _exchange(self, connection: socket.socket, request: str) -> str:
        words = request.encode().split()
        strings = b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words)
        connection.sendall(b"*%d\r\n%b" % (len(words), strings))
        with connection.makefile("rb") as file:
            return self._read(file)

    def _read(self, file: BufferedReader) -> str:
        line = _read_line(file).decode(errors="replace").strip()
        if line in ("$-1", "*-1", "_"):
            return "(nil)"
        if re.fullmatch(r"\*\d+", line):
            return "*" + " ".join(self._read(file) for _ in range(int(line[1:])))
        if re.fullmatch(r"\$\d+", line):
            size = int(line[1:])
            string = file.read(min(size, _REPLY_BYTES_MAX))
            if len(string) < size:
                raise ConnectionError("the reply is incomplete")
            _read_line(file)
            return "$" + string.decode(errors="replace")
        return line


def _read_line(file: BufferedReader) -> bytes:
    line = file.readline(_REPLY_BYTES_MAX)
    if not line.endswith(b"\n"):
        raise ConnectionError("the server closed the connection before the end of its reply")
    return line


def _content_type(body: str) -> str:
    if body.startswith(("{", "[", '"')):
        return "application/json"
    return "application/x-www-form-urlencoded" if re.match(r"\w+=", body) else "text/plain"


def _normalized(reply: bytes) -> str:
    """Decode a reply. A JSON object gets one layout, because the order of its keys may be random."""
    text = reply.decode(errors="replace").strip()
    if not text.startswith("{"):
        return text
    try:
        return json.dumps(json.loads(text), sort_keys=True, ensure_ascii=False)
    except ValueError:
        return text
