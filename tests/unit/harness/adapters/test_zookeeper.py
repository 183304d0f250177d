"""The client of ZooKeeper, against frames of its protocol."""

from pathlib import Path
from struct import pack

import pytest

from gong.harness.adapters import connection, zookeeper
from tests.support.harness.nodes import nodes_below
from tests.support.harness.scripted_connections import answered

NO_NODE, BAD_VERSION, NODE_EXISTS, CONNECTION_LOSS = -101, -103, -110, -4
CREATE = 1


def frame(body: bytes) -> bytes:
    return pack("!i", len(body)) + body


HELLO = frame(pack("!iiqi16s?", 0, 30_000, 7, 16, b"", False))
EVENT = frame(pack("!iqi", -1, -1, 0) + b"something changed")


def reply(number: int, error: int = 0, body: bytes = b"") -> bytes:
    return frame(pack("!iqi", number, 5, error) + body)


def data(value: bytes | None) -> bytes:
    return pack("!i", -1) if value is None else pack("!i", len(value)) + value


def found(number: int, value: bytes | None, version: int) -> bytes:
    state = pack("!qqqqiiiqiiq", 1, 2, 3, 4, version, 0, 0, 0, len(value or b""), 0, 1)
    return reply(number, body=data(value) + state)


def set_request(number: int, path: bytes, value: bytes | None, version: int) -> bytes:
    return frame(pack("!ii", number, 5) + data(path) + data(value) + pack("!i", version))


def test_a_value_is_read_or_there_is_none(monkeypatch: pytest.MonkeyPatch) -> None:
    answers = HELLO + EVENT + found(1, b"v1", 4) + reply(2, NO_NODE)
    with answered(monkeypatch, connection, answers) as peer:
        client = zookeeper.Client("server:1")
        assert [client.get("k1"), client.get("k1")] == ["v1", None]
        assert peer.heard().endswith(pack("!iiii", 16, 2, 4, 3) + b"/k1\0")


def test_a_put_creates_a_missing_znode(monkeypatch: pytest.MonkeyPatch) -> None:
    with answered(monkeypatch, connection, HELLO + reply(1, NO_NODE) + reply(2)) as peer:
        zookeeper.Client("server:1").put("k1", "v1")
        assert pack("!ii", 2, CREATE) + data(b"/k1") + data(b"v1") in peer.heard()


def test_a_put_sets_an_existing_znode_at_any_version(monkeypatch: pytest.MonkeyPatch) -> None:
    with answered(monkeypatch, connection, HELLO + reply(1)) as peer:
        zookeeper.Client("server:1").put("k1", "v1")
        assert peer.heard().endswith(set_request(1, b"/k1", b"v1", -1))


def test_a_put_overwrites_a_concurrently_created_znode(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    answers = HELLO + reply(1, NO_NODE) + reply(2, NODE_EXISTS) + reply(3)
    with answered(monkeypatch, connection, answers) as peer:
        zookeeper.Client("server:1").put("k1", "v1")
        assert peer.heard().endswith(set_request(3, b"/k1", b"v1", -1))


def test_a_cas_is_retried_after_a_concurrent_write(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    answers = reply(1) + found(2, b"v1", 4) + reply(3, BAD_VERSION) + reply(4) + found(5, b"v2", 5)
    with answered(monkeypatch, connection, HELLO + answers):
        assert zookeeper.Client("server:1").cas("k1", "v1", "v3") is False


def test_an_indefinite_error_leaves_the_outcome_unknown(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with answered(monkeypatch, connection, HELLO + reply(1, CONNECTION_LOSS)):
        with pytest.raises(ConnectionError, match="error -4") as caught:
            zookeeper.Client("server:1").put("k1", "v1")
        assert not zookeeper.System().is_definite(caught.value)


def test_every_server_is_configured_with_all_servers(tmp_path: Path) -> None:
    for node in nodes_below(tmp_path):
        zookeeper.System().set_up(node)
        assert (node.data / "myid").read_text() == str(node.number)
        config = (node.data / "zoo.cfg").read_text()
        assert "server.1=127.0.0.1:20:19\nserver.2=127.0.0.1:30:29\n" in config


def test_a_delete_keeps_the_znode_so_that_its_version_never_restarts(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    answers = HELLO + reply(1) + found(2, b"v1", 4) + reply(3)
    with answered(monkeypatch, connection, answers) as peer:
        assert zookeeper.Client("server:1").delete("k1") is True
        assert peer.heard().endswith(set_request(3, b"/k1", None, 4))


def test_a_deleted_key_is_absent_and_an_empty_value_is_not(monkeypatch: pytest.MonkeyPatch) -> None:
    answers = found(1, None, 5) + found(2, b"", 6) + reply(3) + found(4, None, 7) + reply(5)
    with answered(monkeypatch, connection, HELLO + answers) as peer:
        client = zookeeper.Client("server:1")
        assert [client.get("k1"), client.get("k1")] == [None, ""]
        assert client.cas("k1", None, "v2") is True
        assert peer.heard().endswith(set_request(5, b"/k1", b"v2", 7))


def test_a_cas_reports_a_mismatch_only_after_a_quorum_write(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with answered(monkeypatch, connection, HELLO + reply(1) + found(2, b"v2", 4)) as peer:
        assert zookeeper.Client("server:1").cas("k1", "v1", "v3") is False
        assert set_request(1, b"/", None, -1) in peer.heard()
