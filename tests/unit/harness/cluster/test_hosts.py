"""Remote nodes without SSH: the transport is a prefix that starts a shell on this machine."""

import os
import shutil
import signal
import sys
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from random import Random

import pytest
import trio

from gong.harness.adapters.catalogue import find_system
from gong.harness.cluster.hosts.host import choose_address
from gong.harness.cluster.hosts.network import open_hosts
from gong.harness.cluster.hosts.shell import HostError, Splitter
from gong.harness.cluster.hosts.transport import HostName, Prefix, Ssh, parse_hosts
from gong.harness.cluster.interface import System
from gong.harness.cluster.nodes import open_system
from gong.harness.errors import InputError, StartError
from gong.harness.loading.jobs import prepare

HERE = "env HOST={host}"
AWKWARD = 'it\'s a "$(touch injected)" `x`; * \\ é\n-n'


@pytest.fixture
def scratch(tmp_path, monkeypatch):
    path = tmp_path / "the host's $HOME"
    path.mkdir()
    monkeypatch.setenv("TMPDIR", str(path))
    return path


class Script(System):
    """Runs a shell script, and is healthy once the script has printed `ready`."""

    nodes = 1

    def __init__(self, script, *arguments):
        self._command = ["sh", "-c", script, "sh", *arguments]

    def command(self, node):
        return self._command

    def is_healthy(self, node):
        return log_of(node).endswith("ready\n")

    def client(self, node):
        raise NotImplementedError


def log_of(node):
    return (node.data.parents[1] / "logs" / "n1.log").read_text()


@asynccontextmanager
async def on_one_host(system, directory, transport=HERE):
    with trio.fail_after(100):
        async with (
            open_hosts(parse_hosts("a=127.0.0.1"), Prefix(transport), wants_cuts=False) as network,
            open_system(system, directory=directory, random=Random(), network=network) as cluster,
        ):
            yield cluster


def state_of(process):
    with suppress(FileNotFoundError, ProcessLookupError):
        state = Path(f"/proc/{process}/stat").read_text().split()[2]
        return {"Z": "gone", "T": "paused"}.get(state, "running")
    return "gone"


async def until(condition):
    with trio.fail_after(60):
        while not condition():  # noqa: ASYNC110
            await trio.sleep(0.02)


@pytest.mark.process
@pytest.mark.parametrize("shell", ["sh", "bash"])
async def test_signals_reach_a_daemon_that_has_left_its_parent_session_and_environment(
    tmp_path, scratch, shell
):
    (tmp_path / "sh").symlink_to(shutil.which(shell))
    transport = f"{HERE} PATH={tmp_path}:/usr/bin:/bin"
    script = "(setsid env -i sleep 1000 & echo $!); echo $$; echo ready; exec sleep 1000"
    async with on_one_host(Script(script), tmp_path, transport) as cluster:
        await cluster.start_all()
        daemon, main, _ = log_of(cluster.places[0]).split()
        for fault, expected in [
            (cluster.pause, ("paused", "paused")),
            (cluster.resume, ("running", "running")),
            (cluster.kill_main, ("running", "gone")),
        ]:
            fault(1)
            await until(lambda: (state_of(daemon), state_of(main)) == expected)  # noqa: B023
        await cluster.start(1)
        assert state_of(daemon) == "running"
        cluster.kill(1)
        await cluster.settle()
        assert state_of(daemon) == "gone"
    assert cluster.unexpected_ends == cluster.network.problems == []
    assert list(scratch.iterdir()) == []


@pytest.mark.process
async def test_arguments_variables_and_files_arrive_unchanged_except_for_the_data_path(
    tmp_path, scratch
):
    blob = Random(1).randbytes(300_000)

    class Files(Script):
        def set_up(self, node):
            (node.data / AWKWARD).write_bytes(blob)
            (node.data / "config").write_text(f"directory {node.data}/x\n")

        def environment(self, node):
            return {"TEXT": AWKWARD}

    script = 'printf "%s|" "$1" "$TEXT" "$2"; echo ready; exec sleep 1000'
    async with on_one_host(Files(script, AWKWARD, __file__), tmp_path) as cluster:
        await cluster.start_all()
        (remote,) = scratch.iterdir()
        copy, data = remote / "files" / "test_hosts.py", remote / "data" / "n1"
        assert log_of(cluster.places[0]) == f"{AWKWARD}|{AWKWARD}|{copy}|ready\n"
        assert copy.read_bytes().startswith(b'"""Remote nodes')
        assert {path.name: path.read_bytes() for path in data.iterdir()} == {
            AWKWARD: blob,
            "config": f"directory {data}/x\n".encode(),
        }


@pytest.mark.process
async def test_a_server_that_exits_is_reported_with_its_log(tmp_path, scratch):
    with pytest.raises(StartError, match="n1 did not start: no space"):
        async with on_one_host(Script("echo no space >&2; exit 3"), tmp_path) as cluster:
            await cluster.start_all()
    assert list(scratch.iterdir()) == []


@pytest.mark.process
async def test_a_missing_program_is_named(tmp_path, scratch):
    system = Script("")
    system._command = ["no-such-server"]
    with pytest.raises(StartError, match="no-such-server is not installed on host a: install it"):
        async with on_one_host(system, tmp_path) as cluster:
            await cluster.start_all()


@pytest.mark.process
async def test_a_server_on_loopback_gets_advice_to_listen_on_the_hosts_address(tmp_path, scratch):
    system = find_system(str(Path(__file__).parents[4] / "docs/examples/own_server/adapter.py"))
    command = system.command
    system.command = lambda node: [*command(node)[:2], "127.0.0.1", node.port()]
    async with on_one_host(system, tmp_path) as cluster:
        await cluster.start_all()
        reason = await cluster._members[1].server.why_unreachable()
    assert reason.endswith(
        "loopback address of host a; the adapter must make it listen on node.host"
    )


@pytest.mark.process
async def test_the_watchdog_cleans_up_when_the_supervisor_is_killed(tmp_path, scratch):
    script = "echo $$; echo ready; exec sleep 1000"
    transport = f"""sh -c 'echo $$ > "$0"; exec "$@"' {tmp_path}/{{host}}.pid"""
    async with on_one_host(Script(script), tmp_path, transport) as cluster:
        await cluster.start_all()
        main, _ = log_of(cluster.places[0]).split()
        os.kill(int((tmp_path / "a.pid").read_text()), signal.SIGKILL)
        await cluster.network.troubled.wait()
    assert cluster.network.problems[0].startswith("lost the connection to host a")
    assert cluster.unexpected_ends == []
    await until(lambda: state_of(main) == "gone" and not list(scratch.iterdir()))


@pytest.mark.medium
@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"hosts": "-oProxyCommand=x"}, "--hosts: '-oProxyCommand' is not a host name"),
        ({"hosts": "-v"}, "'-v' is not a host name"),
        ({"hosts": "a,,c"}, "'' is not a host name"),
        ({"hosts": ""}, "'' is not a host name"),
        ({"hosts": "a;b"}, "is not a host name"),
        ({"hosts": "a=b"}, "expected an IPv4 address"),
        ({"hosts": "a,b", "nodes": 3}, "one host for each of the 3 nodes, but got 2"),
        ({"hosts": "a,b", "system": "redis"}, "runs a single node"),
        ({"hosts": "a", "system": "gong"}, "own store runs only locally"),
        ({"hosts": "a", "system": "postgres"}, "so it runs only locally"),
        ({"hosts": "a", "system": "mariadb"}, "so it runs only locally"),
        ({"hosts": "a", "system": "zookeeper"}, "so it runs only locally"),
        ({"hosts": "a", "system": f"maelstrom:{sys.executable}"}, "so it runs only locally"),
        ({"hosts": "a", "network": "proxies"}, "--network: with --hosts"),
        ({"hosts": "a", "transport": "docker exec -i"}, "must contain {host}"),
        ({"hosts": "a", "transport": "no-such-tool {host}"}, "cannot run no-such-tool"),
        ({"hosts": "a", "transport": "sh -c 'echo no $0 >&2' {host}"}, "to host a: no a$"),
    ],
)
def test_bad_options_are_refused(given, message):
    with pytest.raises(InputError, match=message):
        prepare({"system": "etcd", "transport": HERE, **given})


@pytest.mark.process
def test_faults_that_the_hosts_cannot_provide_are_refused_or_left_out(scratch):
    given = {"system": "etcd", "hosts": "a=127.0.0.1,b=127.0.0.1,c=127.0.0.1", "transport": HERE}
    for name, reason in [("power-cut", "only kills, pauses"), ("partition", "address for each")]:
        with pytest.raises(InputError, match=f"--faults: {name}: .*{reason}"):
            prepare({**given, "faults": name})
    run = prepare({**given, "faults": "all", "time_limit_s": 300})
    assert {fault.kind.split("-")[0] for fault in run.plan} == {"kill", "pause"}
    assert run.shares_servers
    assert list(scratch.iterdir()) == []


def test_ssh_keeps_the_users_host_key_checking_and_never_takes_a_name_for_an_option():
    command = Ssh().shell("me@a")
    assert command[-3:-1] == ["--", "me@a"]
    assert "-oBatchMode=yes" in command
    assert "host" not in " ".join(command).lower()


def test_the_address_is_the_one_that_ssh_reached_or_the_only_one():
    own = ["127.0.0.1", "10.0.0.1", "10.1.0.1"]
    assert choose_address(HostName("a"), own, "10.1.0.1") == "10.1.0.1"
    assert choose_address(HostName("a", "10.0.0.1"), own, "10.1.0.1") == "10.0.0.1"
    assert choose_address(HostName("a"), own[:2], "127.0.0.1") == "10.0.0.1"
    with pytest.raises(HostError, match="write a=ADDRESS"):
        choose_address(HostName("a"), own, None)
    with pytest.raises(HostError, match="does not have the address"):
        choose_address(HostName("a", "10.2.0.1"), own, None)


def test_messages_are_separated_from_the_log_wherever_the_stream_is_cut():
    stream = b"half a \x1etoken done 0\nline \x1etok\x1e\n\x1etoken output x\nend"
    for size in range(1, len(stream)):
        splitter = Splitter("token")
        chunks = [stream[start : start + size] for start in range(0, len(stream), size)]
        pieces = [piece for chunk in chunks for piece in splitter.feed(chunk)]
        assert [piece for piece in pieces if isinstance(piece, str)] == ["done 0", "output x"]
        log = b"".join(piece for piece in pieces if isinstance(piece, bytes))
        assert log == b"half a line \x1etok\x1e\nend"
