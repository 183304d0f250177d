"""`--field` reads other layouts."""

import json

import pytest

from gong.history import HistoryError, Outcome, load
from tests.support.command_line import caller


def operations(last_read):
    """Yield the client, name, argument, result, call and success. Only a read of "a" is stale."""
    yield 1, "Get", "", "", 10, True
    yield 1, "Put", "a", "", 20, True
    yield 2, "Put", "b", "", 30, True
    yield 1, "Put", "c", "", 40, False
    yield 1, "Get", "", last_read, 50, True


def nested(operation):
    client, f, value, result, time, is_ok = operation
    yield {
        "client_id": client, "input": {"type": f, "key": "x", "value": value}, "call": time,
        "output": {"status": "ok" if is_ok else "error", "value": result}, "return_time": time + 5,
    }  # fmt: skip


def flat(operation):
    client, f, value, result, time, is_ok = operation
    yield {
        "worker_no": client, "what": f.replace("Put", "SET"), "key": "x", "write_value": value,
        "read_value": result or "nil", "sent_us": time, "latency_us": 5,
        "err": "" if is_ok else "connection reset",
    }  # fmt: skip


def enums(operation):
    client, f, value, result, time, is_ok = operation
    yield {
        "client": client, "op": {f: {"key": "x", "value": value or None}},
        "start": {"secs": time, "nanos": 7}, "end": {"secs": time + 5, "nanos": 0},
        "result": {"Ok": result or None} if is_ok else "Timeout",
    }  # fmt: skip


def events(operation):
    client, f, value, result, time, is_ok = operation
    yield {"thread": client, "ev": "inv", "cmd": f, "key": "x", "v": value, "t": time}
    yield {"thread": client, "ev": "res", "got": result, "success": is_ok, "t": time + 5}


def keywords(operation):
    client, f, value, result, _, is_ok = operation
    head = {"process": client, "f": f":{f}", "node": 3}
    yield {**head, "type": ":invoke", "value": value or None}
    yield {**head, "type": ":ok" if is_ok else ":info", "value": value or result or None}


def paired_by_id(operation):
    client, f, value, result, time, is_ok = operation
    yield {"op_id": time, "client": client, "event": "call", "op": f, "value": value}
    yield {
        "op_id": time,
        "event": "return" if is_ok else "timeout",
        "result": "OK" if value else result,
    }


def without_empty_fields(operation):
    client, f, value, result, time, is_ok = operation
    ending = {"return": time + 5, "result": "ok"} if is_ok else {"result": "unknown"}
    request = {"client": client, "op": f, "key": "x", "read_mode": "quorum", "call": time}
    yield {**request, "value": value or result or None, **ending}


def with_remarks_and_numbers_as_strings(operation):
    client, f, value, result, _, is_ok = operation
    numbers = {"a": 403, "b": 405, "c": 404}
    read = str(numbers[result]) if result else None
    yield {"type": "info", "note": "next round"}
    yield {"process": client, "type": "invoke", "f": f, "value": numbers.get(value)}
    yield {"process": client, "type": "ok" if is_ok else "info", "f": f, "value": read}


def save(path, records):
    if path.suffix == ".csv":
        names = list(dict.fromkeys(name for record in records for name in record))
        rows = [names, *([record.get(name, "") for name in names] for record in records)]
        path.write_text("".join(",".join(map(str, row)) + "\n" for row in rows))
    elif path.suffix == ".json":
        path.write_text(json.dumps(records))
    else:
        path.write_text("".join(json.dumps(record) + "\n" for record in records))
    return path


def history(path, layout, last_read="c"):
    return save(path, [record for each in operations(last_read) for record in layout(each)])


FLAT = (
    "f=what:SET=put call_us=sent_us duration_us=latency_us process=worker_no "
    "outcome=err:=ok,*=info value=write_value output=read_value:nil=null"
)
NESTED = (
    "f=input.type key=input.key outcome=output.status:error=info value=input.value "
    "output=output.value:=null"
)
ENUMS = (
    "f=op call=start.secs,start.nanos return=end.secs,end.nanos key=op.*.key outcome=result "
    "value=op.*.value output=result.*"
)
EVENTS = "type=ev:inv=invoke,res=return time=t value=v"


@pytest.mark.medium
@pytest.mark.parametrize(("last_read", "status"), [("c", 0), ("a", 1)])
@pytest.mark.parametrize(
    ("layout", "name", "rules"),
    [
        (nested, "h.json", NESTED), (nested, "h.jsonl", NESTED), (flat, "h.csv", FLAT),
        (flat, "h.json", FLAT), (enums, "h.jsonl", ENUMS),
        (events, "h.jsonl", f"{EVENTS} outcome=success:false=info output=got:=null"),
        (events, "h.csv", f"{EVENTS} outcome=success:False=info output=got"),
        (keywords, "h.jsonl", "f=f::Get=Get,:Put=Put process=process node=node"),
        (paired_by_id, "h.jsonl", "process=op_id output=result:=null"),
        (without_empty_fields, "h.jsonl", "return=return outcome=result"),
        (with_remarks_and_numbers_as_strings, "h.jsonl", "f=f:=skip value=value:*=json"),
    ],
)  # fmt: skip
def test_the_rules_give_the_verdict(capsys, tmp_path, *, layout, name, rules, last_read, status):
    gong, file = caller(capsys), history(tmp_path / name, layout, last_read)
    code, _, refusal = gong("check", file)
    assert code == 254
    assert "`gong check" not in refusal
    code, out, err = gong("check", file, "--json", *flags(*rules.split()))
    assert code == status, err
    result = json.loads(out)
    assert (result["ok"], result["info"]) == (4, 1)
    if status == 0:
        assert result["warnings"] == []


RULES = "f=input.type", "value=input.value", "output=output.value:=null"


def flags(*rules):
    return [word for rule in rules for word in ("--field", rule)]


@pytest.mark.slow
def test_every_command_takes_the_option(capsys, tmp_path):
    gong, file = caller(capsys), history(tmp_path / "h.json", nested)
    proof, copy = tmp_path / "proof.json", tmp_path / "copy.jsonl"
    for command, *rest in (
        ["check", "--certificate", proof], ["verify", proof], ["stats"], ["report"],
        ["convert", copy],
    ):  # fmt: skip
        code, _, err = gong(command, file, *rest, *flags(*RULES, "outcome=output.status:e*=info"))
        assert code == 0, err
    assert gong("check", copy)[0] == 0


@pytest.mark.parametrize(
    ("rule", "problem"),
    [
        ("key=input.key", "has an ambiguous outcome"),
        ("key=input.kye", "no record has the field input.kye"),
        ("name=input.type", "expected one of process, f"),
        ("key", "expected NAME=PATH"),
        ("f=other", "f is given twice"),
        ("outcome=output.status:error", "expected WORD=MEANING"),
        ("outcome=output.status:error=bad", "must mean one of ok, fail, info"),
        ("duration_ms=return_time", "name the units of both"),
    ],
)
def test_wrong_or_incomplete_rules_are_refused(capsys, tmp_path, rule, problem):
    file = history(tmp_path / "h.json", nested)
    code, _, err = caller(capsys)("check", file, *flags(*RULES, rule))
    assert code == 254
    assert problem in err


def test_a_table_without_a_header_has_numbered_columns(tmp_path):
    file = tmp_path / "h.csv"
    file.write_text("0,7,,1,2,y\n9,,,2,3,y\n1,7,8,3,4,y\n0,9,,5,6,n\n")
    fields = {
        "process": "", "f": "0:0=write,1=cas,9=skip", "value": "2|1", "call": "3", "return": "4",
        "cas.value": "1,2", "cas.output": "5:y=true,n=false", "write.outcome": "5:y=ok,n=fail",
    }  # fmt: skip
    found = [(o.line, o.f, o.value, o.outcome) for o in load(file, fields=fields).operations]
    assert found == [
        (1, "write", 7, Outcome.OK), (3, "cas", [7, 8], Outcome.OK),
        (4, "write", 9, Outcome.FAILED),
    ]  # fmt: skip


def test_the_array_can_be_named(tmp_path):
    write = {"process": 1, "f": "write", "value": 1, "call": 1, "return": 2}
    file = save(tmp_path / "h.json", {"a": [write], "b": [write | {"process": 2}]})
    with pytest.raises(HistoryError, match="records=a,b"):
        load(file)
    for name, processes in ("b", [2]), ("*", [1, 2]):
        assert [o.process for o in load(file, fields={"records": name}).operations] == processes


def test_a_path_need_only_be_in_one_of_several_files(tmp_path):
    times = {"process": 1, "call": 10**14, "return": 10**14 + 5}
    writer = save(tmp_path / "w.json", [{"f": "write", "sent": 1, **times}])
    reader = save(tmp_path / "r.json", [{"f": "read", "seen": 1, **times}])
    merged = load([writer, reader], fields={"value": "sent", "output": "seen"})
    assert {(o.value, o.output) for o in merged.operations} == {(1, None), (None, 1)}


def test_an_outcome_in_the_field_result_is_no_violation(capsys, tmp_path):
    records = [r for each in operations("b") if each[-1] for r in without_empty_fields(each)]
    gong, file = caller(capsys), save(tmp_path / "h.jsonl", records)
    code, _, refusal = gong("check", file, "--model", "kv")
    assert code == 254
    assert "may be its outcome" in refusal
    assert gong("check", file, "--model", "kv", *flags("outcome=result"))[0] == 0


def test_a_path_enters_json_in_a_string(tmp_path):
    write = {"process": 1, "f": "write", "body": '{"n": 7}', "call": 1, "return": 2}
    file = save(tmp_path / "h.jsonl", [write])
    assert load(file, fields={"value": "body.n"}).operations[0].value == 7


def test_a_verdict_names_what_the_rules_have_left_out(capsys, tmp_path):
    common = {"client": 1, "key": "x", "status": "hidden", "meta": {"f": 1, "host": "a"}}
    records = [
        {**common, "op": "put", "value": 1, "start": 1, "end": 2, "err": None},
        {**common, "op": "ping", "start": 3, "end": 4, "err": None},
        {**common, "op": "get", "start": 5, "end": 6, "err": "key does not exist"},
    ]
    rules = flags("f=op:ping=skip", "outcome=err:=ok,*=info", "node=meta.f")
    _, out, _ = caller(capsys)("check", save(tmp_path / "h.jsonl", records), *rules, "--json")
    assert json.loads(out)["not_checked"] == {
        "fields": ["meta.host", "status"], "skipped_records": 1, "without_result": {"get": 1},
        "errors": {"key does not exist": 1},
    }  # fmt: skip


@pytest.mark.parametrize(
    ("rules", "began", "took", "end"),
    [
        ({"call_ms": "a", "duration_ms": "b"}, 20, 1, 22_999_999),
        ({"call_s": "a", "duration_ms": "b"}, 0.021, 1.5, 23_599_999),
        ({"call": "a", "duration_us": "b"}, "1970-01-01T00:00:00.021Z", 7, 22_007_999),
        ({"call": "a", "duration": "b"}, 20, 1, 22),
        ({"call": "a", "duration": "b"}, 20.5, 1.25, pytest.approx(21.86, abs=0.001)),
        ({"call_ms": "a", "duration_ms": "b"}, 20, None, None),
    ],
)
def test_a_duration_ends_as_late_as_its_digits_allow(tmp_path, rules, began, took, end):
    write = {"process": 1, "f": "write", "value": 1, "a": began, "b": took}
    (found,) = load(save(tmp_path / "h.jsonl", [write]), fields=rules).operations
    assert found.return_time == end
