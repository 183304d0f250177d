"""Stand-ins and the handles of a client accept what real libraries send."""

import gzip
import json
import smtplib
import socket
import subprocess
import time
import zlib
from compression import zstd
from contextlib import contextmanager
from http.client import HTTPConnection
from types import SimpleNamespace

import pytest

import gong
from gong.harness.adapters import NotExecuted
from gong.harness.adapters.postgres_client import _encoded as as_parameter
from gong.harness.applications.run.factory import _check_stand_ins
from gong.harness.applications.stack.handles import (
    HttpHandle,
    OperationState,
    Refused,
    _encoded,
    _multipart,
)
from gong.harness.applications.stack.stand_ins.provider_server import Ledger
from gong.harness.applications.stack.stand_ins.recording import records_in, remarks_in
from gong.harness.cluster.http_responses import HttpError
from gong.harness.cluster.roles import RECEIVED
from gong.harness.run.observations import MissedIds
from tests.support.harness.prepared import observed_with

ORDER = b'{"a": {"order": "7"}}'
FORM, FORM_HEADERS = _multipart({"a[order]": b"7", "none": None}, {"file": ("a.png", b"\xff\0")})


def node_at(port):
    return SimpleNamespace(
        name="n", host="127.0.0.1", port=lambda: port, address=lambda *_: f"127.0.0.1:{port}"
    )


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return probe.getsockname()[1]


@contextmanager
def serving(stand_in, directory):
    port = free_port()
    with subprocess.Popen(stand_in.adapter({}).command(node_at(port)), cwd=directory) as process:
        try:
            while process.poll() is None:
                with socket.socket() as probe:
                    if probe.connect_ex(("127.0.0.1", port)) == 0:
                        break
                time.sleep(0.05)
            yield port
        finally:
            process.kill()


@pytest.mark.parametrize(
    ("body", "headers"),
    [
        (zstd.compress(ORDER), {"content-encoding": "zstd"}),
        (gzip.compress(ORDER, mtime=0), {"content-encoding": "GZIP"}),
        (zlib.compress(ORDER), {"content-encoding": "deflate"}),
        (zlib.compress(ORDER, wbits=-15), {"content-encoding": "deflate"}),
        (gzip.compress(zlib.compress(ORDER), mtime=0), {"content-encoding": "deflate, gzip"}),
        (FORM, {"content-type": FORM_HEADERS["Content-Type"]}),
        (ORDER.decode().encode("utf-16"), {"content-type": "application/json; charset=utf-16"}),
        (ORDER.decode().encode("utf-8-sig"), {}),
        (b"a=%7B%22order%22%3A%227%22%7D", {}),
    ],
    ids=[
        "zstd",
        "gzip",
        "deflate",
        "raw",
        "twice",
        "multipart",
        "utf-16",
        "mark",
        "json in a form",
    ],
)
def test_a_provider_finds_a_field_in_any_body(tmp_path, body, headers):
    Ledger(tmp_path / RECEIVED, "", []).answer("POST", "/", headers, body)
    assert records_in(tmp_path)[0]["fields"]["a.order"] == "7"


@pytest.mark.parametrize(
    ("path", "body", "words"),
    [("/pay", b"id=1&at=2", "another value of at"), ("/refund", b"id=1&at=1", "used for /pay")],
)
def test_a_provider_refuses_a_key_that_another_request_has_used(tmp_path, path, body, words):
    first = Ledger(tmp_path / RECEIVED, "key", []).answer(
        "POST", "/pay", {"key": "a"}, b"id=1&at=1"
    )
    ledger = Ledger(tmp_path / RECEIVED, "key", [])
    status, response = ledger.answer("POST", path, {"key": "a"}, body)
    assert (status, response["error"]["type"]) == (400, "idempotency_error")
    assert ledger.answer("POST", "/pay", {"key": "a"}, b"at=1&id=1") == first
    assert ledger.answer("GET", "/pay/1", {"key": "a"}, b"") == first
    assert len(records_in(tmp_path)) == 1
    (remark,) = remarks_in(tmp_path)
    assert words in remark


def test_a_provider_remarks_on_an_unknown_encoding(tmp_path):
    Ledger(tmp_path / RECEIVED, "", []).answer("POST", "/", {"content-encoding": "snappy"}, b"\1")
    assert "snappy" in remarks_in(tmp_path)[0]


def test_a_provider_names_the_fields_of_calls_without_an_id(tmp_path):
    Ledger(tmp_path / RECEIVED, "", []).answer("POST", "/pay", {}, ORDER)
    assert gong.Provider(id="a.order").without_id(records_in(tmp_path)) == []
    wrong = gong.Provider(id="order")
    text = wrong.describe_missed(wrong.without_id(records_in(tmp_path)), total=1)
    assert text.endswith("no ID for id='order'; the first, POST /pay, has the fields a.order")


@pytest.mark.slow
def test_a_provider_records_no_credentials(tmp_path):
    headers = {"Authorization": "Basic hunter", "X-Api-Key": "hunter", "Cookie": "a=hunter"}
    with serving(gong.Provider(idempotency_header="X-Token"), tmp_path) as port:
        connection = HTTPConnection("127.0.0.1", port)
        for key in "aab":
            connection.request("POST", "/", iter([b"id=", b"7"]), headers | {"X-Token": key})
            assert json.load(connection.getresponse())["id"] == "7"
        connection.close()
    assert [each["headers"]["authorization"] for each in records_in(tmp_path)] == ["Basic ***"] * 2
    assert "hunter" not in (tmp_path / RECEIVED).read_text()


@pytest.mark.slow
def test_mail_may_break_the_rules_that_providers_do_not_enforce(tmp_path):
    pytest.importorskip("aiosmtpd", reason="needs the extra stand-ins")
    head = b"Subject: 7\nMessage-ID: <>\nTo: <\nContent-Type: text/plain; charset=%b\n\n"
    text = "x" * 100_000 + "\n.dot\né"
    with serving(gong.Mail(), tmp_path) as port, smtplib.SMTP("127.0.0.1", port, "a") as server:
        server.login("ann", "p" * 2000)
        for charset in b"utf-8", b"unheard-of":
            server.sendmail("a@example.com", "b@example.com", head % charset + text.encode())
    assert [each["text"].splitlines() for each in records_in(tmp_path)] == [text.splitlines()] * 2


def test_a_form_leaves_out_none():
    assert _encoded(None, {"a": None, "b": [1, None, b"x"], "c": 0})[0] == b"b=1&b=x&c=0"


@pytest.mark.parametrize(
    ("value", "kind", "text"),
    [
        (None, None, None),
        (b"\0a", None, r"\x0061"),
        ({"a": None}, None, '{"a": null}'),
        ([1, None], 3802, "[1, null]"),
        ([['a"', None], ["", "\\"]], 1009, r'{{"a\"",NULL},{"","\\"}}'),
    ],
)
def test_a_parameter_of_postgres_keeps_its_meaning(value, kind, text):
    assert as_parameter(value, kind) == text


class OutOfStock(Exception):
    pass


class Shop(gong.StackClient):
    pass


def test_only_the_test_can_say_that_an_operation_with_a_write_had_no_effect():
    client = Shop._create({}, state := OperationState())
    errors = Refused(""), ConnectionRefusedError(), NotExecuted(), OutOfStock()
    assert not any(map(client._had_effect_before, errors))
    state.has_written = True
    assert [*map(client._had_effect_before, errors)] == [True, True, False, False]


def test_a_failed_read_refuses_nothing_that_a_library_may_have_sent():
    api = HttpHandle(node_at(free_port()), "http://{}", state := OperationState())
    client = Shop._create({"api": api}, state)
    assert api.url
    client._begin_operation()
    with pytest.raises(HttpError) as raised:
        api.get("/")
    assert not isinstance(raised.value, Refused)
    with pytest.raises(Refused):
        api.post("/")


@pytest.mark.parametrize(
    ("is_all", "effects", "level"),
    [(True, "pay", "MEANINGLESS"), (False, "pay", "NOTE"), (True, "rows", "NOTE")],
)
def test_a_counted_stand_in_that_found_no_id_blames_the_test(is_all, effects, level):
    workload = SimpleNamespace(invariants=[gong.exactly_once("order", effects)])
    run = SimpleNamespace(
        test=SimpleNamespace(own_workload=workload),
        observed=observed_with(missed_ids={"pay": MissedIds("no ID", is_all=is_all)}),
    )
    assert [each.level.name for each in _check_stand_ins(run)] == [level]
