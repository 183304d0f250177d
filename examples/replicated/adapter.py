"""Tell gong how to start, replace and upgrade the members of these examples, and how to call them."""

import json
import socket
import sys
from contextlib import ExitStack, closing
from functools import cached_property
from itertools import cycle

import gong
from server import TIMEOUT_S


class ThroughMember:
    """Asks one member to make each call."""

    def __init__(self, node):
        self.served_by = node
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


class FromOutside:
    """Makes each call in gong's own process, which is not a member."""

    served_by = None  # the client looks for the leader

    def __init__(self, node, kind):
        stack = ExitStack()
        addresses = [member.address("member") for member in node.all]
        client = stack.enter_context(gong.connect_replicated(kind, addresses, timeout_s=TIMEOUT_S))
        self.call, self.close = client.call, stack.close


class Client:
    def __init__(self, way):
        self.call, self.close, self.served_by = way.call, way.close, way.served_by


class Members(gong.System):
    program: str
    kind: type
    client_class: type
    definite = (gong.Rejected,)
    versions = ("1", "2")

    @cached_property
    def new_ids(self):
        """The ids of the nodes that have joined. An id is never used again."""
        return {}

    @cached_property
    def is_outside(self):
        return cycle([False, True])

    def id_of(self, node):
        return self.new_ids.get(node.number, node.number)

    def command(self, node):
        return [sys.executable, self.program]

    def environment(self, node):
        members = [(each.number, each.address("member")) for each in node.all]
        variables = {"RELEASE": node.version}
        if node.number in self.new_ids:
            members = [(self.id_of(node), node.address("member"))]
            # The others may have used the second release's method while this node was away.
            variables = {"RELEASE": "2", "JOIN": node.others[0].address("member")}
        return variables | {
            "MEMBERS": json.dumps(members),
            "ME": str(self.id_of(node)),
            "DATA": str(node.data),
            "LISTEN": node.address(),
        }

    def client(self, node):
        way = FromOutside(node, self.kind) if next(self.is_outside) else ThroughMember(node)
        return self.client_class(way)

    def leads(self, node):
        with closing(ThroughMember(node)) as member:
            return member.call("leads")

    def remove_node(self, node, members):
        with closing(ThroughMember(members[0])) as member:
            member.call("remove_member", self.id_of(node))

    def add_node(self, node, _members):
        """Only choose an id, because the new process joins by itself."""
        self.new_ids[node.number] = self.id_of(node) + len(node.all)
