"""The client of etcd's JSON gateway, against answers in its form."""

import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from gong.harness.adapters import etcd
from gong.harness.adapters.connection import Declined
from tests.support.harness.nodes import nodes_below
from tests.support.harness.scripted_connections import Peer, answered

HEADER = '"header":{"cluster_id":"1","member_id":"2","revision":"3","raft_term":"2"}'


def response(body: str, status: str = "200 OK") -> bytes:
    return f"HTTP/1.1 {status}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def asked(peer: Peer) -> tuple[str, Any]:
    head, _, body = peer.heard().decode().rpartition("\r\n\r\n")
    return head.split()[1], json.loads(body)


@pytest.mark.parametrize(
    ("found", "value"),
    [
        (
            ',"kvs":[{"key":"azE=","mod_revision":"2","version":"1","value":"djE="}],"count":"1"',
            "v1",
        ),
        ("", None),
    ],
)
def test_a_value_is_read(monkeypatch: pytest.MonkeyPatch, found: str, value: str | None) -> None:
    with answered(monkeypatch, etcd, response(f"{{{HEADER}{found}}}")) as peer:
        assert etcd.Client("server:1", is_serializable=True).get("k1") == value
        assert asked(peer) == ("/v3/kv/range", {"key": "azE=", "serializable": True})


@pytest.mark.parametrize(
    ("end", "took_place"), [(',"succeeded":true,"responses":[]', True), ("", False)]
)
def test_a_cas_reports_whether_it_took_effect(
    monkeypatch: pytest.MonkeyPatch, end: str, took_place: bool
) -> None:
    with answered(monkeypatch, etcd, response(f"{{{HEADER}{end}}}")) as peer:
        assert etcd.Client("server:1").cas("k1", "v1", "v2") is took_place
        compared = {"key": "azE=", "target": "VALUE", "value": "djE="}
        put = {"request_put": {"key": "azE=", "value": "djI="}}
        assert asked(peer) == ("/v3/kv/txn", {"compare": [compared], "success": [put]})


def test_a_cas_from_nothing_creates_the_key(monkeypatch: pytest.MonkeyPatch) -> None:
    with answered(monkeypatch, etcd, response(f'{{{HEADER},"succeeded":true}}')) as peer:
        assert etcd.Client("server:1").cas("k1", None, "v2")
        assert asked(peer)[1]["compare"] == [{"key": "azE=", "target": "VERSION", "version": "0"}]


@pytest.mark.parametrize(
    ("code", "said", "kind"),
    [
        (3, "etcdserver: request is too large", Declined),
        (8, "etcdserver: mvcc: database space exceeded", ConnectionError),
        (14, "etcdserver: leader changed", ConnectionError),
        (14, "etcdserver: request timed out", ConnectionError),
    ],
)
def test_only_what_was_refused_before_it_was_proposed_is_definite(
    monkeypatch: pytest.MonkeyPatch, code: int, said: str, kind: type[Exception]
) -> None:
    body = json.dumps({"error": said, "message": said, "code": code})
    with answered(monkeypatch, etcd, response(body, "503 Service Unavailable")):
        with pytest.raises(kind, match=said) as caught:
            etcd.Client("server:1").put("k1", "v1")
        assert etcd.System().is_definite(caught.value) is (kind is Declined)


def test_a_server_that_ends_before_its_answer_leaves_the_outcome_open(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with answered(monkeypatch, etcd, b"HTTP/1.1 200 OK\r\nContent-Length: 50\r\n\r\n{") as peer:
        client = etcd.Client("server:1")
        monkeypatch.setattr(client._http, "request", lambda *_: peer.hang_up())
        with pytest.raises(ConnectionError) as caught:
            client.put("k1", "v1")
        assert not etcd.System().is_definite(caught.value)


@pytest.mark.parametrize("system", [etcd.System(), etcd.Serializable(), etcd.Transactions()])
def test_all_members_are_configured_with_the_same_peers(
    system: etcd.System, tmp_path: Path
) -> None:
    nodes = nodes_below(tmp_path)
    commands = [system.command(node) for node in nodes]
    peers = {command[command.index("--initial-cluster") + 1] for command in commands}
    assert peers == {"n1=http://127.0.0.1:15,n2=http://127.0.0.1:25,n3=http://127.0.0.1:35"}


def test_a_client_reconnects_after_a_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    with answered(monkeypatch, etcd, b"", response(f"{{{HEADER}}}")):
        client = etcd.Client("server:1", timeout_s=0.01)
        with pytest.raises(ConnectionError, match="timed out"):
            client.put("k1", "v1")
        assert client.get("k1") is None


def test_a_watch_returns_its_batches_until_the_stream_breaks(monkeypatch) -> None:
    put = '{"kv":{"key":"azE=","create_revision":"2","mod_revision":"2","value":"djE="}}'
    delete = (
        '{"type":"DELETE","kv":{"key":"azE=","mod_revision":"3"},'
        '"prev_kv":{"key":"azE=","mod_revision":"2","value":"djE="}}'
    )
    results = ',"created":true', f',"events":[{put},{delete}]', ""
    stream = "".join(f'{{"result":{{{HEADER}{result}}}}}\n' for result in results) + '{"resu'
    with answered(monkeypatch, etcd, response(stream)):
        batches = etcd.Client("server:1").watch_range({"revision": 2})
    assert batches == [[["k1", "v1", 2, False], ["k1", None, 3, ["v1", 2]]], 3]


def test_a_watch_from_a_compacted_revision_fails(monkeypatch) -> None:
    stream = f'{{"result":{{{HEADER},"canceled":true,"compact_revision":"3"}}}}\n'
    with answered(monkeypatch, etcd, response(stream)), pytest.raises(Declined, match="compacted"):
        etcd.Client("server:1").watch_range({"revision": 2})


@pytest.mark.parametrize(
    ("settings", "kept"),
    [
        ({}, None),
        ({"snapshot-count": "10"}, "10"),
        ({"snapshot-count": "100000"}, None),
        ({"snapshot-count": "10", "experimental-snapshot-catchup-entries": "5"}, None),
    ],
)
def test_frequent_snapshots_also_shorten_the_log_for_followers(settings, kept) -> None:
    system = etcd.Varied()
    system.use_settings(settings)
    assert (
        system.environment(SimpleNamespace(version="missing")).get(
            "ETCD_EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES"
        )
        == kept
    )


@pytest.mark.parametrize(
    ("release", "prefix"),
    [("3.5.21", "ETCD_EXPERIMENTAL_"), ("3.6.0", "ETCD_"), ("3.7.1", "ETCD_")],
)
def test_the_limits_have_the_names_of_the_release(tmp_path, release, prefix) -> None:
    (program := tmp_path / "etcd").write_text(f"#!/bin/sh\necho etcd Version: {release}\n")
    program.chmod(0o755)
    system = etcd.Varied()
    system.use_settings({"snapshot-count": "10", "experimental-compaction-batch-limit": "2"})
    assert system.environment(SimpleNamespace(version=str(program))) == {
        f"{prefix}COMPACTION_BATCH_LIMIT": "2",
        f"{prefix}SNAPSHOT_CATCHUP_ENTRIES": "10",
    }


@pytest.mark.parametrize(
    ("settings", "waits"), [({}, True), ({"experimental-compaction-batch-limit": "1"}, False)]
)
def test_a_client_does_not_wait_for_a_compaction_in_small_batches(
    monkeypatch, settings, waits
) -> None:
    system = etcd.Varied()
    system.use_settings(settings)
    with answered(monkeypatch, etcd, response(f"{{{HEADER}}}")) as peer:
        system.client(SimpleNamespace(address=lambda: "server:1")).compact(7)
        assert asked(peer) == ("/v3/kv/compaction", {"revision": 7, "physical": waits})


@pytest.mark.parametrize("system", [etcd.System, etcd.Varied])
def test_a_restart_may_outlast_the_keepalive_of_a_peer(system):
    keepalive_s = 30  # etcd sets this in client/pkg/transport/timeout_transport.go
    assert system.start_timeout_s > keepalive_s
