"""The client of Redis: RESP, and whom it takes for the master."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from gong.harness.adapters import connection, redis_sentinel
from gong.harness.adapters.connection import Connection, Declined, Unreachable
from tests.support.harness.nodes import nodes_below
from tests.support.harness.scripted_connections import answered

MASTER = b"*2\r\n$6\r\nserver\r\n$1\r\n1\r\n"
"""What a sentinel answers."""
IS_MASTER = b"*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n"
IS_REPLICA = b"*5\r\n$5\r\nslave\r\n$6\r\nserver\r\n:2\r\n$9\r\nconnected\r\n:0\r\n"
"""Replies to ROLE."""


@pytest.mark.parametrize(
    ("reply", "value"),
    [
        (b"+OK\r\n", "OK"),
        (b":12\r\n", 12),
        (b"$-1\r\n", None),
        (b"$0\r\n\r\n", ""),
        (b"$4\r\n\r\n\xc3\xa9\r\n", "\r\n\u00e9"),
        (b"*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n", ["master", 0, []]),
    ],
)
def test_replies_of_each_kind(monkeypatch: pytest.MonkeyPatch, reply: bytes, value: object) -> None:
    with answered(monkeypatch, connection, reply) as peer:
        assert redis_sentinel.ask(Connection("server:1"), "GET", "\u00e9") == value
        assert peer.heard() == b"*2\r\n$3\r\nGET\r\n$2\r\n\xc3\xa9\r\n"


def test_a_client_asks_a_sentinel_once_and_stays_with_the_master(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with answered(
        monkeypatch, connection, MASTER, IS_MASTER + b"+OK\r\n$2\r\nv1\r\n:0\r\n"
    ) as peer:
        client = redis_sentinel.Client(["server:1"])
        client.put("k1", "v1")
        assert client.get("k1") == "v1"
        assert client.cas("k1", "v0", "v2") is False
        assert b"GET-MASTER-ADDR-BY-NAME" in peer.heard(0)


def test_a_demoted_server_fails_definitely_and_the_client_looks_up_the_new_master(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    refusal = b"-READONLY You can't write against a read only replica.\r\n"
    with answered(
        monkeypatch, connection, MASTER, IS_MASTER + refusal, MASTER, IS_MASTER + b"+OK\r\n"
    ):
        client = redis_sentinel.Client(["server:1"])
        with pytest.raises(Declined, match="READONLY"):
            client.put("k1", "v1")
        client.put("k1", "v1")


def test_no_request_is_sent_while_no_sentinel_knows_a_master(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    with answered(monkeypatch, connection, b"*-1\r\n"), pytest.raises(Unreachable):
        redis_sentinel.Client(["server:1"]).get("k1")


def test_a_client_reaches_the_master_by_its_own_route(monkeypatch: pytest.MonkeyPatch) -> None:
    elsewhere = b"*2\r\n$9\r\n127.0.0.1\r\n$2\r\n15\r\n"
    with answered(monkeypatch, connection, elsewhere, IS_MASTER + b"+OK\r\n"):
        ways = {"127.0.0.1:15": "server:1"}
        redis_sentinel.Client(["server:1"], ways).put("k1", "v1")


def test_all_but_the_first_server_start_as_replicas(tmp_path: Path) -> None:
    for node in nodes_below(tmp_path):
        redis_sentinel.System().set_up(node)
        config = (node.data / "server.conf").read_text()
        assert ("replicaof 127.0.0.1 15" in config) is (node.number > 1)


def test_after_a_lost_connection_the_sentinels_are_asked_again_and_a_replica_is_refused(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    replies = MASTER, IS_MASTER + b"+OK\r\n", MASTER, IS_REPLICA + b"$5\r\nstale\r\n"
    with answered(monkeypatch, connection, *replies) as peer:
        client = redis_sentinel.Client(["server:1"])
        client.put("k1", "v1")
        peer.hang_up()
        with pytest.raises(Unreachable, match="its role is slave"):
            client.get("k1")
        assert b"GET-MASTER-ADDR-BY-NAME" in peer.heard(2)
        assert peer.heard(3) == b"*1\r\n$4\r\nROLE\r\n"


def test_a_sentinel_that_knows_no_master_is_skipped(monkeypatch: pytest.MonkeyPatch) -> None:
    with answered(monkeypatch, connection, b"*-1\r\n", MASTER):
        assert redis_sentinel.find_master(["server:1", "server:1"]) == "server:1"


def test_a_replica_is_not_healthy_before_its_sentinel_listens(monkeypatch):
    def refuse(_):
        raise Unreachable("connection refused")

    monkeypatch.setattr(redis_sentinel, "_role", lambda _: ["slave", "host", 1, "connected"])
    monkeypatch.setattr(redis_sentinel, "find_master", refuse)
    with pytest.raises(Unreachable):
        redis_sentinel.System().is_healthy(Mock())


@pytest.mark.parametrize(
    ("views", "is_healthy"),
    [
        ([(0, 1), (0, 1), (0, 1)], True),
        ([(0, 1), (0, 1), (1, 2)], False),
        ([(2, 1), (1, 2), (1, 2)], True),
        ([(2, 1), None, None], True),
        ([(0, 1), (0, 1, "failover_in_progress"), (0, 1)], False),
        ([(1, 1), (0, 2, "failover_in_progress"), (1, 1)], True),
    ],
)
def test_a_master_is_healthy_only_if_no_sentinel_knows_a_later_one(
    monkeypatch, tmp_path, views, is_healthy
):
    """Each sentinel that responds knows an epoch, the number of its master, and that master's flags."""
    nodes = nodes_below(tmp_path)
    known = {node.address("sentinel"): each for node, each in zip(nodes, views, strict=True)}

    def ask(connection, *words):
        if words == ("ROLE",):
            return ["master", 0, []]
        if known[connection.address] is None:
            raise Unreachable("connection refused")
        epoch, master, *flags = known[connection.address]
        host, port = nodes[master - 1].address().split(":")
        if words[1] == "MASTER":
            said = ",".join(["master", *flags])
            return ["ip", host, "port", port, "flags", said, "config-epoch", str(epoch)]
        return [host, port]

    monkeypatch.setattr(redis_sentinel, "Connection", lambda address, **_: Mock(address=address))
    monkeypatch.setattr(redis_sentinel, "ask", ask)
    assert redis_sentinel.System().is_healthy(nodes[0]) is is_healthy
