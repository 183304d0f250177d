"""The compiler responds to the supervisor with what the node itself would have compiled."""

import marshal
import socket
import sys
from pathlib import Path

import pytest

from gong.harness.virtual.bytecode import Compiler
from gong.harness.virtual.compile_server import receive, send

PYTHON = Path(sys.executable).resolve()
SOURCE = b'"""Text."""\nassert x in {"%", "b c"}\ndef f(name): return name, "name", 1.5\n'


def compiled(*sources, ending=".pyc", program=PYTHON, size=None):
    version = f"{size or program.stat().st_size} {program.stat().st_mtime_ns}".encode()
    path = f"/app/__pycache__/m.{sys.implementation.cache_tag}{ending}".encode()
    with (
        Compiler().serving() as descriptor,
        socket.fromfd(descriptor, socket.AF_UNIX, socket.SOCK_STREAM) as end,
        end.makefile("rwb") as stream,
    ):
        for source in sources:
            send(stream, bytes(program), version, path, source)
            response = receive(stream)
    return response


@pytest.mark.parametrize(("ending", "level"), [(".pyc", 0), (".opt-1.pyc", 1), (".opt-2.pyc", 2)])
def test_the_code_is_that_of_a_plain_compilation(ending, level):
    code = marshal.loads(compiled(SOURCE, ending=ending)[16:])
    assert code == compile(SOURCE, "/app/m.py", "exec", optimize=level)
    assert code.co_filename == "/app/m.py"


def test_the_bytes_do_not_depend_on_earlier_modules():
    source = 'x = "é"'.encode()
    assert compiled("é = 1".encode(), b"broken(", source) == compiled(source) != b""


def test_errors_and_the_files_of_other_tools_are_left_to_the_node():
    assert compiled(b"broken(") == compiled(SOURCE, ending=".opt-typeguard.pyc") == b""


@pytest.mark.parametrize(
    ("name", "size", "starts"), [("uwsgi", None, 0), ("python3", 1, 0), ("python3", None, 1)]
)
def test_only_the_nodes_own_interpreter_is_tried_and_only_once(tmp_path, name, size, starts):
    (log := tmp_path / "log").touch()
    (program := tmp_path / name).write_text(f"#!/bin/sh\necho >>{log}")
    program.chmod(0o755)
    assert compiled(SOURCE, SOURCE, program=program, size=size) == b""
    assert len(log.read_text()) == starts
