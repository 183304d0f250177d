"""Keep the bytecode that gong has compiled for the nodes in the cache, with one entry for each test."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from gong.harness.concurrency.shared_cache import unnamed_file
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.set_up import cache
from gong.harness.run.supervised.inputs import named_files
from gong.harness.virtual import compile_server
from gong.harness.virtual.bytecode import Compiler, Modules


@contextmanager
def cached_compiler(run: PreparedRun, notes: list[str]) -> Iterator[Compiler]:
    """Yield a compiler that knows the modules of earlier runs, and store its new ones afterwards."""

    def entry() -> cache.Entry:
        secrets = sorted(run.secrets.values)  # a source may contain them
        identity = Path(compile_server.__file__).read_text(), Path.cwd(), named_files(run), secrets
        return cache.Entry(ascii(identity).encode(), has_secrets=bool(secrets))

    def load() -> Modules:
        with unnamed_file() as empty:
            stored = entry().load(empty)
        return msgspec.msgpack.decode(stored, type=Modules) if stored else {}

    yield (compiler := Compiler(load))
    if compiler.has_compiled:
        with cache.noting_errors("bytecode", notes), unnamed_file() as empty:
            entry().store(msgspec.msgpack.encode(compiler.modules), empty)
