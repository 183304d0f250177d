"""The figures of small histories, for which the right answer is evident."""

import io

import pytest

from gong.harness.run.result import RunResult
from gong.harness.search.totals import Totals
from gong.harness.timeline.access import Access, Accesses
from gong.harness.timeline.faults import faults_of
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.history import load
from tests.support.harness.jepsen_histories import history_of, operation
from tests.support.harness.scripted_run import ScriptedRun


@pytest.fixture
def run(tmp_path):
    with ScriptedRun(tmp_path) as scripted:
        yield scripted


def figures_of(run, **limits):
    return Figures(Timeline(load(run.history)), **limits)


def recoveries_s(availability):
    return [each.seconds for each in availability.recoveries]


def serve(run, seconds, *, writes=True):
    for _ in range(seconds * 10):
        run.get(1)
        if writes:
            run.put(1)
        else:
            run.recorder.fail(run.recorder.invoke(0, "put", 2, key="x"), "read-only")
        run.now += 96_000_000


def test_failing_writes_are_an_outage_although_reads_succeed(run):
    serve(run, 1)
    run.mark("pause", node="n2", starts=1)
    serve(run, 1)
    run.mark("resume", ends=1)
    serve(run, 1)
    run.mark("partition", starts=2)
    serve(run, 10, writes=False)
    run.mark("heal", ends=2)
    serve(run, 1)
    run.mark("kill", node="n1", starts=3)
    serve(run, 2, writes=False)
    figures = figures_of(run)
    reads, writes = figures.by_kind.values()
    assert (figures.outages.total_s, reads.outages.total_s, recoveries_s(reads)) == (0, 0, [0] * 3)
    assert writes.outages.longest_s == pytest.approx(10, abs=0.01)
    assert recoveries_s(writes) == [0, pytest.approx(10, abs=0.01), None]


def test_an_outage_shows_at_each_fault_that_is_in_place(run):
    serve(run, 1)
    run.mark("slow", starts=1)
    serve(run, 1)
    run.mark("kill", node="n1", starts=2)
    serve(run, 2, writes=False)
    serve(run, 1)
    assert recoveries_s(figures_of(run).by_kind["writes"]) == pytest.approx([2, 2], abs=0.01)


@pytest.mark.parametrize("outages_s", [(1, 4), (4, 1)])
@pytest.mark.parametrize(("served_s", "afterwards_s"), [(0, 1), (7, 1), (7, 0)])
def test_a_fault_shows_the_longest_outage_that_overlaps_it(run, outages_s, served_s, afterwards_s):
    serve(run, 1)
    run.mark("partition", node="n1", starts=1)
    serve(run, served_s)
    serve(run, outages_s[0], writes=False)
    serve(run, 1)
    serve(run, outages_s[1], writes=False)
    serve(run, afterwards_s)
    run.mark("heal", ends=1)
    serve(run, 1)
    assert recoveries_s(figures_of(run).by_kind["writes"]) == [pytest.approx(4, abs=0.01)]


def test_an_outage_that_the_restart_begins_is_not_the_recovery_from_the_kill(run):
    run.mark("kill", node="n1", starts=1)
    serve(run, 3)
    run.mark("restart", ends=1)
    serve(run, 1, writes=False)
    serve(run, 1)
    assert recoveries_s(figures_of(run).by_kind["writes"]) == [0]


def test_a_recovery_includes_the_time_before_a_rare_request(run):
    serve(run, 3)
    run.mark("kill", node="n2", starts=1)
    run.wait(2)
    serve(run, 1, writes=False)
    serve(run, 1)
    assert recoveries_s(figures_of(run).by_kind["writes"]) == [pytest.approx(3, abs=0.01)]


@pytest.mark.parametrize(("mark", "limit_s"), [("load-ends", None), ("heal", 2)])
def test_the_final_reads_do_not_count(run, mark, limit_s):
    serve(run, 2)
    run.mark(mark)
    for _ in range(100):
        run.get(1)
    figures = figures_of(run, time_limit_s=limit_s)
    assert (figures.counts.ok, figures.overall.counts.ok) == (140, 40)
    assert figures.overall.throughput == pytest.approx(20, rel=0.01)


def test_retracted_leaders_are_no_changes(run):
    run.put(1)
    run.mark("leader", node="n1")
    run.mark("leader", node="n2")
    assert figures_of(run).leader_changes == 1
    run.mark("no-leaders")
    assert figures_of(run).leader_changes == 0


def test_stamps_name_the_shards_of_another_system(run):
    for key, shard in [("a", "east"), ("b", "west")]:
        run.recorder.ok(run.recorder.invoke(0, "put", 1, key=key), 1, stamp=(shard, 1))
    for _ in range(2):
        run.recorder.fail(run.recorder.invoke(0, "put", 2, key="b"), "down")
        run.wait(1)
    shards = figures_of(run).by_shard
    assert {name: round(each["writes"].outages.total_s) for name, each in shards.items()} == {
        "east": 0,
        "west": 1,
    }


def jepsen(*events):
    lines = (f"{{{event}, :time {second}000000000}}\n" for second, event in enumerate(events, 1))
    return load(io.BytesIO("".join(lines).encode()))


@pytest.mark.parametrize(
    ("f", "error", "outage_s"),
    [("cas", "nil", 0), ("cas", ":timeout", 3), ("dequeue", ":empty", 0), ("dequeue", ":down", 3)],
)
def test_a_failure_that_is_an_answer_is_no_outage(f, error, outage_s):
    value = "[1 2]" if f == "cas" else "nil"
    history = history_of(*(operation(ms, f, value, end="fail", error=error) for ms in (0, 2_995)))
    assert Figures(Timeline(history)).outages.total_s == outage_s


def test_each_action_of_jepsens_nemesis_counts_once():
    actions = [
        (":kill", ":one", '{"n3" ""}'),
        (":start-partition", ":majority", '[:isolated {"n1" #{"n2"}, "n3" #{"n1"}}]'),
        (":start", ":all", '{"n1" "", "n3" ""}'),
        (":stop-partition", "nil", ":network-healed"),
        (":start", ":all", '{"n1" "", "n3" ""}'),
    ]
    history = jepsen(
        ":type :invoke, :process 0, :f :read",
        *(
            f":type :info, :process :nemesis, :f {f}, :value {v}"
            for f, *both in actions
            for v in both
        ),
    )
    assert [(str(f), f.start / 1e9, f.end / 1e9) for f in faults_of(history)] == [
        ("kill on n3", 2, 6),
        ("partition on :majority", 4, 8),
    ]


@pytest.mark.parametrize("f", ["get", "put", "acquire"])
@pytest.mark.parametrize("result", [True, False, None])
def test_a_run_counts_the_same_writes_while_it_proceeds_as_afterwards(run, f, result):
    response = run.recorder.ok(run.recorder.invoke(0, f, 1), result)
    (access,) = Timeline(load(run.history)).classified
    assert Accesses().has_only_read(f, 1, response) == (access == Access.READ)


def test_a_search_has_the_figures_of_all_its_runs():
    totals = Totals()
    for seconds, throughput, outage_s in [(1, 100, 0.5), (3, 20, 0.3)]:
        outages = dict.fromkeys(("unavailable_s", "longest_unavailable_s"), outage_s)
        share = 1 - outage_s / seconds
        figures = {"seconds": seconds, "throughput": throughput, "served_share": share, **outages}
        totals.add(RunResult(outcome="passed", restarts=2, **figures))
    result = RunResult(outcome="passed", **totals.figures())
    assert (result.throughput, result.served_share, result.restarts) == (40, 0.8, 4)
    assert (result.unavailable_s, result.longest_unavailable_s) == (0.8, 0.5)
