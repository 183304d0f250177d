"""The page of statistics shows its plots, and hostile names as text."""

import json
import re
from pathlib import Path

import pytest

from gong.harness.cli.stats import measure_all, write_html
from gong.harness.stats.comparison import groups_of
from tests.browser.sample import write_sample
from tests.compatibility.samples import unpack
from tests.golden.record_runs import ARCHIVES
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


def compared(chromium, gong, **runs):
    """Open the comparison of stored runs, each of which gets its own directory."""
    for folder, name in runs.items():
        unpack(ARCHIVES / f"{name}.tar.xz", Path(folder, name))
    printed = gong("stats", *runs, "--html", "stats.html").out
    return chromium.open(Path("stats.html").resolve()), " ".join(printed.split())


def test_a_comparison_names_its_runs_and_their_system(chromium, gong):
    hands, printed = compared(chromium, gong, a="etcd-kill-leader", b="etcd-isolated-leader")
    assert hands.texts("h1") == ["2 runs of etcd"]
    assert hands.texts("#runs td:nth-child(2)") == ["etcd", "etcd"]
    places = ["a/etcd-kill-leader", "b/etcd-isolated-leader"]
    assert hands.texts("#runs td:last-child") == places
    assert all(words in printed for words in ("2 runs of etcd", *places))
    assert "These failovers are not comparable" in hands.texts(".difference")[0]
    hands.resize(400, 700)
    assert hands.look("document.documentElement.scrollWidth") == 400


def test_a_comparison_puts_failovers_of_the_same_kind_of_fault_together(chromium, gong):
    runs = {"a": "etcd-kill-leader", "b": "etcd-isolated-leader", "c": "own-kill-leader"}
    hands, printed = compared(chromium, gong, **runs)
    faults = hands.texts("main > .tables section:first-child td:first-child")
    assert faults == ["kill-leader", "kill-leader", "partition-leader", "pause-leader"]
    (difference,) = hands.texts(".difference")
    assert re.findall(r"After (\S+)", difference) == ["kill-leader"]
    assert difference in printed
    captions = [each for each in hands.texts("figcaption") if each.startswith("Recovery of writes")]
    assert captions == [f"Recovery of writes after {fault}, s" for fault in dict.fromkeys(faults)]
    groups = json.loads(gong("stats", *runs, "--json").out)["groups"]
    kinds = [[*group["failovers"]["by_fault"]] for group in groups]
    assert kinds == [["kill-leader"], ["partition-leader", "pause-leader"], ["kill-leader"]]
