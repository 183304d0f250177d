"""The generated code says what the templates say, and any text is only data in it."""

import ast
import shlex
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import given, strategies

from gong import InputError, Node
from gong.harness.first_test.command import Command
from gong.harness.first_test.lessons import Lessons
from gong.harness.first_test.literals import Code, raw_string, string
from gong.harness.first_test.requests import Requests
from gong.harness.first_test.roles import Roles
from gong.harness.first_test.source import complete_test, skeleton


def nodes_of(count=3, data=Path("/a b")):
    nodes = [
        Node(
            number=n,
            host="h",
            data=data,
            ports={"main": 10 * n, "raft": 100 * n}.get,
            links=None,
            group=lambda: nodes,
        )
        for n in range(1, count + 1)
    ]
    return nodes


def words_of(template, number=2, method="command", count=3):
    nodes = nodes_of(count)
    names = {}
    exec(skeleton(Command(f"kv {{port}} {template}"), count), names)
    return shlex.split(getattr(names["Cluster"](), method)(nodes[number - 1]))[2:]


@pytest.mark.parametrize(
    ("template", "expected"),
    [
        ("{id} {id-1} {name} {port+1}", ["2", "1", "n2", "21"]),
        ("{all} --peers={others}", ["h:10,h:20,h:30", "--peers=h:10,h:30"]),
        ('{others| } "{others| }"', ["h:10", "h:30", "h:10 h:30"]),
        ("{others:http://{host}:{port}}", ["http://h:10,http://h:30"]),
        ("{all:{id},{address.raft}|;}", ["1,h:100;2,h:200;3,h:300"]),
        ("{others:-p {port}| }", ["-p", "10", "-p", "30"]),
        ("""'{{others:"{id}": {port.raft}}}'""", ['{"1": 100,"3": 300}']),
        ("""'[{others:{"a":{"id":{id}}}}]'""", ['[{"a":{"id":1}},{"a":{"id":3}}]']),
        ("""'[{others:{{"id":{id}}}|;}]'""", ['[{"id":1};{"id":3}]']),
        ('{data}/x "{data}/y"', ["/a b/x", "/a b/y"]),
    ],
)
def test_placeholders(template, expected):
    assert words_of(template) == expected


def test_an_empty_list_is_still_an_argument():
    assert words_of("{others}", 1, count=1) == [""]


def test_nodes_bootstrap_or_join_only_at_their_first_start():
    template = "{bootstrap:-new} {join:-join {address}} -v"
    assert words_of(template, 1, "first_command") == ["-new", "-v"]
    assert words_of(template, 3, "first_command") == ["-join", "h:10", "-v"]
    assert words_of(template, 3) == ["-v"]


@pytest.mark.parametrize(
    "template",
    [
        "",
        "kv 80",
        "kv {port} {peers}",
        "kv {address+1}",
        "kv '{port}",
        "cd a && kv {port}",
        "kv {port} {all:{id}",
        "kv {port} {all:{others}}",
    ],
)
def test_an_invalid_command_is_refused(template):
    with pytest.raises(InputError, match="--command"):
        Command(template)


def test_a_file_keeps_its_quotes_and_other_braces(tmp_path):
    text = "a = 'it\\'s ${HOME}' {b: c}\n{others:peer {id}|\n}"
    names = {}
    exec(skeleton(Command("kv", ["etc/kv.conf=port {port}", f"other={text}"]), 3), names)
    names["Cluster"]().set_up(nodes_of(data=tmp_path)[1])
    assert (tmp_path / "etc/kv.conf").read_text() == "port 20\n"
    assert (tmp_path / "other").read_text() == "a = 'it\\'s ${HOME}' {b: c}\npeer 1\npeer 3\n"


def test_a_skeleton_sends_short_values_because_no_trial_has_tried_long_ones():
    names = {}
    exec(skeleton(Command("kv {port}"), 3), names)
    assert names["Cluster"].value_bytes_max == 100


@pytest.mark.parametrize("file", ["kv.conf", "=x", "/etc/kv=x", "../kv=x", "kv={peers}"])
def test_an_invalid_file_is_refused(file):
    with pytest.raises(InputError, match="--file"):
        Command("kv {port}", [file])


@pytest.mark.parametrize(
    ("template", "expected"),
    [
        ("kv {port} {key} {value}", ["kv", "20", "k 1", "$(x) 'y"]),
        ("kv 'set {key}={value}' {data}", ["kv", "set k 1=$(x) 'y", "/a b"]),
        ("kv {others:-p {id}| } {key}{value}", ["kv", "-p", "1", "-p", "3", "k 1$(x) 'y"]),
        ("kv '{others| }' {key}{value}", ["kv", "h:10 h:30", "k 1$(x) 'y"]),
        ("AT={all} kv {key}{value}", ["env", "AT=h:10,h:20,h:30", "kv", "k 1$(x) 'y"]),
    ],
)
def test_a_client_command_is_split_before_it_is_filled_in(template, expected):
    put = Requests.parse("command", put=template, get="kv {key}").put
    client = SimpleNamespace(node=nodes_of()[1])
    assert put.evaluate(self=client, key="k 1", value="$(x) 'y") == expected


@pytest.mark.parametrize(("place", "is_local"), [("{port}", True), ("{host} {port}", False)])
def test_a_client_that_takes_only_a_port_keeps_the_nodes_on_localhost(place, is_local):
    requests = Requests.parse("command", put=f"kv {place} {{key}} {{value}}", get="kv {key}")
    lessons = Lessons(written="0", found="0 (.*)", attributes={})
    source = complete_test(Command("kv {address}"), 3, requests, lessons)
    assert ('network="proxies"' in source) == is_local


@pytest.mark.parametrize("roles", [Roles("won", "lost"), None])
def test_only_a_server_that_has_failed_over_promises_progress(roles):
    requests = Requests.parse("lines", put="SET {key} {value}", get="GET {key}")
    lessons = Lessons(written="OK", found="(.*)", attributes={}, roles=roles)
    names = {}
    exec(complete_test(Command("kv {address}"), 3, requests, lessons), names)
    assert names["Cluster"].progress_within_s == (30 if roles else None)


def test_a_joining_command_names_both_nodes():
    join = "kv {join:{address}} add {id}"
    requests = Requests.parse("command", put="kv {key} {value}", get="kv {key}", join=join)
    assert requests.join.evaluate(node=nodes_of()[2]) == ["kv", "h:10", "add", "3"]


def written_test(api="http", **options):
    put, get = ("PUT /{key} {value}", "GET /{key}") if api == "http" else ("{key} {value}", "{key}")
    requests = Requests.parse(api, put=put, get=get, **options)
    lessons = Lessons(written="200", found="(.*)", attributes={})
    names = {"__file__": __file__}
    exec(complete_test(Command("kv {address}"), 3, requests, lessons), names)
    return names["Client"], names["Cluster"]()


@pytest.mark.parametrize(
    ("api", "reply", "options", "leaders"),
    [
        ("http", '200 [{"node": "n2"}]', {"leader_path": "0.node"}, [2]),
        ("http", '200 [{"node": "n2"}]', {"leader_path": "$[0].node"}, [2]),
        ("http", '200 {"a": {"b": 2}}', {"leader_path": "a.b={id-1}"}, [3]),
        ("http", '200 {"a": true}', {"leader_path": "a"}, [1, 2, 3]),
        ("http", '200 {"a": null}', {"leader_path": "a.b"}, []),
        ("http", '200 "n1"', {}, [1]),
        ("http", "503 not the leader", {"leader_pattern": "leader"}, []),
        ("resp", "$role:master", {"leader_pattern": "^role:master"}, [1, 2, 3]),
        ("command", "0 n3", {}, [3]),
    ],
)
def test_a_node_leads_if_its_own_reply_says_so(api, reply, options, leaders):
    client, cluster = written_test(api, leader_request="GET /status", **options)
    client.send = lambda *_: reply
    assert [node.number for node in nodes_of() if cluster.leads(node)] == leaders


def test_the_first_node_gets_the_setup_in_order_after_the_joins():
    setup = ["PUT /db?at={address}", 'PUT /f {"f": "function(d) { return [d]; }"}']
    client, cluster = written_test(join="PUT /{name}", setup=setup)
    sent = []
    client.send = lambda self, request: sent.append((self.node.name, request)) or "201"
    cluster.begin(nodes_of())
    assert sent == [("n1", each) for each in ("PUT /n2", "PUT /n3", "PUT /db?at=h:10", setup[1])]


@pytest.mark.parametrize(
    "options",
    [
        {"leader_path": "a"},
        {"leader_request": "GET /", "leader_path": "a="},
        {"leader_request": "GET /", "leader_path": "a", "leader_pattern": "b"},
    ],
)
def test_an_unclear_question_for_the_leader_is_refused(options):
    with pytest.raises(InputError, match="--leader-path"):
        written_test(**options)


@pytest.mark.slow
@given(strategies.text("'\"\\{}\n\r\0Naé\u2028"))
def test_any_text_stays_text(text):
    assert ast.literal_eval(raw_string(text)) == ast.literal_eval(string(text)) == text
    names = {}
    exec(f"result = {string(text, Code('1'), text)}", names)
    assert names["result"] == f"{text}1{text}"
