"""The program with which `bytecode` compiles modules. It runs on the interpreter of a node.

That may be as old as Python 3.7, and need not have gong. A request is the path of a file of bytecode,
and the source. The response is the contents of that file, or empty if the node must compile it itself.
"""

import marshal
import os
import sys
import warnings
from importlib.util import MAGIC_NUMBER, source_from_cache, source_hash
from io import BufferedIOBase

_LENGTH_BYTES = 8
_UNCHECKED_HASH = b"\1\0\0\0"
"""The flags of PEP 552. The source has only just been read, so Python need not compare it again."""
_LEVELS = {".pyc": 0, ".opt-1.pyc": 1, ".opt-2.pyc": 2}
"""Any other ending belongs to a tool that rewrites modules, such as pytest or typeguard."""


def send(stream: BufferedIOBase, *texts: bytes) -> None:
    """Write each text after its length."""
    stream.write(b"".join(len(text).to_bytes(_LENGTH_BYTES, "little") + text for text in texts))
    stream.flush()


def receive(stream: BufferedIOBase) -> bytes:
    """Read a text of `send`. Raises EOFError."""
    header = stream.read(_LENGTH_BYTES)
    size = int.from_bytes(header, "little")
    text = stream.read(size)
    if len(header) + len(text) < _LENGTH_BYTES + size:
        raise EOFError
    return text


def _compiled(path: str, source: bytes) -> bytes:
    level = _LEVELS.get(path.rpartition(f".{sys.implementation.cache_tag}")[2])
    if level is None:
        return b""
    try:
        code = compile(source, source_from_cache(path), "exec", dont_inherit=True, optimize=level)
        return MAGIC_NUMBER + _UNCHECKED_HASH + source_hash(source) + marshal.dumps(code)
    except Exception:  # the node meets the same error or warning, and reports it
        return b""


def _serve() -> None:
    """Each module gets a new process, because its bytes depend on which strings are interned."""
    warnings.simplefilter("error")
    compile("", "", "exec")  # the first call creates the types of the syntax tree
    while os.fork():
        if os.wait()[1]:
            return
    with os.fdopen(0, "rb") as requests, os.fdopen(1, "wb") as responses:
        send(responses, _compiled(os.fsdecode(receive(requests)), receive(requests)))
    os._exit(0)


if __name__ == "__main__":
    _serve()
