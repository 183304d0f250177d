"""The overview of many runs filters and sorts, and shows hostile text as text."""

import pytest

from gong.harness.overview.page import render_overview
from tests.support.harness.many_runs import HOSTILE, write_runs

pytestmark = pytest.mark.browser


def test_the_overview_filters_and_sorts_as_its_address_says(chromium, tmp_path):
    page = tmp_path / "index.html"
    page.write_bytes(render_overview(write_runs(tmp_path / "runs")))
    fragment = "#filter=PARTITION+etcd&outcome=passed&sort=-6"
    document = chromium.open(page, fragment).document()
    assert document.text["shown"] == "3 of 16 shown"
    rows = document.text["runs"]
    assert rows.index(HOSTILE) < rows.index("redis"), "70 operations sort before 14"
    assert "img" not in document.tags
