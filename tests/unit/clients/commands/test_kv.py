"""`gong kv` and the options it shares with `gong admin`: help, endpoints, standard input and JSON."""

import io
import json
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from gong.clients import ClientError, Indeterminate, Rejected
from gong.clients.admin.discovery import Contact, Found
from gong.clients.admin.errors import AdminError
from gong.clients.commands import admin, kv
from gong.clients.connection import CannotConnect
from gong.clients.layout import NEXT_ENDPOINT_AFTER_S
from gong.harness.cli import main
from gong.node.state_machine.kv import KeyValueStore
from gong.node.types import Address
from gong.node.wire.kv import PAGE_KEYS_MAX, Put
from gong.node.wire.messages import COMMAND_BYTES_MAX, ClusterReply
from tests.support.node.streams import Talker, fake_network


@dataclass
class FakeCluster:
    """Stands in for the client, and runs `gong` against a store in this process."""

    monkeypatch: pytest.MonkeyPatch
    capsys: pytest.CaptureFixture[str]
    store: KeyValueStore = field(default_factory=KeyValueStore)
    contacts: list[Contact] = field(default_factory=list)
    errors: list[ClientError | None] = field(default_factory=list)
    """What the next requests raise."""

    def run(self, *arguments: str, stdin: bytes = b"") -> tuple[object, str, str]:
        self.monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(stdin)))
        with pytest.raises(SystemExit) as ended:
            main(list(arguments))
        return ended.value.code, *self.capsys.readouterr()

    def run_json(self, *arguments: str) -> tuple[object, Any]:
        code, out, _ = self.run("kv", *arguments, "--json")
        return code, json.loads(out)

    async def execute(self, body: bytes, *, key: str) -> bytes:
        await self._request()
        return self.store.execute(body)

    query = execute

    async def shard_count(self) -> int:
        await trio.lowlevel.checkpoint()
        return 1

    async def query_shard(self, _: int, body: bytes) -> bytes:
        await self._request()
        return self.store.query(body)

    async def _request(self) -> None:
        await trio.lowlevel.checkpoint()
        if self.errors and (error := self.errors.pop(0)):
            raise error


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> FakeCluster:
    fake = FakeCluster(monkeypatch, capsys)

    async def find(contact: Contact) -> Found:
        await trio.lowlevel.checkpoint()
        fake.contacts.append(contact)
        return Found("multipaxos", ())

    @asynccontextmanager
    async def open_client(**_: object) -> AsyncIterator[FakeCluster]:
        yield fake

    monkeypatch.setattr(Contact, "find", find)
    monkeypatch.setattr(kv, "open_client", open_client)
    monkeypatch.setenv("GONG_ENDPOINTS", "a:1, b:2")
    return fake


@pytest.mark.medium
@pytest.mark.parametrize(
    "words",
    [f"{group.name} {name}" for group in (kv.command, admin.command) for name in group.commands],
)
def test_help_needs_no_cluster_and_no_valid_environment(words: str, cluster: FakeCluster) -> None:
    cluster.monkeypatch.delenv("GONG_ENDPOINTS")
    cluster.monkeypatch.setenv("GONG_TLS", "missing.pem")
    code, out, err = cluster.run(*words.split(), "--help")
    assert (code, err) == (0, "")
    assert out.startswith(f"Usage: gong {words} ")
    assert "Example: " in out


@pytest.mark.parametrize(
    ("words", "addresses"),
    [
        ("kv delete k", "a:1 b:2"),
        ("kv --endpoints c:3,d:4 delete k", "c:3 d:4"),
        ("kv delete k --endpoints c:3 --endpoints d:4,c:3", "c:3 d:4"),
        ("kv --replica c:3 delete k", "c:3"),
        ("kv --master m:9 delete k", "m:9"),
    ],
)
def test_an_option_overrides_the_environment(
    words: str, addresses: str, cluster: FakeCluster
) -> None:
    assert cluster.run(*words.split()) == (0, "", "")
    (contact,) = cluster.contacts
    assert " ".join(map(str, [contact.address, *contact.fallbacks])) == addresses
    assert contact.is_master == ("--master" in words)


@pytest.mark.parametrize(
    ("words", "stdin", "message"),
    [
        ("get k --endpoints a:1,,b:2", b"", "--endpoints: '' is not HOST:PORT"),
        ("get k --endpoints http://a:1", b"", "leave out the URL scheme"),
        ("--master m:9 get k --endpoints a:1", b"", "--endpoints and --master cannot be combined"),
        ("--config c.toml get k --master m:9", b"", "--config and --master cannot be combined"),
        ("get k --config missing.toml", b"", "missing.toml"),
        ("get k --limit 3", b"", "require --prefix"),
        ("put k", b"", "VALUE is missing"),
        ("put k", b"ab\xff", "standard input is not UTF-8 at byte 2"),
        pytest.param("append k", b"x" * (COMMAND_BYTES_MAX + 1), "is longer than", id="too long"),
    ],
)
def test_invalid_input_is_refused_before_the_cluster_is_contacted(
    words: str, stdin: bytes, message: str, cluster: FakeCluster
) -> None:
    code, out, err = cluster.run("kv", *words.split(), stdin=stdin)
    assert (code, out, cluster.contacts) == (254, "", [])
    assert message in err


def test_a_value_from_standard_input_is_stored_and_printed_unchanged(cluster: FakeCluster) -> None:
    assert cluster.run("kv", "put", "k", stdin=b"old")[0] == 0
    assert cluster.run("kv", "cas", "k", "old", stdin="\x1b[1mé\r\n".encode())[0] == 0
    assert cluster.run("kv", "append", "k", stdin=b"\0\n")[0] == 0
    assert cluster.run("kv", "get", "k") == (0, "\x1b[1mé\r\n\0\n\n", "")
    assert cluster.run("kv", "put", "k", "", stdin=b"not read")[0] == 0
    assert cluster.store.capture() == {"k": ""}


def test_a_terminal_gets_no_stored_control_character(cluster: FakeCluster) -> None:
    stored, shown = "\x1b]0;é\a\x9b2J\r\t\n", "\\x1b]0;é\\x07\\x9b2J\\x0d\t\n"
    assert cluster.run("kv", "put", stored, stored)[0] == 0
    cluster.monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    assert cluster.run("kv", "get", stored)[1] == f"{shown}\n"
    assert cluster.run("kv", "get", "", "--prefix")[1] == f"{shown}\n{shown}\n"
    assert cluster.run("kv", "put", stored, "", "--if-absent")[2] == f"{shown} exists already\n"


def test_json_reports_every_outcome_and_keeps_the_exit_status(cluster: FakeCluster) -> None:
    run = cluster.run_json
    assert run("get", "k") == (1, {"key": "k", "outcome": "absent", "value": None})
    assert run("put", "k", "v") == (0, {"key": "k", "outcome": "ok"})
    assert run("get", "k") == (0, {"key": "k", "outcome": "ok", "value": "v"})
    assert run("cas", "k", "x", "y") == (1, {"key": "k", "outcome": "mismatch"})
    cluster.errors += [Rejected("full"), Indeterminate("silence")]
    assert run("delete", "k") == (1, {"key": "k", "outcome": "failed", "error": "full"})
    assert run("append", "k", "+") == (2, {"key": "k", "outcome": "unknown", "error": "silence"})
    assert cluster.store.capture() == {"k": "v"}, "an unknown write is not sent to another endpoint"


def test_put_if_absent_creates_a_key_only_once(cluster: FakeCluster) -> None:
    assert cluster.run("kv", "put", "k", "", "--if-absent") == (0, "", "")
    assert cluster.run("kv", "put", "k", "v", "--if-absent") == (1, "", "k exists already\n")
    assert cluster.run_json("put", "k", "v", "--if-absent")[1]["outcome"] == "mismatch"
    assert cluster.store.capture() == {"k": ""}


def test_a_listing_is_paged_with_limit_and_after(cluster: FakeCluster) -> None:
    for key in ("b3", "a", "b1", "c", "b2"):
        cluster.store.apply(Put(key, key.upper()))
    assert cluster.run("kv", "list") == (0, "a\nb1\nb2\nb3\nc\n", "")
    code, out, err = cluster.run("kv", "get", "b", "--prefix", "--limit", "2")
    assert (code, out) == (0, "b1\nB1\nb2\nB2\n")
    assert "there are more keys" in err
    assert cluster.run_json("get", "b", "--prefix", "--after", "b2", "--limit", "1") == (
        0,
        {"items": [{"key": "b3", "value": "B3"}], "count": 1, "outcome": "ok", "more": False},
    )
    assert cluster.run_json("get", "b", "--prefix", "--keys-only", "--limit", "2") == (
        0,
        {"items": [{"key": "b1"}, {"key": "b2"}], "count": 2, "outcome": "ok", "more": True},
    )
    assert cluster.run_json("list", "x")[1]["items"] == []


def test_an_interrupted_listing_fails_and_is_still_valid_json(cluster: FakeCluster) -> None:
    for number in range(PAGE_KEYS_MAX + 1):
        cluster.store.apply(Put(str(number), ""))
    assert cluster.run("kv", "list", "--limit", "1")[0] == 0  # This builds the index.
    cluster.errors += [None, Rejected("no quorum")]
    code, printed = cluster.run_json("list")
    assert (code, printed["outcome"], printed["count"]) == (1, "failed", PAGE_KEYS_MAX)


async def test_endpoints_that_are_down_or_hang_are_skipped(
    monkeypatch: pytest.MonkeyPatch, autojump_clock: MockClock
) -> None:
    network = fake_network(monkeypatch)
    down, hanging, healthy = (Address(name, 1) for name in ("down", "hanging", "healthy"))

    async def hang(_: Talker) -> None:
        await trio.sleep_forever()

    async def respond(talker: Talker) -> None:
        await talker.hear()
        await talker.hear()
        await talker.say(ClusterReply("demo", "epaxos", 0, (), ()))

    async with network.serve(hanging, hang), network.serve(healthy, respond):
        assert (await Contact.of_replicas([down, hanging, healthy]).find()).cluster == "demo"
        assert trio.current_time() == NEXT_ENDPOINT_AFTER_S
        with pytest.raises(CannotConnect, match=r"none of the 2 endpoints .*down:1.*hanging:1"):
            await Contact.of_replicas([down, hanging]).find()
        with pytest.raises(AdminError, match="belongs to the cluster 'demo', not to 'bank'"):
            await Contact(healthy, is_master=False, cluster="bank").find()
