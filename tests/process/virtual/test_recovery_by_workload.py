"""A server that refuses all writes gets the same outcome from an adapter and from a stack."""

import json
import sys
from urllib.request import Request, urlopen

import pytest

import gong
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing
from tests.support.paths import TESTS

pytestmark = pytest.mark.process

SERVER = [sys.executable, "-S", str(TESTS / "support" / "programs" / "read_only_after_restart.py")]


class Client:
    def __init__(self, node):
        self._url = f"http://{node.address()}/"

    def get(self, key):
        with urlopen(self._url + key) as response:
            return json.load(response)

    def put(self, key, value):
        urlopen(Request(self._url + key, json.dumps(value).encode(), method="PUT")).close()


class Adapter(gong.System):
    nodes = 1

    def __init__(self, status):
        self.status = status

    def command(self, node):
        return [*SERVER, node.host, node.port(), node.data, self.status]

    def client(self, node):
        return Client(node)


class StackClient(gong.StackClient):
    def get(self, key):
        return self.db.get(f"/{key}").json()

    def put(self, key, value):
        self.db.put(f"/{key}", json=value)


class Register:
    def __init__(self):
        self.value = None

    def put(self, value):
        self.value = value

    @gong.read_only
    def get(self):
        return self.value


def load(context):
    return gong.Request("put", "k", context.serial) if context.serial % 2 else READ


def anything(_history):
    return ()


READ = gong.Request("get", "k")
WORKLOADS = {
    "built-in": gong.Workload(load, model="kv", final=READ),
    "own": gong.Workload(load, model=gong.model_of(Register), final=READ),
    "none": gong.Workload(load, invariants=[anything], final=READ),
}


@pytest.mark.parametrize("status", ["403", "500"])
@pytest.mark.parametrize("model", WORKLOADS)
def test_the_workload_decides_what_a_lasting_error_means(tmp_path, monkeypatch, model, status):
    if problem := why_not():
        is_missing(problem)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    server = gong.Service([*SERVER, "{host}", "{port}", "{data}", status])
    stack = gong.Stack(db=server, client=StackClient, settle_s=1)
    options = {"seed": 1, "time_limit_s": 4, "rate": 10, "clients": 2, "virtual_time": True}
    outcome = "failed" if model == "built-in" or status == "500" else "undecided"
    for system, fault in (Adapter(status), "kill"), (stack, "kill:db"):
        finished = gong.run(gong.Test(system, WORKLOADS[model], [fault], **options), out=tmp_path)
        found = [each for each in finished.result["findings"] if each["kind"] == "no recovery"]
        assert found, finished.result["findings"]
        assert finished.outcome == outcome
