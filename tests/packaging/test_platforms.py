"""gong on systems that lack Linux's names, and where namespaces are restricted."""

import fcntl
import os
import platform
import select
import socket
import subprocess
import sys
from pathlib import Path
from random import Random
from typing import Final

import pytest
import trio

from gong.harness.cluster.network import switch_process
from gong.harness.cluster.network.interface import CannotIsolate
from gong.harness.cluster.network.opening import open_network
from gong.harness.cluster.nodes import open_system
from gong.harness.concurrency.futures import processors
from gong.harness.errors import StartError
from gong.node.runtime.network.handshake import keep_alive
from gong.node.runtime.persistence.disk import sync_data
from tests.support.programs.small_store import System

IMPORT_EVERYTHING: Final = """
import fcntl, importlib, os, pathlib, select, socket, time
import trio  # chooses its own backend by the platform

for module, prefixes in {
    select: ("epoll", "EPOLL", "POLLRDHUP"),
    socket: ("TCP_KEEPIDLE", "TCP_USER_TIMEOUT", "TCP_INFO", "TCP_QUICKACK", "TCP_CORK", "AF_NETLINK"),
    fcntl: ("F_SETPIPE_SZ", "F_GETPIPE_SZ"),
    os: ("fdatasync", "memfd_", "posix_fa", "sched_get", "sched_set", "pidfd_", "eventfd", "pipe2", "timerfd_", "TFD_", "CLONE_", "unshare", "setns"),
    time: ("CLOCK_BOOTTIME",),
}.items():
    for name in dir(module):
        if name.startswith(prefixes):
            delattr(module, name)
os.process_cpu_count = os.cpu_count  # as Python defines it without sched_getaffinity

for package in ("checker", "clients", "harness", "history", "node"):
    root = pathlib.Path(importlib.import_module(f"gong.{package}").__file__).parent
    for path in sorted(root.rglob("[a-z]*.py")):
        name = ".".join(("gong", package, *path.relative_to(root).with_suffix("").parts))
        importlib.import_module(name)
        print(name)
"""


@pytest.mark.slow
def test_every_module_is_imported_without_the_names_that_only_linux_has() -> None:
    done = subprocess.run(
        [sys.executable, "-c", IMPORT_EVERYTHING], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    assert {"gong.node.readers", "gong.harness.maelstrom.protocol.network"} <= set(
        done.stdout.split()
    )


async def test_keep_alive_sets_the_options_that_the_system_has(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.delattr(socket, "TCP_KEEPIDLE")
    monkeypatch.delattr(socket, "TCP_USER_TIMEOUT")
    async with trio.SocketStream(trio.socket.socket()) as stream:
        keep_alive(stream)
        assert stream.getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT) == 3


def test_data_is_made_durable_without_fdatasync(monkeypatch: pytest.MonkeyPatch) -> None:
    calls: list[tuple[int, ...]] = []
    monkeypatch.delattr(os, "fdatasync")
    monkeypatch.setattr(os, "fsync", lambda *arguments: calls.append(arguments))
    sync_data(7)
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", lambda *arguments: calls.append(arguments))
    sync_data(7)
    assert calls == [(7,), (7, 51)]


def test_cpus_are_counted_without_an_affinity_mask(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(os, "sched_getaffinity")
    assert processors() == os.cpu_count()


async def test_linux_only_features_report_that_they_need_linux(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.delattr(select, "epoll")
    monkeypatch.setattr(platform, "system", lambda: "Darwin")
    with pytest.raises(CannotIsolate, match="Linux"):
        async with open_network("proxies", nodes=1, random=Random(1)):
            pass
    async with open_system(System(), directory=tmp_path, random=Random(1)) as cluster:
        with pytest.raises(StartError, match="needs Linux, and this is Darwin"):
            await cluster.start_all()


def test_a_user_namespace_that_apparmor_restricts_names_the_sysctl(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Ubuntu 24.04 lets a user create the namespace, and then denies the write to `setgroups`."""

    def deny(path: Path, _text: str) -> None:
        raise PermissionError(13, "Permission denied", str(path))

    def unshare(flags):
        if flags != os.CLONE_NEWUSER:
            raise PermissionError(1, "Operation not permitted")

    monkeypatch.setattr(os, "unshare", unshare)
    monkeypatch.setattr(Path, "write_text", deny)
    with pytest.raises(switch_process._Cannot, match="apparmor_restrict_unprivileged_userns=0"):
        switch_process._become_able()
