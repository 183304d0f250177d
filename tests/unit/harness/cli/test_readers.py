"""`--reader` reads any layout, a refusal prints its skeleton, and a verdict says what it left out."""

import ast
import json
from pathlib import Path

import pytest

from gong.history import load
from tests.support.command_line import caller

CALLS = [
    {"who": 1, "req": {"op": "put", "n": 1, "lost": False}, "at": [10, 20], "dc": "a"},
    {"who": 9, "req": {"op": "ping"}, "at": [10, 20], "dc": "a"},
    {"who": 1, "req": {"op": "put", "n": 2, "lost": True}, "at": [30, 40], "dc": "a"},
    {"who": 2, "req": {"op": "get"}, "at": [50, None], "err": "timeout", "dc": "a"},
    {"who": 3, "req": {"op": "get"}, "at": [50, 60], "got": 1, "dc": "a"},
]
READER = """\
import gong
def read(path):
    print("reading")
    for line, r in gong.records(path):
        if r["req"]["op"] != "ping":
            yield {"line": line, "process": r["who"], "f": r["req"]["op"], "value": r["req"].get("n"),
                   "output": r.get("got"), "call": r["at"][0], "return": r["at"][1], "error": r.get("err")}
"""
WRITE = '{"process": 1, "f": "write", "value": 1, "call": 1, "return": 2}'


@pytest.fixture
def gong(capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("calls.jsonl").write_text("".join(f"{json.dumps(call)}\n" for call in CALLS))
    Path("mine.py").write_text(READER)
    return caller(capsys)


def checked(gong, *more):
    return gong("check", "calls.jsonl", "--model", "kv", "--reader", "mine.py", *more)


def test_a_counterexample_has_the_lines_and_the_fields_that_the_reader_left_out(gong):
    code, out, err = checked(gong)
    assert (code, err) == (1, "reading\n")
    assert (
        "Not checked: the fields req.lost and dc; 1 record that yielded no operation; "
        '1 get without a result ("timeout" 1).'
    ) in out
    assert "(process 1, line 3; req.lost: true)." in out
    result = json.loads(checked(gong, "--json").out)
    assert [step["line"] for step in result["counterexample"]["steps"]] == [1, 3, 5]
    assert result["not_checked"] == {
        "fields": ["req.lost", "dc"], "skipped_records": 1, "without_result": {"get": 1},
        "errors": {"timeout": 1},
    }  # fmt: skip


def test_without_lines_the_records_are_counted(gong):
    Path("mine.py").write_text(READER.replace('"line": line, ', ""))
    out = checked(gong).out
    assert "(process 3, record 4)" in out
    assert "line " not in out
    assert "any records that the reader has skipped" in out
    steps = json.loads(checked(gong, "--json").out)["counterexample"]["steps"]
    assert {step["line"] for step in steps} == {None}


@pytest.mark.parametrize("copy", ["r", "dict(r)", "{**r}", "r | {}", "dict(r.items())"])
def test_a_record_that_is_used_whole_has_no_ignored_fields(gong, copy):
    Path("calls.jsonl").write_text(WRITE.replace("write", "put"))
    Path("mine.py").write_text(
        f"import gong\nread = lambda path: [{copy} for _, r in gong.records(path) if r['f']]"
    )
    assert json.loads(checked(gong, "--json").out)["not_checked"]["fields"] == []


@pytest.mark.medium
@pytest.mark.parametrize(
    ("source", "problem"),
    [
        (
            READER.replace('r["who"]', 'r["client"]'),
            "mine.py, line 6: the reader raised KeyError: 'client' (with line = 1)",
        ),
        ("def read(path:", "mine.py, line 1: the reader raised SyntaxError"),
        (
            "def read(path):\n    raise SystemExit(0)",
            "mine.py, line 2: the reader raised SystemExit",
        ),
        (
            "def read(path):\n    yield next(iter(()))",
            "mine.py, line 2: the reader raised StopIteration",
        ),
        ("read = lambda path: map(int, path)", "the reader raised ValueError"),
        ("def read(): pass", "mine.py: the reader raised TypeError"),
        ("def other(path): pass", "mine.py has no function read(path)"),
        ("def read(path): pass", "the reader returned None"),
        ("read = lambda path: [7]", "record 1: the reader yielded 7, expected a dictionary"),
        (
            READER.replace('"process"', '"client"'),
            "calls.jsonl:1: the reader yielded the field 'client'",
        ),
        (READER.replace(": line", ": line - 1"), "the reader yielded the line 0"),
        (
            READER.replace('r["who"]', "..."),
            "calls.jsonl:1: the reader yielded `...`; replace each",
        ),
        (READER.replace('r["who"]', "object()"), "expected a value that JSON can hold"),
        (
            "read = lambda path: [dict(type='invoke', process=1, f='get')] * 2",
            "record 2: process 1 invokes again while its invocation in record 1",
        ),
    ],
)
def test_a_mistake_in_the_reader_is_reported_with_its_place(gong, source, problem):
    Path("mine.py").write_text(source)
    code, out, err = checked(gong)
    assert (code, out) == (254, "")
    assert problem in err


@pytest.mark.parametrize("flags", ["--format csv", "--field f=op", "--key-fields dc"])
def test_a_reader_excludes_the_other_declarations(gong, flags):
    assert "a reader takes the place of" in checked(gong, *flags.split()).err


def test_no_output_overwrites_the_reader(gong):
    assert "would overwrite mine.py" in checked(gong, "--certificate", "mine.py").err


@pytest.mark.slow
def test_each_command_calls_the_reader_once_and_no_file_starts_it(gong):
    commands = (
        "check calls.jsonl --model kv --certificate proof.json --html page.html",
        "verify calls.jsonl proof.json", "stats calls.jsonl", "report calls.jsonl --model kv",
        "convert calls.jsonl plain.jsonl",
    )  # fmt: skip
    for command in commands:
        code, _, err = gong(*command.split(), "--reader", "mine.py:read")
        assert (code, err.count("reading\n")) == (command.startswith("check"), 1), err
    assert "--reader mine.py:read" in Path("page.html").read_text()
    assert gong("check", "plain.jsonl", "--model", "kv").code == 1
    code, _, err = gong("verify", "calls.jsonl", "proof.json")
    assert (code, "reading\n" in err) == (254, False)


def test_a_client_may_go_on_after_an_unknown_outcome_and_keywords_lose_their_colons():
    kinds = (":invoke", ":info", ":invoke", ":ok")
    events = [{"type": kind, "process": 1, "f": ":write", "value": 1} for kind in kinds]
    found = load("any name", reader=lambda _: events).operations
    assert [(o.process, o.f) for o in found] == [(1, "write"), ("1 (2)", "write")]


def test_a_reader_can_mark_a_read_as_final():
    read = {"process": 1, "f": "read", "output": [], "call": 1, "return": 2}
    history = load("any name", reader=lambda _: [read, read | {"final": True}])
    assert history.extra_fields(history.operations, iter) == [{}, {"final": True}]


HOSTILE = 'x\nimport os\rimport re\x0c\x85\u2028\x1b[2J"""{comments}\\'


@pytest.mark.parametrize(
    ("content", "loop"),
    [
        (json.dumps({HOSTILE: HOSTILE, "verb": 1}), "gong.records"),
        ('a,b,"c\nimport os"\n1,2,"3\nimport os"\n', "open"),
        ('a,b,c\n1,2,"3\nimport os"\n', "gong.records"),
        ('{:who 1 :what "\nimport os"}\n{:who 2}', "gong.records"),
        (f"a log of some length\n{HOSTILE}\n".replace("\r", ""), "open"),
        ('[1, "put", "x"]\n[2, "get", "x"]\n', "open"),
    ],
)
def test_the_text_of_a_file_stays_in_the_comments_of_the_skeleton(gong, content, loop):
    Path("own").write_text(content)
    code, _, err = gong("check", "own")
    skeleton = err.partition("--reader reader.py.\n")[2]
    code_lines = [line for line in skeleton.splitlines() if not line.lstrip().startswith("#")]
    assert code == 254
    assert ast.dump(ast.parse(skeleton)) == ast.dump(ast.parse("\n".join(code_lines)))
    assert f"{loop}(path)" in skeleton
    assert all(line.isprintable() for line in skeleton.split("\n"))
    assert not any("import os" in line for line in code_lines)


def porcupine(number, code, value, result):
    request = {"Op": code, "Key": "x", "Value": value}
    times = {"Call": 10 * number, "Return": 10 * number + 5}
    return {"ClientId": 1, "Input": request, "Output": {"Value": result}, **times}


def flat(number, code, value, result):
    times = {"start": 10 * number, "end": 10 * number + 5}
    return {"client": 1, "kind": code, "key": "x", "value": value, "result": result, **times}


@pytest.mark.medium
@pytest.mark.parametrize("layout", [porcupine, flat])
@pytest.mark.parametrize(("seen", "expected"), [("", 0), ("a", 1)])
def test_a_skeleton_for_codes_needs_only_their_names(gong, layout, seen, expected):
    calls = [(0, "", ""), (1, "a", ""), (0, "", "a"), (2, "", ""), (0, "", seen)]
    Path("own").write_text(json.dumps([layout(at, *call) for at, call in enumerate(calls)]))
    skeleton = gong("check", "own").err.partition("--reader reader.py.\n")[2]
    Path("reader.py").write_text(skeleton)
    assert "replace each" in gong("check", "own", "--reader", "reader.py").err
    names = '{0: "get", 1: "put", 2: "delete"}'
    Path("filled.py").write_text(skeleton.replace("{0: ..., 1: ..., 2: ...}", names))
    assert gong("check", "own", "--reader", "filled.py").code == expected


@pytest.mark.medium
@pytest.mark.parametrize("names", [("put", "CAS"), (0, 1)])
def test_a_skeleton_asks_for_the_old_value_and_the_result_of_a_cas(gong, names):
    calls = [(names[0], "a", "", False), (names[1], "b", "a", True), (names[1], "c", "a", True)]
    records = [
        flat(at, f, value, "") | {"expected": old, "swapped": has_swapped}
        for at, (f, value, old, has_swapped) in enumerate(calls)
    ]
    Path("own").write_text(json.dumps(records))
    skeleton = gong("check", "own", "--model", "kv").err.partition("--reader reader.py.\n")[2]
    skeleton = skeleton.replace("{0: ..., 1: ...}", '{0: "put", 1: "cas"}')
    skeleton = skeleton.replace("[...", "[r['expected']").replace("... if", "r['swapped'] if")
    Path("reader.py").write_text(skeleton)
    assert gong("check", "own", "--reader", "reader.py").code == 1


@pytest.mark.medium
def test_the_advice_for_a_placeholder_works_after_a_delete(gong):
    calls = [("put", "a", ""), ("get", "", "a"), ("delete", "", ""), ("get", "", "")]
    Path("own").write_text(json.dumps([flat(at, *call) for at, call in enumerate(calls)]))
    rule = gong("check", "own").err.partition("--field ")[2].split()[0]
    assert gong("check", "own", "--field", rule.replace("FIELD", "result")).code == 0


@pytest.mark.medium
@pytest.mark.parametrize(("last", "expected"), [("b", 0), ("old x", 1)])
def test_the_advice_for_preloaded_keys_works(gong, last, expected):
    calls = [
        ("get", None, "old x"),
        ("get", None, "old y"),
        ("put", "b", None),
        ("get", None, last),
    ]
    records = [flat(at, *call) | {"key": "xyxx"[at]} for at, call in enumerate(calls)]
    Path("own").write_text(json.dumps(records))
    model = gong("check", "own").out.partition("pass --model ")[2].split()[0]
    assert gong("check", "own", "--model", model).code == expected


def test_a_mistake_in_the_layout_of_gong_gets_no_skeleton(gong):
    Path("own").write_text(WRITE.replace('"return": 2', '"return": 0'))
    assert gong("check", "own").err.count("\n") == 1


@pytest.mark.parametrize("name", ["rejected", "comment"])
def test_a_pass_names_the_ignored_fields_without_a_reader_too(gong, name):
    record = json.loads(WRITE) | {name: True}
    Path("own").write_text(f"{WRITE}\n{json.dumps(record)}\n".replace('"f"', '"key": 1, "f"'))
    code, out, _ = gong("check", "own", "--model", "register", "--known-failure", "no result")
    assert (code, out.splitlines()[1]) == (0, f"  Not checked: the field {name}.")


def test_a_reader_can_declare_that_several_files_share_a_clock(gong):
    Path("mine.py").write_text(
        READER.replace('print("reading")', 'yield {"history": 1, "clock": "c"}')
    )
    for name, calls in (("calls.jsonl", CALLS[:3]), ("reads.jsonl", CALLS[3:])):
        Path(name).write_text("".join(f"{json.dumps(call)}\n" for call in calls))
    code, out, err = checked(gong, "reads.jsonl", "--together")
    assert code == 1, err
    assert "Not checked: the fields req.lost and dc; 1 record that yielded no operation" in out


@pytest.mark.parametrize("model", [[], ["--model", "kv"]])
def test_a_result_with_parts_gets_a_skeleton(gong, model):
    put = json.loads(WRITE) | {"f": "put", "value": "red"}
    get = {
        "process": 1,
        "f": "get",
        "output": {"found": True, "value": "red"},
        "call": 3,
        "return": 4,
    }
    Path("h.json").write_text(json.dumps([put, get]))
    code, _, err = gong("check", "h.json", *model)
    assert code == 254
    assert "def read(path):" in err


def test_a_field_that_may_be_the_return_time_is_not_taken_for_the_result(gong):
    Path("own").write_text('{"kind": "read", "invoke": 3, "response": 4, "value": 1}')
    assert '"output": ...,' in gong("check", "own").err


def test_calls_and_returns_are_recognised_in_a_field_of_any_name(gong):
    Path("own").write_text('{"action": "call", "who": 1}\n{"action": "return", "who": 1}')
    assert "\"type\": {'call': 'invoke', 'return': ...}[r['action']]" in gong("check", "own").err


def test_the_hints_of_a_skeleton_name_the_operations_of_the_model(gong):
    Path("own").write_text(json.dumps(flat(0, 1, "a", "") | {"queue size": 1}))
    err = gong("check", "own", "--model", "fifo-queue").err
    assert ('"enqueue"' in err, "cas" in err) == (True, False)


def test_a_field_that_only_a_late_record_has_is_named_too(gong):
    late = {"who": 1, "req": {"put": 2, "ttl": 5}}
    records = [{"who": 1, "req": {"put": 1}}] * 3 + [late, {"who": 1, "req": {"put": 3}, "dc": 1}]
    Path("calls.jsonl").write_text("".join(f"{json.dumps(record)}\n" for record in records))
    Path("mine.py").write_text(
        "import gong\n"
        "def read(path):\n"
        "    for line, r in gong.records(path):\n"
        "        yield {'line': line, 'process': r['who'], 'f': 'put', 'value': r['req']['put'],\n"
        "               'call': 2 * line, 'return': 2 * line + 1}\n"
    )
    assert json.loads(checked(gong, "--json").out)["not_checked"]["fields"] == ["req.ttl", "dc"]
