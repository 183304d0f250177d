"""Servers of the user's own, stand-ins, forms with files, and the names of AMQP's calls."""

from email import message_from_bytes

import pytest

import gong
from gong.harness.applications.stack.handles import _multipart
from gong.harness.applications.stack.private_files import refused_writes
from gong.harness.applications.stack.stand_ins.provider_server import Ledger
from gong.harness.cluster.calls.names import Namer
from gong.harness.cluster.calls.texts import Reader
from gong.harness.run.set_up.sources import UsedFiles, state_of


def test_a_server_starts_before_the_migrations_and_may_lose_their_data():
    stack = gong.Stack(
        api=gong.Service("serve {port}", env={"STORE": "{store.admin_address}"}),
        store=gong.Server("store {port} {port.admin}", ports=["admin"]),
        migrate="create",
    )
    assert (stack.layout.stages, stack._wiring.first_migrated) == ((("store",), ("api",)), 1)
    assert (stack.layout.dependencies, stack.migration_sources()) == ({"store"}, [])


def test_a_migration_may_be_a_list_of_words():
    stack = gong.Stack(api=gong.Service("serve {port}"), migrate=["first", ["second", "a b"]])
    assert [each.script for each in stack._migrations] == ["first", "second 'a b'"]


def test_a_fixed_address_is_a_link():
    api = gong.Service("serve", port=80, env={"CACHE": "redis://cache:6379/1"})
    stack = gong.Stack(api=api, job=gong.Service("work http://localhost:80"), cache=gong.Redis())
    assert stack.layout.calls == (("api", "cache"), ("job", "api"), ("clients", "api"))


def test_a_provider_remembers_its_keys_after_a_kill_during_a_write(tmp_path):
    def ledger():
        return Ledger(file, "key", [("POST /c*", 201, {"id": "c{serial}", "for": "{m.order}"})])

    file, first = tmp_path / "calls", (201, {"id": "c1", "for": "7"})
    assert ledger().answer("POST", "/charges", {"key": "a"}, b"m[order]=7") == first
    file.write_bytes(file.read_bytes() + b'{"torn')
    assert ledger().answer("POST", "/charges", {"key": "a"}, b"m[order]=7") == first
    assert ledger().answer("POST", "/charges", {}, b'{"m": {"order": 7}}')[1] == {
        "id": "c2",
        "for": 7,
    }
    assert ledger().answer("GET", "/charges/c1", {}, b"") == (200, first[1])


def test_a_form_with_files_can_be_parsed():
    body, headers = _multipart({"tag": [1, 2]}, {"photo": ("a.png", b"\0\r\n--")})
    form = message_from_bytes(f"Content-Type: {headers['Content-Type']}\r\n\r\n".encode() + body)
    parts = [(each.get_filename(), each.get_payload(decode=True)) for each in form.get_payload()]
    assert parts == [(None, b"1"), (None, b"2"), ("a.png", b"\0\r\n--")]


def test_a_form_sends_its_names_as_a_browser_does():
    body, _ = _multipart({"user:id": 1}, {"cv": ('résumé "2".pdf', b"")})
    assert b'name="user:id"' in body
    assert 'filename="résumé %222%22.pdf"'.encode() in body


def test_an_amqp_call_can_be_read_if_its_request_is_cut_off_or_absent():
    (reader := Reader()).read(b"AMQP\0\0\x09\1", b"")
    request = b"\1\0\1\0\0\0\x0f\0\x3c\0\x28\0\0\0\6orders\0\xce"
    for length in range(len(request)):
        assert reader.read(request[:length], b"\1order 7\xce")[2] == "order 7"


def test_amqp_calls_have_the_names_of_their_methods():
    namer, heartbeat = Namer(), b"\x08\0\0\0\0\0\0\xce"
    publish = b"\1\0\1\0\0\0\x0f\0\x3c\0\x28\0\0\0\6orders\0\xce"
    names = [namer.name(each).words for each in (b"AMQP\0\0\x09\1", heartbeat, heartbeat + publish)]
    assert names == ["connection.start", "connection.heartbeat", "basic.publish orders"]


@pytest.mark.medium
def test_migrated_data_depends_on_linked_folders_and_on_init_files_elsewhere(tmp_path):
    for name in "app", "sql", "shared":
        (tmp_path / name).mkdir()
    (tmp_path / "app/migrations").symlink_to("../shared")
    (tmp_path / "shared/cycle").symlink_to("../app")
    db, api = gong.Postgres(init=["../sql/1.sql"]), gong.Service("serve")
    stack = gong.Stack(db=db, api=api, migrate="migrate", directory=tmp_path / "app")
    for name, matters in ("sql/1.sql", True), ("shared/2.sql", True), ("other", False):
        before = state_of(stack.migration_sources(), tmp_path / "runs", UsedFiles())
        (tmp_path / name).touch()
        assert (
            state_of(stack.migration_sources(), tmp_path / "runs", UsedFiles()) != before
        ) == matters


def test_a_write_to_a_file_of_another_group_is_explained(tmp_path, monkeypatch):
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    (tmp_path / "api.log").write_text("started")
    (tmp_path / "web.log").write_text("OSError: [Errno 75] Value too large for defined data type")
    [advice] = refused_writes(tmp_path)
    assert advice.startswith("web.log")
    assert "primary group" in advice


@pytest.mark.medium
@pytest.mark.parametrize(
    ("name", "matters"),
    [
        *((name, True) for name in (".state/1", "seen.log", "node_modules/.cache/1", "empty/")),
        *((name, False) for name in (".git/index", "__pycache__/a.pyc", "runs/1/history.jsonl")),
    ],
)
def test_migrated_data_depends_on_every_file_of_the_project(tmp_path, name, matters):
    before = state_of([tmp_path], tmp_path / "runs", UsedFiles())
    (tmp_path / name.rpartition("/")[0]).mkdir(parents=True, exist_ok=True)
    (tmp_path / name).touch()
    assert (state_of([tmp_path], tmp_path / "runs", UsedFiles()) != before) == matters
