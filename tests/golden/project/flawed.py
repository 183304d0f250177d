"""Tests of `server.py`, whose flaw is a setting."""

import socket
import sys
from dataclasses import replace
from pathlib import Path

import gong
from gong.harness.adapters.settings import Configurable


class Refused(Exception):
    pass


def ask(node, *words):
    host, port = node.address().split(":")
    with socket.create_connection((host, int(port)), 1) as connection:
        connection.sendall(f"{' '.join(words)}\n".encode())
        line = connection.makefile().readline()
    if not line:
        raise ConnectionResetError
    if line.startswith("error"):
        raise Refused(line.strip())
    return line.strip()


class Client:
    def __init__(self, node):
        self.nodes, self.served_by = node.all, None

    def get(self, key):
        return self.send("get", key) or None

    def put(self, key, value):
        self.send("put", key, value)

    def send(self, *words):
        *others, last = self.nodes
        for node in others:
            try:
                self.served_by = node.name
                return ask(node, *words)
            except Refused, ConnectionRefusedError:
                continue
        self.served_by = last.name
        return ask(last, *words)


class Server(Configurable):
    nodes, start_timeout_s = 1, 5
    definite = (Refused, ConnectionRefusedError)
    settings = {"flaw": "none"}  # noqa: RUF012
    log_patterns = ("checksum mismatch",)

    def command(self, node):
        program = Path(__file__).with_name("server.py")
        return [sys.executable, "-IS", program, node.port(), node.data, self.settings["flaw"]]

    def client(self, node):
        return Client(node)


class Cluster(Server):
    nodes = 3

    def leads(self, node):
        return ask(node, "leads") == "True"


class WithoutReturn(Client):
    def get(self, key):
        self.send("get", key)


class Mistaken(Server):
    def client(self, node):
        return WithoutReturn(node)


test = gong.Test(Server, "kv", [], clients=3, keys=2, rate=12, time_limit_s=4)
cluster = replace(test, system=Cluster, faults=["kill-leader"], time_limit_s=12)
mistaken = replace(test, system=Mistaken)
