"""Whole runs of applications that have their own addresses, and of migrations that are reused."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

import gong
from gong.harness import shared_cache
from gong.harness.cluster.disk import mount
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing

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
    return gong.Test(stack, workload, seed=1, virtual_time=True, **options)


@pytest.mark.parametrize(("header", "outcome"), [("", "failed"), ("Idempotency-Key", "passed")])
def test_a_retry_after_504_charges_twice_unless_the_provider_knows_its_key(
    tmp_path, header, outcome
):
    (project := tmp_path / "shop").joinpath("data").mkdir(parents=True)
    (project / "data" / "rows").write_text("mine")
    (project / "compose.yaml").write_text(COMPOSE)
    shutil.copy(Path(__file__).parents[1] / "support" / "fixed_shop.py", project)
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
    idle=gong.Service("rmdir old && sleep 999", restart=False),
)
invariants = [gong.exactly_once("order", each) for each in ("pay", "mail")]
load = gong.Workload(lambda c: gong.Request("order", value=c.serial), invariants=invariants)
test = gong.Test(stack, load, seed=1)
"""
IDLE = """
services:
  idle: {image: debian, working_dir: /app, volumes: [".:/app"], command: sleep 999}
"""


def run_sender(project, *options, **user):
    if problem := why_not():
        pytest.skip(problem)
    (project / "sender.py").write_text(SENDER)
    (project / "compose.yaml").write_text(IDLE)
    subprocess.run(["/bin/mkdir", "-p", "old/kept"], cwd=project, check=True, **user)
    words = (sys.executable, "-m", "gong", "run", "sender.py", "--json", *options)
    done = subprocess.run(words, cwd=project, capture_output=True, text=True, check=False, **user)
    assert done.returncode == 0, done.stdout + done.stderr
    assert (project / "old" / "kept").exists()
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
