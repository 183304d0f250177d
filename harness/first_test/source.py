"""Put together the source of a test. Text from the user or a server enters it only as a literal."""

import re
from textwrap import indent
from typing import Final

from gong.harness.first_test.command import Command
from gong.harness.first_test.literals import raw_string, string
from gong.harness.first_test.requests import CLIENTS, Request, Requests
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
{put}\
        if not re.fullmatch(WRITTEN, reply):
            raise UnexpectedReply(reply)

    def get(self, key):
{get}\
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
_SHORT_VALUES: Final = """\
# A value that is too long can wedge a server. Delete this line once the test works, because most
# torn writes need longer values.
value_bytes_max = 100"""
_CLOCKS: Final = """\
# Raft and Paxos do not need correct clocks. Remove this if your server does, as for leases.
varied_faults = ("clock-jump",)
"""
_WAIT_FOR_FOUNDER: Final = (
    "if node.number == 2:",
    "    time.sleep(5)  # n1 must elect itself before the others can join",
)
_JOIN: Final = """\
def begin(self, nodes):
    client = Client(nodes[0])
    for node in nodes[1:]:
"""
_MAKE_CLIENT: Final = """\
def client(self, node):
    return Client(node)
"""
_LEADS_BY_WRITE: Final = """\
def leads(self, node):
    # Only the leader acknowledges writes. An exception means no. No workload uses this key.
    # The log would show a new leader earlier, before its first commit.
    Client(node{redirects}).put("k2000000000", "v0")
    return True
"""
_NO_LEADS: Final = """\
# To aim faults at the leader, ask the node for its role, or read its log:
# def leads(self, node):
#     return node.last_logged(r"became (leader|follower)") == "became leader"
"""
_TEST: Final = 'test = gong.Test(Cluster, workload="kv")\n'
_TEST_ON_LOCALHOST: Final = """\
# The nodes are expected on localhost, so partitions need virtual time.
test = gong.Test(Cluster, workload="kv", network="proxies")
"""


def skeleton(command: Command, nodes: int, leader: str | None = None) -> str:
    """Return a test whose client the user has yet to write."""
    leads = _NO_LEADS if leader is None else _leads_by_pattern(leader)
    test = _TEST_ON_LOCALHOST if command.assumes_localhost else _TEST
    return _file(command, [], _SKELETON, [f"nodes = {nodes}", _SHORT_VALUES], [leads]) + test


def complete_test(command: Command, nodes: int, requests: Requests, lessons: Lessons) -> str:
    """Return a test whose client accepts only the replies that the trial has seen."""
    modules = ["re"]
    attributes = [f"{name} = {value!r}" for name, value in lessons.attributes.items()]
    if requests.api == "command":
        modules.append("pathlib")
        attributes.append("directory = pathlib.Path(__file__).absolute().parent")
    absent = "None  # an error has the same reply"
    client = _CLIENT.format(
        base=CLIENTS[requests.api].__name__,
        written=raw_string(lessons.written),
        found=raw_string(lessons.found),
        absent=absent if lessons.absent is None else raw_string(lessons.absent),
        integers=" The server gets that as 117." if requests.has_integer_values else "",
        prefix='"v" + ' if requests.has_integer_values else "",
        guard="ABSENT and " if lessons.absent is None else "",
        group=1 if re.compile(lessons.found).groups == 1 else "found.lastindex",
        attributes=_indented(attributes, 1) + "\n" if attributes else "",
        put=_indented(_sending("reply = self.send", requests.put), 2),
        get=_indented(_sending("reply = self.send", requests.get), 2),
    )
    declarations = [f"nodes = {nodes}", "definite = (Unreachable,)  # nothing was sent"]
    if (limit := lessons.value_bytes_max) is not None:
        declarations.append(f"value_bytes_max = {limit}  # longer values would not come back whole")
    methods = [_leads(requests, lessons)]
    if requests.join:
        joining = _indented(_sending("client.send_until_accepted", requests.join), 2)
        methods.insert(0, _JOIN + joining)
    test = _TEST_ON_LOCALHOST if command.assumes_localhost or requests.assumes_localhost else _TEST
    return _file(command, modules, client, declarations, methods) + test


def _sending(call: str, request: Request) -> list[str]:
    return [*request.lines, f"{call}({request.expression})"]


def _leads(requests: Requests, lessons: Lessons) -> str:
    if lessons.leader is not None:
        return _leads_by_pattern(lessons.leader, lessons.term)
    if (roles := lessons.roles) is not None:
        remark = "# During a failover, the nodes logged this when they gained and lost the lead."
        condition = f"node.last_logged(roles) == {string(roles.gain)}"
        return _leads_by_log(
            [remark, f"roles = {raw_string(roles.pattern)}"], condition, roles.term
        )
    if not lessons.has_sole_writer:
        return _NO_LEADS
    redirects = "" if requests.api == "command" else ", follows_redirects=False"
    return _LEADS_BY_WRITE.format(redirects=redirects)


def _leads_by_pattern(pattern: str, term: str | None = None) -> str:
    condition = '"leader" in node.last_logged(roles).lower()'
    return _leads_by_log([f"roles = {raw_string(pattern)}"], condition, term)


def _leads_by_log(lines: list[str], condition: str, term: str | None) -> str:
    """The `lines` define `roles`, the pattern of the lines that may have the term."""
    if term is None:
        return _method("leads", [*lines, f"return {condition}"])
    ending = [
        f"is_leader = {condition}",
        f"term = re.search({raw_string(term)}, node.last_logged(roles, whole_line=True))",
        "# If this number is the term, delete `is_guess`. Two leaders of one term then fail a run.",
        "return gong.Term(int(term[1]), is_guess=True) if is_leader and term else is_leader",
    ]
    return _method("leads", [*lines, *ending])


def _file(
    command: Command, modules: list[str], client: str, declarations: list[str], last: list[str]
) -> str:
    methods = [_method("command", command.lines())]
    declarations = [*declarations, "keeps_input_open = True  # as a terminal does"]
    preparation = command.file_lines
    if command.needs_shlex:
        modules = [*modules, "shlex"]
    if command.has_first_start:
        methods.append(_method("first_command", command.lines(is_first=True)))
    if command.joins:
        modules = [*modules, "time"]
        declarations.append("start_in_order = True")
        preparation = [*preparation, *_WAIT_FOR_FOUNDER]
    if preparation:
        methods.append(_method("set_up", preparation))
    imports = "".join(f"import {module}\n" for module in sorted(modules))
    body = indent("\n".join([*declarations, _CLOCKS, *methods, _MAKE_CLIENT, *last]), "    ")
    text = f"{imports}\nimport gong\n{client}\n\nclass Cluster(gong.System):\n{body}\n\n"
    return text.lstrip()


def _method(name: str, lines: list[str]) -> str:
    return f"def {name}(self, node):\n{_indented(lines, 1)}"


def _indented(lines: list[str], levels: int) -> str:
    return "".join(f"{'    ' * levels}{line}\n" for line in lines)
