"""Builds of Python for an old C library, such as conda's, lack some functions of `os`."""

import os
import socket
import struct
from contextlib import ExitStack

import pytest

from gong.harness.cluster.network import namespaces
from gong.harness.cluster.network.interception import Attempt
from tests.support.needed import is_missing

pytestmark = pytest.mark.process


def test_namespaces_need_no_memfd_create(monkeypatch):
    if problem := namespaces.why_not():
        is_missing(problem)
    monkeypatch.delattr(os, "memfd_create", raising=False)
    with ExitStack() as parts:
        assert len(namespaces._start_switch(parts, nodes=2, seed=1).prefixes) == 3


def test_a_redirection_needs_no_pidfd_open(monkeypatch):
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    address = struct.pack("HH4s8x", socket.AF_INET, 0, socket.inet_aton("127.0.0.1"))
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket() as client:
        attempt = Attempt(os.getpid(), client.fileno(), address, "127.0.0.1", 0)
        assert attempt.redirect(server.getsockname()[1]) == 0
        assert client.getpeername() == server.getsockname()
