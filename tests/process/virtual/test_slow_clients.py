"""Every kind of client stalls between the statements of an operation, without its cooperation."""

import asyncio  # noqa: TID251 - users have clients for asyncio
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
import trio

import gong
from gong.harness.adapters.program_client import ProgramClient
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

SERVER = """
import os, socket, sys, threading, time
def serve(peer):
    while peer.recv(1):
        began = time.monotonic()
        peer.send(b".")
        peer.recv(1)
        os.write(1, b"%f\\n" % (time.monotonic() - began))
        peer.send(b".")
listener = socket.create_server((sys.argv[1], int(sys.argv[2])))
threading.excepthook = lambda closed: None
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
"""
"""It logs for how long each transaction was idle between its two statements."""
PROGRAM = """
import json, socket, sys
peer = socket.create_connection((sys.argv[1], int(sys.argv[2])))
print('{"methods": ["transact"]}', flush=True)
for request in map(json.loads, sys.stdin):
    for _ in range(2):
        peer.send(b".")
        peer.recv(1)
    print(json.dumps({"id": request["id"], "result": None}), flush=True)
"""


class Blocking:
    def __init__(self, node):
        self.peer = socket.create_connection((node.host, node.port()))

    def transact(self):
        for _ in range(2):
            self.peer.send(b".")
            self.peer.recv(1)

    def close(self):
        self.peer.close()


class WithDriverThread(Blocking):
    def transact(self):
        with ThreadPoolExecutor(1) as driver:
            driver.submit(super().transact).result()


class OnTrio(Blocking):
    async def transact(self):
        for _ in range(2):
            self.peer.send(b".")
            await trio.lowlevel.wait_readable(self.peer)
            self.peer.recv(1)


class OnAsyncio(Blocking):
    async def transact(self):
        self.peer.setblocking(False)
        for _ in range(2):
            self.peer.send(b".")
            await asyncio.get_running_loop().sock_recv(self.peer, 1)


def program(node):
    return ProgramClient([sys.executable, "-IS", "-c", PROGRAM, node.host, node.port()])


class Server(gong.System):
    nodes, operation_timeout_s = 1, 0.5

    def __init__(self, make):
        self.make = make
        self.async_library = "asyncio" if make is OnAsyncio else "trio"

    def command(self, node):
        return [sys.executable, "-IS", "-c", SERVER, node.host, node.port()]

    def client(self, node):
        return self.make(node)


def transact(context):
    return gong.Request("transact")


def has_operations(history):
    assert history.operations


def run(make, fault, out, replay=None):
    if problem := why_not():
        is_missing(problem)
    workload = gong.Workload(transact, invariants=has_operations)
    options = {"clients": 3, "rate": 15, "time_limit_s": 14, "seed": 1, "virtual_time": True}
    test = gong.Test(Server(make), workload, [fault], fault_interval_s=2, **options)
    finished = gong.run(test, out=out, replay=replay)
    finished.assert_passed()
    return finished


def idle_times(finished):
    lines = (finished.path / "logs" / "n1.log").read_text().splitlines()
    return [float(line) for line in lines if line[:1].isdigit()]


@pytest.mark.parametrize("make", [Blocking, WithDriverThread, OnTrio, OnAsyncio, program])
def test_a_client_pauses_between_two_statements(make, tmp_path):
    assert max(idle_times(run(make, "pause-client", tmp_path))) > 0.1


def test_short_stalls_are_frequent_and_repeat_in_a_replay(tmp_path):
    finished = run(Blocking, "stall-clients", tmp_path)
    times = idle_times(finished)
    assert sum(0.004 < each < 0.11 for each in times) >= 5
    assert idle_times(run(Blocking, "stall-clients", tmp_path, finished.path)) == times
