"""The tutorial for databases, and the pages that test its server."""

import re

from tests.support.harness.disks import need_disks
from tests.support.pages import ROOT, Step, files, follows, read

EXAMPLES = {
    path.name: path.read_text().partition("\n")[2]  # the first line is for the linter
    for path in (ROOT / "docs" / "examples" / "own_server").glob("*.py")
}
FILES = files(read("databases/tutorial.md")) | {"server.py": EXAMPLES["server.py"]}


def save_server(page, *, cache_s):
    page.save("adapter.py", FILES["adapter.py"])
    page.save("server.py", FILES["server.py"].replace("CACHE_S = 5", f"CACHE_S = {cache_s}"))


@follows(
    "databases/tutorial.md",
    Step("--faults all", seconds=15),
    Step("gong search", add="--seed 1 --jobs 1", seconds=None, prints="Faults active at that time"),
    Step("pytest -q", varies=True),
    "gong run",
    "sed ",
)
def test_the_tutorial_finds_and_fixes_a_stale_read_and_a_lost_write(page):
    page.save("server.py", FILES["server.py"])
    page.follow()
    (failure,) = re.findall(r"(?m)^report: (\S+)$", page.text)
    for report in (failure, "runs/latest/report.html"):
        assert (page.folder / report).exists()


def test_the_programs_of_the_tutorial_are_those_of_the_examples():
    assert EXAMPLES == FILES


def test_the_adapter_has_fewer_than_sixty_lines():
    assert len(FILES["adapter.py"].splitlines()) < 60


@follows("databases/adapters.md", "--conformance")
def test_the_adapter_conforms(page):
    save_server(page, cache_s=0)
    page.save("adapter.py", FILES["adapter.py"] + page.blocks("python")[0].partition("...\n")[2])
    page.follow()


@follows(
    "running/debugging.md",
    Step("--fail-fast", status=1, add="--clients 1 --keys 1 --rate 100"),
)
def test_a_failing_run_stops_early_and_is_shrunk(page):
    save_server(page, cache_s=5)
    page.follow()
    status, printed = page.shell("gong shrink runs/latest --attempts 1 --measure 1")
    assert (status, "gong replay" in printed) == (1, True), printed


@follows(
    "faults/injecting.md", Step("gong replay", status=1, prints="Stale read", seconds=None, tries=2)
)
def test_a_failing_run_is_replayed(page):
    save_server(page, cache_s=5)
    page.shell("gong run --system adapter.py --clients 2 --rate 100 --time-limit 1")
    (page.folder / re.search(r"(?m)^gong replay (runs/\S+)", page.text)[1]).symlink_to("latest")
    page.follow()


@follows("faults/steps.md", Step("adapter.py", add="--clients 4 --rate 100", seconds=5))
def test_the_fixed_server_survives_its_crash_points(page):
    need_disks()
    save_server(page, cache_s=0)
    page.follow()


@follows("faults/disk-faults.md")
def test_the_fixed_server_survives_a_power_cut_in_pytest(page):
    need_disks()
    save_server(page, cache_s=0)
    page.save("test_cut.py", "from adapter import System\n" + page.blocks("python")[0])
    status, printed = page.shell("pytest -q")
    assert status == 0, printed
