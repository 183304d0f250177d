"""The tutorial for applications."""

import shutil

import pytest

from tests.support.harness.fixes import drop_faults_of_links, mark_as_reliable
from tests.support.pages import ROOT, Step, blocks, follows, read

PAGE = "applications/tutorial.md"
SHOP = ROOT / "examples" / "shop"
PACKAGES = ("fastapi", "httpx", "psycopg_pool", "redis", "uvicorn")
FIX = 'headers = {"Idempotency-Key": f"order-{order_id}"}'

NOT_RUN = {(PAGE, part): "It prepares the installation." for part in ("venv", "cp -r", "cd shop")}

BRIEF = Step(
    "gong search",
    prints="gong tried 1 stored failure again",
    replace={"--time 120": "--time 1"},
    add="--jobs 1",
    seconds=6,
    tries=3,  # the stored failure gets a single run, in which a short fault may meet no traffic
)
"""For the search after the fix, which would take all of its two minutes."""


@follows(
    PAGE,
    Step("--faults none", seconds=2),
    Step(
        "latest --search",
        replace={"120": "1"},
        seconds=None,
        prints="The steps of the failure were reached",
    ),
    Step("gong search", seconds=None, tries=2, prints=r"stored +failures/"),
    Step("gong replay", seconds=None, prints="the replay is identical"),
    "sed ",
)
def test_the_tutorial_finds_and_fixes_a_double_charge(page):
    for package in PACKAGES:
        pytest.importorskip(package)
    shutil.copytree(SHOP, page.folder, dirs_exist_ok=True)
    page.shell("unset PYTHONDONTWRITEBYTECODE")  # the first run must leave the bytecode cached
    page.follow(until="gong replay")
    explanation = (page.folder / "runs/latest/result.json").read_text()
    assert "Duplicate effect" in explanation
    page.pending[-1] = page.pending[-1][0], BRIEF
    page.follow(until="sed ")
    drop_faults_of_links(page.folder / "runs/latest")
    mark_as_reliable(page.folder / "runs/latest")
    page.follow()


def test_the_code_on_the_page_is_that_of_the_example():
    worker, test = blocks(read(PAGE), "python")
    assert worker in (SHOP / "worker.py").read_text()
    assert (SHOP / "shop_test.py").read_text().endswith(test)


def test_the_correct_shop_of_the_scoreboard_has_the_fix_of_the_page():
    assert FIX in read(PAGE)
    assert FIX in (ROOT / "benchmarks/scoreboard/applications/shop/workers.py").read_text()
