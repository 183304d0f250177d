"""The examples of the replicated object pass, and notice bugs in the object and in themselves."""

import json
import shutil

import pytest

from gong import Outcome, load
from gong.harness.virtual.supervisor import why_not
from tests.support.needed import is_missing
from tests.support.paths import ROOT
from tests.support.processes import gong

pytestmark = pytest.mark.process

STALE_FOLLOWERS = """
from gong.node.replicated.core import ObjectCore

ask_leader = ObjectCore._on_query

def on_query(core, query):
    ask_leader(core, query) if core.leadership else core.outbox.reads.append(query)

ObjectCore._on_query = on_query
"""


@pytest.fixture
def examples(tmp_path):
    if problem := why_not():
        is_missing(problem)
    return shutil.copytree(ROOT / "examples/replicated", tmp_path / "examples")


async def result_of(examples, command):
    done = await gong(*command.split(), "--virtual-time", "--seed=1", "--json", cwd=examples)
    assert done.out, done.err
    return json.loads(done.out)


async def test_the_seats_survive_the_kills_of_leaders(examples):
    result = await result_of(examples, "run seats.py --rate=40 --time-limit=8 --fault-interval=2")
    assert (result["outcome"], result["verdict"]) == ("passed", "linearizable"), result["reason"]
    assert result["leader_changes"] > 0
    logs = (examples / result["run"]).rglob("n?.log")
    assert sum("saved a snapshot" in log.read_text() for log in logs) == 3


async def test_the_seats_survive_joins_and_a_rolling_upgrade(examples):
    faults = "--faults=upgrade,membership,kill-leader --fault-interval=3"
    result = await result_of(examples, f"run seats.py --rate=20 --time-limit=25 {faults}")
    assert (result["outcome"], result["verdict"]) == ("passed", "linearizable"), result["reason"]
    assert min(result["faults"]["upgrade"], result["faults"]["membership"]) >= 2
    logs = "".join(log.read_text() for log in (examples / result["run"]).rglob("n?.log"))
    assert "the second release is in use" in logs
    assert "Traceback" not in logs
    calls = load(examples / result["run"] / "history.jsonl").operations
    assert {call.node is None for call in calls} == {False, True}  # from outside, and not


async def test_followers_that_read_without_asking_the_leader_are_found(examples):
    server = examples / "server.py"
    server.write_text(server.read_text() + STALE_FOLLOWERS)
    result = await result_of(
        examples, "run seats.py --rate=60 --faults=lag --fault-interval=1 --time-limit=4"
    )
    assert result["verdict"] == "not-linearizable", result["reason"]


async def test_leases_expire_but_do_not_overlap(examples):
    result = await result_of(examples, "run lock.py --rate=30 --fault-interval=3")
    assert result["outcome"] == "passed", result["reason"]
    assert result["leader_changes"] > 0
    calls = load(examples / result["run"] / "history.jsonl").operations
    holders = {call.output: call.value for call in calls if call.f == "acquire" and call.output}
    releases = [call for call in calls if call.f == "release"]
    given_up = {call.value if call.outcome is Outcome.UNKNOWN else call.output for call in releases}
    assert any(given_up.isdisjoint({token, holders[token]}) for token in sorted(holders)[:-1])


async def test_a_lease_that_expires_early_is_found(examples):
    lock = examples / "lock.py"
    lock.write_text(lock.read_text().replace("sleep(LEASE_S)", "sleep(LEASE_S / 10)"))
    result = await result_of(examples, "run lock.py --rate=30 --time-limit=4")
    assert result["outcome"] == "failed"
    assert "was granted before the lease" in json.dumps(result)
