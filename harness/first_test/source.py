"""Put together the source of a test. Text from the user or a server enters it only as a literal."""

import re
from textwrap import indent
from typing import Final

from gong.harness.first_test.command import Command
from gong.harness.first_test.literals import raw_string
from gong.harness.first_test.requests import CLIENTS, Requests, as_code
from gong.harness.first_test.trial import Lessons

_CLIENT: Final = """\
from gong.harness.adapters.text_clients import {base}, UnexpectedReply, Unreachable

# The server gave these replies. After any other, the outcome of a request is unknown.
# gong writes keys such as k3, and values such as v17.{integers}
WRITTEN = {written}
FOUND = {found}
ABSENT = {absent}


class Client({base}):
{attributes}\
    def put(self, key, value):
        reply = self.send({put})
        if not re.fullmatch(WRITTEN, reply):
            raise UnexpectedReply(reply)

    def get(self, key):
        reply = self.send({get})
        if found := re.fullmatch(FOUND, reply):
            return {prefix}found[{group}]
        if {guard}re.fullmatch(ABSENT, reply):
            return None
        raise UnexpectedReply(reply)
"""
_SKELETON: Final = '''\


class Client:
    """Raise an exception for any reply that is not a success. Do not repeat a write."""

    def __init__(self, node):
        raise NotImplementedError("connect to node.address(), with a timeout of a few seconds")

    def put(self, key, value):
        raise NotImplementedError("store a string, and return once the server has acknowledged it")

    def get(self, key):
        raise NotImplementedError("return the string, or None if the server says that it is absent")

    def close(self):
        pass
'''
_WAIT_FOR_FOUNDER: Final = """\
def set_up(self, node):
    if node.number == 2:
        time.sleep(5)  # n1 must elect itself before the others can join
"""
_MAKE_CLIENT: Final = """\
def client(self, node):
    return Client(node)
"""
_LEADS_BY_WRITE: Final = """\
def leads(self, node):
    # Only the leader acknowledges writes. An exception means no. No workload uses this key.
    Client(node, follows_redirects=False).put("k2000000000", "v0")
    return True
"""
_LEADS_BY_LOG: Final = """\
# To aim faults at the leader, ask the node for its role, or read its log:
# def leads(self, node):
#     return node.last_logged(r"became (leader|follower)") == "became leader"
"""


def skeleton(command: Command, nodes: int) -> str:
    """Return a test whose client the user has yet to write."""
    return _file(command, [], _SKELETON, [f"nodes = {nodes}"], _LEADS_BY_LOG)


def complete_test(command: Command, nodes: int, requests: Requests, lessons: Lessons) -> str:
    """Return a test whose client accepts only the replies that the trial has seen."""
    attributes = "".join(f"    {name} = {value!r}\n" for name, value in lessons.attributes.items())
    absent = "None  # that reply looked like an error"
    client = _CLIENT.format(
        base=CLIENTS[requests.api].__name__,
        written=raw_string(lessons.written),
        found=raw_string(lessons.found),
        absent=absent if lessons.absent is None else raw_string(lessons.absent),
        integers=" The server gets that as 117." if requests.has_integer_values else "",
        prefix='"v" + ' if requests.has_integer_values else "",
        guard="ABSENT and " if lessons.absent is None else "",
        group=1 if re.compile(lessons.found).groups == 1 else "found.lastindex",
        attributes=f"{attributes}\n" if attributes else "",
        put=as_code(requests.put),
        get=as_code(requests.get),
    )
    declarations = [
        f"nodes = {nodes}",
        "definite = (Unreachable,)  # nothing was sent",
        "value_bytes_max = 0  # raise this to test long values too",
    ]
    leads = _LEADS_BY_WRITE if lessons.has_sole_writer else _LEADS_BY_LOG
    return _file(command, ["re"], client, declarations, leads)


def _file(
    command: Command, modules: list[str], client: str, declarations: list[str], leads: str
) -> str:
    methods = [_method("command", command.lines())]
    if command.has_data:
        modules = [*modules, "shlex"]
    if command.has_first_start:
        methods.append(_method("first_command", command.lines(is_first=True)))
    if command.joins:
        modules = [*modules, "time"]
        declarations = [*declarations, "start_in_order = True"]
        methods.append(_WAIT_FOR_FOUNDER)
    test = 'test = gong.Test(Cluster, workload="kv")'
    if command.assumes_localhost:
        test = (
            "# The nodes expect each other on localhost, so partitions need virtual time.\n"
            'test = gong.Test(Cluster, workload="kv", network="proxies")'
        )
    imports = "".join(f"import {module}\n" for module in modules)
    body = indent("\n".join([*declarations, "", *methods, _MAKE_CLIENT, leads]), "    ")
    text = f"{imports}\nimport gong\n{client}\n\nclass Cluster(gong.System):\n{body}\n\n{test}\n"
    return text.lstrip()


def _method(name: str, lines: list[str]) -> str:
    return f"def {name}(self, node):\n" + "".join(f"    {line}\n" for line in lines)
