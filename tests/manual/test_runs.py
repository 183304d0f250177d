"""The pages that run built-in adapters and the examples."""

import re
from importlib.util import find_spec
from random import Random

import pytest

from gong.harness.adapters.catalogue import find_system
from gong.harness.adapters.programs import find_program
from gong.harness.cluster.clocks.offsets import why_not
from gong.harness.cluster.network import namespaces
from gong.harness.cluster.network.ports import free_ports
from tests.support.harness.disks import need_disks
from tests.support.needed import is_missing
from tests.support.pages import FINDINGS, Step, files, follows, read
from tests.support.processes import wait_until

LIGHT = "--clients 6 --rate 100"

NOT_RUN = {
    ("faults/disk-faults.md", "my_store.py --"): "The store is the reader's own.",
    ("README.md", "make "): "It installs gong. `.ci/run` runs both targets.",
    ("README.md", "activate"): "It prepares the installation.",
    **{(page, ""): "It needs a particular release of a third-party system." for page in FINDINGS},
    ("running/ci.md", "docker run"): "It needs Docker and an image.",
    (
        "databases/remote-hosts.md",
        "--hosts",
    ): "It needs other machines. test_remote_hosts.py compares its output.",
    ("measurements.md", "benchmarks.blind"): "It is a benchmark with many long runs.",
    ("measurements.md", "benchmarks.scoreboard"): "It is a benchmark with many long runs.",
    ("measurements.md", "benchmarks.harness.fix_loop"): "It is a benchmark with many long runs.",
    ("measurements.md", "benchmarks.real_bugs"): "It is a benchmark that takes hours.",
    (
        "measurements.md",
        "benchmarks.custom_models.plain --crashes",
    ): "It is a benchmark that takes minutes.",
}


def need_namespaces():
    if problem := namespaces.why_not():
        is_missing(problem)


# About one operation in a hundred is a lost update, so the result does not depend on the seed.
@follows("databases/systems.md", Step("cas-register", seconds=None))
def test_nats_loses_an_update(page):
    _, printed = page.shell(f"{find_program('nats-server')} --version")
    version = re.search(r"v(\d+)\.(\d+)\.(\d+)", printed)
    if version and tuple(map(int, version.groups())) >= (2, 9, 21):
        pytest.skip(f"NATS {version[0]} does not have the bug")
    page.follow()


@follows(
    "databases/systems.md", Step("redis-sentinel", status=1, prints="pause-leader 3", seconds=None)
)
def test_a_paused_redis_master_loses_writes(page):
    page.follow()


@follows(
    "faults/disk-faults.md",
    Step("--system redis", seconds=None, prints="lost what was not synced: bytes"),
)
def test_a_power_cut_loses_what_redis_has_not_synced(page):
    need_disks()
    page.follow()


@follows(
    "running/ci.md",
    Step("--network namespaces", seconds=None, prints=r"faults .*power-cut \d"),
)
def test_a_job_can_require_namespaces_and_power_cuts(page):
    need_disks()
    need_namespaces()
    page.follow()


@follows("store/protocols.md", Step("gong run", seconds=None, prints="5 replicas of epaxos"))
def test_the_chosen_protocol_survives_a_kill(page):
    page.follow()


@follows("histories/causal-consistency.md", Step("zookeeper", add=LIGHT, seconds=5))
def test_zookeeper_is_causally_consistent(page):
    page.follow()


# The violation is sometimes explained as another anomaly than the one on the page.
@follows("faults/clock-faults.md", Step("gong run", tries=3))
def test_a_lock_is_granted_twice_when_the_clock_strobes(page):
    if problem := why_not():
        is_missing(problem)
    page.follow()


@follows(
    "faults/injecting.md",
    Step("membership", add=LIGHT, seconds=25),
    Step("etcd:upgrade", add=LIGHT, seconds=10),
)
def test_etcd_survives_membership_changes_and_upgrades(page):
    page.follow()


@follows(
    "running/suites.md",
    Step("--system sqlite", prints="4 cells"),
    "gong report",
)
def test_a_suite_has_a_cell_for_each_combination(page):
    page.follow()
    assert "sqlite" in (page.folder / "runs" / "index.html").read_text()


@follows(
    "running/writing-tests.md",
    Step("all,rewrite", seconds=10),
    Step("gong run forgetful.py", seconds=None, prints="was taken twice"),
    Step("tickets.py", seconds=8),
)
def test_tickets_are_unique(page):
    if missing := find_system("redis").missing():
        is_missing(missing)
    page.follow()


@follows("databases/maelstrom.md", Step("maelstrom test", seconds=None))
def test_a_maelstrom_node_gets_the_shown_verdict(page):
    page.follow()


@follows("databases/simulating-your-own-program.md", "python ")
def test_the_simulation_finds_the_shown_seed(page):
    page.follow()


def on_loopback(text, **options):
    return Step(
        text, replace={"10.0.0.1:8786": "127.0.0.1:$PORT", "10.0.0.1": "127.0.0.1"}, **options
    )


@follows(
    "running/suites.md",
    on_loopback("dask scheduler", add="--port $PORT --dashboard-address 127.0.0.1:0 2>dask.log &"),
    on_loopback(
        "dask worker", add="--nthreads 1 --host 127.0.0.1 --dashboard-address 127.0.0.1:0 &"
    ),
    on_loopback("gong simulate", add="--seeds 2"),
    on_loopback("gong suite nightly"),
    on_loopback("gong check"),
)
async def test_dask_workers_simulate_run_and_check(page):
    if find_spec("distributed") is None:
        is_missing("Dask is missing: install gong with the extra [dask]")
    page.save("nightly.toml", "[[matrix]]\nreplicas = 1\nclients = 2\nrate = 100\n")
    page.save("model.py", files(read("histories/writing-a-model.md"))["bank.py"])
    move = ':process 0, :f :move, :value ["a" "b" 1]'
    look = ':process 0, :f :read, :value {"a" 9, "b" 11}'
    events = [f"{{:type :{kind}, {each}}}\n" for each in (move, look) for kind in ("invoke", "ok")]
    for name in "ab":
        page.save(f"histories/{name}.edn", "".join(events))
    page.shell(f'touch dask.log; export PORT={free_ports(1, Random())[0]} TMPDIR="$PWD"')
    page.follow(until="gong")
    log = page.folder / "dask.log"
    await wait_until(lambda: "Register worker" in log.read_text(), what="a worker", within_s=300)
    page.follow()
