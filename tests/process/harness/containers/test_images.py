"""Whole runs with images: their IDs in replays and fixes, and adapters that name an image."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from gong.harness.virtual.supervisor import why_not
from tests.support.harness.fixes import mark_as_reliable
from tests.support.harness.images import write_image

pytestmark = [pytest.mark.process, pytest.mark.usefixtures("image_cache")]

SHOP = """
import gong

class Client(gong.StackClient):
    def state(self):
        return stack.containers["api"].execute(["cat", "/state"]).output.decode()

def is_good(history):
    return [([each], "it is bad") for each in history.operations if each.output == "bad"][:1]

stack = gong.Stack.from_compose(".", client=Client, settle_s=0.1, images="images")
load = gong.Workload(lambda _: gong.Request("state"), invariants=[is_good])
test = gong.Test(stack, load, faults=[], seed=1, clients=1, rate=5, time_limit_s=2)
"""

STORE = """
import gong

class Client:
    def __init__(self, node):
        self.starts = node.data / "volumes" / "var-lib-app" / "starts"

    def starts_so_far(self):
        return self.starts.read_text().splitlines()

class System(gong.System):
    nodes, versions = 1, ("1", "2")
    image = gong.ContainerImage("store:{version}", images="images", user="app")

    def set_up(self, node):
        (node.data / "settings").write_text("")

    def command(self, node):
        return ["serve"]

    def is_healthy(self, node):
        return (node.data / "settings").read_text().strip() == node.version

    def client(self, node):
        return Client(node)

load = gong.Workload(lambda _: gong.Request("starts_so_far"), invariants=[lambda _: ()])
test = gong.Test(System, load, ["upgrade"], clients=1, rate=20, time_limit_s=2, fault_interval_s=1)
"""
SERVE = """#!/bin/sh
trap 'echo stopped >> /var/lib/app/starts; exit' INT
echo "$VERSION $(id -u)" >> /var/lib/app/starts && echo "$VERSION" > settings
while :; do sleep 50 & wait; done
"""


@pytest.fixture
def python(tmp_path):
    def run(*arguments, **variables):
        done = subprocess.run(
            [sys.executable, *map(str, arguments)],
            cwd=tmp_path,
            env=os.environ | variables,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.stdout, done.stderr
        return json.loads(done.stdout)

    return run


def test_a_replay_has_the_old_image_and_the_check_of_a_fix_has_the_new_one(tmp_path, python):
    if problem := why_not():
        pytest.skip(problem)

    def build(folder, state):
        config = {"programs": ["cat", "sleep"], "files": {"/state": state}, "Cmd": ["sleep", "99"]}
        return write_image(tmp_path / folder, "api", **config)

    (tmp_path / "compose.yaml").write_text("services: {api: {image: api, build: .}}")
    (tmp_path / "shop.py").write_text(SHOP)
    (tmp_path / "Dockerfile").touch()
    (tmp_path / "kept").mkdir()
    old, gong = build("images", "bad"), ("-m", "gong", "run", "--json")
    failed = python(*gong, "shop.py")
    assert (failed["outcome"], failed["images"]) == ("failed", {"api": old})
    assert any("is older than its source" in each for each in failed["notes"])

    new, _ = build("images", "good"), build("kept", "bad")
    cold = str(tmp_path / "kept" / "another cache")
    replay = python(*gong, "--replay", failed["run"], "--images=kept", XDG_CACHE_HOME=cold)
    assert (replay["replay"], replay["images"]) == ("identical", {"api": old})

    call = f"gong.run(shop.test, replay={failed['run']!r}).result"
    replay = python("-c", f"import gong, json, shop; print(json.dumps({call}))")
    assert (replay["outcome"], replay["images"]) == ("failed", {"api": old})
    assert any("api is now another image" in each for each in replay["notes"])

    mark_as_reliable(tmp_path / failed["run"])
    fixed = python(*gong, "--replay", failed["run"], "--search=1")
    assert (fixed["outcome"], fixed["images"]) == ("passed", {"api": new})


@pytest.mark.parametrize("time", ["--virtual-time", "--no-virtual-time"])
def test_an_adapter_runs_each_version_in_its_image(tmp_path, python, time):
    if problem := why_not():
        pytest.skip(problem)
    config = {"programs": ["sh", "id", "sleep"], "files": {"/usr/bin/serve": SERVE}}
    config |= {"Volumes": {"/var/lib/app": {}}, "StopSignal": "SIGINT", "Entrypoint": ["false"]}
    ids = {
        f"store:{n}": write_image(tmp_path / "images", f"store:{n}", Env=[f"VERSION={n}"], **config)
        for n in "12"
    }
    (tmp_path / "store.py").write_text(STORE)
    result = python("-m", "gong", "run", "--json", "store.py", time)
    assert result["images"] == ids
    history = Path(tmp_path, result["run"], "history.jsonl").read_text()
    assert '["1 999","stopped","2 999"]' in history, result
