"""The adapter of `server.py`, whose settings are its `object` and its `flaw`."""

import json
import socket
import sys
from pathlib import Path

import gong
from gong.harness.adapters import NotExecuted
from gong.harness.adapters.settings import Configurable

METHODS = {
    "Values": "get put cas delete append swap read_range delete_range txn",
    "Versions": "versioned_get versioned_put versioned_cas",
    "Lists": "append read log_append log_read send poll",
    "Set": "add remove contains read",
    "Queue": "enqueue dequeue",
    "Counter": "add read generate",
}


def ask(address, f, arguments):
    host, port = address.split(":")
    try:
        connection = socket.create_connection((host, int(port)), 2)
    except OSError as error:
        raise NotExecuted(str(error)) from error
    with connection, connection.makefile("rb") as replies:
        connection.sendall(f"{json.dumps([f, arguments])}\n".encode())
        line = replies.readline()
    if not line.endswith(b"\n"):
        raise ConnectionError("the server closed the connection")
    result, stamp = json.loads(line)
    gong.set_stamp(stamp)
    return result


def method(f):
    return lambda self, *arguments: ask(self.address, f, arguments)


CLIENTS = {
    name: type("Client", (), {f: method(f) for f in methods.split()})
    for name, methods in METHODS.items()
}


class Small(Configurable):
    nodes = 1
    settings = {"object": "Values", "flaw": "none"}  # noqa: RUF012
    known_doubts = ("no progress",)  # there is no failover
    settle_s = 2
    value_bytes_max = 200

    def command(self, node):
        server = [sys.executable, "-S", Path(__file__).with_name("server.py")]
        primary = [node.way_to(node.all[0])] if node.number > 1 else []
        settings = self.settings["object"], self.settings["flaw"]
        return [*server, node.host, node.port(), *settings, *primary]

    def client(self, node):
        client = CLIENTS[self.settings["object"]]()
        client.address = node.address()
        return client
