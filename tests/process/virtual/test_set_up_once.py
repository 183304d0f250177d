"""Runs share the files of an application's set-up, but only if that changes nothing else."""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import gong
from gong.harness.virtual.supervisor import why_not
from tests.support.harness.images import write_image

pytestmark = pytest.mark.process

GONG = Path(sys.executable).with_name("gong")
COMPOSE = """
services:
  store:
    image: app
    command: sh -c 'echo start >> /starts; exec sleep 999'
    init: true
    tmpfs: /memory
    volumes: [/data]
"""
TEST = """
import pathlib, uuid, gong

def shell(script):
    done = stack.containers["store"].execute(["sh", "-c", script])
    if done.status:
        raise gong.NotExecuted(script)
    return done.output.decode().split()

def set_up(client):
    print("set_up is running", flush=True)
    token = pathlib.Path("prefix.txt").read_text() + uuid.uuid4().hex
    shell(f"echo {token} > PLACE/token")
    return token

class Client(gong.StackClient):
    def read(self):
        return shell(f"[ $(cat PLACE/token) = {self.prepared} ] && cat PLACE/token /starts")

stack = gong.Stack.from_compose(".", images="images", client=Client, set_up=set_up, settle_s=0.1)
load = gong.Workload(lambda _: gong.Request("read"), invariants=[lambda _: ()])
test = gong.Test(stack, load, [], seed=1, time_limit_s=0.5, start_from="set-up")
"""


@pytest.fixture
def run(tmp_path, image_cache):
    if problem := why_not():
        pytest.skip(problem)
    write_image(tmp_path / "images", "app:latest", programs=["sh", "cat", "sleep"])
    (tmp_path / "compose.yaml").write_text(COMPOSE)
    (tmp_path / "prefix.txt").write_text("old")
    (tmp_path / "shop.py").write_text(TEST.replace("PLACE", "/data"))

    def perform(*words, status=0):
        """Return the result, with the calls of `set_up` and with what the client has read."""
        command = GONG, "run", "--json", *(words or ["shop.py"])
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == status, done.stdout + done.stderr
        events = map(json.loads, (tmp_path / "runs/latest/history.jsonl").read_text().splitlines())
        token, *starts = next(each["value"] for each in events if each.get("type") == "ok")
        calls = done.stderr.count("set_up is running")
        return json.loads(done.stdout) | {"calls": calls, "token": token, "starts": len(starts)}

    return perform


def test_later_commands_reuse_the_set_up_until_an_input_changes(run, tmp_path, image_cache):
    first = run()
    second = run("shop.py", "--seed=2")
    assert (first["calls"], second["calls"], second["reused"]) == (1, 0, "set-up")
    assert (second["token"], second["starts"]) == (first["token"], 2)
    search = GONG, "search", "shop.py", "--time=0.1", "--jobs=1"
    subprocess.run(search, cwd=tmp_path, capture_output=True, check=True)
    assert len([*image_cache.parent.glob("set-ups-*/*")]) == 1

    shutil.rmtree(image_cache.parent)
    replay = run("--replay", second["run"])
    assert (replay["calls"], replay["replay"]) == (1, "identical")

    assert run()["token"].startswith("old")
    (tmp_path / "prefix.txt").write_text("new")
    assert run()["token"].startswith("new")
    assert run("shop.py", "--start-from=nothing")["starts"] == 1


def test_a_crash_in_the_separate_run_of_the_set_up_fails_the_run(run, tmp_path):
    crash = """shell("sh -c 'kill -ABRT $$'; true")\n    return token"""
    (tmp_path / "shop.py").write_text(TEST.replace("PLACE", "/data").replace("return token", crash))
    result = run(status=1)
    assert result["reused"] is None
    assert result["reason"].startswith("crash: the process sh of store died of SIGABRT")


def test_a_set_up_that_a_restart_would_lose_is_repeated(run, tmp_path):
    (tmp_path / "shop.py").write_text(TEST.replace("PLACE", "/memory"))
    first, second = run(), run()
    assert (first["starts"], first["calls"], second["calls"]) == (1, 2, 1)
    assert any(note.startswith("Each run repeats the set-up") for note in second["notes"])


def test_set_up_runs_each_time_unless_the_test_asks_for_reuse(run, tmp_path):
    test = TEST.replace("PLACE", "/data").replace(', start_from="set-up"', "")
    (tmp_path / "shop.py").write_text(test)
    assert [(each["calls"], each["starts"], each["reused"]) for each in (run(), run())] == 2 * [
        (1, 1, None)
    ]


MIGRATED = """
import gong

class Client(gong.StackClient):
    def read(self):
        return str(self.db.{read})

api = gong.Service("sleep 999")
stack = gong.Stack(db=gong.{server}, api=api, migrate=[{migrate!r}], client=Client, settle_s=0.1)
load = gong.Workload(lambda _: gong.Request("read"), invariants=[lambda _: ()])
test = gong.Test(stack, load, [], seed=1, time_limit_s=0.2, clients=1, virtual_time=True)
"""
REDIS = ["redis-cli", "-u", "{db.url}"]
# Like Go, this opens a directory without O_DIRECTORY.
COUNT = "import os; print(len(os.listdir(os.open('../migrations', os.O_RDONLY))), end='')"


@pytest.fixture
def migrated(tmp_path, image_cache):
    if problem := why_not() or gong.Redis().adapter({}).missing():
        pytest.skip(problem)
    (project := tmp_path / "project").mkdir()

    def perform(**parts):
        """Return the result, and what the client has read."""
        if parts:
            (project / "shop.py").write_text(MIGRATED.format(**parts))
        command = GONG, "run", "--json", "shop.py"
        done = subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        events = map(json.loads, (project / "runs/latest/history.jsonl").read_text().splitlines())
        return json.loads(done.stdout), next(e["value"] for e in events if e.get("type") == "ok")

    return perform


def test_a_new_entry_of_a_listed_directory_repeats_the_migrations(migrated, tmp_path):
    (tmp_path / "migrations").mkdir()
    script = f'"$0" -S -c "{COUNT}" | "$@" -x SET count'
    migrate = ["sh", "-c", script, sys.executable, *REDIS]
    result, count = migrated(server="Redis()", migrate=migrate, read='command("GET", "count")')
    assert (result["reused"], count) == ("migrations", "0")
    (tmp_path / "migrations/1").mkdir()
    assert migrated()[1] == "1"


def test_migrations_whose_effect_is_only_in_memory_are_repeated(migrated):
    migrate, read = [*REDIS, "CONFIG", "SET", "hz", "77"], 'command("CONFIG", "GET", "hz")'
    result, setting = migrated(server="Redis()", migrate=migrate, read=read)
    assert result["reused"] is None
    assert "77" in setting
    assert any(
        "a restart of db would change the effect of CONFIG SET" in n for n in result["notes"]
    )


@pytest.mark.parametrize(
    ("statement", "reused"),
    [("CREATE TABLE t (x int)", "migrations"), ("ALTER SYSTEM SET work_mem = '9MB'", None)],
)
def test_postgres_is_asked_what_a_restart_would_change(migrated, statement, reused):
    if problem := gong.Postgres().adapter({}).missing():
        pytest.skip(problem)
    migrate, read = ["psql", "{db.url}", "-c", statement], 'query("SHOW work_mem")'
    result, setting = migrated(server="Postgres()", migrate=migrate, read=read)
    assert (result["reused"], "9MB" in setting) == (reused, False)
