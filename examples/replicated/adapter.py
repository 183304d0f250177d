"""Tell gong how to start the members of these examples, and how to call them."""

import json
import socket
import sys
from contextlib import closing

import gong


class Client:
    def __init__(self, node):
        with socket.create_connection((node.host, node.port()), 5) as connection:
            self.stream = connection.makefile("rw")  # keeps the connection open

    def close(self):
        self.stream.close()

    def call(self, *request):
        print(json.dumps(request), file=self.stream, flush=True)
        if not (line := self.stream.readline()).endswith("\n"):
            raise ConnectionResetError
        response = json.loads(line)
        if "error" in response:
            raise (gong.Rejected if response["definite"] else gong.Indeterminate)(response["error"])
        return response["result"]


class Members(gong.System):
    program: str
    client_class: type
    definite = (gong.Rejected,)

    def command(self, node):
        return [sys.executable, self.program]

    def environment(self, node):
        return {
            "MEMBERS": ",".join(member.address("member") for member in node.all),
            "ME": str(node.number),
            "DATA": str(node.data),
            "LISTEN": node.address(),
        }

    def client(self, node):
        return self.client_class(node)

    def leads(self, node):
        with closing(Client(node)) as client:
            return client.call("leads")
