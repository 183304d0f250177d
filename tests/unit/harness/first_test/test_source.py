"""The generated code says what the templates say, and any text is only data in it."""

import ast
import shlex
from pathlib import Path

import pytest
from hypothesis import given, strategies

from gong import InputError, Node
from gong.harness.first_test.command import Command
from gong.harness.first_test.literals import Code, raw_string, string
from gong.harness.first_test.source import skeleton


def words_of(template, number=2, method="command", count=3):
    nodes = [
        Node(
            number=n,
            host="h",
            data=Path("/a b"),
            ports={"main": 10 * n, "raft": 100 * n}.get,
            links=None,
            group=lambda: nodes,
        )
        for n in range(1, count + 1)
    ]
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
    ["", "kv 80", "kv {port} {peers}", "kv {address+1}", "kv '{port}", "cd a && kv {port}"],
)
def test_an_invalid_command_is_refused(template):
    with pytest.raises(InputError, match="--command"):
        Command(template)


@pytest.mark.slow
@given(strategies.text("'\"\\{}\n\r\0Naé\u2028"))
def test_any_text_stays_text(text):
    assert ast.literal_eval(raw_string(text)) == ast.literal_eval(string(text)) == text
    names = {}
    exec(f"result = {string(text, Code('1'), text)}", names)
    assert names["result"] == f"{text}1{text}"
