"""The program of `gong.Provider`. Its one port accepts HTTP with and without TLS."""

import json
import os
import re
import socket
import ssl
import sys
from collections.abc import Iterator
from contextlib import suppress
from fnmatch import fnmatchcase
from http import HTTPStatus
from pathlib import Path
from socketserver import BaseRequestHandler, ThreadingTCPServer
from threading import Lock  # noqa: TID251 - importing Trio would double the time of a start
from typing import Any, Final
from urllib.parse import parse_qsl, urlsplit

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
        self, method: str, target: str, headers: dict[str, str], text: str
    ) -> tuple[int, Any]:
        """Return the status and the JSON value of the response."""
        url, key = urlsplit(target), headers.get(self._key)
        for call in self._calls if key and method not in _SAFE else ():
            if (call["headers"].get(self._key), call["method"], call["path"]) == (
                key,
                method,
                url.path,
            ):
                return call["status"], call["response"]
        try:
            body = json.loads(text)
        except ValueError:
            body = dict(parse_qsl(text))
        body = body if isinstance(body, dict) else {"id": body}
        fields, serial = dict(_flat(dict(parse_qsl(url.query)) | body)), len(self._calls) + 1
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

    def _look_up(self, path: str, query: dict[str, Any]) -> tuple[int, Any]:
        """Serve what was created. An invented "not found" could make a correct caller repeat a call."""
        for call in reversed(self._calls):
            created = call["response"].get("id") if isinstance(call["response"], dict) else None
            is_put = (call["method"], call["path"]) == ("PUT", path)
            if not query and (is_put or path == f"{call['path'].rstrip('/')}/{created}"):
                return 200, call["response"]
        return 501, {"error": f"gong.Provider has no response to GET {path}; add it to `responses`"}


def _flat(value: dict[Any, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, each in value.items():
        name = prefix + str(key).replace("[", ".").replace("]", "")
        yield name, each
        if isinstance(each, dict | list):
            yield from _flat(each if isinstance(each, dict) else dict(enumerate(each)), f"{name}.")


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
        request, body = None, b""
        while not isinstance(event := http.next_event(), h11.ConnectionClosed):
            if event is h11.NEED_DATA:
                if http.they_are_waiting_for_100_continue:
                    peer.sendall(http.send(h11.InformationalResponse(status_code=100, headers=[])))
                http.receive_data(peer.recv(1 << 16))
            elif isinstance(event, h11.Request):
                request, body = event, b""
            elif isinstance(event, h11.Data):
                body += event.data
            else:
                assert request is not None
                peer.sendall(b"".join(http.send(e) or b"" for e in self._respond(request, body)))
                if http.our_state is not h11.DONE or http.their_state is not h11.DONE:
                    return
                http.start_next_cycle()

    def _respond(self, request: h11.Request, body: bytes) -> Iterator[h11.Event]:
        method, target = request.method.decode(), request.target.decode("latin-1")
        headers = {name.decode(): value.decode("latin-1") for name, value in request.headers}
        with self._lock:
            status, value = self._ledger.answer(
                method, target, headers, body.decode(errors="replace")
            )
        sys.stderr.write(f"{method} {target} {status}\n")
        data = b"" if method == "HEAD" or status in {204, 304} else json.dumps(value).encode()
        described = [("Content-Type", "application/json"), ("Content-Length", str(len(data)))]
        yield h11.Response(status_code=status, headers=described, reason=_REASONS.get(status, ""))
        yield from (h11.Data(data=data), h11.EndOfMessage())


if __name__ == "__main__":
    _Server(json.loads(sys.argv[1])).serve_forever(poll_interval=3600)
