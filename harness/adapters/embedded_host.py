"""Serve the methods of an embedded store over TCP, in the protocol of `json_lines`.

    python embedded_host.py HOST:PORT FILE OPTIONS       `Embedded.command` writes the options

This is a standalone program that imports nothing from gong, so that it restarts quickly and can be
copied to another host.
"""

import faulthandler
import json
import os
import selectors
import socket
import sys
import zlib
from contextlib import suppress
from importlib import import_module
from importlib.util import find_spec, module_from_spec, spec_from_file_location
from operator import attrgetter
from pathlib import Path
from threading import Thread  # noqa: TID251 - the calls of a store block
from types import ModuleType
from typing import Any, Final

MARKER: Final = "GONG_EMBEDDED_HOST"
"""The environment variable that is set in this program."""
_SCRIPT: Final = "__store__"
"""The name under which a script is imported, so that its main block does not run."""
_READ_BYTES: Final = 1 << 16

type Source = tuple[str, int, str]
"""The file, the first line and the name of a function."""


def source_of(method: object) -> Source | None:
    """Return where a method is defined, if it is written in Python."""
    code = getattr(method, "__code__", None)
    return None if code is None else (code.co_filename, code.co_firstlineno, code.co_name)


def full_name(kind: type) -> str:
    """Return a name for a class that is the same in gong and in this program."""
    return f"{kind.__module__.replace(_SCRIPT, '__main__')}.{kind.__qualname__}"


def _import(name: str, file: str, skipped: tuple[int, list[int]] | None) -> ModuleType:
    """`skipped` has the file's checksum, and the lines that only define the test."""
    spec = None
    if "." in name:
        with suppress(ModuleNotFoundError):  # pytest can invent the package of a test file
            if (spec := find_spec(name)) and (name in sys.modules or not skipped):
                return import_module(name)
    if spec is None:
        spec = spec_from_file_location(_SCRIPT if name == "__main__" else name, file)
        sys.path.append(str(Path(file).parent))
    assert spec is not None
    assert spec.loader is not None
    module = module_from_spec(spec)
    sys.modules.setdefault(spec.name, module)
    package, _, child = spec.name.rpartition(".")
    if package in sys.modules:
        setattr(sys.modules[package], child, module)
    if skipped and zlib.crc32(source := Path(file).read_bytes()) == skipped[0]:
        _execute_without({*skipped[1]}, source, file, module)
    else:
        spec.loader.exec_module(module)
    return module


def _execute_without(skipped: set[int], source: bytes, file: str, module: ModuleType) -> None:
    """Leave out these lines, until another module asks for a name that is missing."""
    lines = dict(enumerate(source.splitlines(), start=1))

    def execute(numbers: set[int], flags: int) -> int:
        text = b"\n".join(line if number in numbers else b"" for number, line in lines.items())
        code = compile(text, file, "exec", flags)
        exec(code, vars(module))  # noqa: S102 - this imports the user's file
        return int(code.co_flags)

    def find_missing(name: str) -> object:
        if name.startswith("__"):
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")
        del vars(module)["__getattr__"]
        execute(skipped, future_flags)
        return getattr(module, name)

    future_flags = 0
    vars(module)["__getattr__"] = find_missing
    future_flags = execute(lines.keys() - skipped, 0)


def _serve(address: str, file: str, options: dict[str, Any]) -> None:
    """Open the store, and only then the port, which tells gong that the node is healthy."""
    kind = attrgetter(options["name"])(_import(options["module"], file, options["skipped"]))
    store = kind(Path.cwd(), **options["settings"])
    host, _, port = address.rpartition(":")
    listener = socket.create_server((host, int(port)), backlog=1024)
    if not options["thread_safe"] and not hasattr(kind, "connect"):
        _serve_on_this_thread(listener, store, options)
    while True:
        client = _Client(listener, store, options)
        Thread(target=client.serve, args=[hasattr(kind, "connect")], daemon=True).start()


def _serve_on_this_thread(listener: socket.socket, store: object, options: dict[str, Any]) -> None:
    readable = selectors.DefaultSelector()
    readable.register(listener, selectors.EVENT_READ)
    while True:
        for key, _ in readable.select():
            if (client := key.data) is None:
                client = _Client(listener, store, options)
                readable.register(client.socket, selectors.EVENT_READ, client)
                client.greet(is_private=False)
            elif not client.respond():
                readable.unregister(client.socket)
                client.socket.close()


class _Client:
    """The connection of one client, which waits for each response before its next request."""

    def __init__(self, listener: socket.socket, store: object, options: dict[str, Any]) -> None:
        self.socket, _ = listener.accept()
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._target: Any = store
        self._options = options
        self._methods: dict[str, Source | None] = {}
        self._received = b""

    def serve(self, is_private: bool) -> None:
        """Respond until the client has gone. With `is_private`, call the store's `connect` first."""
        store = self._target
        with self.socket:
            try:
                self._target = store.connect() if is_private else store
            except Exception as error:
                self._send(json.dumps(self._describe(error)))
                return
            if self._target is None:
                source = source_of(store.connect)
                place = f" ({Path(source[0]).name}, line {source[1]})" if source else ""
                self._send(json.dumps({"error": f"connect() returned None{place}", "bug": True}))
                return
            try:
                self.greet(is_private=is_private)
                while self.respond():
                    pass
            finally:
                if self._target is not store and hasattr(self._target, "close"):
                    self._target.close()

    def greet(self, *, is_private: bool) -> None:
        methods = self._methods = _methods(self._target)
        self._send(json.dumps({"methods": [*methods], "sources": methods, "private": is_private}))

    def respond(self) -> bool:
        """Receive once, and perform any complete request. Return False if the connection is over."""
        try:
            data = self.socket.recv(_READ_BYTES)
            *lines, self._received = (self._received + data).split(b"\n")
            for request in map(json.loads, lines):
                if request["f"] in self._methods:
                    self._send(self._perform(self._target, request))
        except ConnectionError:
            return False
        except BaseException as error:  # for example, a panic in a library written in Rust
            sys.excepthook(type(error), error, error.__traceback__)
            return False
        return bool(data)

    def _perform(self, target: object, request: dict[str, Any]) -> str:
        """Call a method, and encode its result before a later call can change that."""
        try:
            result = getattr(target, request["f"])(*request["args"])
        except Exception as error:
            return json.dumps({"id": request["id"], **self._describe(error)})
        try:
            return json.dumps({"id": request["id"], "result": result})
        except (TypeError, ValueError) as error:
            problem = f"{request['f']} must return a JSON value: {error}"
            return json.dumps({"id": request["id"], "error": problem, "bug": True})

    def _describe(self, error: Exception) -> dict[str, object]:
        kinds, options = {*map(full_name, type(error).__mro__)}, self._options
        flags = {flag: not kinds.isdisjoint(options[flag]) for flag in ("definite", "bug")}
        place = ""
        if call := error.__traceback__ and error.__traceback__.tb_next:
            place = f" ({Path(call.tb_frame.f_code.co_filename).name}, line {call.tb_lineno})"
        return {"error": f"{type(error).__name__}: {error}{place}", **flags}

    def _send(self, line: str) -> None:
        """Send a line without blocking, because this thread may serve other clients too."""
        data = line.encode() + b"\r\n"
        try:
            data = data[self.socket.send(data, socket.MSG_DONTWAIT) :]
        except BlockingIOError:
            pass
        except ConnectionError:  # the client has gone, which `respond` notices
            return
        if data:
            Thread(target=_send_rest, args=[self.socket.dup(), data], daemon=True).start()


def _send_rest(connection: socket.socket, data: bytes) -> None:
    with connection, suppress(ConnectionError):
        connection.sendall(data)


def _methods(target: object) -> dict[str, Source | None]:
    names = (name for name in dir(target) if not name.startswith("_") and name != "close")
    return {n: source_of(method) for n in names if callable(method := getattr(target, n, None))}


if __name__ == "__main__":
    os.environ[MARKER] = "1"
    faulthandler.enable(all_threads=False)  # for crashes in a native library
    _serve(sys.argv[1], sys.argv[2], json.loads(sys.argv[3]))
