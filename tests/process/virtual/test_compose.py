"""Whole runs of applications that have their own addresses, and of migrations that are reused."""

import json
import os
import re
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

import gong
from gong.harness.cluster.disk import mount
from gong.harness.concurrency import shared_cache
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing
from tests.support.paths import TESTS

pytestmark = pytest.mark.process

COMPOSE = """
x-app: &app {image: "python:3", working_dir: /app, volumes: [".:/app"], secrets: [token]}
services:
  mail: {image: mailhog/mailhog, ports: ["2000:1025"]}
  migrate: {<<: *app, command: python -S /app/fixed_shop.py migrate}
  order-billing: {<<: *app, command: python -S fixed_shop.py billing, expose: [8000]}
  api: {<<: *app, command: python -S fixed_shop.py api, ports: [80:8000], depends_on: [order-billing]}
secrets: {token: {environment: TOKEN}}
"""


class Shop(gong.StackClient):
    def __init__(self):
        self.api.post("/login", data=self.prepared)

    def register(self):
        self.api.post("/login", data="new")
        return "sesame"

    def order(self, number):
        self.api.post("/orders", json={"id": number})


class Rows(gong.StackClient):
    def order(self, number):
        self.db.query("INSERT INTO orders VALUES ($1)", number)

    def rows(self):
        return self.db.query("SELECT id FROM orders WHERE current_user = 'shop'")


def order(context):
    return gong.Request("order", value=context.serial)


def of_stack(stack, *effects, **options):
    if problem := why_not():
        pytest.skip(problem)
    if problem := stack.missing():
        is_missing(problem)
    invariants = [gong.exactly_once("order", each) for each in effects]
    workload = gong.Workload(order, invariants=invariants)
    return gong.Test(stack, workload, **{"seed": 1, "virtual_time": True, **options})


@pytest.mark.parametrize(("header", "outcome"), [("", "failed"), ("Idempotency-Key", "passed")])
def test_a_retry_after_504_charges_twice_unless_the_provider_knows_its_key(
    tmp_path, header, outcome
):
    (project := tmp_path / "shop").joinpath("data").mkdir(parents=True)
    (project / "data" / "rows").write_text("mine")
    (project / "compose.yaml").write_text(COMPOSE)
    shutil.copy(TESTS / "support" / "programs" / "fixed_shop.py", project)
    stack = gong.Stack.from_compose(
        project,
        client=Shop,
        set_up=Shop.register,
        env={"TOKEN": "sesame"},
        pay=gong.Provider("https://pay.example", idempotency_header=header),
        settle_s=1,
    )
    test = of_stack(stack, "pay", "mail", faults=["http-errors:order-billing-pay"], time_limit_s=6)
    run = gong.run(test, out=tmp_path / "runs")
    said = json.dumps(run.result)
    assert run.outcome == outcome, said
    assert ("took effect 2 times" in said) == (outcome == "failed")
    for part in "the host 'search'", "api connected to mail:8000", "instead of mailhog/mailhog":
        assert part in said
    assert (project / "data" / "rows").read_text() == "mine"


SENDER = """
import smtplib, urllib.request, gong

class Client(gong.StackClient):
    def order(self, number):
        urllib.request.urlopen(self.pay.url, b"id=%d" % number).close()
        with smtplib.SMTP(self.mail.address) as mail:
            mail.sendmail("a@shop.example", "b@shop.example", f"Subject: {number}")

stack = gong.Stack.from_compose(
    "compose.yaml", pay=gong.Provider("https://pay.example"), mail=gong.Mail(), client=Client,
    migrate="rm -r old && mkdir old", settle_s=0.5,
    idle=gong.Service("./start && sleep 999", restart=False),
)
invariants = [gong.exactly_once("order", each) for each in ("pay", "mail")]
load = gong.Workload(lambda c: gong.Request("order", value=c.serial), invariants=invariants)
test = gong.Test(stack, load, seed=1)
"""
IDLE = """
services:
  idle: {build: ., working_dir: /app, volumes: [".:/app"], command: sleep 999}
"""


def run_sender(project, *options, **user):
    if problem := why_not():
        pytest.skip(problem)
    (project / "sender.py").write_text(SENDER)
    (project / "compose.yaml").write_text(IDLE)
    (project / "Dockerfile").write_text("FROM debian\nCOPY start /\nRUN chmod +x /start")
    (project / "start").write_text("#!/bin/sh\nrmdir old")
    subprocess.run(["/bin/mkdir", "-p", "old/kept"], cwd=project, check=True, **user)
    words = (sys.executable, "-m", "gong", "run", "sender.py", "--json", *options)
    done = subprocess.run(words, cwd=project, capture_output=True, text=True, check=False, **user)
    assert done.returncode == 0, done.stdout + done.stderr
    assert (project / "old" / "kept").exists()
    assert not os.access(project / "start", os.X_OK)
    return done.stdout


def test_an_ordinary_user_can_run_a_compose_file_with_a_closed_directory_on_path(monkeypatch):
    user = {"user": 65534, "group": 65534, "extra_groups": ()} if os.geteuid() == 0 else {}
    probe = ("/bin/sh", "-c", '"$0" -c "import gong"', sys.executable)
    if subprocess.run(probe, check=False, **user).returncode:
        pytest.skip("gong is installed where only root can read it")
    with tempfile.TemporaryDirectory() as scratch:
        (project := Path(scratch)).chmod(0o777)
        (project / "closed").mkdir(mode=0)
        monkeypatch.setenv("PATH", f"{os.environ['PATH']}:{project}/closed/tools/bin")
        run_sender(project, "--faults=none", "--time-limit=1", **user)


def test_stand_ins_keep_their_records_in_a_power_cut(tmp_path):
    if problem := mount.why_not():
        pytest.skip(problem)
    faults = "--faults=power-cut:pay,power-cut:mail", "--disk-model=posix", "--fault-interval=2"
    assert "synced no file" not in run_sender(tmp_path, *faults, "--time-limit=6")


def test_migrated_data_is_reused_until_a_file_changes(tmp_path, monkeypatch):
    (schema := tmp_path / "schema.sql").write_text("CREATE TABLE orders (id int);")
    stack = gong.Stack(
        db=gong.Postgres(user="shop", database="orders", init=["schema.sql"]),
        worker=gong.Service("sleep 1000"),
        migrate="printf x >> count",
        directory=tmp_path,
        client=Rows,
        settle_s=0.5,
    )
    test = of_stack(stack, "rows", faults=[], time_limit_s=1)
    with shared_cache.open_cache() as cache:
        monkeypatch.setattr(shared_cache, "_joined", cache)
        first, second = (gong.run(test, out=tmp_path / "runs") for _ in range(2))
        assert (first.outcome, (tmp_path / "count").read_text()) == ("passed", "x"), first.result
        assert "recovery" not in (tmp_path / "runs/latest/logs/db.log").read_text()
        assert first.result["digest"] == second.result["digest"]
        schema.write_text("CREATE TABLE;")
        assert "syntax error" in gong.run(test, out=tmp_path / "runs").result["reason"]


class Broken(gong.StackClient):
    def order(self, _number):
        self.front.get("/")

    def rows(self):
        return self.api.post("/rows").json()


def test_final_reads_that_fail_name_the_service_and_its_response(tmp_path):
    server = gong.Service("python -S -m http.server --bind {host} {port}")
    stack = gong.Stack(front=server, api=server, client=Broken, directory=tmp_path, settle_s=0.5)
    run = gong.run(of_stack(stack, "rows", faults=[], time_limit_s=1), out=tmp_path / "runs")
    assert re.search(r"api did not serve [^\"]* of rows was: .{,40}: 501", json.dumps(run.result))


class Amqp(gong.StackClient):
    """Speaks just enough AMQP to log in, publish to a queue and read it."""

    def __init__(self):
        with socket.create_connection(self.mq.address.split(":")) as connection:
            self._stream = connection.makefile("rwb")
        self._stream.write(b"AMQP\0\0\x09\1")
        self._receive()
        self._call(10, 11, b"\0\0\0\0\5PLAIN\0\0\0\7\0ann\0pw\5en_US")
        self._send(10, 31, struct.pack("!HIH", 1, 4096, 0))  # connection.tune-ok
        assert self._call(10, 40, b"\4shop\0\0") == (10, 41)
        self._call(20, 10, b"\0")  # channel.open
        self._call(50, 10, b"\0\0\1q\2\0\0\0\0")  # queue.declare
        self._call(85, 10, b"\0")  # confirm.select

    def order(self, number):
        self._send(60, 40, b"\0\0\0\1q\0")  # basic.publish
        self._frame(2, 1, struct.pack("!HHQH", 60, 0, 8, 0))
        self._frame(3, 1, b"%8d" % number)
        self._receive()

    def rows(self):
        found = []
        while self._call(60, 70, b"\0\0\1q\0") == (60, 71):  # basic.get
            self._receive()
            found.append(int(self._receive()))
        self._call(60, 110, b"\1")  # basic.recover puts them back
        return sorted(found)

    def close(self):
        self._stream.close()

    def _call(self, *method):
        self._send(*method)
        return struct.unpack_from("!HH", self._receive())

    def _send(self, group, method, arguments):
        self._frame(1, group != 10, struct.pack("!HH", group, method) + arguments)

    def _frame(self, kind, channel, payload):
        self._stream.write(struct.pack("!BHI", kind, channel, len(payload)) + payload + b"\xce")

    def _receive(self):
        self._stream.flush()
        return self._stream.read(int.from_bytes(self._stream.read(7)[3:]) + 1)[:-1]


def test_rabbitmq_starts_with_the_account_of_the_application(tmp_path):
    broker, idle = gong.RabbitMQ(user="ann", password="pw", vhost="shop"), gong.Service("sleep 999")
    stack = gong.Stack(mq=broker, idle=idle, client=Amqp, settle_s=0.5, start_timeout_s=180)
    # In virtual time, the start would take several times as long.
    test = of_stack(stack, "rows", faults=[], time_limit_s=2, virtual_time=False)
    run = gong.run(test, out=tmp_path)
    assert run.outcome == "passed", run.result
