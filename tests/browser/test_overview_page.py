"""The overview of many runs filters and sorts, and the pages that it opens lead back to it."""

import threading  # noqa: TID251 - the server blocks
from pathlib import Path

import pytest

from gong.harness.overview.page import render_overview, write_overview
from gong.harness.overview.server import OverviewServer
from gong.harness.report import write_run_report
from gong.harness.search.record.contents import PAGE_FILE, read_record
from gong.harness.search.record.page import render_record
from tests.browser.sample import write_sample
from tests.compatibility.samples import unpack
from tests.support.harness.many_runs import HOSTILE, write_runs

pytestmark = pytest.mark.browser

SEARCH = Path(__file__).parents[1] / "compatibility" / "stored" / "0.10.0" / "search.tar.xz"


def test_the_overview_filters_and_sorts_as_its_address_says(chromium, tmp_path):
    page = tmp_path / "index.html"
    page.write_bytes(render_overview(write_runs(tmp_path / "runs")))
    fragment = "#filter=PARTITION+etcd&outcome=passed&sort=-6"
    document = chromium.open(page, fragment).document()
    assert document.text["shown"] == "3 of 16 shown"
    rows = document.text["runs"]
    assert rows.index(HOSTILE) < rows.index("redis"), "70 operations sort before 14"
    assert "img" not in document.tags


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    """A suite, a search with its failed run, and a run that was killed."""
    unpack(SEARCH, folder := tmp_path_factory.mktemp("project"))
    runs = write_runs(folder / "runs")
    write_run_report(next(runs.glob("orders-*")))
    (search,) = runs.glob("search-*")
    (search / PAGE_FILE).write_text(render_record(read_record(search), search))
    (write_sample(runs / "killed", 100) / "result.json").unlink()
    return runs


@pytest.fixture(params=["gong serve", "gong report"])
def overview(request, chromium, runs):
    if request.param == "gong report":
        yield chromium.open(write_overview(runs))
        return
    with OverviewServer(runs, 0) as server:
        serving = threading.Thread(target=server.serve_forever, args=[0.01])
        serving.start()
        try:
            yield chromium.open(f"http://127.0.0.1:{server.server_port}/")
        finally:
            server.shutdown()
            serving.join()


def sort_by(hands, *columns):
    for column in columns:
        hands.look(f"document.querySelectorAll('#runs th button')[{column}].click()")


def test_a_search_and_its_report_lead_back_to_the_list_as_it_was(overview):
    overview.type_into("filter", "etcd")
    sort_by(overview, 5, 4)
    rows = overview.texts("#runs tbody tr")
    overview.follow("#searches a")
    overview.follow(".verdict a")
    assert overview.texts("#back") == ["← The search"]
    overview.follow("#back")
    assert overview.texts("h1, #back") == ["← All runs", "Search of orders.py"]
    overview.follow("#back")
    assert (overview.look("filter.value"), len(rows)) == ("etcd", 10)
    assert overview.texts("#runs tbody tr") == rows


def test_an_unfinished_run_has_a_report_that_leads_back_to_the_list_as_it_was(overview):
    overview.type_into("filter", "killed/")
    overview.follow("#runs tbody tr:not([hidden]) a")
    assert overview.texts("#verdict") == ["Unfinished"]
    assert overview.look("document.documentElement.dataset.rendered") == "100"
    overview.follow("#back")
    assert overview.look("filter.value") == "killed/"


def test_a_cell_of_a_suite_keeps_the_order_of_the_list(chromium, runs):
    hands = chromium.open(write_overview(runs))
    sort_by(hands, 5, 5)
    hands.look("document.querySelector('.matrix a').click()")
    assert hands.texts("#runs tbody td:nth-child(6)") == ["2", "1"]
    assert hands.texts("#runs [aria-sort]") == ["Seed"]


def test_the_filters_of_a_list_and_of_a_search_say_if_they_match_nothing(chromium, runs):
    for page, noun in ((write_overview(runs), "run"), (next(runs.glob(f"*/{PAGE_FILE}")), "point")):
        hands = chromium.open(page)
        hands.type_into("filter", "order")
        assert hands.texts("#unmatched") == []
        hands.press("x")
        assert hands.texts("#unmatched") == [f"No {noun} matches the filter."]
