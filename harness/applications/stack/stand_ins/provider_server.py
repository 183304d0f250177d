"""The program of `gong.Provider`. Its one port accepts HTTP with and without TLS."""

import gzip
import json
import os
import re
import socket
import ssl
import sys
import zlib
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from fnmatch import fnmatchcase
from functools import partial
from http import HTTPStatus
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from socketserver import BaseRequestHandler, ThreadingTCPServer
from threading import Lock  # noqa: TID251 - importing Trio would double the time of a start
from typing import Any, Final
from urllib.parse import parse_qsl, urlsplit
lazy from compression import zstd
lazy from email import message_from_bytes, policy

import h11

_SAFE: Final = ("GET", "HEAD", "OPTIONS")
_FIELD: Final = re.compile(r"\{([\w.]+)\}")
_REASONS: Final = {each.value: each.phrase for each in HTTPStatus}


class Ledger:
    """Decides the responses, and keeps the calls that have taken effect in a file."""

    def __init__(self, file: Path, key: str, responses: list[Any]) -> None:
        self._file, self._key, self._responses = file, key, responses
        with file.open("a+b") as stored:
            stored.seek(0)
            *lines, torn = stored.read().split(b"\n")
            stored.truncate(stored.tell() - len(torn))
            os.fsync(stored)
        os.fsync(directory := os.open(file.parent, os.O_RDONLY))
        os.close(directory)
        self._calls = [*map(json.loads, lines)]

    def answer(
        self, method: str, target: str, headers: dict[str, str], data: bytes
    ) -> tuple[int, Any]:
        """Return the status and the JSON value of the response."""
        url = urlsplit(target)
        try:
            data = _decompressed(data, headers.get("content-encoding", ""))
        except ValueError as why:
            self._remark(f"could not read the body of {method} {url.path}: {why}")
        text, body = _parsed(data, headers.get("content-type", ""))
        fields, serial = dict(_flat(_form(parse_qsl(url.query)) | body)), len(self._calls) + 1
        if first := self._first_with_key(method, url.path, headers):
            if change := _change(first, url.path, fields):
                return self._refuse(f"{method} {url.path}", change)
            return first["status"], first["response"]
        routes = (each for each in self._responses if fnmatchcase(f"{method} {url.path}", each[0]))
        if route := next(routes, None):
            status, response = route[1], _filled(route[2], fields | {"serial": serial})
        elif method in _SAFE:
            return self._look_up(url.path, fields)
        else:
            status, response = 200, {"id": str(serial), **body}
        if method not in _SAFE and status < 300:
            call = {"method": method, "path": url.path, "headers": headers, "text": text}
            self._calls.append(call | {"fields": fields, "status": status, "response": response})
            with self._file.open("ab", buffering=0) as stored:
                stored.write(json.dumps(self._calls[-1]).encode() + b"\n")
                os.fsync(stored)
        return status, response

    def _first_with_key(self, method: str, path: str, headers: dict[str, str]) -> Any:  # noqa: ANN401
        """Return the recorded call that has used this one's key, or None."""
        key = headers.get(self._key)
        for call in self._calls if key else ():
            # Stripe has one set of keys for all endpoints, but needs keys only for a POST.
            is_compared = method == "POST" or call["path"] == path
            if call["headers"].get(self._key) == key and call["method"] == method and is_compared:
                return call
        return None

    def _refuse(self, request: str, change: str) -> tuple[int, Any]:
        """Respond as Stripe does, whose SDKs know this error by its status and its type."""
        problem = f"its idempotency key was first used {change}"
        self._remark(f"refused {request} with 400, as Stripe does, because {problem}")
        return 400, {"error": {"type": "idempotency_error", "message": f"{request}: {problem}"}}

    def _remark(self, text: str) -> None:
        with self._file.with_name("remarks.txt").open("a", errors="replace") as file:
            file.write(" ".join(text.split()) + "\n")

    def _look_up(self, path: str, query: dict[str, Any]) -> tuple[int, Any]:
        """Serve what was created. An invented "not found" could make a correct caller repeat a call."""
        for call in reversed(self._calls):
            created = call["response"].get("id") if isinstance(call["response"], dict) else None
            is_put = (call["method"], call["path"]) == ("PUT", path)
            if not query and (is_put or path == f"{call['path'].rstrip('/')}/{created}"):
                return 200, call["response"]
        return 501, {"error": f"gong.Provider has no response to GET {path}; add it to `responses`"}


def _change(first: dict[str, Any], path: str, fields: dict[str, Any]) -> str:
    """Say how an earlier call differs from this one. The result is empty for a retry."""
    if first["path"] != path:
        return f"for {first['path']}"
    earlier = first["fields"]
    names = [name for name in earlier | fields if earlier.get(name) != fields.get(name)]
    return f"with another value of {max(names, key=len)}" if names else ""


def _decompressed(data: bytes, encodings: str) -> bytes:
    """Undo a Content-Encoding. Raises ValueError."""
    for name in reversed(re.findall(r"[\w-]+", encodings.lower()) if data else []):
        try:
            data = _decompressor(name, data)(data)
        except Exception as error:  # each library has errors of its own
            raise ValueError(f"its Content-Encoding is {name}, but {error}") from error
    return data


def _decompressor(name: str, data: bytes) -> Callable[[bytes], bytes]:
    if name in {"gzip", "x-gzip"}:
        return gzip.decompress
    if name == "deflate":  # some clients leave out the header of RFC 1950
        has_header = data[0] % 16 == 8 and int.from_bytes(data[:2]) % 31 == 0
        return partial(zlib.decompress, wbits=zlib.MAX_WBITS if has_header else -zlib.MAX_WBITS)
    if name in {"identity", "utf-8"}:  # a character set is a common mistake here
        return bytes
    if name == "zstd":
        return zstd.decompress
    if name != "br":
        raise ValueError("gong does not know that encoding")
    if not find_spec("brotli"):
        raise ValueError("the package brotli is not installed")
    return import_module("brotli").decompress  # type: ignore[no-any-return]


def _parsed(data: bytes, content_type: str) -> tuple[str, dict[str, Any]]:
    """Return the text of a body, and its fields. Many clients declare a wrong type, or none."""
    charset = re.search(r'(?i)charset="?([\w-]+)', content_type)
    try:
        text = data.decode(charset[1] if charset else "utf-8", errors="replace")
    except LookupError:
        text = data.decode(errors="replace")
    if content_type.lower().startswith("multipart/"):
        return text, _form(_parts(data, content_type))
    text = text.removeprefix("\ufeff")
    with suppress(ValueError):
        body = json.loads(text)
        return text, body if isinstance(body, dict) else {"id": body}
    with suppress(ValueError):  # one JSON value on each line
        if lines := [json.loads(line) for line in text.split("\n") if line.strip()]:
            return text, {"id": lines}
    return text, _form(parse_qsl(text))


def _parts(data: bytes, content_type: str) -> Iterator[tuple[str, str]]:
    """Yield the fields of a form with files; see RFC 7578. A file stands for its name."""
    head = f"Content-Type: {content_type}\r\n\r\n".encode("latin-1")
    for number, part in enumerate(message_from_bytes(head + data, policy=policy.HTTP).iter_parts()):
        name = part.get_param("name", str(number), header="content-disposition")
        contents = part.get_payload(decode=True)
        text = contents.decode(errors="replace") if isinstance(contents, bytes) else ""
        is_file = part.get_filename() and not part.get_content_type().endswith("json")
        yield str(name), str(part.get_filename()) if is_file else text


def _form(pairs: Iterable[tuple[str, str]]) -> dict[str, str]:
    """A repeated name keeps its last value. Its values are also numbered, as those of a list are."""
    values: dict[str, list[str]] = {}
    for name, value in pairs:
        values.setdefault(name, []).append(value)
    form = {}
    for name, each in values.items():
        form[name] = each[-1]
        if len(each) > 1 or name.endswith("[]"):
            form |= {f"{name.removesuffix('[]')}[{n}]": value for n, value in enumerate(each)}
    return form


def _flat(value: dict[Any, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, each in value.items():
        name, inner = prefix + str(key).replace("[", ".").replace("]", ""), each
        yield name, each
        if isinstance(each, str) and each.startswith(("{", "[")):
            with suppress(ValueError):  # a field may hold JSON, as Slack's `payload` does
                inner = json.loads(each)
        if isinstance(inner, dict | list):
            nested = inner if isinstance(inner, dict) else dict(enumerate(inner))
            yield from _flat(nested, f"{name}.")


def _filled(value: object, fields: dict[str, Any]) -> object:
    if isinstance(value, dict):
        return {name: _filled(each, fields) for name, each in value.items()}
    if isinstance(value, list):
        return [_filled(each, fields) for each in value]
    if not isinstance(value, str):
        return value
    if whole := _FIELD.fullmatch(value):
        return fields.get(whole[1], value)
    return _FIELD.sub(lambda found: str(fields.get(found[1], found[0])), value)


class _Server(ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 1024

    def __init__(self, options: dict[str, Any]) -> None:
        self._ledger = Ledger(Path("received.jsonl"), options["key"], options["responses"])
        self._key, self._secret_header = options["key"], re.compile(options["secret_header"])
        self._lock, self._tls = Lock(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        if options["certificate"]:
            self._tls.load_cert_chain(options["certificate"])
        super().__init__((options["host"], options["port"]), BaseRequestHandler)

    def finish_request(self, request: Any, _address: object) -> None:  # noqa: ANN401 - a socket
        with suppress(ConnectionError):  # faults cause these
            try:
                if request.recv(1, socket.MSG_PEEK) == b"\x16":
                    request = self._tls.wrap_socket(request, server_side=True)
                with request:
                    self._converse(request, h11.Connection(h11.SERVER))
            except (ssl.SSLError, h11.RemoteProtocolError) as error:
                sys.stderr.write(f"a connection ended without a complete request: {error}\n")

    def _converse(self, peer: socket.socket, http: h11.Connection) -> None:
        request, body = None, bytearray()
        while not isinstance(event := http.next_event(), h11.ConnectionClosed):
            if event is h11.NEED_DATA:
                if http.they_are_waiting_for_100_continue:
                    peer.sendall(http.send(h11.InformationalResponse(status_code=100, headers=[])))
                http.receive_data(peer.recv(1 << 16))
            elif isinstance(event, h11.Request):
                request, body = event, bytearray()
            elif isinstance(event, h11.Data):
                body += event.data
            else:
                assert request is not None
                peer.sendall(
                    b"".join(http.send(e) or b"" for e in self._respond(request, bytes(body)))
                )
                if http.our_state is not h11.DONE or http.their_state is not h11.DONE:
                    return
                http.start_next_cycle()

    def _respond(self, request: h11.Request, body: bytes) -> Iterator[h11.Event]:
        method, target = request.method.decode(), request.target.decode("latin-1")
        headers = {name.decode(): value.decode("latin-1") for name, value in request.headers}
        for name, text in headers.items():
            if name != self._key and self._secret_header.fullmatch(name):
                scheme = re.match(r"[A-Za-z][\w-]* ", text) if "authorization" in name else None
                headers[name] = f"{scheme[0] if scheme else ''}***"
        with self._lock:
            status, value = self._ledger.answer(method, target, headers, body)
        sys.stderr.write(
            f"{method} {target.partition('?')[0]} {status}\n"
        )  # a query may hold a key
        data = b"" if method == "HEAD" or status in {204, 304} else json.dumps(value).encode()
        described = [("Content-Type", "application/json"), ("Content-Length", str(len(data)))]
        yield h11.Response(status_code=status, headers=described, reason=_REASONS.get(status, ""))
        yield from (h11.Data(data=data), h11.EndOfMessage())


if __name__ == "__main__":
    _Server(json.loads(sys.argv[1])).serve_forever(poll_interval=3600)
