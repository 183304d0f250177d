"""Jepsen's logs of every age, and the history.txt of its stores."""

import io

import pytest

from gong.history import History, HistoryError, Operation, Outcome
from gong.history.formats import jepsen_log


def of(operation: Operation) -> tuple[Outcome, object]:
    return operation.outcome, operation.output


def read(text: str) -> History:
    return jepsen_log.read(io.BytesIO(text.encode()), source="h.log")


def log(*columns: str, end: str = "\n") -> History:
    return read("\n".join(f"INFO  jepsen.util - {line}" for line in columns) + end)


def test_columns_are_separated_by_tabs_or_runs_of_spaces() -> None:
    (operation,) = log("0\t:invoke\t:cas\t[1 2]", "0   :ok   :cas    [1 2]").operations
    assert (operation.value, operation.output) == ([1, 2], True)


def test_a_read_of_nil_in_a_log_observed_the_initial_value() -> None:
    (operation,) = log("0 :invoke :read nil", "0 :ok :read nil").operations
    assert of(operation) == (Outcome.OK, None)


def test_a_time_out_is_unknown_for_a_write_and_nothing_for_a_read() -> None:
    write, read, cas = log(
        "0 :invoke :write 3",
        "0 :info :write :timed-out",
        "1 :invoke :read nil",
        "1 :fail :read :timed-out",
        "1 :invoke :cas [1 2]",
        "1 :fail :cas [1 2]",
    ).operations
    assert (write.outcome, write.error) == (Outcome.UNKNOWN, "timed-out")
    assert read.outcome is Outcome.FAILED
    assert cas.outcome is Outcome.FAILED


def test_other_loggers_are_ignored_and_nemesis_lines_become_annotations() -> None:
    text = (
        "INFO  jepsen.core - Worker 0 starting\n"
        "INFO  jepsen.util - :nemesis\t:info\t:start\tnil\n"
        "INFO  jepsen.util - 0\t:invoke\t:read\tnil\n\n"
    )
    history = read(text)
    assert len(history.operations) == 1
    assert history.operations[0].line == 3
    assert [event.f for event in history.annotations] == ["start"]


def test_a_torn_end_of_a_log_is_dropped_with_a_warning() -> None:
    assert len(log("0 :invoke :cas [1 2]", "0 :ok :cas [1", end="").warnings) == 1
    assert len(log("0 :invoke :cas [1 2]", "0 :o", end="").warnings) == 1


@pytest.mark.parametrize(
    "line", ["0 :invoke", "0 :done :read 3", "0 :ok :cas [1", "0 :ok :read 1 2"]
)
def test_a_wrong_line_of_a_log_is_refused(line: str) -> None:
    with pytest.raises(HistoryError) as caught:
        log("0 :invoke :read nil", line)
    assert caught.value.line == 2


PREFIXES = {
    "2014": "INFO  jepsen.util - ",
    "2016": "INFO [2019-04-01 11:25:23,722] jepsen worker 3 - jepsen.util ",
    "2020": "2022-11-11 15:14:13,022{GMT}\tINFO\t[jepsen worker 3] jepsen.util: ",
    "2023": "2024-11-11 15:14:13,022{GMT}\tINFO\t[jepsen worker 3] jepsen.print: ",
    "with a time": (
        "2022-07-28 07:53:02,859{GMT}\tINFO\t[jepsen worker 2] jepsen.util: [ 1350999 ] "
    ),
    "console": "INFO\t[jepsen worker 3] jepsen.util: ",
    "history.txt": "",
}


@pytest.mark.parametrize("age", PREFIXES)
@pytest.mark.parametrize("blanks", ["\t", "  "])
def test_events_are_read_from_logs_of_every_jepsen_version(age: str, blanks: str) -> None:
    columns = [
        ["0", ":invoke", ":write", "3"],
        [":nemesis", ":info", ":start-partition", '[:isolated {"n1" #{"n2"}}]'],
        ["0", ":ok", ":write", "3"],
        ["0", ":invoke", ":cas", "[3 4]"],
        ["0", ":fail", ":cas", "[3 4]", ":mismatch"],
        ["0", ":invoke", ":write", "4"],
        ["0", ":info", ":write", "4", "connection refused"],
        ["1", ":invoke", ":read", "nil"],
        ["1", ":ok", ":read", "4"],
    ]
    history = read("".join(f"{PREFIXES[age]}{blanks.join(line)}\n" for line in columns))
    write, cas, unknown, got = history.operations
    assert of(write) == (Outcome.OK, 3)
    assert cas.is_mismatch
    assert (unknown.outcome, unknown.value) == (Outcome.UNKNOWN, 4)
    assert (*of(got), got.process, got.line) == (Outcome.OK, 4, 1, 8)
    assert [event.f for event in history.annotations] == ["start-partition"]
    assert history.warnings == []


@pytest.mark.parametrize("age", list(PREFIXES)[1:])
def test_a_read_of_nil_in_a_newer_log_is_unknown_and_gets_a_warning(age: str) -> None:
    lines = [
        "0\t:invoke\t:write\t3",
        "0\t:ok\t:write\t3",
        "0\t:invoke\t:read\tnil",
        "0\t:ok\t:read\tnil",
    ]
    history = read("".join(f"{PREFIXES[age]}{line}\n" for line in lines))
    assert history.operations[1].outcome is Outcome.UNKNOWN
    assert "returned nil after a write" in history.warnings[0]


def test_a_log_has_other_messages_of_many_lines_and_prints_the_history_again() -> None:
    front = PREFIXES["2020"]
    history = read(
        f"{front}0\t:invoke\t:read\tnil\n"
        f"{front}Waiting for 5 nodes\n"
        "2022-11-11 15:14:13,022{GMT}\tWARN\t[jepsen worker 3] jepsen.core: Process 0 crashed\n"
        "java.net.SocketException: reset\n\tat java.net.Socket.read(Socket.java:1)\n"
        f"{front}0\t:info\t:read\tnil\tjava.net.SocketException: reset\n"
        "2022-11-11 15:14:13,022{GMT}\tINFO\t[main] jepsen.core: Not linearizable. "
        "The prefix was:\n"
        "0\t:invoke\t:read\tnil\n"
    )
    (operation,) = history.operations
    assert (operation.line, operation.outcome) == (1, Outcome.UNKNOWN)
    assert history.warnings == []


def test_columns_may_stand_in_brackets() -> None:
    (operation,) = read("[7  :invoke :cas [1 2]]\n[7 :ok :cas [1 2]]\n").operations
    assert (operation.value, operation.outcome) == ([1, 2], Outcome.OK)


def test_a_log_without_operations_says_where_they_are() -> None:
    history = read(f"{PREFIXES['2020']}Waiting for 5 nodes\n")
    assert "history.edn" in history.warnings[0]


def test_an_error_in_a_history_txt_may_have_several_lines() -> None:
    history = read(
        "0\t:invoke\t:read\tnil\n0\t:fail\t:read\tnil\tno\nroute\tto host\n1\t:invoke\t:read\tnil\n"
    )
    assert [operation.line for operation in history.operations] == [1, 4]
    with pytest.raises(HistoryError, match="in columns") as caught:
        read("0\t:invoke\t:read\tnil\nroute\tto host\n1\t:invoke\t:read\tnil\n")
    assert caught.value.line == 2


def test_a_number_at_the_very_end_may_have_been_longer() -> None:
    text = "0\t:invoke\t:read\tnil\n0\t:ok\t:read\t12"
    assert "so it may be torn" in read(text).warnings[0]
    assert read(f"{text}\n").warnings == []


def test_whitespace_is_parsed_in_linear_time() -> None:
    blanks = " " * 50_000
    (operation,) = read(f"0 :invoke :write {blanks}1{blanks}\n").operations
    assert operation.value == 1
    with pytest.raises(HistoryError, match="found 2"):
        read(f"0 :invoke :write {blanks}1{blanks}2{blanks}\n0 :ok :write 1\n")
