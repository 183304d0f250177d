"""A stack derives its links, its start order and its addresses from its references."""

import re

import pytest

import gong
from gong import Postgres, Redis, Service, Stack
from tests.support.harness.stack_nodes import nodes_of


def test_services_start_after_the_roles_that_they_call():
    stack = Stack(
        api=Service("api {port} {billing.url}", count=2),
        worker=Service("work {queue.url}"),
        billing=Service("billing $PORT", env={"DB": "{db.url}"}),
        db=Postgres(),
        queue=Redis(),
    )
    assert stack.layout.names == ["api-1", "api-2", "worker", "billing", "db", "queue"]
    assert stack.layout.stages == (("db", "queue"), ("worker", "billing"), ("api",))
    assert stack.layout.calls == (
        ("api", "billing"),
        ("worker", "queue"),
        ("billing", "db"),
        ("clients", "api"),
    )


def test_services_that_call_each_other_start_in_the_order_of_their_definitions():
    stack = Stack(a=Service("a {port} {b.url}"), b=Service("b {port} {a.url}"))
    assert stack.layout.stages == (("a",), ("b",))


def test_placeholders_get_the_addresses_of_links_and_other_braces_stay():
    command = "serve {host}:{port} {data} {db.host} {db.port} ${port} '{\"a\": 1}' {level}"
    stack = Stack(db=Postgres(), api=Service(command, env={"DB": "{db.url}", "ME": "{name}"}))
    api = nodes_of(stack)["api"]
    assert stack.command(api)[-1].endswith(
        "serve 127.0.0.1:1002 '/a b/api' 127.0.0.1 9201 ${port} '{\"a\": 1}' {level}"
    )
    expected = {"DB": "postgresql://gong@127.0.0.1:9201/postgres", "ME": "api", "PORT": "1002"}
    assert stack.environment(api).items() >= expected.items()


def test_a_dependency_that_nothing_mentions_is_passed_in_its_usual_variable():
    stack = Stack(cache=Redis(), worker=Service("work"))
    environment = stack.environment(nodes_of(stack)["worker"])
    assert environment["REDIS_URL"] == "redis://127.0.0.1:9201/0"
    assert "PORT" not in environment


@pytest.mark.parametrize(
    ("path", "is_first"), [("system", True), ("other/bin", False), ("links", False)]
)
def test_the_environment_of_gong_comes_first_unless_the_user_has_chosen_another(
    tmp_path, monkeypatch, path, is_first
):
    for directory in ("own/bin", "other/bin", "links"):
        (tmp_path / directory).mkdir(parents=True)
    for file in ("own/pyvenv.cfg", "other/pyvenv.cfg", "own/bin/gong"):
        (tmp_path / file).touch(0o755)
    (tmp_path / "links/gong").symlink_to(tmp_path / "own/bin/gong")  # as pipx installs it
    monkeypatch.setattr("sys.executable", str(tmp_path / "own/bin/python"))
    monkeypatch.setenv("PATH", str(tmp_path / path))
    stack = Stack(worker=Service("python work.py"))
    entries = stack.environment(nodes_of(stack)["worker"])["PATH"].split(":")
    assert entries[0 if is_first else -1] == str(tmp_path / "own/bin")


def test_settings_reach_all_services_or_one_role():
    stack = Stack(cache=Redis(), a=Service("a"), b=Service("b"))
    stack.use_settings({"MODE": "x", "b.MODE": "y", "cache.appendonly": "no"})
    nodes = nodes_of(stack)
    assert [stack.environment(nodes[name])["MODE"] for name in "ab"] == ["x", "y"]
    assert "--appendonly no" in " ".join(stack.command(nodes["cache"]))
    assert "--appendfsync always" in " ".join(stack.command(nodes["cache"]))
    with pytest.raises(ValueError, match=r"c\.MODE names no role"):
        stack.use_settings({"c.MODE": "z"})


def test_a_procfile_gives_the_services_and_its_env_file_their_variables(tmp_path):
    (tmp_path / "Procfile").write_text(
        "# shop\nweb: node app.js\nmail-sender: mail\nclock: tick\nrelease: migrate\n"
    )
    (tmp_path / ".env").write_text('export A="b c"\nPORT=80\nDATABASE_URL=postgres://db/live\n')
    stack = Stack.from_procfile(tmp_path / "Procfile", counts={"web": 2, "clock": 0}, db=Postgres())
    assert stack.layout.names == ["web-1", "web-2", "mail_sender", "db"]
    web = nodes_of(stack)["web-1"]
    url = "postgresql://gong@127.0.0.1:9104/postgres"
    assert (
        stack.environment(web).items() >= {"A": "b c", "PORT": "1001", "DATABASE_URL": url}.items()
    )
    assert str(tmp_path) in stack.command(web)[-1]


@pytest.mark.parametrize(
    ("procfile", "variables", "message"),
    [
        ("web app", "", "Procfile, line 1: expected NAME: COMMAND"),
        ("web: a\nweb: b", "", "line 2: web is defined twice"),
        ("web: a", "A=1\nB='2", ".env, line 2: expected NAME=VALUE"),
        ("web: a", "BROKER=amqp://live", "BROKER in the .env file names a server outside the test"),
    ],
)
def test_a_mistake_in_a_file_is_refused(tmp_path, procfile, variables, message):
    (tmp_path / "Procfile").write_text(procfile)
    (tmp_path / ".env").write_text(variables)
    with pytest.raises(gong.InputError, match=re.escape(message)):
        Stack.from_procfile(tmp_path / "Procfile")


class Clashing(gong.StackClient):
    def api(self):
        pass


@pytest.mark.parametrize(
    ("define", "message"),
    [
        (lambda: Stack(db=Postgres()), "needs at least one service"),
        (lambda: Stack(api="serve"), "api is 'serve'; expected a gong.Service"),
        (lambda: Stack(clients=Service("a")), "'clients' cannot be the name of a role"),
        (lambda: Stack(a=Service("a {bd.url}")), "a: {bd.url} names no role; the roles are a"),
        (lambda: Stack(a=Service("a {db}"), db=Redis()), "{db} is not one of {db.url}, "),
        (lambda: Stack(a=Service("a {b.url}"), b=Service("b")), "b has no port"),
        (lambda: Stack(a=Service("a"), b=Redis(), c=Redis()), "no service gets the address of b"),
        (lambda: Stack(a=Service("a", directory="absent")), "a: there is no directory"),
        (lambda: Stack(a=Service("a"), settle_s=0), "settle_s is 0; expected a positive number"),
        (lambda: Stack(a=Service("a"), client=object), "expected a subclass of gong.StackClient"),
        (lambda: Stack(api=Service("a {port}"), client=Clashing), "both a role and a member"),
        (lambda: Stack(a=Service("a"), log_patterns="("), "log_patterns: '('"),
        (lambda: Service("a", port="80"), "expected a number from 1 to 65535"),
        (lambda: Service("a", count=0), "count is 0"),
        (lambda: Service(" "), "needs a command"),
    ],
)
def test_a_mistake_in_a_definition_is_refused(define, message):
    with pytest.raises(gong.InputError, match=re.escape(message)):
        define()
