"""`gong run --hosts` over real SSH connections, and what remains on the hosts afterwards."""

import json
import os
import shutil
import signal
import sys
from pathlib import Path

import pytest

from tests.support.harness.remote_hosts import ADDRESSES, PATH, TIMEOUT_S, three_hosts, wait_for
from tests.support.needed import is_missing
from tests.support.pages import commands, outline, read

pytestmark = pytest.mark.process

RUN = (sys.executable, "-P", "-m", "gong", "run")
LIGHT = ("--clients", 6, "--keys", 2, "--rate", 150)


@pytest.fixture
def hosts(tmp_path_factory):
    with three_hosts(tmp_path_factory.mktemp("hosts")) as hosts:
        yield hosts


def needs(program, package):
    if not shutil.which(program, path=PATH.rpartition(":")[0]):
        is_missing(f"apt install {package}")


def result_of(done):
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


def test_etcd_passes_under_kills_pauses_and_partitions_as_the_manual_shows(hosts, tmp_path):
    needs("etcd", "etcd-server")
    line, shown = commands(read("databases/remote-hosts.md"))[0]
    options = line.removeprefix("gong run").split()
    options[options.index("--hosts") + 1] = "a,b,c"
    done = hosts.run(*RUN, *options, "--out", tmp_path, *LIGHT)
    assert done.returncode == 0, done.stdout + done.stderr
    assert [part for part in outline(shown) if part not in done.stdout] == [], done.stdout
    result = json.loads((tmp_path / "latest" / "result.json").read_text())
    assert result["outcome"] == "passed", result
    assert result["faults"].keys() == {"kill", "pause", "partition-one"}
    assert result["bites"]["partition-one"] > 0
    assert hosts.leftovers() == []


def test_serializable_reads_of_etcd_fail_and_a_replay_uses_the_same_hosts(hosts, tmp_path):
    needs("etcd", "etcd-server")
    options = ("--system", "etcd:serializable", "--hosts", "a,b,c", "--out", tmp_path, "--json")
    # A partition of this length stays in place until the majority has served a write.
    faults = ("--nemesis", "partition-one", "--nemesis-interval", 6, "--time-limit", 60)
    result = result_of(hosts.run(*RUN, *options, *faults, "--rate", 150, "--fail-fast"))
    assert result["verdict"] == "not-linearizable", result
    assert hosts.leftovers() == []
    unprivileged = "ip netns exec {host} setpriv --bounding-set=-net_admin"
    again = hosts.run(*RUN, "--replay", result["run"], "--transport", unprivileged)
    assert again.returncode == 254
    assert "partitions need nftables, as root or through `sudo -n nft`; on host a" in again.stderr
    assert hosts.leftovers() == []


def test_a_host_with_an_unknown_key_is_refused_without_a_prompt(hosts, tmp_path):
    done = hosts.run(*RUN, "--system", "etcd", "--hosts", "a,stranger,c", "--out", tmp_path / "r")
    assert done.returncode == 254
    assert "cannot connect to host stranger: Host key verification failed." in done.stderr
    assert not (tmp_path / "r").exists()
    assert hosts.leftovers() == []


ASSERTING = """
import json
from gong.harness.adapters import redis_single

BROKEN = dict(assert_type="always", message="a \\n b", hit=True, must_hit=True, condition=False)


class System(redis_single.System):
    def command(self, node):
        script = 'printf "%s\\n" "$0" >"$ANTITHESIS_SDK_LOCAL_OUTPUT"; exec "$@"'
        line = json.dumps({"antithesis_assert": BROKEN})
        return ["sh", "-c", script, line, *super().command(node)]
"""


def test_assertions_are_fetched_from_a_host(hosts, tmp_path):
    needs("redis-server", "redis-server")
    (tmp_path / "adapter.py").write_text(ASSERTING)
    options = ("--system", tmp_path / "adapter.py", "--hosts", "a", "--out", tmp_path, "--json")
    result = result_of(hosts.run(*RUN, *options, *LIGHT, "--time-limit", 1))
    assert result["reason"].startswith('broken assertion: always "a \n b" was false on n1'), result


ADAPTER = """
from gong.harness.adapters import redis_single
from gong.harness.cluster.hosts import shell

shell.SILENCE_S = {silence_s}


class System(redis_single.System):
    nodes = 2

    def command(self, node):
        daemon = '(setsid env -i sleep 1000 &); exec "$@"'
        return ["sh", "-c", daemon, "sh", *super().command(node)]
"""


@pytest.mark.parametrize("end", ["Ctrl-C", "SIGKILL", "black hole"])
def test_nothing_remains_of_a_paused_node_and_a_partition(hosts, tmp_path, end):
    needs("redis-server", "redis-server")
    (tmp_path / "adapter.py").write_text(ADAPTER.format(silence_s=5 if end == "black hole" else 20))
    # gong reaches host b through host a, so its connection must survive the partition between them.
    options = ("--system", tmp_path / "adapter.py", "--hosts", "a,behind-a", "--out", tmp_path)
    plan = [
        {"kind": kind, "start_s": start_s, "length_s": 90, "target": 2}
        for kind, start_s in (("partition-one", 0.1), ("pause", 0.5))
    ]
    stored = tmp_path / "stored"
    stored.mkdir()
    (stored / "plan.json").write_text(json.dumps({"faults": plan}))
    (stored / "run.json").write_text(
        json.dumps({"options": {"seed": 1, "replicas": 2, "time_limit_s": 90}})
    )
    with hosts.start(*RUN, "--replay", stored, *options, *LIGHT, "--json") as entered:
        wait_for(lambda: entered.poll() is not None or is_paused_and_cut(hosts))
        assert entered.poll() is None, entered.communicate()
        gong = int(Path(f"/proc/{entered.pid}/task/{entered.pid}/children").read_text())
        if end == "black hole":
            hosts.run("ip", "link", "set", "to-b", "nomaster")
        else:
            os.kill(gong, signal.SIGINT if end == "Ctrl-C" else signal.SIGKILL)
        out, _ = entered.communicate(timeout=TIMEOUT_S)
    if end == "Ctrl-C":
        assert json.loads(out)["reason"] == "interrupted by SIGINT"
        assert hosts.leftovers() == []
    if end == "black hole":
        assert entered.returncode == 2
        assert json.loads(out)["reason"].startswith("lost the connection to host behind-a: it")
    wait_for(lambda: hosts.leftovers() == [])


def is_paused_and_cut(hosts):
    paused = {name for _, name, state in hosts.processes("b") if state == "T"}
    is_cut = ADDRESSES["a"] in hosts.on("b", "nft", "list", "ruleset")
    return is_cut and paused == {"(redis-server)", "(sleep)"}


USERS_TEST = """
import subprocess

def test_it(system):
    store = system("redis-sentinel", hosts=["a", "b", "c"], transport="ip netns exec {host}")
    assert store.node(2).host == "10.213.0.2"
    with store.load(clients=3, keys=2, rate=100):
        store.isolate(3)
        rules = subprocess.check_output("ip netns exec c nft list ruleset".split(), text=True)
        assert "10.213.0.1" in rules
        store.heal()
        store.kill(2)
        store.start(2)
"""


def test_the_fixture_runs_redis_sentinel_through_a_command_prefix(hosts, tmp_path):
    needs("redis-server", "redis-server")
    (tmp_path / "test_it.py").write_text(USERS_TEST)
    options = ("-q", "--rootdir", tmp_path, "--basetemp", tmp_path / "temporary")
    done = hosts.run(sys.executable, "-P", "-m", "pytest", *options, tmp_path / "test_it.py")
    assert done.returncode == 0, done.stdout + done.stderr
    assert hosts.leftovers() == []
