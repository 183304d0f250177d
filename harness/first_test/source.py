"""Put together the source of a test. Text from the user or a server enters it only as a literal."""

import re
from collections.abc import Iterator
from textwrap import indent
from typing import Final

from gong.harness.adapters import System
from gong.harness.first_test.command import Command
from gong.harness.first_test.lessons import Lessons
from gong.harness.first_test.literals import raw_string, string
from gong.harness.first_test.patterns import pattern_of
from gong.harness.first_test.probe import CONNECTIONS, replies_of
from gong.harness.first_test.requests import BEGIN_SHARE, CLIENTS, Request, Requests

_CLIENT: Final = """\
from gong.harness.adapters.text_clients import {base}, UnexpectedReply, Unreachable

# The server gave these replies. After any other, the outcome of a request is unknown.
# gong writes keys such as k3, and values such as v17.{integers}
{patterns}

class Client({base}):
{attributes}\
{methods}"""
_REMARKS: Final = {"keeps_connections": f"  # the server served {CONNECTIONS} open connections"}
_UNKNOWN: Final = "raise UnexpectedReply(reply)"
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
_PROGRESS: Final = """\
# The nodes replaced a leader, so a run fails if a connected majority serves no write for this long.
# That includes a leader that can send but not receive. If your server need not recover from that,
# or by itself, delete this line. A stall then leaves the run undecided.
progress_within_s = 30"""
_WAIT_FOR_FOUNDER: Final = (
    "if node.number == 2:",
    "    time.sleep(5)  # n1 must elect itself before the others can join",
)
_ACCOUNT: Final = """\
# The servers run as this user if gong runs as root.
USER = Account({name})


"""
_ONE_TRY: Final = "  # a request that has timed out may be refused as a duplicate"
_MAKE_CLIENT: Final = """\
def client(self, node):
    return Client(node)
"""
_LEADS_BY_WRITE: Final = """\
def leads(self, node):
    # Only the leader serves {served}. An exception means no. No workload uses this key.
    # The log would show a new leader earlier, before its first commit.
    client = Client(node{redirects})
    client.put("k2000000000", "v0")
{read}\
    return True
"""
_CONFIRM_TERM: Final = (
    "# If this number is the term, delete `is_guess`. Two leaders of one term then fail a run."
)
_BY_LOG: Final = "leads_by_log = True  # delete this line if `leads` asks the server\n\n"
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
    attributes = [
        f"{name} = {value!r}{_REMARKS.get(name, '')}" for name, value in lessons.attributes.items()
    ]
    if requests.api == "command":
        modules.append("pathlib")
        attributes.append("directory = pathlib.Path(__file__).absolute().parent")
    client = _CLIENT.format(
        base=CLIENTS[requests.api].__name__,
        integers=" The server gets that as 117." if requests.has_integer_values else "",
        patterns=_indented(_patterns(requests, lessons), 0),
        attributes=_indented(attributes, 1) + "\n" if attributes else "",
        methods=indent("\n".join(_operations(requests, lessons)), "    "),
    )
    declarations = [f"nodes = {nodes}", "definite = (Unreachable,)  # nothing was sent"]
    if (limit := lessons.value_bytes_max) is not None:
        declarations.append(f"value_bytes_max = {limit}  # longer values would not come back whole")
    if requests.cas and not lessons.cas_creates_keys:
        declarations.append("cas_creates_keys = False  # no old value stands for an absent key")
    if lessons.roles is not None:  # they are known only from a failover
        declarations.append(_PROGRESS)
    methods = [_leads(requests, lessons)]
    if requests.join or requests.setup:
        methods.insert(0, _begin(requests, command.timeout_s or 0))
    test = _TEST_ON_LOCALHOST if command.assumes_localhost or requests.assumes_localhost else _TEST
    return _file(command, modules, client, declarations, methods) + test


def _begin(requests: Requests, timeout_s: float) -> str:
    within_s = round(max(timeout_s, System.start_timeout_s) * BEGIN_SHARE)

    def sending(request: Request) -> list[str]:
        return [*request.lines, f"client.send_until_accepted({request.expression}, {within_s})"]

    lines = ["client = Client(nodes[0])"]
    if requests.join:
        lines += ["for node in nodes[1:]:", *(f"    {line}" for line in sending(requests.join))]
    if requests.setup:
        sent = [line for request in requests.setup for line in sending(request)]
        if any(re.search(r"\bnode\.", line) for line in sent):
            lines.append("node = nodes[0]")
        lines += [f"client.timeout_s = {within_s // 2}{_ONE_TRY}", *sent]
    return _method("begin", lines, "nodes")


def _patterns(requests: Requests, lessons: Lessons) -> list[str]:
    patterns = {"WRITTEN": lessons.written, "FOUND": lessons.found, "ABSENT": lessons.absent}
    if lessons.refused:
        patterns["REFUSED"] = pattern_of(replies_of(lessons.refused))
    if requests.delete:
        patterns["DELETED"] = lessons.deleted
    if requests.cas:
        patterns |= {"SWAPPED": lessons.swapped, "MISMATCH": lessons.mismatch}
    unknown = "None  # an error has the same reply"
    return [f"{name} = {unknown if p is None else raw_string(p)}" for name, p in patterns.items()]


def _operations(requests: Requests, lessons: Lessons) -> Iterator[str]:
    """Yield the methods of the client."""

    def method(name: str, parameters: str, request: Request, lines: list[str]) -> str:
        return _method(name, [*_sending("reply = self.send", request), *lines], parameters)

    def expecting(name: str) -> list[str]:
        return [f"if not re.fullmatch({name}, reply):", f"    {_UNKNOWN}"]

    yield method("put", "key, value", requests.put, expecting("WRITTEN"))
    prefix = '"v" + ' if requests.has_integer_values else ""
    group = 1 if re.compile(lessons.found).groups == 1 else "found.lastindex"
    lines = ["if found := re.fullmatch(FOUND, reply):", f"    return {prefix}found[{group}]"]
    lines += _if_matches("ABSENT", lessons.absent, "return None")
    if lessons.refused:
        lines += ["if re.fullmatch(REFUSED, reply):", "    raise OSError(reply)"]
    yield method("get", "key", requests.get, [*lines, _UNKNOWN])
    if requests.delete:
        yield method("delete", "key", requests.delete, expecting("DELETED"))
    if requests.cas:
        lines = _if_matches("SWAPPED", lessons.swapped, "return True")
        lines += _if_matches("MISMATCH", lessons.mismatch, "return False")
        before = ['old = old or ""  # for an absent key'] if lessons.cas_creates_keys else []
        request = requests.cas._replace(lines=[*before, *requests.cas.lines])
        yield method("cas", "key, old, value", request, [*lines, _UNKNOWN])


def _if_matches(name: str, pattern: str | None, *lines: str) -> list[str]:
    guard = f"{name} and " if pattern is None else ""
    return [f"if {guard}re.fullmatch({name}, reply):", *(f"    {line}" for line in lines)]


def _sending(call: str, request: Request) -> list[str]:
    return [*request.lines, f"{call}({request.expression})"]


def _leads(requests: Requests, lessons: Lessons) -> str:
    redirects = "" if requests.api == "command" else ", follows_redirects=False"
    if requests.leader and (test := requests.leader_test):
        asking = _sending("reply = client.send", requests.leader)
        lines = [f"client = Client(node{redirects})", *asking, *test.lines]
        return _method("leads", [*lines, f"return {test.expression}"])
    if lessons.leader is not None:
        return _leads_by_pattern(lessons.leader, lessons.term)
    if (roles := lessons.roles) is not None:
        if roles.loss is None:
            return _leads_by_wins(roles.pattern, roles.term)
        remark = "# During a failover, the nodes logged this when they gained and lost the lead."
        lines = [remark, f"roles = {raw_string(roles.pattern)}"]
        return _leads_by_log(lines, f"node.last_logged(roles) == {string(roles.gain)}", roles.term)
    if lessons.leader_serves is None:
        return _NO_LEADS
    return _LEADS_BY_WRITE.format(
        served=lessons.leader_serves,
        redirects=redirects,
        read='    client.get("k2000000000")\n' if lessons.leader_serves == "reads" else "",
    )


def _leads_by_pattern(pattern: str, term: str | None = None) -> str:
    if "leader" in pattern.lower() and "|" not in pattern:  # no other role can match
        return _leads_by_wins(pattern, term)
    condition = '"leader" in node.last_logged(roles).lower()'
    return _leads_by_log([f"roles = {raw_string(pattern)}"], condition, term)


def _leads_by_log(lines: list[str], condition: str, term: str | None) -> str:
    """The `lines` define `roles`, the pattern of the lines that may have the term."""
    if term is None:
        return _BY_LOG + _method("leads", [*lines, f"return {condition}"])
    ending = [
        f"is_leader = {condition}",
        f"term = re.search({raw_string(term)}, node.last_logged(roles, whole_line=True))",
        _CONFIRM_TERM,
        "return gong.Term(int(term[1]), is_guess=True) if is_leader and term else is_leader",
    ]
    return _BY_LOG + _method("leads", [*lines, *ending])


def _leads_by_wins(pattern: str, term: str | None) -> str:
    lines = [
        "# A node logs this when it wins, but nothing when it is deposed. The last winner leads.",
        f"won = {raw_string(pattern)}",
        "winner = node.last_to_log(won)",
    ]
    if term is None:
        lines.append("return winner is node and bool(node.last_logged(won))")
        return _BY_LOG + _method("leads", lines)
    ending = [
        "lines = (each.last_logged(won, whole_line=True) for each in (node, winner))",
        f"own, last = (re.findall({raw_string(term)}, line)[:1] for line in lines)",
        _CONFIRM_TERM,
        "return own and own == last and gong.Term(int(own[0]), is_guess=True)",
    ]
    return _BY_LOG + _method("leads", [*lines, *ending])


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
    if command.timeout_s:
        declarations.append(f"start_timeout_s = {command.timeout_s:g}")
    account = ""
    if command.user:
        client = f"from gong.harness.adapters.accounts import Account\n{client}"
        account = _ACCOUNT.format(name=string(command.user))
        preparation = [*preparation, "USER.take_over(node.data)"]
    if preparation:
        methods.append(_method("set_up", preparation))
    imports = "".join(f"import {module}\n" for module in sorted(modules))
    body = indent("\n".join([*declarations, _CLOCKS, *methods, _MAKE_CLIENT, *last]), "    ")
    text = f"{imports}\nimport gong\n{client}\n\n{account}class Cluster(gong.System):\n{body}\n\n"
    return text.lstrip()


def _method(name: str, lines: list[str], parameters: str = "node") -> str:
    return f"def {name}(self, {parameters}):\n{_indented(lines, 1)}"


def _indented(lines: list[str], levels: int) -> str:
    return "".join(f"{'    ' * levels}{line}\n" for line in lines)
