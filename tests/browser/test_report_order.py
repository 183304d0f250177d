"""The report shows the linearization and the logs of what is selected, and its URL keeps the view."""

import json
from urllib.parse import parse_qs

import pytest

from gong.harness.files.log_times import times_file
from gong.harness.report.history_page import write_report
from gong.history import load
from tests.support.harness.scripted_run import ScriptedRun

pytestmark = pytest.mark.browser

HOSTILE = "</script><img src=x onerror=alert(1)>"
ROOT = "document.documentElement.dataset"


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    """The key x has a stale read, which is operation 303. The other key is valid."""
    folder = tmp_path_factory.mktemp("order")
    with ScriptedRun(folder) as run:
        for shard, node in enumerate(("n1", "n2")):
            run.mark("leader", node=node, shard=shard)
        for number in range(300):
            run.put(number, key=HOSTILE)
        run.put("old")
        run.get("old")
        run.put(HOSTILE)
        run.get("old")
    (folder / "logs").mkdir()
    with (
        (folder / "logs" / "n1.log").open("w") as log,
        times_file(folder / "logs").open("w") as times,
    ):
        for number in range(600):
            print(f"line {number} {HOSTILE}", file=log)
            arrival = {"log": "n1.log", "time": number * 10**6, "size": log.tell()}
            print(json.dumps(arrival), file=times)
        size = (folder / "logs" / "n2.log").write_text("elected\n")
        print(json.dumps({"log": "n2.log", "time": 10**8, "size": size}), file=times)
    write_report(folder / "page.html", load(run.history), "kv")
    return folder / "page.html"


@pytest.fixture
def browser(chromium, page):
    hands = chromium.open(page)
    hands.resize(1366, 768)
    return hands


def visit(hands, fragment):
    hands.look(f"scrollTo(0, 0), location.hash = {json.dumps(fragment)}")
    hands.look("null")


def text(hands, identity):
    return hands.look(f"document.getElementById('{identity}').textContent")


def rows(hands, identity):
    found = f"[...document.querySelectorAll('#{identity} tbody tr')]"
    return hands.look(f"{found}.map(row => [...row.cells].map(cell => cell.textContent))")


def fragment_at_rest(hands):
    return hands.look("new Promise(done => setTimeout(() => done(location.hash), 200))")


def test_an_operation_of_a_valid_key_has_its_point_and_its_states(browser):
    visit(browser, "op=17")
    assert "order18 of 300point0.034500 svalue before16value after17" in text(browser, "facts")
    browser.press("]")
    assert browser.look(f"{ROOT}.selected") == "18"
    assert ["19", "0.036500 s", "#18 put 18", "0", "17", "18"] in rows(browser, "order")


def test_the_longest_order_ends_with_what_cannot_follow(browser):
    visit(browser, "counterexample")
    hostile = json.dumps(HOSTILE)
    assert f"its result is impossible when the value is {hostile}" in text(browser, "facts")
    assert [row[-1] for row in rows(browser, "order")] == ['"old"', '"old"', hostile, "impossible"]
    visit(browser, "key=x&show=changes")
    assert [row[-1] for row in rows(browser, "order")] == ['"old"', hostile, "impossible"]
    assert browser.look("document.images.length") == 0


def test_the_logs_follow_the_selection(browser):
    for index in (20, 250):
        visit(browser, f"op={index}&show=logs")
        lines = [row[-1] for row in rows(browser, "log")]
        assert lines[lines.index(f"#{index} put {index}") + 1] == f"line {2 * index + 3} {HOSTILE}"


def test_the_logs_follow_the_view_and_the_node(browser):
    visit(browser, "op=250&show=logs")
    browser.place("overview")
    for _ in range(50):
        browser.press("ArrowLeft")
    period = parse_qs(fragment_at_rest(browser).removeprefix("#"))
    middle = browser.look("document.querySelector('#log [tabindex=\"0\"]').cells[0].textContent")
    assert float(period["from"][0]) < float(middle.removesuffix(" s")) < float(period["to"][0])
    assert period["op"] == ["250"]
    assert {row[1] for row in rows(browser, "log") if row[1:]} == {"n1", "n2"}
    browser.type_into("node", "n2")
    assert rows(browser, "log") == [["0.097 s", "n2", "elected"]]
    browser.type_into("node", "n3")
    assert text(browser, "log-summary") == "This page has no log lines of n3."


def test_zoom_keeps_the_selected_operation(browser):
    visit(browser, "from=0&to=0.6&op=20")
    for key in "++++++-":
        browser.press(key)
    period = parse_qs(fragment_at_rest(browser).removeprefix("#"))
    assert 0.03 < float(period["from"][0]) < 0.0405 < float(period["to"][0]) < 0.07
    left, top, _ = browser.place("rows")
    for count in (1, 2):  # a double click beside the operations
        for kind in ("mousePressed", "mouseReleased"):
            place = {"x": left + 50, "y": top + 9, "button": "left", "clickCount": count}
            browser.call("Input.dispatchMouseEvent", type=kind, **place)
    assert browser.look(f"{ROOT}.selected") == "20"


def test_a_click_brings_an_operation_into_view_and_the_url_keeps_it(browser):
    visit(browser, "rows=key&hide=ok")
    browser.look("document.querySelector('#dead-end .blocked').click()")
    box = browser.look("document.getElementById('scroller').getBoundingClientRect().toJSON()")
    assert 0 < box["top"] < box["bottom"] < 768
    drawn, fragment = browser.look(f"{ROOT}.drawn"), fragment_at_rest(browser)
    assert 0 < int(drawn) < 100
    assert fragment.startswith("#from=0.5")
    assert fragment.endswith("&op=303&rows=key")
    visit(browser, "op=9999")
    assert text(browser, "missing") == "This page has no operation #9999."
    visit(browser, fragment)
    assert browser.look(f"[{ROOT}.selected, {ROOT}.drawn]") == ["303", drawn]


def test_each_shard_has_a_lane_of_leaders(browser):
    browser.look(
        "(window.texts = [], CanvasRenderingContext2D.prototype.fillText = t => texts.push(t))"
    )
    visit(browser, "from=0&to=1")
    assert {"shard 0 leader", "shard 1 leader", "n1", "n2"} <= {*browser.look("texts")}
