"""The services that exercise nodes may ask for keep what they promise, and no more."""

from random import Random
from typing import Any

import pytest

from gong.harness.maelstrom.protocol.services import Body, Service, make_services


def services(seed: int = 1) -> dict[str, Service]:
    return dict(make_services(Random(seed)))


def ask(service: Service, f: str, source: str = "n1", **body: Any) -> Body:  # noqa: ANN401
    return service.answer(source, {"type": f, "msg_id": 1, **body})


def cas(store: Service, key: object, old: object, new: object, **more: bool) -> Body:
    return store.answer("n1", {"type": "cas", "key": key, "from": old, "to": new, **more})


@pytest.mark.parametrize("name", ["lin-kv", "seq-kv", "lww-kv"])
def test_a_store_rejects_a_request_with_an_error_code(name: str) -> None:
    store = services()[name]
    assert ask(store, "read", key=1)["code"] == 20
    assert cas(store, 1, 1, 2)["code"] == 20
    assert ask(store, "append", key=1)["code"] == 10


def test_lin_kv_replaces_only_the_expected_value() -> None:
    store = services()["lin-kv"]
    assert ask(store, "write", key=[1, "a"], value=1) == {"type": "write_ok"}
    assert cas(store, [1, "a"], True, 2)["code"] == 22, "1 is not true"
    assert cas(store, [1, "a"], 1, 2) == {"type": "cas_ok"}
    assert bytes(ask(store, "read", key=[1, "a"])["value"]) == b"2"


def test_a_cas_creates_a_key_if_it_is_asked_to() -> None:
    store = services()["lin-kv"]
    assert cas(store, 1, 1, 2, create_if_not_exists=True) == {"type": "cas_ok"}
    assert cas(store, 1, 1, 2, create_if_not_exists=True)["code"] == 22


def test_seq_kv_reads_may_be_stale_but_are_monotonic() -> None:
    store, seen, stale = services()["seq-kv"], 0, 0
    ask(store, "write", key=1, value=0)
    for value in range(1, 200):
        ask(store, "write", "n1", key=1, value=value)
        if value % 7:
            continue
        answer = ask(store, "read", "n2", key=1)
        now = int(bytes(answer["value"])) if "value" in answer else seen
        assert now >= seen
        stale += now < value
        seen = now
        assert bytes(ask(store, "read", "n1", key=1)["value"]) == str(value).encode(), "its own"
    assert stale, "else it is lin-kv"


def test_lww_kv_may_lose_writes() -> None:
    store = services()["lww-kv"]
    answers = []
    for value in range(50):
        ask(store, "write", key=1, value=value)
        answers.append(bytes(ask(store, "read", key=1).get("value", b"-1")) == str(value).encode())
    assert any(answers)
    assert not all(answers)


def test_timestamps_grow() -> None:
    oracle = services()["lin-tso"]
    assert [ask(oracle, "ts")["ts"] for _ in range(3)] == [0, 1, 2]
    assert ask(oracle, "read")["code"] == 10


@pytest.mark.parametrize(
    ("body", "stale"),
    [
        ({"type": "cas", "from": "old", "to": "old"}, "cas_ok"),
        ({"type": "cas", "from": "new", "to": "newer"}, "error"),
        ({"type": "write", "value": "old"}, "write_ok"),
    ],
)
def test_in_seq_kv_a_request_that_changes_nothing_may_see_the_past(body: Body, stale: str) -> None:
    outcomes = set()
    for seed in range(300):
        store = services(seed)["seq-kv"]
        ask(store, "write", "n2", key=1, value="old")
        ask(store, "write", "n1", key=1, value="new")
        response = store.answer("n2", {"key": 1, **body})
        ask(store, "write", "n1", key=2, value="moves n1 to the newest state")
        outcomes.add((response["type"], bytes(ask(store, "read", "n1", key=1)["value"])))
    assert (stale, b'"new"') in outcomes
    assert len(outcomes) == 2, "the request may also see the present"


def test_in_seq_kv_a_cas_that_changes_the_value_sees_the_present() -> None:
    for seed in range(20):
        store = services(seed)["seq-kv"]
        ask(store, "write", "n1", key=1, value="old")
        ask(store, "write", "n2", key=1, value="new")
        assert cas(store, 1, "old", "other")["code"] == 22


def test_the_replicas_of_lww_kv_converge() -> None:
    store = services()["lww-kv"]
    for value in range(10):
        ask(store, "write", key=1, value=value)
    reads = [bytes(ask(store, "read", key=1).get("value", b"")) for _ in range(200)]
    assert len(set(reads[-50:])) == 1
