"""`gong stats` and `gong report` on the histories of other tools."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from gong import operation_columns
from gong.harness.planning.options import RunOptions
from gong.harness.run.stored.directory import RunDirectory
from tests.support.command_line import caller
from tests.support.harness.jepsen_histories import nemesis, operation, text_of

KILL = nemesis(5, "kill", '{"n1" :killed}'), nemesis(10, "start", '{"n1" :started}')


@pytest.fixture
def gong(capsys, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    return caller(capsys)


def saved(*parts, path="history.edn"):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text_of(*parts))
    return path


def writes(seconds, *, down=(0, 0), error=":no-leader"):
    """Return ten writes a second, which fail between two times."""
    return [
        operation(n * 100, "write", n, end="fail", error=error)
        if down[0] <= n / 10 < down[1]
        else operation(n * 100, "write", n)
        for n in range(seconds * 10)
    ]


def stats(gong, *arguments):
    return json.loads(gong("stats", "--json", *arguments).out)["histories"][0]


@pytest.mark.parametrize(
    ("error", "options", "is_answer"),
    [
        ('[:key-does-not-exist "no such key"]', (), True),
        (":not-found", (), True),
        ("{:type :precondition-failed}", (), True),
        ('[:temporarily-unavailable "not found"]', (), False),
        ('[:rejected "too low"]', (), False),
        ('[:rejected "too low"]', ("--answer", "too low"), True),
    ],
)
def test_a_response_is_no_outage(gong, error, options, is_answer):
    found = stats(gong, saved(*writes(3, down=(1, 2), error=error)), *options)
    assert (found["fail"], [each["is_answer"] for each in found["errors"]]) == (10, [is_answer])
    assert found["unavailable_s"]["writes"] == (0 if is_answer else 1.005)


def test_the_counts_are_those_that_jepsen_recorded(gong):
    reads = [operation(n * 100, "read") for n in range(10)]
    mismatch = operation(1_000, "cas", "[1 2]", end="fail", error=":mismatch")
    found = stats(gong, saved(*reads, mismatch, operation(1_100, "read", end="info")))
    assert [found[name] for name in ("ok", "fail", "info")] == [10, 1, 1]
    assert found["unavailable_s"]["reads"] == 0
    assert operation_columns("history.edn")["outcome"][:10] == ["ok"] * 10


def test_a_fault_that_met_no_request_has_no_recovery(gong):
    (fault,) = stats(gong, saved(*writes(3), *KILL))["faults"]
    assert (fault["recovery_s"]["writes"], fault["met_requests"]["writes"]) == (None, False)
    assert "1 fault met no request" in " ".join(gong("stats", "history.edn").out.split())
    (group, _) = json.loads(gong("stats", "--json", *["history.edn"] * 2).out)["groups"]
    assert group["recoveries_without_end"] == {"reads": 0, "writes": 0}


@pytest.mark.parametrize(("seconds", "is_cut_short"), [(6, True), (15, False)])
def test_a_recovery_without_an_end_is_explained(gong, seconds, is_cut_short):
    text = " ".join(gong("stats", saved(*writes(seconds, down=(5, 7)), *KILL)).out.split())
    assert ('"no end" if the load stopped during the outage' in text) == is_cut_short


def test_a_fault_has_its_own_operations_and_a_recovery_after_its_end(gong):
    (fault,) = stats(gong, saved(*writes(15, down=(5, 12)), *KILL))["faults"]
    assert fault["after_end"] == {"reads": None, "writes": {"seconds": 1.965, "has_ended": True}}
    assert (fault["during"]["ok"], fault["during"]["fail"]) == (0, 50)
    (fault,) = stats(gong, saved(*writes(15, down=(5, 6)), *KILL))["faults"]
    assert fault["after_end"]["writes"] == {"seconds": 0, "has_ended": True}
    assert (fault["during"]["ok"], fault["during"]["latency_ms"]["p99"]) == (41, 5)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("seconds", "down", "option", "code"),
    [
        (15, (5, 12), "--max-unavailable=8", 0),
        (15, (5, 12), "--max-unavailable=6", 1),
        (15, (5, 5.1), "--max-unavailable=0.1", 1),
        (15, (5, 12), "--max-recovery=3", 0),
        (15, (5, 12), "--max-recovery=1", 1),
        (15, (5, 99), "--max-recovery=1", 1),
        (15, (5, 99), "--max-recovery=9", 2),
        (3, (0, 0), "--max-recovery=1", 2),
        (3, (0, 99), "--max-unavailable=9", 2),
        (3, (0, 0), "--max-unavailable=nan", 254),
    ],
)
def test_a_limit_decides_the_exit_status(gong, seconds, down, option, code):
    assert gong("stats", saved(*writes(seconds, down=down), *KILL), option).code == code


def test_an_unknown_event_is_shown_until_the_user_pairs_it(gong):
    saved(*writes(15, down=(5, 8)), nemesis(5, "evict", "nil"), nemesis(7, "admit", "nil"))
    result = gong("stats", "history.edn")
    assert "begin or end a fault: evict, admit;" in result.err
    assert ["evict", "unknown", "1", "5.0"] in [line.split() for line in result.out.splitlines()]
    found = stats(gong, "history.edn", "--pair", ":evict=:admit")
    assert ([f["seconds"] for f in found["faults"]], found["warnings"]) == ([2], [])
    assert (
        "no history has an event named 'evcit'" in gong("stats", "history.edn", "--pair=evcit").err
    )
    for options, is_warned in (((), True), (("--pair=evict=admit",), False)):
        page = Path(gong("report", "history.edn", *options).out.strip()).read_text()
        assert ("begin or end a fault" in page) == is_warned


@pytest.mark.medium
@pytest.mark.parametrize("names", [("start", "end"), ("call", "return")])
@pytest.mark.parametrize(("unit", "per_ms"), [("s", 0.001), ("ms", 1), ("us", 1_000)])
@pytest.mark.parametrize("suffix", ["jsonl", "csv"])
def test_times_without_a_unit_are_doubted(gong, names, unit, per_ms, suffix):
    times = [[(1_790_000_000_000 + 20 * n + ms) * per_ms for ms in (0, 12)] for n in range(100)]
    rows = [{"process": 0, "f": "put", "value": 1, names[0]: a, names[1]: b} for a, b in times]
    table = [",".join(map(str, row)) for row in (rows[0], *(row.values() for row in rows))]
    path = Path(f"h.{suffix}")
    path.write_text("\n".join(table if suffix == "csv" else map(json.dumps, rows)) + "\n")
    result = gong("stats", str(path), "--max-unavailable=1")
    assert (result.code, f"pass --time-unit {unit}" in result.err) == (2, True)
    found = stats(gong, str(path), "--time-unit", unit)
    assert (round(found["seconds"], 2), found["warnings"]) == (1.99, [])


def test_a_request_of_five_microseconds_is_doubted(gong):
    saved(*(operation(n / 10, "write", n, took=0.005) for n in range(10)))
    assert gong("stats", "history.edn", "--max-unavailable=1").code == 2


def test_a_fault_between_two_requests_has_no_recovery_after_its_end(gong):
    (fault,) = stats(gong, saved(*writes(3), *KILL, operation(11_000, "write", 1)))["faults"]
    assert fault["after_end"] == {"reads": None, "writes": None}


def test_a_store_stands_for_its_runs(gong):
    for test, down in (("fast", (1, 2)), ("slow", (1, 4))):
        saved(*writes(5, down=down), path=f"store/{test}/1/history.edn")
        saved(*writes(1), path=f"store/{test}/1/independent/0/history.edn")
    Path("store/latest").symlink_to("slow/1")
    shutil.copytree("store/fast/1", "store/fast/latest")
    for name, file in (("2", "jepsen.log"), ("3", "history.edn")):
        Path("store/slow", name).mkdir()
        Path("store/slow", name, file).write_text("{:torn")
    found = json.loads(gong("stats", "--json", "store").out)
    assert [each["name"] for each in found["histories"]] == ["store/fast/1", "store/slow/1"]
    skipped = ["store/fast/latest", "store/slow/2", "store/slow/3"]
    assert [each["name"] for each in found["skipped"]] == skipped
    result = gong("stats", "store", "--max-unavailable=9")
    assert (result.code, [name in result.err for name in skipped]) == (2, [True] * 3)
    assert " ".join(result.out.split()).startswith(
        "2 histories. The main differences are in the longest outage of writes (1.00 s in fast, "
        "3.00 s in slow) and in"
    )


def test_a_report_replaces_only_its_own_page(gong):
    saved(*writes(1))
    Path("history.html").write_text("theirs")
    assert [gong("report", "history.edn").out for _ in range(2)] == ["history.gong.html\n"] * 2
    whole = Path("history.gong.html").read_text()
    assert gong("report", "history.edn", "--to=0.5").out == "history-part.html\n"
    assert Path("history.gong.html").read_text() == whole
    Path("history.gong.html").write_text("theirs")
    assert gong("report", "history.edn").code == 254
    assert {Path(f"history{each}.html").read_text() for each in ("", ".gong")} == {"theirs"}


def test_the_json_and_the_page_list_every_lost_write(gong):
    adds = [operation(n * 100, "add", n) for n in range(8)]
    saved(*adds, *KILL, operation(11_000, "read", result="[0 1 2 5]"))
    result = gong("check", "history.edn", "--model=set", "--json", "--html=page.html")
    lost = json.loads(result.out)["counterexample"]["lost_writes"]
    assert [(each["value"], each["line"]) for each in lost] == [(3, 7), (4, 9), (6, 13), (7, 15)]
    page = Path("page.html").read_text()
    assert page.partition('id="lost-writes"')[2].partition("</table>")[0].count("data-op") == 4
    assert page.index('id="timeline"') < page.index("4 lost writes") < page.index("Recovery, in")


@pytest.mark.parametrize("early", [1, 2])
def test_an_explanation_says_if_the_history_was_invalid_before_the_first_fault(gong, early):
    def key(name, ms, *reads):
        yield from (operation(ms + 10 * n, "write", f"[{name} {n}]") for n in (1, 2))
        yield from (
            operation(at, "read", f"[{name} nil]", result=f"[{name} {v}]") for at, v in reads
        )

    saved(*key(1, 0, (100, early), (200, 2)), *key(2, 4_000, (11_000, 1), (12_000, 1)), *KILL)
    text = " ".join(gong("check", "history.edn", "--model=register").out.split())
    assert "Lost write" in text
    assert ("already invalid before the first fault" in text) == (early == 1)


@pytest.mark.slow
def test_the_faults_of_a_valid_history_do_not_import_the_harness_of_runs(gong):
    saved(*writes(1), *KILL)
    command = [
        sys.executable,
        "-Ximporttime",
        "-m",
        "gong",
        "check",
        "history.edn",
        "--model=register",
        "--known-failure=no result",
        "--verbose",
    ]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert "no operation succeeded during" in done.stderr
    assert not {"trio", "gong.harness.run"} & {*done.stderr.split()}


@pytest.mark.parametrize("is_link", [False, True])
def test_a_run_replaces_only_its_own_link_to_the_latest_run(tmp_path, is_link):
    latest = tmp_path / "latest"
    if is_link:
        latest.symlink_to("etcd/1")
    else:
        latest.write_text("theirs")
    RunDirectory.create(RunOptions(seed=1, out=tmp_path))
    assert str(latest.readlink()) == "etcd/1" if is_link else latest.read_text() == "theirs"


@pytest.mark.parametrize("engine", ["auto", "reference"])
def test_a_lost_append_is_explained_with_two_writers(gong, engine):
    appends = [f"[[:append 1 {n}] [:append 2 {n}]]" for n in range(1, 20)]
    read = f"[[:r 1 {[*range(1, 20)]}] [:r 2 {[1, *range(3, 20)]}]]"
    saved(*(operation(10 * n, "txn", value) for n, value in enumerate([*appends, read])))
    options = "--model=txn-list-append", "--consistency=read-committed", "--certificate=proof.json"
    result = gong("check", "history.edn", "--json", f"--engine={engine}", *options)
    assert len(json.loads(result.out)["counterexample"]["steps"]) == 3
    assert gong("verify", "history.edn", "proof.json").code == 0
