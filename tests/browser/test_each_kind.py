"""Each kind of page opens from a file in Chromium and in Firefox, with its style and its script."""

from pathlib import Path

import pytest

from gong.harness.cli.stats import measure_all, write_html
from gong.harness.cli.stores import write_index
from gong.harness.overview.page import write_overview
from gong.harness.report.history_page import write_report
from gong.harness.search.record.contents import RECORD_FILE, read_record
from gong.harness.search.record.page import render_record
from gong.harness.stats.comparison import groups_of
from gong.harness.stats.sources import Skipped
from gong.harness.store.simulation.showing.diagram import write_diagram
from gong.harness.store.simulation.showing.story import story_of
from gong.harness.store.simulation.worlds.world import Size
from tests.browser.firefox import find_firefox, open_firefox
from tests.browser.stored_runs import stored_run
from tests.compatibility.samples import unpack
from tests.support.harness import toy_simulator
from tests.support.harness.jepsen_histories import history_of, operation
from tests.support.harness.many_runs import write_runs
from tests.support.needed import is_missing

pytestmark = pytest.mark.browser

SEARCH = Path(__file__).parents[1] / "compatibility" / "stored" / "0.10.0" / "search.tar.xz"
DRAWN = "Number(document.documentElement.dataset.drawn) > 0"
FILTERED = "/ shown$/.test(document.getElementById('shown').textContent)"
SIGNS = {
    "run": DRAWN,
    "failed start": "document.querySelector('.verdict').offsetHeight > 0",
    "transactions": f"{DRAWN} && document.querySelector('.anomaly svg').clientHeight > 0",
    "diagram": DRAWN,
    "statistics": "document.querySelector('.plots svg').clientHeight > 0",
    "suite": FILTERED,
    "store": FILTERED,
    "search": "document.querySelector('table').offsetHeight > 0",
}
"""For each kind of page, an expression that is true if it works."""


@pytest.fixture(scope="module")
def firefox(tmp_path_factory):
    if find_firefox() is None:
        is_missing("firefox-esr is not installed")
    with open_firefox(tmp_path_factory.mktemp("firefox")) as browser:
        yield browser


@pytest.fixture(scope="module")
def pages(tmp_path_factory):
    folder = tmp_path_factory.mktemp("pages")
    pages = {kind: folder / f"{kind}.html" for kind in SIGNS}
    pages["run"] = stored_run("etcd-stale-read", folder / "run")
    pages["failed start"] = stored_run("failed-start", folder / "failed")
    pages["suite"] = write_overview(write_runs(folder / "suites"))
    steps = (f"[[:r {n} []] [:append {1 - n} 1]]" for n in range(2))
    history = history_of(*(operation(0, "txn", each, process=n) for n, each in enumerate(steps)))
    write_report(pages["transactions"], history, "txn-list-append")
    world = toy_simulator.draw_world(3, Size())
    write_diagram(pages["diagram"], story_of(world, toy_simulator.__name__, "gong simulate"))
    measured, _ = measure_all([str(folder / "run")], page=pages["statistics"])
    write_html(pages["statistics"], groups_of(measured))
    write_index(pages["store"], "store", [], [Skipped(str(folder / "run"), "it has no history")])
    unpack(SEARCH, folder / "search")
    record = next((folder / "search").rglob(RECORD_FILE)).parent
    pages["search"].write_text(render_record(read_record(record), record))
    return pages


@pytest.mark.parametrize("kind", SIGNS)
@pytest.mark.parametrize("browser", ["chromium", "firefox"])
def test_the_page_works(request, pages, browser, kind):
    page = request.getfixturevalue(browser).open(pages[kind])
    assert page.look("getComputedStyle(document.body).getPropertyValue('--text')")
    assert page.look(SIGNS[kind]) is True
