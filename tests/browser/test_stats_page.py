"""The page of statistics shows its plots, and hostile names as text."""

import pytest

from gong.harness.cli.stats import measure_all, write_html
from gong.harness.stats.comparison import groups_of
from tests.browser.chromium import find_chromium, open_page
from tests.support.harness.generated_runs import generate
from tests.support.harness.many_runs import HOSTILE

pytestmark = [
    pytest.mark.browser,
    pytest.mark.skipif(find_chromium() is None, reason="chromium is not installed"),
]


def test_the_page_has_plots_and_no_markup_from_a_name(tmp_path):
    files, page = [tmp_path / HOSTILE, tmp_path / "other"], tmp_path / "stats.html"
    for file in files:
        generate(file, seed=2)
    write_html(page, groups_of(measure_all([*map(str, files)], page=page)[0]))
    document = open_page(page, tmp_path / "profile")
    assert {"svg", "path", "table"} <= set(document.tags)
    assert {"img", "script"}.isdisjoint(document.tags)
