"""A key-value store over HTTP that forgets nothing but its cache, and its adapters: good ones and bad ones.

As a program: `small_store.py PORT FILE [stale|daemon|electing|slow]`. Each put is in FILE before it is answered.
"""

import json
import subprocess
import sys
import threading  # noqa: TID251 - an ordinary server, such as people have
import time
from collections.abc import Sequence
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, ClassVar

STALE_S = 0.2
SLOW_S = 0.8


class Store(ThreadingHTTPServer):
    """Values in a file, one change a line."""

    daemon_threads = True

    def __init__(
        self, port: int, file: Path, *, is_stale: bool, is_slow: bool, serves_at: float
    ) -> None:
        self.is_slow = is_slow
        self.lock = threading.Lock()
        self.is_stale = is_stale
        self.serves_at = serves_at
        self.cached: dict[str, tuple[float, Any]] = {}
        self.values: dict[str, Any] = {}
        for line in file.read_text().splitlines() if file.exists() else ():
            self.values |= json.loads(line)
        self.file = file.open("a", buffering=1)
        # Listen last, because faults may begin as soon as the port is open.
        super().__init__(("127.0.0.1", port), Handler)

    def get(self, key: str) -> Any:  # noqa: ANN401
        at, value = self.cached.get(key, (0.0, None))
        if self.is_stale and time.monotonic() - at < STALE_S:
            return value
        with self.lock:
            value = self.values.get(key)
        self.cached[key] = (time.monotonic(), value)
        return value

    def put(self, key: str, value: Any) -> None:  # noqa: ANN401
        if self.is_slow:
            time.sleep(SLOW_S)
        with self.lock:
            self.file.write(json.dumps({key: value}) + "\n")
            self.values[key] = value


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1  # an answer is one packet: two would wait for each other

    def do_GET(self) -> None:
        self.answer(self.store.get(self.path))

    def do_PUT(self) -> None:
        value = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.store.put(self.path, value)
        self.answer(None)

    @property
    def store(self) -> Store:
        assert isinstance(self.server, Store)
        return self.server

    def answer(self, value: Any) -> None:  # noqa: ANN401
        body = json.dumps(value).encode()
        self.send_response(200 if time.monotonic() >= self.store.serves_at else 503)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


if __name__ == "__main__":
    _, port, file, *how = sys.argv
    sys.stdout.write(f"serves {file}\n")
    sys.stdout.flush()
    if "daemon" in how:
        subprocess.Popen(["sleep", "1000"], start_new_session=True)
    serves_at = time.monotonic() + (1.5 if "electing" in how else 0)
    Store(
        int(port),
        Path(file),
        is_stale="stale" in how,
        is_slow="slow" in how,
        serves_at=serves_at,
    ).serve_forever()

from gong.harness.adapters import Node, System as Adapter  # noqa: E402 - the program needs none of it


class Client:
    def __init__(self, address: str) -> None:
        self.http = HTTPConnection(address, timeout=2)

    def get(self, key: str) -> Any:  # noqa: ANN401
        return self._ask("GET", key)

    def put(self, key: str, value: object) -> None:
        self._ask("PUT", key, json.dumps(value))

    def close(self) -> None:
        self.http.close()

    def _ask(self, method: str, key: str, body: str | None = None) -> Any:  # noqa: ANN401
        self.http.request(method, f"/{key}", body)
        answer = self.http.getresponse()
        if answer.status != 200:
            raise OSError(f"{answer.status}")
        return json.loads(answer.read())


class System(Adapter):
    nodes = 1
    definite = (ConnectionRefusedError,)
    how: ClassVar[Sequence[str]] = ()

    def command(self, node: Node) -> Sequence[str]:
        return [sys.executable, __file__, str(node.port()), str(node.data / "values"), *self.how]

    def client(self, node: Node) -> Client:
        return Client(node.address())


class Stale(System):
    """Answers from a cache."""

    how: ClassVar[Sequence[str]] = ("stale",)


class Electing(System):
    """Listens at once, and serves a while later."""

    how: ClassVar[Sequence[str]] = ("electing",)


class Daemon(System):
    """Starts a process that leaves its group, and outlives it unless somebody looks."""

    how: ClassVar[Sequence[str]] = ("daemon",)


class Wrong(System):
    """An adapter with a mistake in it."""

    def client(self, node: Node) -> Client:
        client = Client(node.address())
        client.put = lambda key: None  # type: ignore[assignment, misc]
        return client
