"""Copy a node's files to its host, and give the adapter's local paths their meaning there.

| a path that is | becomes |
|---|---|
| in `node.data` | the same path in the node's directory on the host |
| a file in or below the adapter's directory | a copy of that file |
| any other program | the same path if the host has it, or else the program of that name |
"""

import inspect
import io
import os
import sys
import tarfile
from base64 import b64encode
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

import trio

from gong.harness.cluster.hosts.host import Host
from gong.harness.cluster.hosts.shell import HostError
from gong.harness.cluster.interface import Node, System

_CHUNK_BYTES: Final = 3 << 16
"""A multiple of three, so that the chunks' Base64 encodings can be concatenated."""


class NodeFiles:
    """The files of one node, here and on its host."""

    def __init__(self, system: System, node: Node, host: Host) -> None:
        self._host = host
        self._data = node.data
        self._project = Path(inspect.getfile(system.command)).absolute().parent
        self._known: dict[str, str] = {}
        """The paths on the host of the files and programs that were looked up before."""

    def translate(self, text: str) -> str:
        """Replace the path of the data directory wherever it occurs in the text."""
        return text.replace(f"{self._data.parent}/", f"{self._host.scratch}/data/")

    async def send_data(self) -> None:
        """Copy the data directory to the host."""
        paths = await trio.to_thread.run_sync(lambda: list(_walk(self._data)))
        await self._send({f"data/{path.relative_to(self._data.parent)}": path for path in paths})

    async def argument(self, word: str) -> str:
        """Return what a word of the command must be on the host. Raises HostError."""
        if (translated := self.translate(word)) != word or not _is_file(word):
            return translated
        if word not in self._known:
            self._known[word] = await self._locate(Path(word))
        return self._known[word]

    async def _locate(self, path: Path) -> str:
        is_installed = path.parent == Path(sys.executable).parent  # a project may contain its venv
        if path.is_relative_to(self._project) and ".." not in path.parts and not is_installed:
            name = f"files/{path.relative_to(self._project)}"
            await self._send({name: await trio.to_thread.run_sync(path.resolve)})
            return f"{self._host.scratch}/{name}"
        if not os.access(path, os.X_OK):
            return str(path)
        return await self.program(str(path))

    async def program(self, name: str) -> str:
        """Return the path on the host of a program, given its name or its local path."""
        short = Path(name).name
        others = ["python3"] if name == sys.executable else []
        if found := await self._host.shell.ask("find_program", name, short, *others):
            return found[0]
        raise HostError(
            f"{short} is not installed on host {self._host.shell.host}: install it there, or copy "
            "it to node.data in the adapter's set_up()"
        )

    async def _send(self, paths: Mapping[str, Path]) -> None:
        try:
            archive = await trio.to_thread.run_sync(self._pack, paths)
        except OSError as error:
            raise HostError(
                f"cannot copy a file to host {self._host.shell.host}: {error}"
            ) from error
        for start in range(0, len(archive), _CHUNK_BYTES):
            chunk = archive[start : start + _CHUNK_BYTES]
            await self._host.shell.ask("receive", b64encode(chunk).decode())
        await self._host.shell.ask("unpack")

    def _pack(self, paths: Mapping[str, Path]) -> bytes:
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w", format=tarfile.GNU_FORMAT) as archive:
            for name, path in paths.items():
                entry = archive.gettarinfo(path, name)
                entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
                entry.linkname = self.translate(entry.linkname)
                content = path.read_bytes() if entry.isfile() else b""
                if b"\0" not in content:  # a text file, such as a configuration
                    content = os.fsencode(self.translate(os.fsdecode(content)))
                entry.size = len(content)
                archive.addfile(entry, io.BytesIO(content))
        return packed.getvalue()


def _is_file(word: str) -> bool:
    return word.startswith("/") and os.path.isfile(word)  # noqa: PTH113 - any word is allowed


def _walk(path: Path) -> Iterator[Path]:
    if not path.is_socket():  # a socket cannot be copied
        yield path
    if path.is_dir() and not path.is_symlink():
        for child in sorted(path.iterdir()):
            yield from _walk(child)
