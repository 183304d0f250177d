"""Whole runs against sharded clusters in memory, compared with what has really happened there."""

import re
from dataclasses import replace
from pathlib import Path

import pytest

import gong
from gong.harness.report.run import write_run_report
from gong.harness.run.display import summary
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.timeline.shards import shards_of
from gong.history import load
from tests.support.harness.sharded_cluster import Client, NoLeader, Sharded, Truth, WithShardOf
from tests.support.harness.sharded_runs import runner

pytestmark = pytest.mark.slow
PAIRS = ((1, 3), (2, 4))


@pytest.fixture
def run(tmp_path, monkeypatch):
    return runner(tmp_path, monkeypatch)


@pytest.mark.parametrize("seed", range(12))
def test_the_verdict_and_the_figures_of_each_shard_are_true(run, seed):
    truth = Truth.draw(seed)
    system, shards = truth.system(), range(len(truth.replicas))
    result = run(system)

    assert {shard for lost in system.lost for shard in lost} == {*shards}, "kills rotate"
    is_undecided = truth.without_failover or not (truth.names_shards or truth.has_shard_of)
    assert result.outcome == ("undecided" if is_undecided else "passed"), result.reason
    texts = "\n".join(each.text for each in result.findings)
    assert ("no new leader" in texts) == bool(truth.without_failover)
    failed_over = [truth.without_failover.isdisjoint(lost) for lost in system.lost]
    assert [kill.new_leader_s is not None for kill in result.kills] == failed_over
    assert len(result.failovers) == sum(map(len, system.lost))
    assert result.leader_changes == sum(len(leaders) - 1 for leaders in system.terms)
    lacks_keys = truth.names_shards and not truth.has_shard_of
    assert any("whole system" in note for note in result.notes) == lacks_keys

    terms = [[f"n{node}" for node in leaders] for leaders in system.terms]
    if truth.names_shards:
        assert [result.shards[str(shard)].leaders for shard in shards] == terms
    else:
        assert sorted(filter(None, (s.leaders for s in result.shards.values()))) == sorted(terms)

    for shard in shards if truth.has_shard_of else ():
        recoveries = result.shards[str(shard)].recoveries
        seconds = recoveries[0].recovery_s["writes"]
        if shard in truth.without_failover:
            assert seconds is None or seconds > 9
        else:
            assert truth.election_s <= seconds < truth.election_s + 2


def test_a_node_that_leads_already_is_a_successor_only_if_it_names_its_shards(run):
    truth = Truth(replicas=((1, 2), (2, 3), (3, 1)), names_shards=False)
    result = run(truth.system(), time_limit_s=9)
    assert result.outcome == "undecided"
    assert any("`leads` must return the shards" in each.text for each in result.findings)
    result = run(replace(truth, names_shards=True).system(), time_limit_s=9)
    assert result.outcome == "passed"


def test_two_leaders_are_not_called_shards_unless_the_adapter_names_some(run):
    result = run(Truth(replicas=PAIRS, names_shards=False).system(), time_limit_s=9, rate=4)
    text = " ".join(summary(result, is_verbose=True).split())
    assert result.outcome == "undecided"
    assert "n1 and n2 claimed to lead at the same time" in text
    assert "2 shards" not in text
    assert "shard #" not in text


def test_a_pass_names_the_shards_that_no_kill_has_hit(run):
    system = Truth(replicas=PAIRS, names_shards=True).system()
    result = run(system, time_limit_s=9)
    [[hit]] = system.lost
    assert result.outcome == "passed"
    assert f"kill-leader on shard {1 - hit}" in [each.untested for each in result.findings]


def test_a_later_outage_of_a_shard_counts_although_its_errors_name_no_node(run):
    system = WithShardOf(Truth(replicas=PAIRS, names_shards=True))
    result = run(system, time_limit_s=28, rate=40)
    for shard in result.shards.values():
        assert [2 <= each.recovery_s["writes"] < 3 for each in shard.recoveries] == [True, True]


@pytest.mark.parametrize("is_search", [False, True])
def test_only_a_search_kills_two_leaders_at_once(run, is_search):
    system = Truth(replicas=PAIRS, names_shards=True).system()
    result = run(system, vary=is_search, time_limit_s=50, rate=4)
    assert result.outcome == "passed", result.reason
    assert system.most_leaders_down == (2 if is_search else 1)


def test_the_node_that_leads_most_shards_is_killed_first(run):
    system = Truth(replicas=((1, 2), (3, 1), (3, 2), (2, 1)), names_shards=True).system()
    run(system, time_limit_s=9, rate=4)
    assert system.lost == [[1, 2]]


def test_the_summary_the_json_and_the_page_have_a_row_for_each_shard(run):
    system = WithShardOf(Truth(replicas=PAIRS, names_shards=True))
    result = run(system, time_limit_s=14)
    assert RunResult.of(result.as_json()).shards.keys() == {"0", "1"}
    text = " ".join(summary(result, is_verbose=False).split())
    assert "shard 0 led by n1, then n3; longest outage of" in text
    assert re.search(r"kill-leader n2 1 \S+ s n4 2\.\d+ s", text)

    directory = RunDirectory(Path(result.run))
    history = load(directory.history)
    assert shards_of(history) == [str(system.place(each.key)) for each in history.operations]
    directory.write_result(result)
    page = write_run_report(directory.path).read_text()
    assert "<td>1<td>n2, then n4<td>" in page
    assert "for one shard 2." in page
    assert "Failovers" in page
    assert "key-shards" not in page


@pytest.mark.parametrize(
    ("shard_of", "problem"),
    [(lambda _, key: key.number, "raised AttributeError"), (lambda *_: None, "returned None")],
)
def test_a_broken_shard_of_gets_a_note(run, shard_of, problem):
    broken = type("Broken", (Sharded,), {"shard_of": shard_of})
    result = run(broken(Truth(replicas=PAIRS, names_shards=True)), time_limit_s=9, rate=4)
    assert result.outcome == "passed"
    assert any(f"shard_of() {problem}" in note for note in result.notes)


def test_leads_may_return_an_iterator(run):
    class Lazy(Sharded):
        async def leads(self, node):
            return iter(await super().leads(node))

    result = run(Lazy(Truth(replicas=PAIRS, names_shards=True)), time_limit_s=9, rate=4)
    assert (result.outcome, [*result.shards]) == ("passed", ["0", "1"])


@pytest.mark.parametrize("form", [dict.fromkeys, lambda shards: [("topic", s) for s in shards]])
def test_a_result_of_leads_that_names_no_shards_is_refused(run, form):
    class Other(Sharded):
        async def leads(self, node):
            return form(await super().leads(node))

    result = run(Other(Truth(replicas=PAIRS, names_shards=True)), time_limit_s=9, rate=4)
    assert result.outcome == "undecided"
    assert "strings or integers" in result.reason


def test_a_known_failure_of_one_key_hides_no_other_key(run):
    class ReadOnly(Client):
        async def put(self, key, value):
            if self.system.place(key) > 0 and self.system.lost:
                raise NoLeader
            await super().put(key, value)

    class Broken(Sharded):
        async def client(self, node):
            return ReadOnly(self)

    def texts(*known):
        system = Broken(Truth(replicas=((1, 2), (2, 3), (3, 1)), names_shards=True))
        result = run(system, known_failure=known, time_limit_s=18, rate=20)
        return result.outcome, "\n".join(each.text for each in result.findings)

    outcome, text = texts()
    assert outcome == "failed"
    first, second = ("k1", "k2") if 'on key "k1"' in text else ("k2", "k1")
    outcome, text = texts(f"no recovery: {first}")
    assert outcome == "failed"
    assert f'on key "{second}"' in text


def test_other_names_in_shard_of_get_a_note(run):
    other = type("Other", (Sharded,), {"shard_of": lambda self, key: f"s{self.place(key)}"})
    result = run(other(Truth(replicas=PAIRS, names_shards=True)), time_limit_s=9, rate=4)
    assert any("use the same names" in note for note in result.notes)


@pytest.mark.parametrize("seed", range(6))
def test_a_recovery_is_no_shorter_than_the_election_although_requests_are_rare(run, seed):
    system = WithShardOf(Truth(replicas=PAIRS, names_shards=True, election_s=1.5))
    result = run(system, time_limit_s=28, rate=1.5 + seed / 2)
    # The kill of another shard's leader may overlap only the last moment of an outage.
    recoveries = [
        each
        for failover in result.failovers
        for each in result.shards[failover.shard].recoveries
        if each.start_s == failover.start_s
    ]
    times = [s for each in recoveries if (s := each.recovery_s.get("writes")) is not None]
    assert min(times) >= 1.5


@pytest.mark.parametrize("faults", [(), ("kill-leader",)])
@pytest.mark.parametrize("base", [Sharded, WithShardOf])
def test_a_shard_that_never_serves_a_write_is_reported(run, base, faults):
    class ReadOnly(Client):
        async def put(self, key, value):
            if self.system.place(key) == 1:
                raise NoLeader
            await super().put(key, value)

    class Broken(base):
        async def client(self, node):
            return ReadOnly(self)

    result = run(Broken(Truth(replicas=PAIRS, names_shards=True)), faults=faults)
    assert result.outcome == "undecided", result.reason
    assert any('put on key "k1" still failed' in each.text for each in result.findings)


@pytest.mark.parametrize("has_worked", [True, False])
def test_a_cas_that_stops_in_one_shard_is_reported(run, has_worked):
    class WithCas(Client):
        async def cas(self, key, old, new):
            await self._respond(key)
            if self.system.place(key) == 1 and (self.system.lost or not has_worked):
                raise NoLeader
            if is_equal := self.system.values.get(key) == old:
                self.system.values[key] = new
            return is_equal

    class Broken(Sharded):
        async def client(self, node):
            return WithCas(self)

    result = run(Broken(Truth(replicas=PAIRS, names_shards=True)), time_limit_s=12)
    assert result.reason.startswith('cas on key "k1" still failed')


@pytest.mark.parametrize(
    ("term_of", "options", "outcome"),
    [
        (lambda terms, shard: gong.Term(len(terms), shard=shard), {}, "passed"),
        (lambda terms, shard: gong.Term(1, shard=shard), {}, "failed"),
        (lambda terms, shard: gong.Term(1, shard=shard, is_guess=True), {}, "undecided"),
        (lambda terms, shard: gong.Term(1, shard=shard), {"expect_losses": True}, "passed"),
    ],
)
def test_a_successor_must_have_another_term(run, term_of, options, outcome):
    class WithTerms(Sharded):
        async def leads(self, node):
            return [term_of(self.terms[shard], shard) for shard in await super().leads(node)]

    result = run(WithTerms(Truth(replicas=PAIRS, names_shards=True)), rate=4, **options)
    assert result.outcome == outcome, result.reason
    if outcome != "passed":
        assert "each claimed to lead shard" in result.reason
        assert "in term 1" in result.reason
