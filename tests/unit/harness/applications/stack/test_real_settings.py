"""What real applications bring along: `.env` files, many tables, passwords and cookies."""

from http.client import HTTPResponse
from io import BytesIO
from itertools import product
from types import SimpleNamespace

import pytest

import gong
from gong.harness.applications.stack.handles import _read
from gong.harness.cluster.calls.names import Namer, Vocabulary
from tests.support.harness.stack_nodes import nodes_of

WORDS = [f"item{a}{b}" for a, b in product("abcdef", repeat=2)]


@pytest.mark.parametrize(
    ("written", "value"),
    [
        ("{levelname} {name} {port}", "{levelname} {name} {port}"),
        ('"{request.url} {db} {db.other} {job.url}"', "{request.url} {db} {db.other} {job.url}"),
        ('{"a": "it\'s"} # JSON', '{"a": "it\'s"}'),
        ("'pa${FIRST}ss'", "pa${FIRST}ss"),
        ('"pa${FIRST}ss"', "pa1ss"),
        ("{db.user}", "gong"),
    ],
)
def test_a_value_in_an_env_file_arrives_as_a_loader_gives_it(tmp_path, written, value):
    (tmp_path / ".env").write_text(f"FIRST=1\nA={written}\n")
    stack = gong.Stack(db=gong.Postgres(), job=gong.Service("x"), env_file=tmp_path / ".env")
    assert stack.environment(nodes_of(stack)["job"])["A"] == value


def test_a_brace_in_a_password_does_not_hide_an_outside_server(tmp_path):
    (tmp_path / ".env").write_text("A=redis://:a{b@live\n")
    with pytest.raises(gong.InputError, match="outside the test"):
        gong.Stack(job=gong.Service("x"), env_file=tmp_path / ".env")


@pytest.mark.parametrize(
    ("request_", "rounds", "names"),
    [
        ("INSERT INTO {} VALUES (1)", 1, 36),
        ('UPDATE "public"."{}" SET a = 1', 1, 36),
        ('INSERT INTO people VALUES ("{}")', 1, 13),
        ("POST /{} HTTP/1.1", 2, 13),
        ("POST /{} HTTP/1.1", 10, 36),
    ],
)
def test_tables_and_recurring_words_are_not_taken_for_data(request_, rounds, names):
    vocabulary, requests = Vocabulary(), [request_.format(word).encode() for word in WORDS]
    for _ in range(rounds):
        seen = {vocabulary.bounded(Namer().name(each)) for each in requests}
    assert len(seen) == names


def test_a_setting_that_would_lock_gong_out_is_refused():
    with pytest.raises(gong.InputError, match="leave out the setting port"):
        gong.Stack(db=gong.Redis(), job=gong.Service("x")).use_settings({"db.port": "1"})


def test_no_repeated_header_is_lost():
    sent = b"HTTP/1.0 200 OK\r\nSet-Cookie: a=1; Path=/\r\nset-cookie: b=x=\r\n\r\n"
    (raw := HTTPResponse(SimpleNamespace(makefile=lambda _: BytesIO(sent)))).begin()
    response = _read(raw)
    assert response.cookies == {"a": "1", "b": "x="}
    assert response.headers["set-cookie"] == "a=1; Path=/, b=x="
