"""The first screen of a laptop shows the evidence."""

import colorsys
import json

import pytest

from gong.harness.files.log_times import times_file
from gong.harness.report.history_page import write_report
from gong.harness.report.run import write_run_report
from gong.harness.timeline.declared import FAMILIES
from gong.history import load
from tests.browser.sample import write_sample
from tests.browser.stored_runs import stored_run
from tests.support.harness.jepsen_histories import history_of, nemesis, operation
from tests.support.harness.scripted_run import ScriptedRun

pytestmark = pytest.mark.browser


ROWS_TOP_MAX = 768 - 10 * 18  # ten rows


def edge(hands, selector, side):
    return hands.look(f"document.querySelector('{selector}').getBoundingClientRect().{side}")


def test_the_rows_begin_on_the_first_screen(chromium, tmp_path):
    adds = [operation(10 * n, "add", n, process=n % 3) for n in range(30)]
    kills = [nemesis(n, "kill", f'{{"n{n}" :killed}}') for n in range(1, 9)]
    restarts = [nemesis(n + 0.5, "start", f'{{"n{n}" :started}}') for n in range(1, 9)]
    history = history_of(*adds, *kills, *restarts, operation(10_000, "read", result="[0]"))
    write_report(tmp_path / "page.html", history, "set-full")
    hands = chromium.open(tmp_path / "page.html")
    hands.resize(1366, 768)
    assert edge(hands, "#scroller", "top") < ROWS_TOP_MAX


def test_notices_fold_into_one_line(chromium, tmp_path):
    run = write_sample(tmp_path / "run", 100, violated=False)
    result = json.loads((run / "result.json").read_text())
    result["warnings"] = [f"doubt {n}, " * 40 for n in range(5)]
    result["outcome"] = "passed"  # as releases up to 0.10.0 have stored it
    result["failures"] = ["n2 exited"]
    (run / "result.json").write_text(json.dumps(result))
    hands = chromium.open(write_run_report(run))
    hands.resize(1366, 768)
    shown = "document.getElementById('remarks').innerText"
    failure, warnings = hands.texts("#remarks .kinds > *")
    assert (failure, warnings[:20]) == ("1 other failure: n2 exited", "5 warnings: doubt 0,")
    assert edge(hands, "#remarks", "height") < 40
    assert edge(hands, "#scroller", "top") < ROWS_TOP_MAX
    hands.click(100, edge(hands, "#remarks", "top") + 15)
    assert "doubt 4" in hands.look(shown)


def test_the_summary_of_folded_remarks_quotes_one_that_it_counts(chromium, tmp_path):
    hands = chromium.open(stored_run("no-failover", tmp_path))
    assert hands.texts("#remarks summary")[0].startswith("1 note: All times are virtual")
    hands.resize(400, 700)
    assert hands.look("document.documentElement.scrollWidth") == 400
    hands.look("document.querySelector('#remarks summary').click()")
    assert hands.texts("#remarks summary") == ["1 note"]
    assert hands.texts("#remarks li b") == ["To accept:", "Note:"]


def test_log_lines_with_the_values_and_many_faults_leave_room_for_the_rows(chromium, tmp_path):
    with ScriptedRun(tmp_path) as run:
        run.put("v1")
        run.put("v2")
        run.get("v1")
        for number in range(20):
            run.mark(f"event-{number}")
    (tmp_path / "logs").mkdir()
    times_file(tmp_path / "logs").touch()
    (tmp_path / "logs/n2.log").write_text("<i>dropped v2\n" + "heartbeat\nserved v1\n" * 500)
    write_report(tmp_path / "page.html", load(run.history), "kv")
    hands = chromium.open(tmp_path / "page.html")
    hands.resize(1366, 768)
    lines = hands.document().text["mentions"]
    assert "<i>dropped v2" in lines
    assert "heartbeat" not in lines
    assert edge(hands, "#mentions", "bottom") < edge(hands, "#scroller", "top") < ROWS_TOP_MAX


def test_a_cycle_shows_what_its_transactions_did(chromium, tmp_path):
    steps = [f"[[:r {n} []] [:append {(n + 1) % 3} 1]]" for n in range(3)]
    history = history_of(*(operation(0, "txn", each, process=n) for n, each in enumerate(steps)))
    write_report(tmp_path / "page.html", history, "txn-list-append")
    hands = chromium.open(tmp_path / "page.html")
    hands.resize(1366, 768)
    assert "append 1 to key 2" in hands.look("document.querySelector('.anomaly').textContent")
    assert 0 < edge(hands, ".anomaly svg", "bottom") < 768


def hue_of(hands, name):
    colour = hands.look(f"getComputedStyle(document.body).getPropertyValue('--{name}')")
    return 360 * colorsys.rgb_to_hsv(*bytes.fromhex(colour.removeprefix("#")))[0]


def test_no_fault_resembles_an_unknown_outcome(chromium, tmp_path):
    write_report(tmp_path / "page.html", history_of(operation(0, "write", 1)), "register")
    hands = chromium.open(tmp_path / "page.html")
    for scheme in ("light", "dark"):
        feature = {"name": "prefers-color-scheme", "value": scheme}
        hands.call("Emulation.setEmulatedMedia", features=[feature])
        for family in FAMILIES:
            degrees = (hue_of(hands, f"fault-{family}") - hue_of(hands, "unknown")) % 360
            assert 60 < degrees < 300, (scheme, family)


def test_a_page_opens_on_its_violation_and_keeps_the_verdict_in_view(chromium, tmp_path):
    with ScriptedRun(tmp_path) as run:
        for number in range(100):
            run.put(f"v{number}")
        run.get("v98")
    write_report(tmp_path / "page.html", load(run.history), "kv")
    hands = chromium.open(tmp_path / "page.html")
    hands.resize(1366, 768)
    assert hands.look("document.documentElement.dataset.selected") == "100"
    assert int(hands.look("document.documentElement.dataset.drawn")) < 20
    assert hands.look("scrollY") == 0
    assert edge(hands, "#facts", "top") < ROWS_TOP_MAX
    assert hands.look("document.querySelectorAll('[data-command=counterexample]').length") == 1
    assert "Shift" not in hands.look("document.getElementById('details').innerText")
