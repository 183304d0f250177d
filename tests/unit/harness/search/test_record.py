"""The record and the page of a search, and searches that continue from a record."""

import json
from collections import Counter
from datetime import UTC, datetime
from pathlib import Path
from random import Random

import pytest

from gong.harness.faults.coverage.crashes import CrashCoverage
from gong.harness.faults.coverage.events import EventCoverage
from gong.harness.faults.interface import FaultStats
from gong.harness.files.scratch import used_alone
from gong.harness.overview.page import render_overview
from gong.harness.overview.scan import scan
from gong.harness.overview.server import _open_inside
from gong.harness.planning.memory import Choices, Memory
from gong.harness.run.result import RunResult
from gong.harness.search.record import contents
from gong.harness.search.record.contents import Cell, Record, RunEntry, SearchEntry, read_record
from gong.harness.search.record.reached import ANY, points_of
from tests.support.harness.ended_runs import STALE, judged
from tests.support.programs import small_store

SYSTEM = f"{small_store.__file__}:System"
SEARCH = ("search", "--system", SYSTEM, "--seed=1", "--no-virtual-time", "--jobs=1", "--time=1")
NIGHTLY = Path("nightly")
CONTINUED = (*SEARCH, f"--record={NIGHTLY}")
NOW = datetime(2026, 1, 1, tzinfo=UTC)


def killed_at(point):
    points = [{"point": point, "actions": {"kill": 1, "power-cut": 0}}]
    return {"crash_points": {"points": points}, "tried": [f"crash point: {point}"]}


@pytest.mark.medium
@pytest.mark.parametrize("outcome", ["passed", "failed", "undecided"])
def test_every_search_leaves_a_record_and_a_page_which_the_overview_lists(runs, gong, outcome):
    runs.interrupts = outcome == "undecided"
    last = {"outcome": "failed"} if outcome == "failed" else {}
    runs.fields = lambda seed: killed_at(f"step {min(seed, 2)}") | (last if seed == 5 else {})
    search = json.loads(gong(*SEARCH, "--time=60", "--json").out)["search"]
    folder, page = Path(search["record"]).parent, Path(search["page"]).read_text()
    record = read_record(folder)
    assert (record.latest.outcome, [run.seed for run in record.runs]) == (outcome, [1, 2, 3, 4, 5])
    assert record.tables["crash points"]["step 2"].cells == {
        "kill": Cell(4, 1),
        "power-cut": Cell(),
    }
    for text in ("crash points: 2 of 4", "Run 2 was the last", "3 later runs reached nothing new"):
        assert text in page
    link = f'href="./../kv-5/report.html?list=../{folder.name}/search.html"'
    assert (link in page) == (outcome == "failed")
    assert f'href="./{folder.name}/search.html?list=' in render_overview(Path("runs")).decode()


@pytest.mark.medium
def test_the_record_has_the_faults_at_each_event_and_the_cost_of_each_item(runs, gong):
    events = EventCoverage(seen=Counter(["log:saved snapshot"]))
    events.offer("break", "log")
    events.note_fault("kill", "log:saved snapshot")
    runs.fields = lambda _: {"events": events.as_json(), "cpu_s": 1.5}
    gong(*CONTINUED)
    record = read_record(NIGHTLY)
    cells = record.tables["events"]["log:saved snapshot"].cells
    assert cells == {"kill": Cell(len(record.runs), 1), "break": Cell()}
    assert "break<br><small>0 of 1" in (NIGHTLY / "search.html").read_text()
    assert {run.cpu_s for run in record.runs} == {1.5}
    assert {run.item for run in record.runs} <= {each.owed.name for each in record.round.accounts}


def test_the_record_is_saved_while_the_search_runs(runs, gong):
    saved = []
    runs.fields = lambda seed: saved.append(read_record(NIGHTLY).latest) or {}
    gong(*CONTINUED)
    assert {each.outcome for each in saved} == {"unfinished"}
    assert saved[0].runs == 0 < saved[-1].runs


@pytest.mark.slow
def test_a_later_search_has_new_seeds_and_begins_with_what_is_untried(runs, gong):
    choices = {f"workload: {name}": name != "d" for name in "abcd"}
    runs.fields = lambda seed: killed_at(f"step {seed}") | {"choices": choices}
    gong(*CONTINUED)
    runs.last = 8
    assert "a record of 5 earlier runs" in gong(*CONTINUED).out
    assert [call["seed"] for call in runs.calls[5:]] == [7, 8]
    assert [each.runs for each in read_record(NIGHTLY).searches] == [5, 2]

    points = CrashCoverage(seen=Counter(f"step {number}" for number in range(6)))
    points.remember(runs.calls[5]["already_tried"])
    delays_s = points.delays_under_load_s()
    assert delays_s["step 0"] < delays_s["step 1"] < delays_s["step 5"]
    memory = Memory(runs.calls[5]["already_tried"], runs.experiences[5])
    assert {Choices(Random(seed), memory).pick("workload", "abcd") for seed in range(9)} == {"d"}


def test_a_fault_without_an_effect_remains_untried(runs, gong):
    runs.fields = lambda _: {"faults": {"lag": 1, "kill": 1}, "faults_without_effect": ["lag"]}
    gong(*CONTINUED)
    choices = read_record(NIGHTLY).tables["choices"]
    assert (choices["fault: lag"].untried, choices["fault: kill"].untried) == (1, 0)


@pytest.mark.parametrize("last_read", ["v2", STALE])
@pytest.mark.parametrize("why", [{"effects": {"lag": 0}}, {"errors": {"lag": ["refused"]}}])
def test_a_run_with_any_verdict_says_which_faults_had_no_effect(tmp_path, last_read, why):
    stats = FaultStats({"lag": 1, "kill": 1}, **why)
    result = RunResult.of(judged(tmp_path, last_read=last_read, fault_stats=stats))
    tries = {point: cells[ANY] for _, point, cells in points_of(result)}
    assert tries == {"fault: lag": 0, "fault: kill": 1}


def test_the_faults_of_an_undecided_run_remain_untried(runs, gong):
    runs.fields = lambda seed: killed_at("step") | {"outcome": "undecided"} if seed == 1 else {}
    gong(*CONTINUED)
    record = read_record(NIGHTLY)
    assert (record.tables["crash points"]["step"].untried, record.tried) == (2, {})


@pytest.mark.medium
@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("}\n", "", "truncated"),
        ('"number":1', '"number":-1', "$.searches[0].number"),
        ('"version":1', '"version":2', "has version 2; expected version 1"),
        ("small_store.py", "other.py", "it is the record of other.py"),
    ],
)
def test_a_damaged_or_outdated_record_is_named_and_set_aside(runs, gong, old, new, problem):
    gong(*CONTINUED)
    file = NIGHTLY / "search.json"
    file.write_text(text := file.read_text().replace(old, new))
    assert problem in scan(NIGHTLY).searches[0].details or new == "other.py"
    done = gong(*CONTINUED, "--verbose")
    (aside,) = NIGHTLY.glob("set-aside-*/search.json")
    assert (done.code, aside.read_text(), read_record(NIGHTLY).total_runs) == (0, text, 5)
    for part in (f"note: {file}: ", problem, str(aside.parent)):
        assert part in done.out


def test_a_search_replaces_neither_a_record_in_use_nor_a_foreign_page(runs, gong):
    NIGHTLY.mkdir()
    with used_alone(NIGHTLY):
        assert "another search is using nightly" in gong(*CONTINUED).err
    (NIGHTLY / "search.html").write_text("mine")
    assert "was not written by gong" in gong(*CONTINUED).err
    assert ((NIGHTLY / "search.html").read_text(), runs.calls) == ("mine", [])


def test_a_record_that_cannot_be_written_does_not_hide_a_failure(runs, gong):
    runs.fields = lambda seed: NIGHTLY.rename("gone") and {"outcome": "failed"}
    done = gong(*CONTINUED)
    assert done.code == 1
    assert "cannot write the record of the search in nightly" in done.out


def test_neither_file_has_a_secret_and_the_page_has_no_foreign_markup(runs, gong, monkeypatch):
    monkeypatch.setenv("API_TOKEN", "hunter2hunter2")
    text = "<img src=x> hunter2hunter2"
    call = {"caller": "a", "callee": "b", "request": text, "seen": 1, "may_write": True}
    runs.fields = lambda seed: (
        killed_at(text)
        | {
            "calls": {"calls": [call | {"tried": {"http-503": 1}, "untried": ["http-429"]}]},
            "events": {"events": [{"event": text, "tried": 1}]},
            "choices": {f"setting: {text}": True},
            "faults": {text: 1},
            "faults_skipped": {"pause": text},
            "unsatisfied": [text],
            "warnings": [text],
            "reason": text,
        }
    )
    gong(*CONTINUED)
    page = (NIGHTLY / "search.html").read_text()
    assert "hunter2" not in page + (NIGHTLY / "search.json").read_text()
    assert "<img" not in page
    for counts in ("calls: 1 of 2", "http-429<br><small>0 of 1", "faults<br><small>1 of 1"):
        assert counts in page


def test_the_server_shows_no_other_file_of_a_records_directory(runs, gong, tmp_path):
    gong(*CONTINUED)
    with _open_inside(tmp_path, "/nightly/search.html") as page:
        assert f"{len(runs.calls)} runs finished".encode() in page.read()
    for name in ("search.json", "nightly/notes.txt"):
        Path(name).write_text("mine")
        assert _open_inside(tmp_path, f"/{name}") is None


def add_search(record, runs, tries):
    number = record.latest.number + 1 if record.searches else 1
    record.begin(SearchEntry(number=number, started=NOW, gong="", first_seed=0))
    for run in range(record.total_runs + 1, record.total_runs + 1 + runs):
        record.add_run(RunEntry(number=run, search=number, ended=NOW, seed=run, outcome="passed"))
    for point, count in tries.items():
        record.add_point("calls", point, {"kill": count})
        record.remember(tried=[f"call: kill at {point}"] * count, chosen=[])


@pytest.mark.parametrize(("runs_each", "left"), [(1, ["old", "kept"]), (100, ["kept"])])
def test_a_point_is_dropped_when_enough_runs_have_missed_it(runs_each, left):
    record = Record(version=1, test="", searches=[])
    add_search(record, 1, {"old": 1, "kept": 1})
    for _ in range(4):
        assert "old" in record.tables["calls"]
        add_search(record, runs_each, {"kept": 0})
    assert list(record.tables["calls"]) == [name.split()[-1] for name in record.tried] == left


@pytest.mark.medium
def test_old_tries_expire_and_the_record_stays_bounded():
    record = Record(version=1, test="", searches=[])
    add_search(record, 1, {"point": 1})
    for _ in range(contents.SEARCHES_MAX):
        assert record.already_tried()
        add_search(record, 20, {"point": 0})
    assert (record.tables["calls"]["point"].untried, record.already_tried()) == (1, [])
    add_search(record, 1, {str(number): 1 for number in range(contents.NAMES_MAX + 1)})
    sizes = map(len, (record.searches, record.runs, record.tables["calls"], record.tried))
    assert (*sizes, record.total_runs) == (30, 500, 2000, 5000, 602)
