"""Links between the pages, the keyboard, and a narrow window."""

import pytest

from gong.harness.overview.page import write_overview
from gong.harness.report import write_run_report
from tests.browser.stored_runs import stored_run

pytestmark = pytest.mark.browser

FOCUSED = "document.activeElement"


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    return stored_run("etcd-stale-read", tmp_path_factory.mktemp("run"))


def test_a_report_links_back_to_the_list_that_opened_it(chromium, tmp_path):
    report = stored_run("etcd-stale-read", tmp_path / "suite" / "cell-1" / "run")
    assert chromium.open(report).look("back.hidden")
    index = write_overview(tmp_path)
    hands = chromium.open(index)
    hands.follow("a[href*='report.html']")
    hands.follow("#back")
    assert hands.look("location.href") == index.as_uri()


def test_a_report_links_to_a_list_that_is_older_than_it(chromium, tmp_path):
    index = write_overview(tmp_path)
    hands = chromium.open(stored_run("etcd-stale-read", tmp_path / "cell-1" / "run"))
    hands.follow("#back")
    assert hands.look("location.href") == index.as_uri()


@pytest.mark.parametrize("address", ["//other/index.html", "javascript:x//.html", "../%5Cx/a.html"])
def test_only_a_relative_address_can_be_that_of_the_list(chromium, page, address):
    assert chromium.open(page, f"?list={address}").look("back.hidden")


def test_a_report_links_to_every_log(chromium, page):
    for name in ("disks.log", "load.log"):
        page.with_name(name).touch()
    links = chromium.open(write_run_report(page.parent)).look(
        "[...document.links].map(a => a.href)"
    )
    assert {log.as_uri() for log in page.parent.rglob("*.log")} <= {*links}


@pytest.mark.parametrize(("panel", "box"), [("logs", "log"), ("order", "order")])
def test_a_table_is_one_tab_stop_whose_focus_survives_a_redraw(chromium, page, panel, box):
    hands = chromium.open(page, f"#show={panel}&key=k1")
    assert hands.look(f"document.querySelectorAll('#{box} tr[tabindex]').length") > 5
    hands.look(f"document.querySelector('#{box} [tabindex=\"0\"]').focus()")
    first = hands.look(f"(window.old = {FOCUSED}).textContent")
    hands.press("ArrowDown")
    second = hands.look(f"{FOCUSED}.textContent")
    hands.press("+")
    hands.press("Enter")
    assert not hands.look("old.isConnected")
    assert hands.look(f"{FOCUSED}.textContent") == second != first
    outline = f"(s => [s.outlineStyle, s.outlineOffset])(getComputedStyle({FOCUSED}))"
    assert hands.look(outline) == ["solid", "-2px"]
    hands.press("Tab")
    assert hands.look(f"{FOCUSED} !== document.body && !{FOCUSED}.closest('#{box}')")


def test_the_focus_returns_to_the_timeline_when_the_details_close(chromium, page):
    hands = chromium.open(page)
    hands.look("document.querySelector('[data-command=next]').focus()")
    hands.press("Escape")
    assert hands.look(f"{FOCUSED}.id") == "scroller"


def box_of(hands, name):
    return hands.look(f"document.getElementById('{name}').getBoundingClientRect().toJSON()")


def test_a_toolbar_of_two_lines_does_not_cover_the_details(chromium, page):
    hands = chromium.open(page)
    hands.resize(1100, 768)
    hands.place("order")
    toolbar, details = (box_of(hands, name) for name in ("toolbar", "details"))
    assert 50 < toolbar["bottom"] <= details["top"]


@pytest.mark.parametrize("way", ["table", "key"])
def test_a_window_of_400_pixels_shows_the_details_below_the_rows(chromium, page, way):
    hands = chromium.open(page, "#rows=process")
    hands.resize(400, 700)
    if way == "table":
        hands.look("document.querySelector('#operations .culprit').click()")
    else:
        hands.press("n")
    details, rows = box_of(hands, "details"), box_of(hands, "scroller")
    assert 0 <= rows["top"] < rows["bottom"] <= details["top"] < details["bottom"] - 200
    assert details["bottom"] <= 700
    assert hands.look("document.documentElement.scrollWidth") == 400
    hands.look("scrollTo(0, 0)")
    assert box_of(hands, "scroller")["bottom"] <= box_of(hands, "details")["top"]


def is_on_screen(hands, element):
    """Return whether the middle of an element is in the window, and nothing covers it."""
    box = hands.look(f"{element}.getBoundingClientRect().toJSON()")
    middle = f"{box['x'] + box['width'] / 2}, {box['y'] + box['height'] / 2}"
    return hands.look(f"{element}.contains(document.elementFromPoint({middle}))")


@pytest.mark.parametrize("width", [1366, 400])
def test_the_focus_follows_a_jump_to_the_timeline_and_has_a_way_back(chromium, page, width):
    hands = chromium.open(page)
    hands.resize(width, 700)
    button = "document.getElementById('jump-back')"
    for row in ("#operations tbody tr", "#dead-end tr:nth-child(2)", "#coverage tbody tr"):
        for way_back in ("Escape", "Enter"):
            hands.look(f"(window.row = document.querySelector('{row}')).focus()")
            hands.press("Enter")
            assert hands.look(f"{FOCUSED}.id") == "scroller"
            assert is_on_screen(hands, FOCUSED)
            assert is_on_screen(hands, button)
            if way_back == "Enter":
                hands.look(f"{button}.focus()")
            hands.press(way_back)
            assert hands.look(f"{FOCUSED} === row && {button}.hidden")
            assert is_on_screen(hands, FOCUSED)


@pytest.mark.parametrize("control", ["#order [tabindex='0']", "[data-command=counterexample]"])
def test_the_focus_follows_if_a_control_scrolls_itself_out_of_the_window(chromium, page, control):
    hands = chromium.open(page)
    hands.resize(400, 500)
    origin = f'document.querySelector("{control}")'
    hands.look(f"{origin}.scrollIntoView(), {origin}.focus()")
    hands.press("Enter")
    assert (hands.look(f"{FOCUSED}.id"), is_on_screen(hands, FOCUSED)) == ("scroller", True)
    hands.press("Escape")
    assert (hands.look(f"{FOCUSED} === {origin}"), is_on_screen(hands, FOCUSED)) == (True, True)
