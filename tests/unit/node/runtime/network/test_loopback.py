"""Without TLS or a declaration, no server listens beyond loopback, and the refusal writes nothing."""

import json
import socket

import pytest
import trio
from click.testing import CliRunner

import gong
from gong.input_errors import InputError
from gong.node import cli
from gong.node.commands import master, node, simplesvr
from gong.node.errors import ConfigError
from gong.node.runtime.network.loopback import on_loopback
from gong.node.types import Address
from tests.support.node.objects import Notes

REFUSAL = r"refusing to listen on 0\.0\.0\.0:9 without TLS.*"

CLUSTER = """
cluster = "test"
data_dir = "data"
{top}
[master]
address = "127.0.0.1:3"
{master}
[[replica]]
id = 1
peer_address = "127.0.0.1:1"
client_address = "127.0.0.1:2"
{replica}
[[replica]]
id = 2
peer_address = "192.0.2.1:1"
client_address = "192.0.2.1:2"
"""


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Return a function that runs a command up to the point at which it would open its server."""
    monkeypatch.chdir(tmp_path)
    for step in ("serve", "log_to_stderr", "raise_limit"):
        monkeypatch.setattr(cli, step, lambda *_, **__: None)

    def run(module, *arguments, top="", master="", replica=""):
        (tmp_path / "c.toml").write_text(CLUSTER.format(top=top, master=master, replica=replica))
        CliRunner().invoke(module.command, arguments, catch_exceptions=False)

    return run


@pytest.mark.medium
@pytest.mark.parametrize(
    ("module", "arguments", "lines"),
    [
        (node, ["--id", "1"], {"replica": 'peer_listen = "0.0.0.0:9"'}),
        (node, ["--id", "1"], {"replica": 'client_listen = "0.0.0.0:9"'}),
        (node, ["--id", "1"], {"replica": 'metrics_address = "0.0.0.0:9"'}),
        (node, ["--id", "1", "--metrics", "0.0.0.0:9"], {}),
        (master, [], {"master": 'listen = "0.0.0.0:9"'}),
    ],
)
def test_a_command_needs_tls_or_a_declaration(start, module, arguments, lines):
    arguments = ["--config", "c.toml", *arguments]
    with pytest.raises(InputError, match=f"{REFUSAL}--trusted-network.*trusted_network = true"):
        start(module, *arguments, **lines)
    start(module, *arguments, "--trusted-network", **lines)
    start(module, *arguments, top="trusted_network = true", **lines)
    start(module, *arguments, top='[tls]\ncertificate = "a.pem"', **lines)


def test_only_the_own_addresses_count_and_a_foreign_one_does_not_open_all_interfaces(start):
    start(node, "--config", "c.toml", "--id", "1")
    with pytest.raises(InputError, match=r"refusing to listen on 192\.0\.2\.1:1"):
        start(node, "--config", "c.toml", "--id", "2")


@pytest.mark.medium
@pytest.mark.parametrize(("peer", "lines"), [("0.0.0.0", "127.0.0.1"), ("127.0.0.1", "0.0.0.0")])
def test_simplesvr_checks_both_of_its_ports(tmp_path, monkeypatch, peer, lines):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(cli, "log_to_stderr", lambda *_: None)
    monkeypatch.setattr(cli, "serve", lambda server, *_, **__: trio.run(server.__aenter__))
    groups = [{"id": 1, "ip": peer, "port": 9}]
    (tmp_path / "one.json").write_text(json.dumps({"selfid": 1, "groups": groups}))
    with pytest.raises(InputError, match=f"{REFUSAL}--trusted-network"):
        CliRunner().invoke(simplesvr.command, ["one.json", f"{lines}:9"], catch_exceptions=False)
    assert not (tmp_path / "data").exists()


@pytest.mark.medium
@pytest.mark.parametrize(
    "opening",
    [
        lambda **rest: gong.open_log({1: "0.0.0.0:9"}, **rest),
        lambda **rest: gong.open_replicated(Notes, {1: "0.0.0.0:9"}, **rest),
        lambda **rest: gong.open_replicated(Notes, {1: "127.0.0.1:9"}, listen="0.0.0.0:9", **rest),
        lambda **rest: gong.open_replicated(Notes, {1: "127.0.0.1:9"}, metrics="0.0.0.0:9", **rest),
    ],
    ids=["log", "object", "listen", "metrics"],
)
async def test_a_log_or_an_object_is_refused_before_it_writes(tmp_path, opening):
    with pytest.raises(ConfigError, match=f"{REFUSAL}trusted_network=True"):
        async with opening(me=1, directory=tmp_path):
            pass
    assert not list(tmp_path.iterdir())


async def test_a_name_counts_as_all_of_its_addresses(monkeypatch):
    hosts = ["::1", "127.0.1.1"]

    async def resolve(_, port, **__):
        return [(socket.AF_UNSPEC, socket.SOCK_STREAM, 0, "", (host, port)) for host in hosts]

    monkeypatch.setattr(trio.socket, "getaddrinfo", resolve)
    assert await on_loopback(Address("db", 9), "") == Address("127.0.1.1", 9)
    hosts.append("192.0.2.1")
    with pytest.raises(ConfigError, match="refusing to listen on db:9"):
        await on_loopback(Address("db", 9), "")
