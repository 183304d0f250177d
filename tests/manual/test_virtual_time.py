"""The pages whose runs are in virtual time."""

from tests.support.harness.disks import need_disks
from tests.support.pages import Step, follows


@follows(
    "running/virtual-time.md",
    Step("--virtual-time", seconds=None, prints=r"virtual time \d+\.\d s, digest \w{16}\n"),
    Step("gong replay", seconds=None, prints="the replay is identical"),
)
def test_a_failure_repeats_exactly(page):
    page.follow()


@follows("running/search.md", Step("early-ack", seconds=None, prints=r"search +\d+ runs? "))
def test_a_search_finds_a_bug_of_the_scoreboard(page):
    page.follow()


@follows("running/search.md", Step("--system etcd", replace={"--cpu 30": "--cpu 20"}, seconds=None))
def test_a_search_that_passes_has_the_lines_that_the_page_explains(page):
    page.follow()


@follows(
    "databases/no-lost-writes.md",
    Step("etcd:serializable", status=0, seconds=None, prints="only by failures that the test"),
    Step("--system redis", seconds=None, prints="Writes were lost: the final reads miss"),
)
def test_a_declaration_of_stale_reads_accepts_no_lost_write(page):
    need_disks()
    page.follow()
