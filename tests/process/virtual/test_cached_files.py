"""Runs share the nodes' initial data, and cannot tell a full cache from an empty one."""

import compileall
import json
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from gong.harness.adapters.catalogue import find_system
from gong.harness.cluster.disk import mount
from gong.harness.virtual import supervisor
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

SERVER = """
import os, socket, sys
import library
print(library.WORD, id(library.f), open("link").read().strip(), open("random", "rb").read().hex(), flush=True)
listener = socket.create_server((sys.argv[1], int(sys.argv[2])))
while True:
    listener.accept()[0].close()
"""
ADAPTER = """
import pathlib, sys, gong
HERE, VALUES = pathlib.Path(__file__).parent, {}
class Client:
    async def get(self, key): return VALUES.get(key)
    async def put(self, key, value): VALUES[key] = value
class System(gong.System):
    nodes = 2
    def init_data_command(self): return ["sh", "-e", HERE / "install.sh", HERE]
    def command(self, node): return [sys.executable, "-S", HERE / "server.py", node.host, node.port()]
    def client(self, node): return Client()
"""
INSTALL = 'mkdir a; cp "$1/schema" a; ln -s a/schema link; head -c 8 /dev/urandom >random\n'
SPINNING = """
import threading, time
done = []
threading.Thread(target=lambda: (time.sleep(0.01), done.append(1))).start()
while not done:
    pass
"""
LIBRARY = 'WORD = "old"\ndef f(): return {"a", "b"}\n'
SHORT = "--seed=1", "--rate=20", "--time-limit=1", "--clients=2"
OWN = "--system=adapter.py", "--virtual-time", *SHORT


class Project:
    def __init__(self, root):
        self.files, self.cache, self.out = root / "project", root / "cache", root / "runs"
        self.files.mkdir()
        self.write("server.py", SERVER)
        self.write("adapter.py", ADAPTER)
        self.write("library.py", LIBRARY)
        self.write("install.sh", INSTALL)
        self.write("schema", "first")

    def write(self, name, text):
        (self.files / name).write_text(text)

    def run(self, *options):
        command = [sys.executable, "-m", "gong", "run", *options, f"--out={self.out}", "--json"]
        variables = os.environ | {"XDG_CACHE_HOME": str(self.cache)}
        done = subprocess.run(
            command, cwd=self.files, env=variables, stdout=subprocess.PIPE, check=False
        )
        result = json.loads(done.stdout)
        assert not [*Path(result["run"]).glob("initial-data*")]
        return result

    def entries(self):
        return {each.name: each.read_bytes() for each in self.cache.glob("gong/*/*")}


@pytest.fixture
def project(tmp_path):
    if problem := supervisor.why_not():
        is_missing(problem)
    return Project(tmp_path)


def words_of(result, node="n1"):
    return Path(result["run"], "logs", f"{node}.log").read_text().split()


def test_the_command_of_a_failed_start_has_absolute_paths(project):
    project.write("server.py", "raise SystemExit(3)")
    command = [sys.executable, "-m", "gong", "run", *OWN, "--out=relative", "--json"]
    variables = os.environ | {"XDG_CACHE_HOME": str(project.cache)}
    done = subprocess.run(
        command, cwd=project.files, env=variables, capture_output=True, check=False
    )
    assert f"by hand: (cd {project.files}/relative/" in json.loads(done.stdout)["reason"]


def test_a_replay_is_identical_with_a_full_an_empty_and_an_unusable_cache(project):
    first = project.run(*OWN)
    assert (first["outcome"], first["cached"]) == ("passed", ["initial-data"])
    assert words_of(first)[-2:] == words_of(first, "n2")[-2:]
    entries = project.entries()
    assert len(entries) == 1
    assert project.run(f"--replay={first['run']}")["replay"] == "identical"
    assert project.entries() == entries, "an entry was produced again"

    shutil.rmtree(project.cache)
    project.cache.touch()
    replay = project.run(f"--replay={first['run']}")
    assert replay["replay"] == "identical"
    assert sum("gong cannot keep" in note for note in replay["notes"]) == 1


def test_an_edit_counts_even_if_it_keeps_the_size_and_the_time_of_its_file(project):
    assert {"old", "first"} <= {*words_of(project.run(*OWN))}
    for name, text in {"schema": "later", "library.py": LIBRARY.replace("old", "new")}.items():
        before = (project.files / name).stat()
        project.write(name, text)
        os.utime(project.files / name, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert {"new", "later"} <= {*words_of(project.run(*OWN))}


def test_a_run_says_when_its_nodes_compile_much_python_and_writes_no_bytecode(project):
    project.write("library.py", LIBRARY + "#" * 200_000)
    assert "compile 200 kB of Python" in str(project.run(*OWN)["notes"])
    assert not [*project.files.rglob("library.*.pyc")]
    compileall.compile_dir(project.files, quiet=1)
    assert "bytecode" not in str(project.run(*OWN)["notes"])


def test_the_files_of_a_command_with_a_spinning_thread_are_reused(project):
    project.write("spin.py", SPINNING)
    project.write("install.sh", INSTALL + f'{shlex.quote(sys.executable)} -S "$1/spin.py"')
    first, second = project.run("--system=adapter.py", *SHORT), project.run(*OWN)
    assert first["cached"] == second["cached"] == ["initial-data"]
    assert words_of(first)[-1] == words_of(project.run("--system=adapter.py", *SHORT))[-1]
    assert "depends on real time" in str(second["notes"])


def test_what_has_other_effects_happens_in_the_run(project):
    project.write("install.sh", INSTALL + 'echo >>"$1/outside"')
    result = project.run(*OWN)
    assert (result["outcome"], result["cached"]) == ("passed", [])
    assert any("outside its directory" in note for note in result["notes"])
    assert "first" in words_of(result)
    assert words_of(result)[-1] == words_of(result, "n2")[-1]


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("echo no licence; exit 3", "exited with status 3"),
        ("sleep 1000", "took more than 30 s"),
        ("mkfifo pipe", "expected a file, a directory or a link: 'pipe'"),
    ],
)
def test_a_broken_command_is_reported_and_not_kept(project, script, reason):
    project.write("install.sh", script)
    result = project.run(*OWN)
    assert result["outcome"] == "undecided"
    assert reason in result["reason"]
    assert not project.entries()


@pytest.mark.parametrize(
    ("name", "load"),
    [
        ("postgres", ()),
        ("mariadb", ("--clients=6", "--keys=2", "--rate=80", "--isolation=read-committed")),
    ],
)
def test_a_database_is_installed_outside_its_runs_with_the_same_bytes(project, name, load):
    if problem := find_system(name).missing() or mount.why_not(project.files):
        is_missing(problem)
    faults = "--nodes=1", "--faults=power-cut", "--time-limit=3", "--fault-interval=2"
    first = project.run(f"--system={name}", "--virtual-time", *SHORT, *faults, *load)
    assert (first["outcome"], first["faults"]) == ("passed", {"power-cut": 1})
    report = supervisor.read_report(Path(first["run"], "virtual-time/report.json"))
    assert report.stops < 55_000  # about 24,000 and 42,000; initdb alone has more
    shutil.rmtree(project.cache)
    assert project.run(f"--replay={first['run']}")["replay"] == "identical"
