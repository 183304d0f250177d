"""Other people's formats: what each line means, and how a file says which format it is in."""

import io
import json
import os
from pathlib import Path

import pytest

from gong.history import History, HistoryError, Operation, Outcome, load
from gong.history.formats import jepsen_edn, kv_edn_lines, operations, recognise
from gong.history.formats.edn import read_one

FOLDER = os.environ.get("GONG_HISTORIES")
needs_histories = pytest.mark.skipif(
    FOLDER is None or not Path(FOLDER, "verdicts.json").exists(),
    reason="GONG_HISTORIES does not name the folder of public histories",
)


def of(operation: Operation) -> tuple[Outcome, object]:
    return operation.outcome, operation.output


def edn(text: str, *, keyed: bool | None = None) -> History:
    return jepsen_edn.read(io.BytesIO(text.encode()), source="h.edn", keyed=keyed)


def kv(text: str) -> History:
    return kv_edn_lines.read(io.BytesIO(text.encode()), source="h.txt")


def finished(*lines: str) -> History:
    return operations.read(io.BytesIO("\n".join(lines).encode()), source="h.jsonl")


# operations


def test_finished_operations_are_ranked_by_time_and_calls_come_first() -> None:
    first, second = finished(
        '{"process": 1, "f": "write", "value": 5, "call": 10, "return": 20, "output": null}',
        '{"process": "b", "f": "read", "key": "x", "call": 20, "return": 25.5, "output": 5}',
    ).operations
    assert (first.call, second.call, first.return_, second.return_) == (0, 1, 2, 3)
    assert (second.process, second.key, second.output) == ("b", "x", 5)


def test_a_return_of_null_is_unknown() -> None:
    (operation,) = finished(
        '{"process": 1, "f": "write", "value": 5, "call": 10, "return": null}'
    ).operations
    assert (operation.outcome, operation.return_) == (Outcome.UNKNOWN, None)


def test_a_finished_cas_that_returns_false_is_an_observation() -> None:
    (operation,) = finished(
        '{"process": 1, "f": "cas", "value": [1, 2], "call": 1, "return": 2, "output": false}'
    ).operations
    assert operation.is_mismatch


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ('{"process": 1, "f": "read", "call": 5, "return": 4}', "before call"),
        ('{"process": 1, "f": "cas", "call": 1, "return": 2}', "true or false"),
        ('{"process": 1, "f": "read", "call": 1}', "`return`"),
        ('{"process": 1, "f": "read", "call": 1, "return": 2, "key": []}', "key"),
        ('{"process": 1, "f": "read", "call": 1, "return": null, "key": {}}', "key"),
        ('{"process": 1, "f"', "JSON"),
    ],
)
def test_a_wrong_operation_is_refused_with_its_line(line: str, words: str) -> None:
    with pytest.raises(HistoryError, match=words) as caught:
        finished("", line, "")
    assert caught.value.line == 2


def test_operations_survive_writing_and_reading() -> None:
    history = finished(
        '{"process": 1, "f": "write", "value": 5, "call": 10, "return": 20, "output": null}',
        '{"process": 2, "f": "cas", "value": [5, 6], "call": 20, "return": 30, "output": false}',
        '{"process": 3, "f": "read", "call": 20, "return": null}',
        '{"process": 4, "f": "read", "call": 40, "return": 41, "output": 5, "stamp": ["s", 7]}',
    )
    assert history.operations[3].stamp == ("s", 7)
    file = io.BytesIO()
    operations.write(file, history.operations)
    file.seek(0)
    assert operations.read(file).operations == history.operations


def test_ranks_are_written_if_times_do_not_determine_the_order() -> None:
    """In Jepsen's files the order of the lines decides, also where the times go back."""
    history = edn(
        "{:process 1 :type :invoke :f :write :value 1 :time 9}"
        "{:process 1 :type :ok :f :write :value 1 :time 9}"
        "{:process 1 :type :invoke :f :read :time 4}"
        "{:process 1 :type :ok :f :read :value 1 :time 4}"
    )
    file = io.BytesIO()
    operations.write(file, history.operations)
    file.seek(0)
    again = operations.read(file).operations
    assert [(o.call, o.return_) for o in again] == [(0, 1), (2, 3)]


# jepsen-edn

READ = "{:process 0, :type :invoke, :f :read, :value nil}"


@pytest.mark.parametrize("around", ["%s", "[%s]", "(%s)", "; comment\n[%s]"])
def test_jepsen_maps_stand_alone_or_in_a_list(around: str) -> None:
    text = around % f"{READ}\n#_{{:junk 1}} {{:process 0, :type :ok, :f :read, :value 3, :index 9}}"
    (operation,) = edn(text).operations
    assert of(operation) == (Outcome.OK, 3)


def test_a_read_of_nil_is_one_whose_result_is_unknown() -> None:
    """Its process goes on, which an info would have ended."""
    nothing, three = edn(
        f"{READ}{{:process 0 :type :ok :f :read :value nil}}"
        f"{READ}{{:process 0 :type :ok :f :read :value 3}}"
    ).operations
    assert (nothing.outcome, nothing.return_) == (Outcome.UNKNOWN, None)
    assert of(three) == (Outcome.OK, 3)


def test_a_failed_cas_did_nothing_unless_it_says_mismatch() -> None:
    text = "{:process 0 :type :invoke :f :cas :value [1 2]}{:process 0 :type :fail :f :cas %s}"
    for said, outcome in [
        ("", Outcome.FAILED),
        (":error :timed-out", Outcome.FAILED),
        (":error :mismatch", Outcome.OK),
        (':error "mismatch"', Outcome.OK),
        (':error "schema version mismatch"', Outcome.FAILED),
        (":error :version-mismatch", Outcome.FAILED),
        (":error [:mismatch 7]", Outcome.FAILED),
    ]:
        (operation,) = edn(text % said).operations
        assert operation.outcome is outcome, said
        assert operation.is_mismatch is (outcome is Outcome.OK), said


def test_a_write_takes_its_value_from_its_response() -> None:
    """Some clients learn only from the system what they wrote."""
    edn_nan = read_one("##NaN")  # no other NaN is equal to it
    invoke, ok = "{:process 0 :type :invoke :f %s}", "{:process 0 :type :ok :f %s}"
    for asked, told, value, warnings in [
        (":write :value nil", ":write :value 3", 3, 0),
        (":write :value 1", ":write :value 3", 3, 1),
        (":write :value 1", ":write :value nil", 1, 0),
        (":write :value 1", ":write", 1, 0),
        (":write :value [1 ##NaN]", ":write :value [1 ##NaN]", [1, edn_nan], 0),
        (":write :value ##NaN", ":write :value ##NaN", edn_nan, 0),
        (":write :value true", ":write :value false", False, 1),
        (":cas :value nil", ":cas :value [1 2]", [1, 2], 0),
        (":cas :value [1 2]", ":cas :value 2", [1, 2], 0),
        (":cas :value nil", ":cas :value [1 nil]", [1, None], 0),
        (":write :value [x nil]", ":write :value [x 5]", ["x", 5], 0),
        (":write :value [x 5]", ":write :value [x nil]", ["x", 5], 0),
        (":write :value [x 5]", ':write :value "OK"', ["x", 5], 0),
        (":add :value 5", ":add :value true", 5, 0),
        (":append :value 5", ":append :value [1 5]", 5, 0),
    ]:
        history = edn(invoke % asked + ok % told, keyed=False)
        (operation,) = history.operations
        assert operation.value is value or operation.value == value, (asked, told)
        assert len(history.warnings) == warnings, (asked, told)


def test_a_read_of_nil_after_a_write_gets_a_warning() -> None:
    write = "{:process 0 :type :invoke :f :write :value 1}{:process 0 :type :ok :f :write :value 1}"
    nothing = f"{READ}{{:process 0 :type :ok :f :read :value nil}}"
    assert not edn(nothing + write).warnings
    (warning,) = edn(f"{write}\n{nothing}").warnings
    assert "a read returned nil after a write (first in line 2, column 1)" in warning


def test_a_number_written_in_two_ways_gets_a_warning() -> None:
    """Some databases answer 3.0 to who wrote 3."""
    text = "{:process 0 :type :invoke :f :write :value %s}{:process 0 :type :ok :f :write}" * 2
    for one, other, count in [
        ("3", "3.0", 1),
        ("[3]", "{:a 3.0}", 1),
        ("3.0", "3.0", 0),
        ("3", "4.0", 0),
    ]:
        assert len(edn(text % (one, other)).warnings) == count


def test_key_keyspace_and_session_count() -> None:
    text = (
        "{:process 0 :type :invoke :f :write :value 1 %s}"
        "{:process 0 :type :fail :f :write :value 1}"
        "{:process 0 :type :invoke :f :write :value 1 %s}"
    )
    for said, key, session in [
        (":key 3", 3, None),
        (":keyspace :users", ":users", None),
        (':keyspace "users", :key 3', "users/3", None),
        (":session 7", None, 7),
        (":session :a", None, "a"),
    ]:
        for operation in edn(text % (said, said)).operations:
            assert (operation.key, operation.session) == (key, session), said


def test_names_that_others_use_are_refused_where_they_may_matter() -> None:
    write = "{:process 0 :type :invoke :f :write :value 1 %s}{:process 0 :type :ok :f :write}"
    for name in (":table", ":register"):
        assert len(edn((write % f"{name} :a") * 2).operations) == 2
        with pytest.raises(
            HistoryError, match=f"{name} is :b here, but earlier it was :a. .* rename it to :key"
        ):
            edn(write % f"{name} :a" + write % f"{name} :b")
    assert len(edn(write % ":result 7").operations) == 1
    with pytest.raises(HistoryError, match=":result 7 but no :value"):
        edn("{:process 0 :type :invoke :f :read}{:process 0 :type :ok :f :read :result 7}")
    with pytest.raises(HistoryError, match=":result true but no :value"):
        edn("{:process 0 :type :invoke :f :add}{:process 0 :type :ok :f :add :result true}")


def test_a_field_that_partitions_the_values_is_rejected_as_an_undeclared_key() -> None:
    """Also where the native reader takes the file, and passes over it."""
    write = (
        "{:process 0 :type :invoke :f :write :value %d :path %s}{:process 0 :type :ok :f :write}"
    )
    read = "{:process 1 :type :invoke :f :read :path %s}{:process 1 :type :ok :f :read :value %d}"
    text = write % (1, ":a") + write % (2, ":b") + read % (":a", 1) + read % (":b", 2)
    with pytest.raises(
        HistoryError, match="no operation has a key, but :path has values such as ':a' and ':b'"
    ):
        edn(text)
    assert len(edn(text.replace(":b", ":a")).operations) == 4
    assert len(edn(text.replace(":path", ":key")).operations) == 4


def test_names_may_have_a_namespace() -> None:
    (operation,) = edn(
        "#:op{:process 0 :type :invoke :f :write :value 1 :key 5}"
        "{:op/process 0 :op/type :ok :op/f :write :op/value 1}"
    ).operations
    assert (operation.key, operation.value, operation.outcome) == (5, 1, Outcome.OK)


def test_a_torn_last_map_is_dropped_with_a_warning() -> None:
    for end in ("{:process 0 :type :o", '{:process 0 :type :ok :error "x'):
        history = edn(f"{READ}\n{end}")
        assert [o.outcome for o in history.operations] == [Outcome.UNKNOWN]
        assert [warning[:14] for warning in history.warnings] == ["line 2 is torn"]


def test_keyed_values_are_split() -> None:
    history = edn(
        "{:process 0 :type :invoke :f :write :value [x 5]}"
        "{:process :nemesis :type :info :f :start :value [1 2 3]}"
        "{:process 0 :type :info :f :write :value [x 5] :error [:timeout nil]}",
        keyed=True,
    )
    (operation,) = history.operations
    assert (operation.key, operation.value, operation.error) == ("x", 5, [":timeout", None])
    assert [event.process for event in history.annotations] == ["nemesis"]


JOINED = (
    "{:process 1 :type :invoke :f :read %s 4}{:process 1 :type :ok :f :read :value 7 %s 5}"
    "{:process 0 :type :invoke :f :write :value 7 %s 2}{:process :nemesis :type :info :f :kill}"
    "{:process 0 :type :ok :f :write :value 7 %s 3}"
)
"""One file for each process, put one behind the other."""


@pytest.mark.parametrize("number", [":index", ":time"])
def test_files_of_one_process_each_are_one_history_when_they_are_joined(number: str) -> None:
    history = edn(JOINED.replace("%s", number))
    assert [operation.f for operation in history.operations] == ["write", "read"]
    assert f"so the events are ordered by {number}" in history.warnings[0]
    same = edn(JOINED.replace("%s", number).replace(":process 1", ":process 0"))
    assert [operation.f for operation in same.operations] == ["read", "write"]
    assert not same.warnings


def test_times_are_informational_and_file_order_determines_the_order() -> None:
    history = edn(
        f"{READ[:-1]} :time 5}}{{:process 0 :type :ok :f :read :value 1 :time 5}}"
        f"{READ[:-1]} :time 5}}"
    )
    first, second = history.operations
    assert first.return_ is not None
    assert first.return_ < second.call
    assert history.has_times
    assert not edn(f"{READ[:-1]} :time -1}}").has_times


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("{:type :ok}", "expected a :process"),
        ("{:process true :type :ok}", "expected a :process"),
        ("{:process 1 :type :done}", "expected a :type"),
        ("{:process 1 :type [1]}", "expected a :type"),
        ("{:process 1}", "expected a :type"),
        ("[1 2]", "expected a map"),
        ("{:process 1 :type :ok :f :read}", "no invocation"),
        ("{:process 1 :type\n{:process 1", "never closed"),
        ("{:process 1 :type :ok :session 1.5}", "expected a :session"),
    ],
)
def test_a_wrong_map_is_refused_with_its_line(text: str, words: str) -> None:
    with pytest.raises(HistoryError, match=words) as caught:
        edn(f"{READ}\n{text}")
    assert caught.value.line == 2


def test_a_keyed_value_is_a_pair() -> None:
    with pytest.raises(HistoryError, match="pair"):
        edn("{:process 0 :type :invoke :f :write :value 5}", keyed=True)
    with pytest.raises(HistoryError, match="pair"):
        edn("{:process 0 :type :invoke :f :read}", keyed=True)


# kv-edn-lines


def test_the_empty_string_is_the_absent_value() -> None:
    get, append = kv(
        '{:process 1, :type :invoke, :f :get, :key "0", :value nil}\n'
        '{:process 1, :type :ok, :f :get, :key "0", :value ""}\n'
        '{:process 1, :type :invoke, :f :append, :key "0", :value "x"}\n'
    ).operations
    assert of(get) == (Outcome.OK, None)
    assert (append.key, append.value, append.outcome) == ("0", "x", Outcome.UNKNOWN)


def test_a_torn_end_of_kv_lines_is_dropped_with_a_warning() -> None:
    history = kv('{:process 1, :type :invoke, :f :get, :key "0", :value nil}\n{:process 1, :ty')
    assert len(history.operations) == 1
    assert len(history.warnings) == 1


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("{:process 1 :type :ok :f :get}", ":key"),
        ('{:process 1 :type :ok :f :steal :key "0"}', ":f"),
        ('{:process 1 :type :ok :f :get :key "0" :value 5}', ":value"),
        ('{:process :n :type :ok :f :get :key "0"}', ":process"),
        ('{:process 1 :f :get :key "0"}', ":type"),
        ("17", "map"),
    ],
)
def test_a_wrong_kv_line_is_refused_with_its_line(line: str, words: str) -> None:
    with pytest.raises(HistoryError, match=words) as caught:
        kv(f"\n{line}\n")
    assert caught.value.line == 2


# which format


@pytest.mark.parametrize(
    ("head", "name"),
    [
        ("", "gong"),
        ('{"history": 1, "model": "kv"}\n', "gong"),
        ('{"hist', "gong"),
        ("{", "gong"),
        ('\n{"index":0,"type":"invoke"}', "gong"),
        ('{"process": 3, "f": "write", "call": 1, "return": 2}', "operations"),
        ("INFO  jepsen.util - 0\t:invoke\t:read\tnil\n", "jepsen-log"),
        ("INFO  jepsen.core - x\nINFO  jepsen.util - 0 :invoke :read nil", "jepsen-log"),
        ('{:process 9, :type :invoke, :f :get, :key "0", :value nil}', "kv-edn-lines"),
        ("{:process 9, :type :invoke, :f :read, :value nil}", "jepsen-edn"),
        ("; comment\n [{\n:type :invoke\n:process 9}]", "jepsen-edn"),
        ("#jepsen.history.Op{:type :invoke :process 9}", "jepsen-edn"),
        ("0\t:invoke\t:read\tnil\n", "jepsen-log"),
        (":nemesis\t:info\t:start\tnil\n", "jepsen-log"),
        ("INFO [2019-04-01 11:25:23,719] main - jepsen.cli Test options\n", "jepsen-log"),
        ("2022-11-11 15:14:13,022{GMT}\tINFO\t[main] jepsen.cli: Test options\n", "jepsen-log"),
        ("INFO\t[main] jepsen.cli: Test options\n", "jepsen-log"),
        ("{:process 9, :type :invoke, :f :write, :key 3, :value 1}", "jepsen-edn"),
        ('{:process 9, :type :invoke, :f :get, :key "0", :value nil, :time 5}', "jepsen-edn"),
        ("hello", None),
    ],
)
def test_a_format_is_recognised_by_how_the_file_begins(head: str, name: str | None) -> None:
    assert recognise(head) == name


def test_a_file_that_cannot_be_read_is_an_error_that_names_it(tmp_path: Path) -> None:
    for path in (tmp_path, tmp_path / "absent"):
        with pytest.raises(HistoryError, match="cannot be read"):
            load(path)


def test_a_jepsen_results_file_is_not_a_history(tmp_path: Path) -> None:
    path = tmp_path / "results.edn"
    for text in ("{:a {:b {:valid? true}}}", "{:valid? false :op {:process 1 :type :ok}}"):
        path.write_text(text)
        with pytest.raises(HistoryError, match="from the same folder"):
            load(path)


def test_a_format_must_be_known_and_fit_what_was_asked(tmp_path: Path) -> None:
    path = tmp_path / "h"
    path.write_text("hello\n")
    with pytest.raises(HistoryError, match="not recognised"):
        load(path)
    with pytest.raises(HistoryError, match="unknown format 'edn', expected one of auto, "):
        load(path, "edn")


@pytest.mark.parametrize("format_name", ["jepsen-edn", "jepsen-log", "kv-edn-lines", "gong"])
def test_a_file_that_is_not_utf_8_is_refused_with_its_line(
    format_name: str, tmp_path: Path
) -> None:
    path = tmp_path / "h"
    path.write_bytes(b"\n\xff\n")
    with pytest.raises(HistoryError, match="not UTF-8") as caught:
        load(path, format_name)
    assert caught.value.line == 2


@needs_histories
@pytest.mark.slow
def test_every_public_history_is_recognised_and_has_all_its_operations() -> None:
    """`ops` in the manifest counts invocations, failed and unknown ones included."""
    assert FOLDER is not None
    manifest = json.loads(Path(FOLDER, "verdicts.json").read_text())
    for entry in manifest:
        if entry["format"] == "limo-hist":
            continue
        history = load(Path(FOLDER, entry["path"]))
        found = (history.format, len(history.operations), list(history.warnings))
        assert found == (entry["format"], entry["ops"], []), entry["path"]
