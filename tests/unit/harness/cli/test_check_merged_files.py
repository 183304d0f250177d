"""Files of several load processes, judged as one history; and histories of any values."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from gong.harness.cli import ExitCode
from gong.history import HistoryError, Outcome, Recorder, load, record
from tests.support.command_line import Gong, caller


@pytest.fixture
def gong(capsys: pytest.CaptureFixture[str]) -> Gong:
    return caller(capsys)


def write(path: Path, *operations: tuple[int, str, Any, int], header: dict[str, Any]) -> Path:
    """Operations of a nanosecond each, by one clock."""
    now = 0

    def clock() -> int:
        return now

    with Recorder(path, clock, header=header) as recorder:
        for process, f, value, time in operations:
            now = time
            invocation = recorder.invoke(process, f, *([] if f == "read" else [value]))
            recorder.ok(invocation, value)
    return path


BOOT = {"boot": "b1", "clock": "c1"}


@pytest.fixture
def pair(tmp_path: Path) -> tuple[Path, Path]:
    """Each is fine by itself; together a read is stale."""
    one = write(
        tmp_path / "one.jsonl",
        (0, "write", 1, 10),
        (0, "write", 2, 30),
        header={**BOOT, "model": "kv"},
    )
    two = write(tmp_path / "two.jsonl", (0, "write", 1, 20), (0, "read", 1, 40), header=BOOT)
    return one, two


def test_files_are_checked_separately_unless_they_belong_together(
    gong: Gong, pair: tuple[Path, Path]
) -> None:
    apart = gong("check", "--model", "register", "--json", "--known-failure", "no result", *pair)
    assert apart.code == ExitCode.VALID
    assert "--together to check them as one history" in apart.err
    assert [each["verdict"] for each in json.loads(apart.out)["files"]] == ["linearizable"] * 2
    result = gong("check", "--model", "register", "--together", *pair)
    assert result.code == ExitCode.NOT_VALID
    assert "process two/0, line 4" in result.out
    assert "process one/0, line 4" in result.out
    found = json.loads(gong("check", "--model", "register", "--together", "--json", *pair).out)
    assert (found["verdict"], found["operations"]) == ("not-linearizable", 4)
    assert found["together"] == [str(path) for path in pair]


def test_evidence_and_report_of_files_together(
    gong: Gong, pair: tuple[Path, Path], tmp_path: Path
) -> None:
    page, evidence, whole = tmp_path / "page.html", tmp_path / "c.json", tmp_path / "all.jsonl"
    options = ("--together", "--html", page, "--certificate", evidence)
    assert gong("check", "--model", "register", *options, *pair).code == ExitCode.NOT_VALID
    assert f"gong check {pair[0]} {pair[1]} --model register --together" in page.read_text()
    assert gong("convert", *pair, whole).code == ExitCode.WRONG_INPUT
    assert gong("convert", "--together", *pair, whole).code == ExitCode.VALID
    assert gong("verify", whole, evidence).code == ExitCode.VALID


def test_files_that_cannot_be_one_history_are_refused(gong: Gong, tmp_path: Path) -> None:
    hour = 3_600 * 10**9
    one = write(tmp_path / "one.jsonl", (0, "write", 1, 10), header={**BOOT, "model": "kv"})
    untimed = tmp_path / "untimed.jsonl"
    untimed.write_text('{"type": "invoke", "process": 0, "f": "read"}\n')
    for other, words in (
        (
            write(tmp_path / "a.jsonl", (0, "read", 1, 20), header={"boot": "b2"}),
            "different machines",
        ),
        (
            write(tmp_path / "b.jsonl", (0, "read", 1, 20), header={"clock": "c2"}),
            "different clocks",
        ),
        (
            write(tmp_path / "c.jsonl", (0, "read", 1, 20), header={"model": "set"}),
            "different models",
        ),
        (write(tmp_path / "d.jsonl", (0, "read", 1, hour), header={}), "3,600 s passed"),
        (untimed, "has no times"),
        (one, "given twice"),
    ):
        result = gong("check", "--model", "register", "--together", one, other)
        assert result.code == ExitCode.WRONG_INPUT
        assert words in result.err
        assert result.err.count("\n") == 1
        assert result.out == ""


def test_a_clock_that_starts_with_its_program_cannot_be_compared(
    gong: Gong, tmp_path: Path
) -> None:
    """Two such files overlap whenever they were written."""
    line = '{"process": 0, "f": "write", "value": %d, "call_ms": %s, "return_ms": %s}\n'
    one, two = tmp_path / "one.jsonl", tmp_path / "two.jsonl"
    one.write_text(line % (1, 40.5, 41))
    two.write_text(line % (2, 50.25, 51))
    result = gong("check", "--model", "register", "--together", one, two)
    assert result.code == ExitCode.WRONG_INPUT
    assert "the times of one begin at 0.041 s" in result.err
    for path in (one, two):
        path.write_text('{"history": 1, "clock": "hrtime"}\n' + path.read_text())
    assert gong("check", "--model", "register", "--together", one, two).err == ""
    one.write_text(line % (1, 4e9, 4e9 + 1))
    two.write_text(line % (2, 4e9, 4e9 + 1))
    result = gong("check", "--model", "register", "--together", "--verbose", one, two)
    assert "note: one does not name the clock that its times come from" in result.err


LOAD = """
import sys
from gong.history import Recorder
with Recorder(sys.argv[1]) as recorder:
    client = recorder.client()
    for number in range(50):
        with client.operation("write", sys.argv[1] + str(number), key=number % 3) as operation:
            operation.ok()
"""


@pytest.mark.slow
@pytest.mark.process
def test_real_processes_record_by_one_clock(gong: Gong, tmp_path: Path) -> None:
    paths = [tmp_path / f"load-{number}.jsonl" for number in range(3)]
    running = [subprocess.Popen([sys.executable, "-c", LOAD, str(path)]) for path in paths]
    assert [process.wait(60) for process in running] == [0, 0, 0]
    history = load(paths)
    assert {operation.process for operation in history.operations} == {
        f"load-{number}/0" for number in range(3)
    }
    options = "--model", "kv", "--together", "--known-failure", "no result"
    assert gong("check", *options, *paths).code == ExitCode.VALID


class Cell:
    value: object = None

    def get(self) -> object:
        return self.value

    def put(self, value: object) -> None:
        self.value = value


def test_a_cbor_history_is_checked_shown_and_converted(gong: Gong, tmp_path: Path) -> None:
    path, page, text = tmp_path / "h.cbor", tmp_path / "page.html", tmp_path / "h.jsonl"
    recording = record(Cell(), {"get": "read", "put": "write"})
    recording.object.put(b"\x00old")
    recording.object.put(b"new")
    recording.object.value = b"\x00old"
    recording.mark("pause", node="n1")
    recording.object.get()
    recording.save(path)
    result = gong("check", "--model", "register", "--html", page, path)
    assert result.code == ExitCode.NOT_VALID
    assert r"returned b'\x00old'" in result.out
    assert r"b&#39;\x00old&#39;" in page.read_text()
    refused = gong("convert", path, text)
    assert refused.code == ExitCode.WRONG_INPUT
    assert "line 2: b'\\x00old' is of type bytes, which JSON cannot represent" in refused.err
    for target in (text, tmp_path / "h.operations.jsonl", tmp_path / "h.edn"):
        assert gong("convert", "--lossy", path, target).code == ExitCode.VALID
        assert gong("check", "--model", "register", target).code == ExitCode.NOT_VALID
    back = tmp_path / "back.cbor"
    assert gong("convert", path, back).code == ExitCode.VALID
    assert load(back).operations == load(path).operations
    assert [event.f for event in load(back).annotations] == ["pause"]


def test_a_number_means_the_same_in_every_format(gong: Gong, tmp_path: Path) -> None:
    """In the program, and in JSON, 1 and 1.0 are one number; who writes CBOR by hand tells them apart."""
    recording = record(Cell(), {"get": "read", "put": "write"})
    recording.object.put(1)
    recording.object.value = 1.0
    recording.object.get()
    for name in ("a.jsonl", "a.cbor"):
        recording.save(tmp_path / name)
        assert gong("check", "--model", "register", tmp_path / name).code == ExitCode.VALID
    assert gong("convert", tmp_path / "a.jsonl", tmp_path / "b.cbor").code == ExitCode.VALID
    assert gong("check", "--model", "register", tmp_path / "b.cbor").code == ExitCode.VALID
    with Recorder(tmp_path / "c.cbor") as recorder:
        recorder.ok(recorder.invoke(0, "write", 1))
        recorder.ok(recorder.invoke(0, "read"), 1.0)
    assert [o.outcome for o in load(tmp_path / "c.cbor").operations] == [Outcome.OK] * 2
    result = gong("check", "--model", "register", tmp_path / "c.cbor")
    assert result.code == ExitCode.NOT_VALID
    assert "1 and 1.0 are different values" in result.err
    assert gong("convert", tmp_path / "c.cbor", tmp_path / "c.jsonl").code == ExitCode.WRONG_INPUT


def test_a_file_without_a_run_gets_a_report_beside_it(gong: Gong, tmp_path: Path) -> None:
    path = tmp_path / "load.cbor"
    with Recorder(path) as recorder:
        recorder.ok(recorder.invoke(0, "put", {1, 2}, key=b"k"))
        recorder.ok(recorder.invoke(0, "get", key=b"k"), None)
    result = gong("report", "--model", "kv", path)
    assert (result.code, result.out) == (ExitCode.VALID, f"{tmp_path / 'load.html'}\n")
    page = (tmp_path / "load.html").read_text()
    assert "Not linearizable" in page
    assert "{1, 2}" in page
    assert gong("report", path).code == ExitCode.VALID
    assert "gong chose the model" in (tmp_path / "load.html").read_text()


def test_evidence_names_keys_that_json_has_and_no_others(gong: Gong, tmp_path: Path) -> None:
    for key, found in (("k", ExitCode.VALID), (b"k", None)):
        path, evidence = tmp_path / f"{key!r}.cbor", tmp_path / f"{key!r}.json"
        with Recorder(path) as recorder:
            for value in ({1, b"a"}, b"b"):
                recorder.ok(recorder.invoke(0, "put", value, key=key))
            recorder.ok(recorder.invoke(0, "get", key=key), {b"a", 1})
        result = gong("check", "--model", "kv", "--json", "--certificate", evidence, path)
        assert json.loads(result.out)["counterexample"]["key"] in {"k", "b'k'"}
        assert evidence.exists() is (found is not None)
        if found is None:
            assert "no certificate was written: a certificate is JSON" in result.err
        else:
            assert gong("verify", path, evidence).code == found


def test_a_value_that_no_gong_format_can_store_is_rejected_with_its_position(
    gong: Gong, tmp_path: Path
) -> None:
    source, target = tmp_path / "h.edn", tmp_path / "h.cbor"
    source.write_text(
        "{:type :invoke, :process 0, :f :write, :value ##NaN}\n"
        "{:type :ok, :process 0, :f :write, :value ##NaN}\n"
    )
    result = gong("convert", source, target)
    assert result.code == ExitCode.WRONG_INPUT
    assert "operation 0 (write): nan is a number that a history cannot hold" in result.err
    assert not target.exists()


def test_a_copy_and_a_part_of_another_file_do_not_count_twice(
    pair: tuple[Path, Path], tmp_path: Path
) -> None:
    one, two = pair
    copy = tmp_path / "copy.jsonl"
    copy.write_bytes(one.read_bytes())
    for again in (copy, one.parent / "." / ".." / one.parent.name / one.name):
        with pytest.raises(
            HistoryError, match="contain the same operations, which would count twice"
        ):
            load([one, two, again])
    with pytest.raises(HistoryError, match="no file was given"):
        load([])
