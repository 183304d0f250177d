"""Whole runs of Compose files whose services are containers, as root and as an ordinary user."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from gong.harness.containers.differences import DIFFERENCES
from gong.harness.virtual.supervisor import why_not
from tests.process.harness.containers import probe
from tests.support.harness.images import entry, symlink, write_image

pytestmark = pytest.mark.process

NOBODY = 65534
ENTRY = """#!/bin/sh
if [ "$(id -u)" = 0 ]; then
  chown app /var/lib/app /shared && exec setpriv --reuid=app --regid=app --clear-groups "$0" "$@"
fi
trap 'echo stopped >> /var/lib/app/stops; exit' INT
echo started > /dev/stdout
sleep 3 && echo ready > /scratch/ready
while :; do sleep 50 & wait; done
"""
WITH_IMAGES = """
services:
  store:
    image: app
    hostname: vault
    tmpfs: /scratch
    volumes: ["shared:/shared", ".:/project", "../outside:/opt:ro", /opt/inner]
    secrets: [token]
    healthcheck: {test: cat /scratch/ready}
  prepare:
    image: app
    entrypoint: sh -c 'echo prepared > /shared/note'
    volumes: ["shared:/shared"]
    depends_on: {store: {condition: service_healthy}}
  worker:
    image: app
    user: app
    read_only: true
    entrypoint: sh -c 'cat /shared/note && sleep 999'
    volumes: ["shared:/shared:ro"]
    depends_on: {prepare: {condition: service_completed_successfully}}
  hello: {image: app, entrypoint: "true"}
secrets: {token: {file: mine}}
"""
FROM_SOURCE = """
services:
  store: {build: ., volumes: ["shared:/srv/shop/shared", "./other:/srv/shop/mine:ro"]}
  worker: {build: ., volumes: ["shared:/shared"]}
"""
TEST = """
import json, time, gong

def observe(client):
    for name, script in json.load(open("scripts.json")):
        done = stack.containers[name].execute(["sh", "-c", script])
        client.seen.append([done.status, done.output.decode().strip()])

class Client(gong.StackClient):
    seen = []

    def observed(self):
        return self.seen

    def wait(self):
        return stack.containers["store"].execute(["sleep", "1"]).was_interrupted or None

    def stops(self):
        return stack.containers["store"].execute(["cat", "/var/lib/app/stops"]).output.decode()

stack = gong.Stack.from_compose(".", client=Client, set_up=observe, settle_s=1, images=%r)
final = [gong.Request("observed"), gong.Request("stops")]
load = gong.Workload(lambda _: gong.Request("wait"), final=final, invariants=[lambda _: ()])
test = gong.Test(stack, load, seed=1, clients=2, rate=2)
"""


@pytest.fixture(params=["this user", "an ordinary user"])
def project(request, monkeypatch):
    if problem := why_not():
        pytest.skip(problem)
    user = {}
    if request.param == "an ordinary user":
        user = {"user": NOBODY, "group": NOBODY, "extra_groups": ()}
        probe = ("/bin/sh", "-c", '"$0" -c "import gong"', sys.executable)
        if os.geteuid() or subprocess.run(probe, check=False, **user).returncode:
            pytest.skip("only root can be another user, who must be able to read gong")
    with tempfile.TemporaryDirectory() as scratch:
        monkeypatch.setenv("XDG_CACHE_HOME", f"{scratch}/cache")
        yield Project(Path(scratch, "my shop"), user)


class Project:
    def __init__(self, path, user):
        self.path, self._user = path, user
        path.mkdir()
        (path / "mine").write_text("sesame")

    def write(self, compose, scripts, images=None):
        (self.path / "compose.yaml").write_text(compose)
        (self.path / "scripts.json").write_text(json.dumps([each[:2] for each in scripts]))
        (self.path / "shop.py").write_text(TEST % images)
        self.hand_over()

    def observe(self, *options):
        """Return the result, and the outputs of the operations with each name."""
        result, outputs = self.gong("run", "shop.py", "--start-from=nothing", *options), {}
        for line in (self.path / "runs/latest/history.jsonl").read_text().splitlines():
            if (event := json.loads(line)).get("type") == "ok":
                outputs.setdefault(event["f"], []).append(event["value"])
        assert "observed" in outputs, result["reason"]
        return result, outputs

    def run(self, compose, scripts, *options, images=None):
        """Like `observe`, for scripts that each have their expected output."""
        self.write(compose, scripts, images)
        result, outputs = self.observe(*options)
        for (_, script, expected), (status, output) in zip(
            scripts, outputs["observed"][0], strict=True
        ):
            assert (output if status == 0 else None) == expected, (script, output)
        assert (self.path / "mine").read_text() == "sesame"
        return result, outputs

    def hand_over(self, *further):
        """Give the project and further paths to the user that runs gong."""
        if self._user:
            paths = self.path.parent, *further
            subprocess.run(["chown", "-R", f"{NOBODY}:{NOBODY}", *paths], check=True)

    def gong(self, *words, prefix=()):
        command = (*prefix, sys.executable, "-m", "gong", *words, "--json")
        done = subprocess.run(
            command, cwd=self.path, capture_output=True, check=False, **self._user
        )
        assert done.stdout, done.stderr.decode()
        return json.loads(done.stdout)


def test_a_container_of_an_image_behaves_as_under_compose(project):
    write_image(
        project.path / "images",
        "app:latest",
        programs=["sh", "cat", "chown", "id", "setpriv", "sleep", "stat", "true"],
        files={"/entry": ENTRY},
        entries=[
            entry("var/lib/app/seed", "from the image", uid=999),
            symlink("etc/resolv.conf", "/a/b"),
        ],
        Entrypoint=["/entry"],
        Volumes={"/var/lib/app": {}},
        StopSignal="SIGINT",
    )
    (outside := project.path.with_name("outside")).mkdir()
    scripts = [
        ("store", "cat /proc/sys/kernel/hostname /etc/hostname", "vault\nvault"),
        ("store", "cat /var/lib/app/seed", "from the image"),
        ("store", "stat -c %u /scratch/ready", "999"),
        ("store", "[ $(cat /run/secrets/token) = $(cat /project/mine) ]", ""),
        ("store", "echo changed > /project/mine && echo new:x:5: >> /etc/group", ""),
        ("store", "echo 192.0.2.1 extra >> /etc/hosts && [ -s /etc/resolv.conf ]", ""),
        ("worker", "echo from a command > /proc/1/fd/1", ""),
        ("store", "echo name > /proc/sys/kernel/domainname", None),
        (
            "worker",
            "id -un; id -gn; cat /shared/note; echo $HOME",
            "app\napp\nprepared\n/var/lib/app",
        ),
        ("worker", "echo > /shared/new", None),
        ("worker", "echo > /tmp/new", None),
    ]
    faults = ("--faults=kill:store,terminate:store", "--fault-interval=2", "--time-limit=25")
    result, outputs = project.run(WITH_IMAGES, scripts, *faults, images="images")
    assert result["outcome"] == "passed", result["reason"]
    assert True in outputs["wait"]
    assert outputs["stops"][0].split() == ["stopped"] * result["faults"]["terminate:store"]
    log = (project.path / "runs/latest/logs/store.log").read_text()
    assert log.count("started") > 2
    assert "from a command" in (project.path / "runs/latest/logs/worker.log").read_text()
    assert not [*outside.iterdir()]
    groups = [path.read_text() for path in project.path.parent.glob("cache/**/etc/group")]
    assert groups == ["root:x:0:\napp:x:999:\n"]
    assert project.gong("run", "--replay=runs/latest")["replay"] == "identical"


def test_a_service_from_source_has_its_own_view_of_this_machine(project):
    dockerfile = "FROM debian\nWORKDIR /srv/shop\nCOPY . .\nRUN mkdir /var/shop\nCMD sleep 999"
    (project.path / "Dockerfile").write_text(dockerfile)
    (project.path / "other").write_text("mounted")
    outside = project.path.with_name("outside")
    outside.write_text("mine")
    scripts = [
        ("store", "pwd; cat mine", "/srv/shop\nmounted"),
        ("store", f"echo a > own; echo b > shared/note; echo c > /var/shop/x; rm {outside}", ""),
        ("worker", "cat own || cat /var/shop/x", None),
        ("worker", f"cat /shared/note {outside}; uname -n", "b\nmineworker"),
        ("worker", f"echo changed > mine && echo changed > '{project.path}/mine'", ""),
    ]
    project.run(FROM_SOURCE, scripts, "--faults=none", "--time-limit=1")
    assert outside.exists()
    assert not Path("/var/shop").exists()


MEDDLING = """
import contextlib, os, shutil, tempfile, gong
from pathlib import Path

FAR, NEAR = Path(os.environ["FAR"]), Path(__file__).parent.parent
early, folder = open(FAR / "opened", "r+"), os.open(FAR, os.O_RDONLY)

def meddle(client):
    for path in map(Path, ("mine", "../beside", "link/linked", FAR / "absolute")):
        path.write_text("changed")
        assert path.read_text() == "changed"
    early.write("changed")
    early.flush()
    assert (FAR / "opened").read_text() == "changed"
    os.unlink("removed", dir_fd=folder)
    shutil.rmtree(FAR / "folder")
    (NEAR / "new").touch()
    tempfile.TemporaryDirectory().cleanup()
    assert not os.access("/", os.W_OK)
    with contextlib.suppress(OSError):  # the supervisor can move the entries of /tmp
        os.rename(os.environ["TOP"], os.environ["EMPTY"])
        Path(os.environ["EMPTY"], "file").write_text("changed")

class Client(gong.StackClient):
    def read(self):
        return stack.containers["store"].execute(["cat", "/project/mine"]).output.decode()

stack = gong.Stack.from_compose(".", images="images", client=Client, set_up=meddle, settle_s=0.1)
test = gong.Test(stack, gong.Workload(lambda _: gong.Request("read"), invariants=[lambda _: ()]))
"""


@pytest.mark.parametrize("time", ["--virtual-time", "--no-virtual-time"])
def test_the_client_changes_no_file_by_any_path(project, monkeypatch, time):
    write_image(project.path / "images", "app:latest", programs=["sleep", "cat"])
    (project.path / "compose.yaml").write_text(
        "services: {store: {image: app, command: sleep 999, volumes: ['.:/project'], init: true}}"
    )
    (project.path / "shop.py").write_text(MEDDLING)
    with (
        tempfile.TemporaryDirectory(dir="/var/tmp") as far,
        tempfile.TemporaryDirectory() as top,
        tempfile.TemporaryDirectory() as empty,
    ):
        names = ("opened", "linked", "absolute", "removed", "folder/file")
        files = [project.path / "mine", project.path / "../beside", Path(top, "file")]
        for path in (files := [*files, *(Path(far, name) for name in names)]):
            path.parent.mkdir(exist_ok=True)
            path.write_text("sesame")
        (project.path / "link").symlink_to(far)
        project.hand_over(far, top, empty)
        for name, value in ("FAR", far), ("TOP", top), ("EMPTY", empty):
            monkeypatch.setenv(name, value)
        result = project.gong("run", "shop.py", "--faults=none", "--time-limit=0.5", time)
        assert {path: path.read_text() for path in files} == dict.fromkeys(files, "sesame")
    assert not project.path.with_name("new").exists()
    assert result["outcome"] == "passed", result["reason"]
    assert '"changed"' in (project.path / "runs/latest/history.jsonl").read_text()
    assert not (project.path / "runs/latest/.tmp").exists()


NEIGHBOURS = """
services:
  store: {image: app, volumes: [/data, /a/b-c, /a-b/c]}
  worker: {image: app, volumes: ["store-data:/data"]}
  other: {image: app, volumes: ["store-data:/data"]}
  one: {image: app, volumes: [/data, "one-data:/named"]}
volumes: {store-data: {}, one-data: {}}
"""


def test_a_container_sees_neither_the_logs_nor_the_files_of_another(project):
    programs = ["sh", "cat", "ls", "sleep"]
    write_image(project.path / "images", "app:latest", programs=programs, Cmd=["sleep", "999"])
    scripts = [
        (
            "store",
            "ls -AI store.sdk-output-1 /dev/shm /.gong/output",
            "/.gong/output:\n\n/dev/shm:",
        ),
        ("store", "echo > /data/own; echo > /a/b-c/own; ls /a-b/c", ""),
        ("one", "echo > /data/own; ls /named", ""),
        ("worker", "ls /data", ""),
        ("worker", "ls /proc/*/cwd/a/b-c/own", None),
    ]
    project.run(NEIGHBOURS, scripts, "--faults=none", "--time-limit=1", images="images")
    assert not [*project.path.glob("runs/latest/logs/*.output")]


@pytest.mark.parametrize(
    ("source", "time"),
    [("images", "--virtual-time"), ("images", "--no-virtual-time"), ("source", "--virtual-time")],
)
def test_a_probe_finds_what_it_has_found_under_docker(project, source, time):
    questions, has_faults = (
        probe.questions_for(source),
        (source, time) == ("images", "--virtual-time"),
    )
    compose = probe.write_project(project.path, source)
    project.write(compose, questions, "images" if source == "images" else None)
    faults = ("--faults=none", "--time-limit=2")
    if has_faults:
        faults = ("--faults=kill,terminate:store,pause", "--fault-interval=2", "--time-limit=25")
    result, outputs = project.observe(*faults, time, "--clients=4", "--rate=4")
    of_docker = json.loads(probe.ANSWERS.read_text())[source]
    listed, unlisted = {each.subject for each in DIFFERENCES}, {}
    for question, (status, output) in zip(questions, outputs["observed"][0], strict=True):
        answer = None if status else probe.without_reserved_signals(output)
        is_equal = answer == of_docker[str(question)]
        if not is_equal and question.difference not in listed:
            unlisted[str(question)] = output
    assert not unlisted
    assert result["outcome"] == "passed", result["reason"]
    if has_faults:
        assert True in outputs["wait"]
        assert "process 1 ignores a signal" in json.dumps(result)
        assert project.gong("run", "--replay=runs/latest")["replay"] == "identical"


CRASHING = """
import ctypes, os, signal, threading, time
assert os.getpid() == 1
assert ctypes.CDLL(None).shmget(7, 4096, 0o3600) >= 0, "the segment of an earlier start is left"
signal.signal(signal.SIGUSR1, lambda *_: ctypes.string_at(0))
threading.Thread(target=time.sleep, args=[999]).start()
if os.fork():
    threading.Timer(3, signal.pthread_kill, [threading.get_ident(), signal.SIGUSR1]).start()
time.sleep(999)
"""


@pytest.mark.parametrize("time", ["--virtual-time", "--no-virtual-time"])
def test_a_process_1_that_crashes_is_restarted_up_to_its_limit(project, time):
    (project.path / "Dockerfile").write_text("FROM python\nWORKDIR /app\nCOPY . .")
    (project.path / "crash.py").write_text(CRASHING)
    compose = "services: {store: {build: ., command: python3 crash.py, restart: 'on-failure:1'}}"
    project.write(compose, [])
    result = project.gong("run", "shop.py", "--faults=none", "--time-limit=9", time)
    assert result["outcome"] == "failed"
    assert "status -11 (SIGSEGV), after the 1 restart that its policy allows" in json.dumps(result)


SHARING = """
import gong, os

class Client(gong.StackClient):
    def read(self):
        run = stack.containers["store"].execute
        assert run(["sh", "-c", "echo > /empty/receipt && chmod 700 /large"]).status == 0
        os.rename("full/old", "full/new")
        return [os.listdir("empty"), os.listdir("full/new/inner")]

stack = gong.Stack.from_compose(".", images="images", client=Client, settle_s=1, set_up=Client.read)
test = gong.Test(stack, gong.Workload(lambda _: gong.Request("listed"), invariants=[lambda _: ()]))
Client.listed = lambda self: self.prepared
"""


def test_bind_mounts_large_files_and_unawaited_health_checks_work(project):
    large = entry("large", bytes(300 << 20))
    write_image(
        project.path / "images", "app:latest", programs=["sh", "chmod", "sleep"], entries=[large]
    )
    (project.path / "empty").mkdir()
    (project.path / "full/old/inner").mkdir(parents=True)
    (project.path / "full/old/inner/file").touch()
    (project.path / "compose.yaml").write_text(
        "services: {store: {image: app, command: sleep 999, healthcheck: {test: exit 1},"
        " volumes: ['./empty:/empty', './full:/full']}}"
    )
    (project.path / "shop.py").write_text(SHARING)
    project.hand_over()
    result = project.gong("run", "shop.py", "--faults=none", "--time-limit=1")
    assert result["outcome"] == "passed", result["reason"]
    assert "gong went on without that check" in json.dumps(result)
    assert '[["receipt"],["file"]]' in (project.path / "runs/latest/history.jsonl").read_text()
    assert (project.path / "full/old/inner/file").exists()
    assert not [*(project.path / "empty").iterdir()]


MIGRATED = """
import gong

class Client(gong.StackClient):
    def notes(self):
        return stack.containers["store"].execute(["cat", "note"]).output.decode()

stack = gong.Stack.from_compose(
    ".", client=Client, migrate="echo migrated > note", pay=gong.Provider("http://pay.example")
)
test = gong.Test(stack, gong.Workload(lambda _: gong.Request("notes"), invariants=[lambda _: ()]))
"""


def test_other_mounts_of_the_machine_do_not_change_a_replay(tmp_path):
    if problem := why_not() or ("only root can mount" if os.geteuid() else ""):
        pytest.skip(problem)
    project = Project(tmp_path / "shop", {})
    (project.path / "Dockerfile").write_text("FROM debian\nWORKDIR /app\nCOPY . .\nCMD sleep 999")
    (project.path / "compose.yaml").write_text("services: {store: {build: .}}")
    (project.path / "shop.py").write_text(MIGRATED)
    project.gong("run", "shop.py", "--faults=none", "--time-limit=1")
    assert "migrated" in (project.path / "runs/latest/history.jsonl").read_text()
    prefix = "unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /var/cache && exec "$@"', "-"
    assert project.gong("run", "--replay=runs/latest", prefix=prefix)["replay"] == "identical"
