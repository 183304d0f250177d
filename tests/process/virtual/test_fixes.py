"""From a failure to a verified fix, with a store that does not flush its log."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from gong.harness.cluster.disk import mount
from gong.harness.virtual.supervisor import why_not
from tests.support.harness.fixes import mark_as_reliable

pytestmark = pytest.mark.process

SERVER = """
import os, socket, sys

assert os.environ["STORE_TOKEN"]
log = open("log", "a+", buffering=1 << 16)
log.seek(0)
values = dict(line.split() for line in log)
print("started", hex(id(values)), hex(id("x" * len(sys.argv))), flush=True)
server = socket.create_server((sys.argv[1], int(sys.argv[2])))
while True:
    with server.accept()[0] as client:
        key, _, value = client.recv(100).decode().partition(" ")
        if value:
            values[key] = value
            print(key, value, file=log, flush=False)
            print("stored", flush=True)
        if key:
            client.send(values.get(key, "null").encode())
"""
TEST = """
import json, os, socket, sys
import gong

class Client:
    def __init__(self, node):
        self.address = node.host, node.port()

    def get(self, key):
        with socket.create_connection(self.address, 1) as server:
            server.send(key.encode())
            return json.loads(server.recv(100) or self.lost())

    def put(self, key, value):
        self.get(f"{key} {json.dumps(value)}")

    def lost(self):
        raise ConnectionResetError

class Store(gong.System):
    def command(self, node):
        return [sys.executable, "-S", os.path.abspath("server.py"), node.host, str(node.port())]

    def client(self, node):
        return Client(node)

OPTIONS = dict(nodes=1, clients=2, keys=3, rate=20, time_limit_s=4, seed=1, vary=False)
test = gong.Test(Store, faults=[gong.When("kill", log="stored", length_s=0.1)], **OPTIONS)

def test_global():
    gong.search(test, 60, failures="failures", jobs=1).assert_passed()

def test_local():
    local = gong.Test(Store, faults=["kill"], fault_interval_s=1, **OPTIONS)
    gong.search(local, 60, out="runs/local", jobs=1).assert_passed()
"""
SECRET = "correct-horse-battery"
OF_THE_JOB = {"CI": "true", "GITLAB_CI": "true", "CI_JOB_ID": "2", "DEPLOY_KEY": SECRET * 3}


def python(folder, *arguments, **variables):
    env = {**os.environ, "STORE_TOKEN": SECRET, **variables}
    command = [sys.executable, "-P", "-m", *arguments]
    return subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, check=False)


def gong_run(folder, *arguments, **variables):
    done = python(folder, "gong", "run", "--json", *arguments, **variables)
    assert done.stdout, done.stderr
    return done.returncode, json.loads(done.stdout)


@pytest.fixture(scope="module")
def job(tmp_path_factory):
    """A project in which a CI job has failed, the job's output, and the name of its run."""
    if why_not():
        pytest.skip(why_not())
    folder = tmp_path_factory.mktemp("job")
    (folder / "server.py").write_text(SERVER)
    (folder / "store_test.py").write_text(TEST)
    done = python(
        folder,
        "pytest",
        "-n1",
        "--tb=short",
        "-pno:cacheprovider",
        **OF_THE_JOB,
    )
    assert (folder / "runs/latest").exists(), done.stdout
    return folder, done.stdout, f"runs/{(folder / 'runs/latest').readlink()}"


def checkout(job, folder, old, new):
    shutil.copytree(job[0], folder, dirs_exist_ok=True, symlinks=True)
    (folder / "server.py").write_text(SERVER.replace(old, new))
    return folder


def test_pytest_shows_the_failure_and_stores_nothing_private(job):
    folder, output, run = job
    assert output.count("E   AssertionError: NOT LINEARIZABLE") == 2, output
    assert f"{run}/report.html" in output
    assert f"gong replay {run}" in output
    (stored,) = (folder / "failures").iterdir()
    assert "CI_JOB_ID" in (folder / run / "report.html").read_text()
    assert "/" not in stored.read_text().replace(f"../{run}", "")
    assert not [f for f in folder.rglob("*") if f.is_file() and SECRET.encode() in f.read_bytes()]


def test_a_replay_is_identical_in_another_shell_and_directory(job, tmp_path):
    shutil.copytree(job[0] / job[2], tmp_path / "artifact")
    path = f"{os.environ['PATH']}:{tmp_path}"
    code, result = gong_run(tmp_path, "--replay=artifact", PATH=path, OF_THE_LAPTOP="1")
    assert (code, result["replay"]) == (1, "identical"), result["warnings"]
    assert "left out: OF_THE_LAPTOP" in str(result["notes"])


def test_a_search_replays_the_run_of_a_stored_failure_first(job, tmp_path):
    folder = checkout(job, tmp_path, "", "")
    search = "store_test.py", "--search=60", "--jobs=1", "--failures=failures"
    code, result = gong_run(folder, *search)
    assert (code, result["runs"]) == (1, 1)
    assert result["virtual_time"]["replay"] is not None


def test_a_stored_failure_survives_a_harmless_change(job, tmp_path):
    folder = checkout(job, tmp_path, "import os,", "import json, os,")
    shutil.rmtree(folder / "runs")
    code, result = gong_run(
        folder, "store_test.py", "--search=60", "--jobs=1", "--failures=failures"
    )
    (stored,) = (folder / "failures").iterdir()
    assert (code, result["runs"]) == (1, 1)
    assert result["answer"].startswith(
        f"Not fixed: it still fails with the steps of failures/{stored.name} ("
    )


def test_only_a_search_shows_a_fix(job, tmp_path):
    folder = checkout(job, tmp_path, "flush=False", "flush=True")
    code, result = gong_run(folder, "--replay", job[2])
    assert code == 0, result["reason"]
    assert "server.py changed" in result["virtual_time"]["difference"]
    assert "shows no fix" in result["answer"]
    assert f"{job[2]} --search" in result["next"]
    mark_as_reliable(folder / job[2])
    check = "--replay", job[2], "--search=0.01", "--jobs=1"
    code, result = gong_run(folder, *check)
    assert (code, "DEPLOY_KEY" in result["reason"], result["operations"]) == (2, True, 0)
    code, result = gong_run(folder, *check, "--own-environment")
    assert (code, result["search"]["reached"]) == (0, result["runs"])
    assert "DEPLOY_KEY" in str(result["notes"])


def test_a_new_variable_does_not_pass_for_a_fix(job, tmp_path):
    folder = checkout(job, tmp_path, "flush=False", 'flush="SY" "NC" in os.environ')
    code, result = gong_run(
        folder, "--replay", job[2], "--search=0.01", "--jobs=1", SYNC="1", **OF_THE_JOB
    )
    assert (code, "leaves out SYNC" in str(result["notes"])) == (1, True)


def test_steps_that_are_not_reached_show_no_fix(job, tmp_path):
    folder = checkout(job, tmp_path, '"stored"', '"saved"')
    code, result = gong_run(folder, "--replay", job[2], "--search=0.01", "--jobs=1", **OF_THE_JOB)
    assert code == 2
    assert "no longer reaches" in result["reason"]


RENAMING = """
import json, os, socket, sys

values = json.load(open("store")) if os.path.exists("store") else {}
server = socket.create_server((sys.argv[1], int(sys.argv[2])))
while True:
    with server.accept()[0] as client:
        key, _, value = client.recv(100).decode().partition(" ")
        if value:
            values[key] = value
            with open("next", "w") as file:
                json.dump(values, file)
                file.flush()
                os.fsync(file.fileno())
            os.rename("next", "store")
            # sync
        if key:
            client.send(values.get(key, "null").encode())
"""


def test_a_fix_that_renames_the_crash_point_is_tried_at_the_new_ones(tmp_path):
    if why := why_not() or mount.why_not(tmp_path):
        pytest.skip(why)
    (tmp_path / "store_test.py").write_text(TEST)
    (tmp_path / "server.py").write_text(RENAMING)
    search = "store_test.py", "--faults=crash-points", "--vary", "--search=600", "--jobs=1"
    code, found = gong_run(tmp_path, *search)
    assert code == 1, found["reason"]
    mark_as_reliable(tmp_path / found["run"])

    def check(fix):
        (tmp_path / "server.py").write_text(RENAMING.replace("# sync", fix))
        return gong_run(tmp_path, "--replay", found["run"], "--search=1", "--jobs=1", "--seed=1")

    code, result = check('os.fsync(os.open(".", os.O_RDONLY))')
    assert (code, result["search"]["fix"]) == (0, "fixed"), result["reason"]
    assert "no longer has the crash point after `rename next store`" in result["answer"]
    assert check('os.write(os.open("note", os.O_WRONLY | os.O_CREAT), b"saved")')[0] == 1
