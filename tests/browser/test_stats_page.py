"""The page of statistics shows its plots, and hostile names as text."""

from pathlib import Path

import pytest

from gong.harness.cli.stats import measure_all, write_html
from gong.harness.stats.comparison import groups_of
from tests.browser.sample import write_sample
from tests.support.harness.generated_runs import generate
from tests.support.harness.many_runs import HOSTILE

pytestmark = pytest.mark.browser


def test_the_page_has_plots_and_no_markup_from_a_name(chromium, tmp_path):
    files, page = [tmp_path / HOSTILE, tmp_path / "other"], tmp_path / "stats.html"
    for file in files:
        generate(file, seed=2)
    write_html(page, groups_of(measure_all([*map(str, files)], page=page)[0]))
    document = chromium.open(page).document()
    assert {"svg", "path", "table"} <= set(document.tags)
    assert {"img", "script"}.isdisjoint(document.tags)


def test_two_seeds_of_one_test_are_shown_singly_and_together(chromium, gong):
    for seed in (1, 2):
        write_sample(Path(f"run{seed}"), 100 * seed, seed=seed, violated=False)
    printed = gong("stats", "run1", "run2", "--html", "stats.html").out
    hands = chromium.open(Path("stats.html").resolve())
    for selector in (
        "main > .tables section:first-child td:first-child",
        "figure:first-child .name",
    ):
        names = hands.look(f"[...document.querySelectorAll('{selector}')].map(e => e.textContent)")
        assert names == ["seed 1", "seed 2", "all seeds"]
    assert "in seed 1" in hands.look("document.querySelector('.difference').textContent")
    assert "\n  seed 2 " in printed
