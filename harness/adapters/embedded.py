"""Test a storage library that has no server, by hosting it in a process that faults can target."""

import inspect
import json
import os
import sys
import zlib
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, ClassVar

from gong.harness.adapters import DEFECTS, DualMethod, Node, StartError, embedded_host, scans
from gong.harness.adapters.connection import Connection
from gong.harness.adapters.embedded_source import lines_of_test
from gong.harness.adapters.json_lines import JsonLinesClient
from gong.harness.adapters.settings import Configurable


class Embedded(Configurable):
    """The base class of adapters for an embedded store, such as LMDB, RocksDB or SQLite.

    A subclass sets `store`. At every start, a new process calls `store(directory, **settings)`, and
    clients then call the methods of that object. Arguments and results must be JSON values.
    """

    store: ClassVar[type | str] = ""
    """A class at the top level of a module, or `FILE.py:CLASS`. If it has a method `connect`, each
    client gets a thread, and calls the methods of the object that `connect()` returned there."""
    thread_safe: ClassVar[bool] = False
    """Whether clients call the store concurrently. By default, one thread makes all calls."""

    nodes: ClassVar[int] = 1
    runs_remotely: ClassVar[bool] = False
    settings: Mapping[str, str] | None = {}

    def command(self, node: Node) -> Sequence[str]:
        """Return the command of the process that hosts the store."""
        if embedded_host.MARKER in os.environ:
            raise StartError(
                "the process of an embedded store imports the store's file, which started another "
                'run; put the call of gong.run() under `if __name__ == "__main__":`'
            )
        if node.others:
            raise StartError(f"an embedded store has one node, but the run has {len(node.all)}")
        file, module, name = _locate(self.store)
        options = {
            "module": module,
            "name": name,
            "skipped": _skipped(Path(file), name),
            "settings": dict(self.settings or {}),
            "thread_safe": self.thread_safe,
            "definite": [*map(embedded_host.full_name, self.definite)],
            "bug": [*map(embedded_host.full_name, DEFECTS)],
        }
        program = (sys.executable, "-P", "-u", embedded_host.__file__)
        return [*program, node.address(), str(Path(file).absolute()), json.dumps(options)]

    def environment(self, node: Node) -> Mapping[str, str]:
        """Let the store import the same modules as the adapter, unless it may run elsewhere."""
        path = os.pathsep.join(str(Path(entry).absolute()) for entry in sys.path)
        return {} if self.runs_remotely else {"PYTHONPATH": path}

    def client(self, node: Node) -> Any:  # noqa: ANN401 - it has the methods of the store
        """Return a client with the public methods of the store."""
        return _Client(node.address(), self.operation_timeout_s)


class _Client(JsonLinesClient):
    def __init__(self, address: str, timeout_s: float) -> None:
        self._connection = Connection(address, timeout_s=timeout_s)
        self._connection.open()  # only once, because a new connection has no open transaction
        super().__init__()
        can_transact = self._is_private and all(hasattr(self, name) for name in scans.METHODS)
        if can_transact and not hasattr(self, "txn"):
            self.txn = partial(scans.transact, self)

    def _method(self, f: str) -> DualMethod:
        method = DualMethod(self._call, f)
        method.on_trio = partial(self._call_on_trio, f)
        return method

    async def _call_on_trio(self, f: str, *arguments: object) -> object:
        return self._result(f, await self._connection.exchange_line(self._request(f, arguments)))

    def _exchange(self, request: bytes) -> bytes:
        self._connection.send(request)
        return self._connection.line()

    def close(self) -> None:
        self._connection.close()


def _skipped(file: Path, name: str) -> tuple[int, list[int]] | None:
    """Return the checksum of the file and the lines that the host leaves out, if there are any."""
    try:
        lines = lines_of_test(source := file.read_bytes(), name.partition(".")[0])
    except OSError, SyntaxError, ValueError:  # the host reports this when it imports the file
        return None
    return (zlib.crc32(source), lines) if lines else None


def _locate(store: object) -> tuple[str, str, str]:
    """Return the file, the module and the name of the store's class, or raise StartError."""
    if isinstance(store, str) and ".py:" in store:
        file, _, name = store.rpartition(":")
        # The directory of the test file is on sys.path.
        for path in (Path(folder, file) for folder in (".", *sys.path)):
            if path.is_file():
                return str(path), path.stem, name
        raise StartError(
            f"`store`: there is no {file} in the working directory or next to the test"
        )
    if not inspect.isclass(store) or "<locals>" in store.__qualname__:
        raise StartError(
            f"`store` must be a class at the top level of a module, or FILE.py:CLASS, not {store!r}"
        )
    # sys.modules may hold another file under the name of a test file.
    files = [
        method.__code__.co_filename
        for method in vars(store).values()
        if inspect.isfunction(method)
        and method.__code__.co_qualname.startswith(f"{store.__qualname__}.")
    ]
    return files[0] if files else inspect.getfile(store), store.__module__, store.__qualname__
