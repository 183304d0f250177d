"""The pages on gong's replicas, against the tour's cluster on free ports."""

import json
import re
import shutil
import socket
import time
from contextlib import closing
from http.client import HTTPConnection
from random import Random

import msgspec
import pytest

from gong.harness.cluster.network.ports import free_ports
from gong.node.settings import MIB, Limits, Snapshots, Timing
from tests.support.needed import is_missing
from tests.support.pages import ROOT, Step, blocks, commands, follows, read

NOT_RUN = {("store/replicas.md", "make demo"): "it installs gong, and .ci/run runs it"}

(TOUR,) = blocks(read("store/replicas.md"), "toml")
PATIENT = "--timeout 60"


def on_free_ports(page, text):
    """Replace each address with the one that the page's commands use for it."""

    def moved(match):
        while match[0] not in page.addresses:
            free = f"127.0.0.1:{free_ports(1, Random())[0]}"
            if free not in page.addresses.values():
                page.addresses[match[0]] = free
        return page.addresses[match[0]]

    return re.sub(r"127\.0\.0\.1:\d+", moved, text)


def output_of(page, line):
    status, printed = page.shell(line)
    assert status == 0, printed
    return printed


def wait_logged(page, text, logs):
    deadline = time.monotonic() + 120
    while text not in (found := "".join(log.read_text() for log in page.folder.glob(logs))):
        assert time.monotonic() < deadline, f"{logs} lacks {text!r}:\n{found}"
        time.sleep(0.05)


def wait_serving(page, prefix=""):
    for server in ("master", 1, 2, 3):
        wait_logged(page, "serves", f"{prefix}{server}.log")
    wait_logged(page, "now leads", f"{prefix}?.log")


def start_cluster(page, config=TOUR, name="cluster"):
    """Start the master and three replicas. The shell variable `pidN` names replica N's process."""
    page.save(f"{name}.toml", on_free_ports(page, config))
    page.shell(f"gong master --config {name}.toml 2> {name}-master.log &")
    for n in (1, 2, 3):
        page.shell(f"gong node --config {name}.toml --id {n} 2> {name}-{n}.log & pid{n}=$!")
    wait_serving(page, f"{name}-")


@follows("store/replicas.md")
def test_the_demo_prints_the_lines_that_the_pages_show(page):
    makefile = (ROOT / "Makefile").read_text()
    line = re.search(r"(?ms)^demo:.*?(gong run .*?)$", makefile)[1]
    printed = output_of(page, line)
    for name in ("README.md", "store/replicas.md"):
        shown = dict(commands(read(name)))["make demo"]
        labels = re.findall(r"(?m)^[A-Z]+$|^  [a-z][a-z ]{12}", shown)
        assert len(labels) > 3
        assert [label for label in labels if label not in printed] == []


@follows(
    "store/replicas.md",
    "export PATH",
    Step("gong simulate", replace={"100": "3 --jobs 1"}),
    Step("gong mutants", add="--jobs 1"),
)
def test_the_tour_finds_an_injected_bug(page):
    page.follow()


@follows(
    "store/replicas.md",
    Step(
        "gong suite",
        replace={"--repeat 3": "--repeat 1"},
        prints=r"(?s)Recovery, in seconds.* epaxos +kill .*clients of mdl use sessions",
    ),
)
def test_the_tour_compares_the_protocols(page):
    page.follow()
    (plots,) = page.folder.glob("runs/suite-*/stats.html")
    assert plots.read_text().count('aria-label="Responses per second"') == 4


@follows(
    "store/replicas.md",
    "--config",
    Step("gong admin --endpoints", prints=" leader "),
    Step("blue red", status=1, add=PATIENT),
    # Without an address, a command would reach the developer's own local cluster.
    Step("gong kv --endpoints", add=PATIENT),
    Step("kill -KILL", replace={"kill -KILL %2": "{ kill -KILL %2 && ! wait %2; } 2> /dev/null"}),
    Step("kill $(", add="&& wait"),
)
def test_the_cluster_of_the_tour_survives_a_kill(page):
    page.save("cluster.toml", *page.blocks("toml"))
    page.follow(until="gong kv")
    wait_serving(page)
    page.follow(until="2>>")
    page.save("1.log", "")
    page.follow(until="kill $(")
    wait_logged(page, "recovered", "1.log")
    page.follow()


@follows("store/replicas.md")
def test_the_example_without_a_master_stores_a_key(page):
    config = "examples/cluster.toml"
    page.save(config, on_free_ports(page, (ROOT / config).read_text()))
    for n in (1, 2, 3):
        page.shell(f"gong node --config {config} --id {n} 2> {n}.log &")
    wait_logged(page, "now leads", "?.log")
    output_of(page, f"gong kv --config {config} put colour blue {PATIENT}")
    assert output_of(page, f"gong kv --config {config} get colour {PATIENT}") == "blue\n"


@follows(
    "store/replicated-object.md", "python seats.py", Step("kill $(", add="&& wait 2> /dev/null")
)
def test_a_seat_is_booked_only_once(page):
    page.follow()


@follows("store/operating-an-object.md", "shop.py")
def test_a_new_fee_leaves_old_orders_alone(page):
    page.follow()


@follows("store/kv.md", "export", Step("gong kv", add=PATIENT))
def test_keys_are_written_and_listed(page):
    start_cluster(page)
    page.follow()
    page.save("users.py", page.blocks("python")[0] + "import trio; trio.run(print_users)")
    assert output_of(page, "python users.py") == "users/ada admin\nusers/bob guest\n"


@follows(
    "store/backup.md",
    Step("admin backup", varies=True, prints="1 key, the state after slot"),
    Step("admin describe", varies=True, prints=r"(?s)format +version 1.*keys +1\n.*\(verified\)"),
    Step("admin rescue", prints="slot"),
    "gong admin",
    Step("sha256sum", prints=r'^(\w{64})  -\n\{"keys":1,"sha256":"\1"\}'),
    Step("grep", prints=r'^\["colour","blue"\]$'),
)
def test_a_cluster_is_backed_up_restored_and_rescued(page):
    start_cluster(page)
    options = f"--endpoints {page.addresses['127.0.0.1:7412']} {PATIENT}"
    output_of(page, f"gong kv put colour blue {options}")
    page.follow(until="restore")
    output_of(page, f"gong admin check {options}")  # Replica 3 has the write after this.
    output_of(page, "kill $(jobs -p) && wait")
    start_cluster(page, re.sub('"demo"|"data"', '"new"', TOUR).replace(":74", ":75"), "new")
    page.follow()
    restored = f"gong kv get colour --endpoints {page.addresses['127.0.0.1:7512']} {PATIENT}"
    assert output_of(page, restored) == "blue\n"
    rescued = json.loads(output_of(page, "gong admin describe last.gong --json"))
    assert rescued["keys"] == 1
    assert [field for field in rescued if f"`{field}`" not in page.text] == []


def http_get(address, path):
    with closing(HTTPConnection(address, timeout=60)) as connection:
        connection.request("GET", path)
        return connection.getresponse().read().decode()


@follows(
    "store/operating.md",
    "--join",
    Step("admin status", add=PATIENT, varies=True, prints="role +ballot +chosen +executed"),
    Step("admin check", add=PATIENT, varies=True, prints="replica 3: equal after slot"),
    Step("gong admin", add=PATIENT),
)
def test_a_replica_is_replaced_and_the_cluster_is_monitored(page):
    start_cluster(page, TOUR + 'metrics_address = "127.0.0.1:7433"\n')
    page.shell(f"export GONG_ENDPOINTS={page.addresses['127.0.0.1:7412']}")
    output_of(page, f"gong kv put colour blue {PATIENT}")
    fourth = TOUR[TOUR.rindex("[[replica]]") :].replace("3", "4")
    page.save("with-four.toml", on_free_ports(page, TOUR + fourth))
    page.follow(until="admin add")
    wait_logged(page, "serves", "4.log")
    page.follow()
    output_of(page, "wait $pid2")
    output_of(page, f"gong admin status {PATIENT} && gong admin check {PATIENT}")

    monitoring = page.addresses["127.0.0.1:7433"]
    served = re.findall(r"# TYPE (\w+)", http_get(monitoring, "/metrics"))
    assert set(served) == set(re.findall(r"`(gong_\w+)", page.text))
    assert http_get(monitoring, "/health").strip().replace("3", "1") in page.text


@pytest.mark.parametrize("table", [Limits, Snapshots, Timing])
def test_every_setting_is_listed_with_its_default(table):
    rows = re.findall(r"(?m)^\| `(\w+)` \| ([\d,]+)( MiB)? \|", read("store/operating.md"))
    listed = {key: int(value.replace(",", "")) * (MIB if unit else 1) for key, value, unit in rows}
    assert msgspec.structs.asdict(table()).items() <= listed.items()


@follows("store/operating.md")
def test_a_mistyped_data_directory_is_logged_and_can_be_corrected(page):
    start_cluster(page)
    page.shell(f"export GONG_ENDPOINTS={page.addresses['127.0.0.1:7412']}")
    output_of(page, f"gong kv put colour blue {PATIENT} && kill $(jobs -p) && wait")
    start_cluster(page, TOUR.replace('"data"', '"mistyped"'), "typo")
    wait_logged(page, re.search("`(FOUNDED .+?)`", page.text)[1], "typo-1.log")
    for n in (1, 2, 3):
        output_of(page, f"kill $pid{n} && wait $pid{n}")
        page.shell(f"gong node --config cluster.toml --id {n} 2> {n}.log &")
        wait_logged(page, re.search("`(two different clusters .+?)`", page.text)[1], "1.log")
    wait_logged(page, "now leads", "?.log")
    assert output_of(page, f"gong kv get colour {PATIENT}") == "blue\n"


@follows("store/tls.md", Step("gong ", add=PATIENT), "")
def test_the_certificates_of_the_page_work(page):
    if shutil.which("openssl") is None:
        is_missing("openssl is not installed")
    page.follow(until="gong kv")
    start_cluster(page, TOUR.replace("demo", "bank") + page.blocks("toml")[0])
    page.follow()


@follows(
    "store/multi-dispatch.md",
    Step("gong run", seconds=8),
    Step("gong check", status=1),
    Step("gong bench", add="--time-limit 1"),
)
def test_sessions_keep_their_order_and_a_reordered_history_is_rejected(page):
    page.follow()


@follows(
    "store/replicated-log.md", "python", Step("gong simplesvr", replace={"docs/examples/": ""})
)
def test_the_log_serves_the_example_and_the_text_protocol(page):
    config = json.loads((ROOT / "docs/examples/simplesvr.json").read_text())
    config["groups"][0]["port"] = int(on_free_ports(page, "127.0.0.1:10001").split(":")[1])
    page.save("simplesvr.json", json.dumps(config))
    page.follow()
    wait_logged(page, page.addresses["127.0.0.1:7500"], "simplesvr.log")
    rows = re.findall(r"(?m)^\| `([A-Z]+ .+?)` \| `(.+?)`", page.text)
    assert len(rows) == 3
    address = page.addresses["127.0.0.1:7500"].split(":")
    with socket.create_connection(address, timeout=60) as server, server.makefile() as responses:
        for request, response in rows:
            server.sendall(f"{request}\n".encode())
            assert responses.readline().strip() == response
