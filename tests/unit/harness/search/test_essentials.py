"""A search of replicas passes only after a partition, a crash and a restart of all nodes."""

import json

import pytest
import trio
from msgspec.structs import replace

from gong.harness.loading.jobs import prepare_job
from gong.harness.run.rows import Due, Row
from tests.support.harness import varied_systems
from tests.support.harness.planned_searches import kinds_in_time, planned_search, result_of
from tests.support.harness.varied_systems import (
    STACK,
    Cluster,
    Declaring,
    Leaderless,
    Single,
    capable_machine,
)

__all__ = ["capable_machine"]  # an automatic fixture

pytestmark = pytest.mark.medium

OF_THE_LEADER = ["partition-leader", "kill-leader", "kill-all"]


@pytest.mark.parametrize(
    ("system", "given", "kinds"),
    [
        (Cluster, {}, OF_THE_LEADER),
        (Declaring, {}, OF_THE_LEADER),
        (Cluster, {"faults": ("all", "pause")}, OF_THE_LEADER),
        (Cluster, {"time_limit_s": 3.0}, OF_THE_LEADER),
        (Cluster, {"faults": ("all", "-partition")}, OF_THE_LEADER[1:]),
        (Cluster, {"nodes": 2}, ["partition-leader", "kill", "kill-all"]),
        (Leaderless, {}, ["partition-one", "kill", "kill-all"]),
    ],
)
def test_the_first_run_has_each_essential_that_the_test_allows_once(system, given, kinds):
    (run,), tally = planned_search(system, 1, **given)
    assert (kinds_in_time(run), tally.owes_essentials) == (kinds, False)


@pytest.mark.parametrize(
    ("system", "given"),
    [(Single, {}), (STACK, {"workload": "kv"}), (Cluster, {"faults": ("kill", "partition")})],
)
def test_other_searches_have_no_essentials(system, given):
    assert planned_search(system, 1, **given).tally.rounds.essentials is None


def test_what_a_run_has_not_reached_comes_next():
    runs, tally = planned_search(Cluster, 3, faults_max=1)
    assert [kinds_in_time(run)[0] for run in runs] == OF_THE_LEADER
    assert [*tally.gaps()] == []


class Server:
    """Each run takes ten seconds, and gets through `faults_max` faults."""

    def __init__(self):
        self.faults_max, self.changed, self.starts = None, lambda result: result, []

    async def __call__(self, job, out):
        self.starts.append(trio.current_time())
        await trio.sleep(10)
        run = prepare_job(job)
        (folder := out / f"run-{run.options.seed}").mkdir()
        return self.changed(replace(result_of(run, 10, self.faults_max), run=str(folder)))


@pytest.fixture
def server(runs, monkeypatch):
    monkeypatch.setattr("gong.harness.workers.placement.run_in_child", server := Server())
    return server


@pytest.fixture
def search(gong):
    fixed = f"--system={varied_systems.__file__}:Cluster", "--seed=1", "--virtual-time", "--json"
    return lambda *words: json.loads(gong("search", *fixed, "--jobs=1", *words).out)


@pytest.mark.slow
@pytest.mark.parametrize("flag", ["--time", "--cpu"])
def test_a_search_that_ends_sooner_is_undecided_and_names_a_limit_that_does(server, search, flag):
    server.faults_max = 1
    result = search(f"{flag}=15" if flag == "--time" else f"{flag}=10")
    assert (result["outcome"], result["findings"][0]["kind"]) == ("undecided", "missed essential")
    assert result["reason"] == (
        "the search has not tested a crash of the leader or a restart of all nodes; it needs a "
        f"higher limit, such as {flag} 2m"
    )
    assert result["next"].endswith(f"{flag} 2m")
    assert search(f"{flag}=2m")["outcome"] == "passed"
    assert search(f"{flag}=15", "--known-failure=missed essential")["outcome"] == "passed"


@pytest.mark.slow
def test_a_limit_that_asks_for_only_the_required_runs_includes_the_essentials(server, search):
    server.faults_max = 1
    result = search("--time=1")
    assert (result["outcome"], result["runs"]) == ("passed", 3)


@pytest.mark.slow
def test_other_jobs_do_not_use_up_the_cpu_time_that_the_essentials_need(server, search):
    assert search("--cpu=30", "--jobs=8")["outcome"] == "passed"
    assert server.starts[1] - server.starts[0] == 10
    server.starts.clear()
    search("--time=15", "--jobs=8")
    assert server.starts[7] == server.starts[0]


@pytest.mark.slow
def test_a_search_that_cannot_test_an_essential_goes_on_and_says_why(server, search):
    def without_restart(result):
        unread = Row.missed(Due.ESSENTIAL, "a restart of all nodes", "nothing was read back")
        return replace(result, rows=[unread if r.key == unread.key else r for r in result.rows])

    server.changed = without_restart
    result = search("--time=65")
    assert (result["outcome"], result["next"]) == ("undecided", None)
    assert result["reason"].endswith("a restart of all nodes, because nothing was read back")
    assert "storm" in result["faults"]


@pytest.mark.slow
def test_a_record_does_not_spare_a_search_its_essentials(server, search):
    assert search("--time=25", "--record=record")["outcome"] == "passed"
    server.faults_max = 1
    result = search("--time=15", "--record=record")
    assert (result["outcome"], result["search"]["earlier_share"] > 0) == ("undecided", True)
