"""Requests of real protocols get readable names, and few of them."""

import ssl
import struct
from random import Random
from string import ascii_lowercase

import pytest

from gong.harness.cluster.calls.names import Name, Namer, ids_in
from gong.harness.cluster.calls.tracking import CALLS_MAX, Call, Calls
from gong.harness.faults.coverage.calls import LONG_PAUSE, CallCoverage, point_of
from gong.harness.faults.plan import ACTIONS
from tests.support.harness.wire_messages import postgres, resp


def query(text):
    return postgres(b"Q", text.encode() + b"\0")


def parse(statement, text):
    return postgres(b"P", statement + b"\0" + text.encode() + b"\0\0\0")


def execute(statement, value):
    bind = b"\0" + statement + b"\0\0\0\0\1" + struct.pack(">I", len(value)) + value + b"\0\0"
    return postgres(b"B", bind) + postgres(b"E", bytes(5)) + postgres(b"S", b"")


def mysql(command, body):
    return struct.pack("<I", len(body) + 1) + command + body


def names(*requests):
    namer = Namer()
    return [str(namer.name(request)) for request in requests]


UPDATE = "UPDATE t SET owner = '{}'\n  WHERE id = 17"
UUID = "abcdefab-1234-4bcd-abcd-0123456789ab"


@pytest.mark.medium
@pytest.mark.parametrize(
    ("encode", "name"),
    [
        (lambda x: query(UPDATE.format(x)), "UPDATE t SET owner = ? WHERE id = #"),
        (lambda x: mysql(b"\3", UPDATE.format(x).encode()), "UPDATE t SET owner = ? WHERE id = #"),
        (lambda x: parse(b"", "SELECT f($1) AS g") + execute(b"", x.encode()), "SELECT f($#) AS g"),
        (lambda x: resp("SET", f"lock:{UUID}", x), "SET lock:#"),
        (lambda x: resp("DEL", *["k7"] * len(x)), "DEL #"),
        (
            lambda x: f"PUT /orders/{len(x)} HTTP/1.1\r\nX: {x}\r\n\r\n".encode(),
            "PUT /orders/# HTTP/#",
        ),
        (
            lambda x: f"PUB jobs _INBOX.aBcDeFgHiJkLmNoPqRsTuV.{len(x)} 9\r\n{x}\r\n".encode(),
            "PUB jobs _INBOX.#",
        ),
    ],
    ids=["postgres", "mysql", "postgres-extended", "resp", "resp-ids", "http", "nats"],
)
def test_neither_data_nor_its_length_changes_a_name(encode, name):
    assert {names(encode("z" * size))[0] for size in range(1, 400)} == {f'"{name}"'}


def test_commits_are_told_apart_by_what_they_commit():
    sent = map(query, ["SELECT id FROM jobs", "COMMIT", "DELETE FROM jobs", "COMMIT"])
    assert names(*sent)[1::2] == [
        '"COMMIT" (following "SELECT id FROM jobs")',
        '"COMMIT" (following "DELETE FROM jobs")',
    ]


def test_a_prepared_statement_keeps_its_words():
    first, second = parse(b"_pg3_0", "DELETE FROM jobs"), parse(b"_pg3_1", "SELECT id FROM jobs")
    assert names(first, second, execute(b"_pg3_0", b"some words")) == [
        '"# DELETE FROM jobs"',
        '"# SELECT id FROM jobs"',
        '"DELETE FROM jobs"',
    ]


def test_the_name_of_a_prepared_statement_needs_no_digit():
    statement = b"__asyncpg_stmt_a__"
    assert names(parse(statement, "DELETE FROM jobs"), execute(statement, b"7")) == [
        '"# DELETE FROM jobs"',
        '"DELETE FROM jobs"',
    ]


def test_requests_without_words_are_named_by_their_position():
    run = mysql(b"\x17", struct.pack("<IBIH", 1, 0, 1, 0x594A))  # the number reads "JY"
    assert names(mysql(b"\x16", b"DELETE FROM jobs"), run, run)[1:] == [
        'binary data (following "DELETE FROM jobs")',
        'binary data (request 2 after "DELETE FROM jobs")',
    ]


def test_nothing_is_read_into_a_connection_that_has_switched_to_tls_and_a_run_says_so():
    hello = ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(
            ssl.MemoryBIO(), hello, server_hostname="db"
        ).do_handshake()
    calls, namer, coverage = Calls({1: "api", 2: "db"}.get), Namer(), CallCoverage()
    for request in query("STARTTLS now"), hello.read(), b"\x17\x03\x03\0\x09by chance":
        calls.count(1, 2, namer.name(request))
    assert [*map(str, calls.seen)] == ['api → db: "STARTTLS now"', "api → db: encrypted data"]
    coverage.learn(calls.seen, {})
    assert "from api to db are encrypted" in coverage.hints()[0]


def test_random_words_make_few_calls_and_leave_room_for_others():
    calls, random = Calls(str), Random(1)
    for _ in range(500):
        calls.count(1, 2, Name(f"GET user:{''.join(random.choices(ascii_lowercase, k=8))}"))
    assert len(calls.seen) == 13
    assert calls.count(1, 2, Name("GET cart:#")).call.name == Name("GET cart:#")


def test_random_bytes_make_a_bounded_number_of_calls():
    calls, namer, random = Calls(str), Namer(), Random(1)
    for _ in range(1000):
        calls.count(random.randrange(20), 2, namer.name(random.randbytes(100)))
    assert CALLS_MAX <= len(calls.seen) <= CALLS_MAX + 20


@pytest.mark.parametrize(
    ("sent", "ids"),
    [
        (b'POST /a/b-7 HTTP/1.1\r\nContent-Length: 9\r\n\r\n{"id":77}', ["b-7", "77"]),
        (b"*3\r\n$3\r\nSET\r\n$7\r\nlock:12\r\n$1\r\n5\r\n", ["12", "5"]),
        (b'{"job": 7, "at": 1798761600.0}', ["7", "1798761600.0"]),
        (query("DELETE FROM outbox WHERE id = 36 OR id = $1"), ["36"]),
    ],
)
def test_the_ids_of_a_request_exclude_its_framing(sent, ids):
    assert ids_in(sent) == ids


def coverage_of(*requests):
    calls = [Call("worker", "db", Name(words)) for words in requests]
    coverage = CallCoverage()
    coverage.learn(dict.fromkeys(calls, 100), dict.fromkeys(calls, ACTIONS))
    return coverage, calls


def test_each_call_gets_a_fault_before_any_gets_a_second():
    coverage, calls = coverage_of("UPDATE orders", "INSERT INTO orders", "SAVEPOINT #")
    coverage.remember([f"call: {point_of('lose-response', calls[1])}"])
    delays_s = coverage.delays_across_calls_s()
    untried, tried, minor = (delays_s[point_of("kill-caller", call)] for call in calls)
    assert untried < tried < minor


def test_long_pauses_begin_at_the_reads_of_a_role_with_several_nodes():
    coverage, calls = coverage_of("SELECT paid FROM orders", "UPDATE orders", "BEGIN")
    calls.append(alone := Call("api", "db", calls[0].name))
    coverage.calls[alone] = 100
    coverage.tried[point_of("pause-caller", calls[0])] += 1  # a short pause does not count
    rare = Call("worker", "db", Name("SELECT version"))
    for expected in (*calls, calls[0]):
        assert coverage.choose_for_long_pause([rare, *calls], ["worker"], Random(1)) == expected
        coverage.tried[point_of(LONG_PAUSE, expected)] += 1
