"""The examples with which the guides begin."""

import re
import shutil
import textwrap

import pytest

from gong.harness.adapters.catalogue import find_system
from tests.support.harness.disks import need_disks
from tests.support.needed import is_missing
from tests.support.pages import ROOT, Step, blocks, follows, read
from tests.support.processes import wait_until

EXAMPLES = ROOT / "docs" / "examples"
CHARGED_TWICE = r"(?s)Duplicate effect.*Likely cause.*What happened.*⇒ lost: 200 OK.*FAULT +"


def need_redis():
    if missing := find_system("redis").missing():
        is_missing(missing)


@pytest.mark.parametrize(
    ("name", "file", "indent"),
    [
        ("running/run-results.md", "docs/examples/durability.py", 0),
        ("applications/stacks.md", "docs/examples/checkout/checkout_test.py", 0),
        ("internals/runtime.md", "node/runtime/replica.py", 4),
    ],
)
def test_the_first_code_of_a_page_is_that_of_its_file(name, file, indent):
    code = blocks(read(name), "python")[0]
    assert textwrap.indent(code, " " * indent) in (ROOT / file).read_text()


@follows(
    "running/run-results.md",
    Step("appendfsync", seconds=None, prints="not tested +other kinds of fault"),
    Step("kill@log", seconds=None, status=2, prints="was never injected; no node logged"),
    Step("gong judge", status=2, prints="was never injected"),
    Step(
        "gong run",
        seconds=None,
        prints="(?s)Writes were lost.*power-cut on n1.*lost what was not synced: bytes",
    ),
)
def test_one_test_passes_fails_and_is_undecided(page):
    need_redis()
    need_disks()
    page.follow()


@follows(
    "running/debugging.md",
    Step("durability.py", seconds=None),
    Step("gong shrink", status=1, varies=True, prints="with 1 fault"),
    Step("gong replay", seconds=None, add="--jobs 1", prints="steps of the failure were reached"),
)
def test_a_lost_write_is_shrunk_and_its_fix_is_verified(page):
    need_redis()
    need_disks()
    page.follow()


@follows("faults/injecting.md", Step(":serializable", seconds=None, prints="- partition-leader on"))
def test_an_isolated_leader_serves_a_stale_read(page):
    page.follow()


@follows("faults/custom-faults.md", Step("gong run", add="--virtual-time --seed 1"))
def test_a_custom_fault_brings_an_old_value_back(page):
    page.follow()


@follows("faults/custom-faults.md")
def test_a_custom_fault_kills_two_nodes_of_a_role(page):
    shutil.copy(EXAMPLES / "checkout/api.py", page.folder)
    stack = (EXAMPLES / "checkout/checkout_test.py").read_text().replace("env=", "count=3, env=")
    page.save("two.py", stack + page.blocks("python")[1].replace("worker", "api"))
    status, printed = page.shell("gong run two.py --faults two.py:KillTwo --time-limit 4 --seed 1")
    assert status == 0, printed
    history = (page.folder / "runs/latest/history.jsonl").read_text()
    assert history.count('"f":"kill"') == 2 * int(re.search(r"faults +kill-two (\d+)", printed)[1])


@follows(
    "running/assertions.md", Step("gong run", status=1, prints='"The size is right" was false')
)
def test_a_broken_assertion_fails_the_run(page):
    page.follow()


@follows("running/pytest.md", "pytest -q")
def test_the_store_survives_faults_under_pytest(page):
    page.follow()


@follows("running/requests.md", Step("gong run", prints=CHARGED_TWICE + "lose-response"))
def test_the_story_of_an_order_has_its_lost_response(page):
    page.follow()


@follows("applications/stacks.md", Step("checkout_test.py", seconds=None))
def test_the_api_survives_kills(page):
    page.follow()


@follows("applications/stand-ins.md", Step("gong run", prints=CHARGED_TWICE + "http-504"))
def test_a_fake_provider_counts_two_charges(page):
    page.follow()


@follows("applications/call-faults.md", Step("gong run", prints=CHARGED_TWICE))
def test_gong_finds_the_call_to_interrupt(page):
    page.follow()


@follows("applications/compose.md", Step("gong run", prints=CHARGED_TWICE))
def test_a_compose_file_runs_from_source(page):
    shutil.copy(EXAMPLES / "checkout/api.py", page.folder)
    page.save("compose.yaml", page.blocks("yaml")[0])
    page.follow()


@follows("databases/workloads.md", Step("gong run", prints="runs/cas-register-"))
def test_a_named_workload_runs(page):
    page.follow()


@follows("databases/embedded-stores.md", Step("gong run", prints=r"power-cut \d"))
def test_lmdb_survives_power_cuts(page):
    need_disks()
    page.follow()


@follows("databases/client-protocol.md", Step("gong run", seconds=None))
def test_a_client_in_javascript_finds_a_stale_read(page):
    if shutil.which("node") is None:
        is_missing("node is not installed")
    shutil.copy(EXAMPLES / "own_server/server.py", page.folder)
    shutil.copy(ROOT / "examples/clients/client.mjs", page.folder)
    page.follow()


@follows("databases/running-servers.md", Step("gong run", prints="no fault was injected"))
async def test_a_server_that_is_already_running_is_checked(page):
    need_redis()
    port = page.addresses["127.0.0.1:7379"].partition(":")[2]
    page.shell(f"touch log; redis-server --bind 127.0.0.1 --port {port} >log &")
    await wait_until(lambda: "Ready to accept" in (page.folder / "log").read_text(), what="Redis")
    page.follow()


@follows("coming-from-jepsen.md", "cat ", Step("gong check", status=1))
def test_the_histories_of_jepsen_and_porcupine_are_checked(page):
    page.save(*re.search(r"\$ cat (store/\S+)\n([^$]+)", page.text).groups())
    page.follow()
