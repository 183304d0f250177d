"""JSON in the forms in which people save it means what the same objects mean one a line."""

import json
from pathlib import Path

import pytest

from gong.history import History, HistoryError, load
from gong.history.columns import OperationsView
from gong.history.files.columnar import IS_NATIVE
from gong.history.formats import recognise
from gong.history.nesting import DEPTH_MAX

EVENTS = [
    {"type": "invoke", "process": 1, "f": "write", "value": {"colour": ["blue", "]}"]}, "time": 10},
    {"type": "ok", "process": 1, "f": "write", "value": {"colour": ["blue", "]}"]}, "time": 20},
    {"type": "invoke", "process": 2, "f": "read", "time": 30},
    {"type": "ok", "process": 2, "f": "read", "value": {"colour": ["blue", "]}"]}, "time": 40},
]
LINES = [json.dumps(event) for event in EVENTS]


def saved(tmp_path: Path, text: str) -> History:
    path = tmp_path / "h.json"
    path.write_text(text)
    return load(path)


FORMS = {
    "array": json.dumps(EVENTS),
    "array over lines": "[\n" + ",\n".join(LINES) + "\n]\n",
    "indented array": json.dumps(EVENTS, indent=2),
    "indented objects": "\n".join(json.dumps(event, indent=4) for event in EVENTS),
    "no newlines": "".join(LINES),
    "blanks between": " ".join(LINES),
    "commas at the ends": ",\n".join(LINES) + ",\n",
    "trailing comma in an array": "[" + ",\n".join(LINES) + ",\n]",
    "two arrays": f"{json.dumps(EVENTS[:2])}\n{json.dumps(EVENTS[2:])}",
    "in history": json.dumps({"history": EVENTS}),
    "in events": json.dumps({"model": "register", "events": EVENTS, "seed": 7}, indent=2) + "\n",
    "in operations": json.dumps({"operations": EVENTS}) + "\n",
    "under a name of somebody's own": json.dumps({"run": 7, "result": {"log": EVENTS}}),
    "among other lists": json.dumps({"faults": [{"kill": 3}], "history": EVENTS}),
    "behind what looks like an event": json.dumps({"seed": [[{"type": 1}]], "events": EVENTS}),
    "behind an object with a type": json.dumps({"run": {"type": 1, "f": {}}, "events": EVENTS}),
    "behind a header": '{"history": 1}\n' + json.dumps(EVENTS),
    "behind a comment in the second line": f"{LINES[0]}\n# and\n" + "\n".join(LINES[1:]),
    "a comment": "// recorded by hand\n# twice\n" + "\n".join(LINES),
    "copied from a report": "```json\n" + "\n".join(LINES) + "\n```\n",
    "a comment in an array": "[ /* the\nfirst */\n" + ",\n// and\n".join(LINES) + "]",
}


@pytest.mark.medium
@pytest.mark.parametrize("text", FORMS.values(), ids=FORMS)
def test_each_form_holds_the_same_operations(text: str, tmp_path: Path) -> None:
    expected = saved(tmp_path, "\n".join(LINES)).operations
    found = saved(tmp_path, text)
    assert found.format == "json"
    assert [(o.f, o.value, o.output, o.call, o.return_) for o in found.operations] == [
        (o.f, o.value, o.output, o.call, o.return_) for o in expected
    ]
    assert all("outer object were not read" in note for note in found.warnings)


def test_lines_are_those_in_which_objects_begin(tmp_path: Path) -> None:
    history = saved(tmp_path, json.dumps({"model": "register", "history": EVENTS}, indent=1))
    text = (tmp_path / "h.json").read_text().splitlines()
    assert [text[(o.line or 0) - 1] for o in history.operations] == ["  {", "  {"]
    assert [o.line for o in history.operations] == [4, 28]
    assert history.header == {"history": 1, "model": "register"}


@pytest.mark.skipif(not IS_NATIVE, reason="no native readers in this build")
def test_plain_events_of_a_document_are_read_natively(tmp_path: Path) -> None:
    plain = [{**event, "value": 5} for event in EVENTS]
    history = saved(tmp_path, json.dumps({"seed": 7, "events": plain}, indent=1))
    assert isinstance(history.operations, OperationsView)
    assert [o.line for o in history.operations] == [4, 18]


def test_a_list_inside_an_event_or_header_is_not_taken_for_the_history(tmp_path: Path) -> None:
    event = {"value": EVENTS, "process": 1, "f": "write"}
    ends = [{"type": "invoke", **event}, {"type": "ok", **event}]
    header = {"nodes": [{"id": 1}], "history": 1}
    for objects in (ends, [header, *ends]):
        history = saved(tmp_path, "\n".join(json.dumps(item) for item in objects))
        assert [o.value for o in history.operations] == [EVENTS]


def test_one_object_a_line_is_left_to_readers_that_need_not_hold_it_all() -> None:
    assert recognise("\n".join(LINES)) == "gong"
    assert recognise('{"history": 1, "model": "kv"}\r\n' + "\r\n".join(LINES)) == "gong"
    assert recognise('{"type": "ok", "value": "' + "x" * 70_000) == "gong"


@pytest.mark.parametrize(
    ("text", "line", "words"),
    [
        (json.dumps({"history": EVENTS})[:-30], 1, "never closed"),
        ('[\n["invoke", 1, "read"]]', 2, "elements that are not objects"),
        ('["invoke"]', 1, "elements that are not objects"),
        ('[\n{"type": "invoke", "f": read}]', 2, "expected one JSON object"),
        ("[\n" + LINES[0] + "\nand so on]", 3, "elements that are not objects"),
        ("[" + LINES[0] + "]\nand so on", 2, "expected JSON objects"),
        (
            json.dumps({"events": EVENTS, "operations": EVENTS}),
            1,
            r"several members .* \(events, operations\)",
        ),
        (json.dumps({"x": EVENTS, "y": EVENTS}), 1, r"several members .* \(x, y\)"),
        ('[{"type": "ok", "value":\n%s}]' % ("[" * 9999 + "]" * 9999), 1, "too deeply"),
    ],
)
def test_invalid_input_is_rejected_with_its_line(
    text: str, line: int, words: str, tmp_path: Path
) -> None:
    with pytest.raises(HistoryError, match=words) as caught:
        saved(tmp_path, text)
    assert caught.value.line == line
    assert len(str(caught.value)) < 400, "repeats the file"


def test_a_torn_object_at_the_end_of_others_is_dropped_with_a_warning(tmp_path: Path) -> None:
    history = saved(tmp_path, "\n".join(json.dumps(event, indent=1) for event in EVENTS)[:-9])
    assert len(history.operations) == 2
    assert len(history.warnings) == 1


@pytest.mark.medium
@pytest.mark.parametrize("count", [DEPTH_MAX - 1, DEPTH_MAX, 30_000])
@pytest.mark.parametrize("form", ["%s\n%s\n", "[%s,%s]"])
def test_exceeding_the_depth_limit_is_reported_with_the_line(
    count: int, form: str, tmp_path: Path
) -> None:
    event = '{"type": "%s", "process": 1, "f": "write", "value": ' + "[" * count + "]" * count + "}"
    text = form % (event % "invoke", event % "ok")
    if count < DEPTH_MAX:
        assert len(saved(tmp_path, text).operations) == 1
        return
    with pytest.raises(HistoryError, match=f"more than {DEPTH_MAX} brackets") as caught:
        saved(tmp_path, text)
    assert caught.value.line == 1


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("<!DOCTYPE html>\n<html><title>Porcupine</title>",
         "Porcupine.*write one object per operation"),
        ("- type: invoke\n  process: 1\n", "begins with '- type: invoke'"),
        ("process 1 " * 99, "begins with 'process 1 "),
    ],
)  # fmt: skip
def test_json_that_is_not_a_history_is_named(text: str, words: str, tmp_path: Path) -> None:
    with pytest.raises(HistoryError, match=words) as caught:
        saved(tmp_path, text)
    assert len(str(caught.value)) < 400


@pytest.mark.parametrize("text", [FORMS["array"], "type,process,f,value,time\n" + "\n" * 200])
def test_the_size_of_a_document_held_in_memory_is_limited(
    text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gong.history.formats.text.WHOLE_BYTES_MAX", 100)
    with pytest.raises(HistoryError, match="loaded into memory whole; write one JSON object"):
        saved(tmp_path, text)


def test_the_other_members_of_an_outer_object_are_read_or_named(tmp_path: Path) -> None:
    faults = [{"kind": "partition", "at": 25}]
    text = json.dumps({"faults": faults, "none": [], "run": {"ops": EVENTS, "nodes": [1, 2]}})
    (note,) = saved(tmp_path, text).notes
    assert note.endswith("were not read: faults, run.nodes")
    text = json.dumps({"faults": faults, "ops": EVENTS[:2], "final_reads": EVENTS[2:]})
    with pytest.raises(HistoryError, match="pass --field records=ops,final_reads to read them all"):
        saved(tmp_path, text)
    assert len(load(tmp_path / "h.json", fields={"records": "ops,final_reads"}).operations) == 2
