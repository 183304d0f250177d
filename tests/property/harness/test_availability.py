"""In a simulated cluster, gong finds what is down, and nothing else. Undoing any rule breaks a claim."""

import inspect
import textwrap
from dataclasses import replace
from functools import cached_property
from random import Random

import pytest

import gong
from gong.findings import Level
from gong.harness.run.checks import recovery
from gong.harness.run.checks.refusals import Predictions
from gong.harness.run.phases.replica_recovery import ReplicaRecovery
from gong.harness.run.phases.retries import Retries
from gong.harness.stats import limits
from gong.harness.timeline import suspects
from gong.harness.timeline.availability import Service
from gong.harness.timeline.outages import OutageSearch
from gong.harness.timeline.parts import Parts
from gong.harness.timeline.responses import Responses
from gong.harness.timeline.timeline import Timeline
from tests.support.harness.simulated_cluster import Cluster, Truth

pytestmark = pytest.mark.slow

SEEDS = range(12)
FAST = ("refusal", "error")
SYMPTOMS = (*FAST, "timeout", "delay")


def drawn(seed, **choices):
    """Draw the clients, and one of the given values for each other field."""
    random = Random(seed)
    usual = {
        "symptom": SYMPTOMS,
        "clients": (6, 120),
        "timeout_s": (1, 5),
        "down_s": (4, 10),
        "names_nodes": (True, False),
        "names_shards": (True, False),
    }
    fields = {name: random.choice(values) for name, values in (usual | choices).items()}
    return Truth(seed=seed, **fields)


def worst(findings):
    levels = (each.level for each in findings)
    return min(levels, key=lambda level: level.rank, default=Level.NOTE)


def an_outage_exceeds_a_clearly_shorter_limit_only(seed, directory):
    truth = drawn(seed, part=("all", "all", "reads", "writes", "shard"), period=("fault",))
    truth = replace(truth, names_shards=truth.names_shards or truth.part == "shard")
    cluster = Cluster(truth, directory)
    longer_s = truth.down_s + truth.timeout_s + 2
    assert cluster.stats(unavailable_s=truth.down_s / 2) == "failed", truth
    assert cluster.stats(unavailable_s=longer_s) == "passed", truth
    assert worst(cluster.findings(max_unavailable_s=truth.down_s / 2)) is Level.FAILURE, truth


def timeouts_that_outlast_an_outage_do_not_hide_it(seed, directory):
    choices = {"clients": (120,), "timeout_s": (5,), "down_s": (4,), "symptom": ("timeout",)}
    truth = drawn(seed, part=("all",), period=("fault",), **choices)
    assert Cluster(truth, directory).stats(unavailable_s=3) == "failed", truth


def a_dead_follower_is_no_outage(seed, directory):
    choices = {"rate": (2, 20), "clients": (6,), "down_s": (25,)}
    truth = drawn(seed, part=("node",), period=("fault",), **choices)
    cluster = Cluster(truth, directory)
    assert Service(Timeline(cluster.history)).outages.total_s < 4, truth
    if truth.rate == 20:
        assert cluster.stats(unavailable_s=3, recovery_s=3) == "passed", truth
    assert cluster.findings() == [], truth


def errors_by_chance_make_no_suspect(seed, directory):
    choices = {"conflicts": (0.3, 0.7), "rate": (3,), "has_primary": (False, False, True)}
    truth = drawn(seed, part=("nothing",), period=("fault",), **choices)
    assert Service(Timeline(Cluster(truth, directory).history)).suspects() == [], truth


def a_former_primary_may_refuse_writes(seed, directory):
    truth = drawn(seed, part=("nothing",), period=("fault",), has_primary=(True,))
    cluster = Cluster(truth, directory)
    assert cluster.stats(unavailable_s=3) == "passed", truth
    assert cluster.findings() == [], truth


def a_primary_may_have_had_all_early_requests(seed, directory):
    choices = {"has_primary": (True,), "names_nodes": (True,), "begins_at_one_node": (True,)}
    truth = drawn(seed, part=("nothing",), period=("fault",), **choices)
    cluster = Cluster(truth, directory)
    assert cluster.stats(unavailable_s=3) == "passed", truth
    assert cluster.findings() == [], truth


def a_part_that_stops_permanently_fails_a_run(seed, directory):
    choices = {"conflicts": (0, 0.2), "symptom": (*SYMPTOMS, "conflict")}
    truth = drawn(seed, part=("writes", "shard", "key"), period=("forever",), **choices)
    cluster = Cluster(truth, directory)
    assert cluster.stats(unavailable_s=100) == "undecided", truth
    assert worst(cluster.findings()) is Level.FAILURE, truth


def a_part_that_the_last_restart_breaks_fails_a_run(seed, directory):
    truth = drawn(seed, part=("shard", "key"), period=("after the load",), symptom=FAST)
    assert worst(Cluster(truth, directory).findings()) is Level.FAILURE, truth


def a_node_that_stays_read_only_leaves_a_run_undecided(seed, directory):
    truth = drawn(seed, part=("node's writes",), period=("forever",), names_nodes=(True,))
    cluster = Cluster(truth, directory)
    assert cluster.stats(unavailable_s=100) == "undecided", truth
    (finding,) = cluster.findings()
    assert (finding.level, "put at n1 still failed" in finding.text) == (Level.SUSPECT, True), truth


def a_read_only_node_is_compared_with_the_others_after_healing(seed, directory):
    choices = {"names_nodes": (True,), "begins_at_one_node": (True,)}
    truth = drawn(seed, part=("node's writes",), period=("forever",), **choices)
    findings = Cluster(truth, directory).findings()
    assert ["put at n1 still failed" in each.text for each in findings] == [True], truth


def a_part_that_only_a_later_fault_repairs_leaves_a_run_undecided(seed, directory):
    parts = "writes", "shard", "key", "node's writes"
    choices = {"names_nodes": (True,), "symptom": FAST}
    truth = drawn(seed, part=parts, period=("between faults",), **choices)
    cluster = Cluster(truth, directory)
    assert cluster.stats(unavailable_s=100) == "undecided", truth
    assert worst(cluster.findings()) is Level.SUSPECT, truth


def a_part_that_recovers_after_healing_passes(seed, directory):
    parts = "writes", "shard", "key", "node's writes"
    truth = drawn(seed, part=parts, period=("until healing",))
    assert Cluster(truth, directory).findings() == [], truth


def a_key_that_is_down_during_a_fault_leaves_a_limit_undecided(seed, directory):
    choices = {"down_s": (10,), "symptom": FAST, "names_shards": (False,)}
    truth = drawn(seed, part=("shard", "key"), period=("fault",), **choices)
    cluster = Cluster(truth, directory)
    assert cluster.stats(unavailable_s=5) == "undecided", truth
    assert worst(cluster.findings(max_unavailable_s=5)) is Level.SUSPECT, truth
    assert cluster.stats(unavailable_s=12) == "passed", truth


def conflicts_are_no_successful_writes(seed, directory):
    truth = drawn(seed, part=("writes",), period=("fault",), symptom=("conflict",))
    cluster = Cluster(truth, directory)
    assert cluster.stats(unavailable_s=truth.down_s / 2) == "undecided", truth
    assert cluster.stats(unavailable_s=truth.down_s + 2) == "passed", truth
    assert Service(Timeline(cluster.history)).refused_writes.outages.longest_s > 3, truth


def conflicts_are_no_successful_reads(seed, directory):
    truth = drawn(seed, part=("reads",), period=("fault",), symptom=FAST, conflicts=(0.5,))
    assert Cluster(truth, directory).stats(unavailable_s=truth.down_s / 2) == "failed", truth


def each_shard_must_recover_and_make_progress(seed, directory):
    choices = {"names_shards": (True,), "symptom": FAST, "down_s": (10,)}
    truth = drawn(seed, part=("shard",), period=("between faults",), **choices)
    cluster = Cluster(truth, directory)
    assert cluster.stats(recovery_s=5) == "failed", truth
    findings = cluster.findings(progress_within_s=3)
    assert any("no write of shard 1" in each.text for each in findings), truth


def a_predicted_refusal_fails_no_run(seed, directory):
    shops = "sells out", "one key sells out"
    choices = {"shop": shops, "rate": (5,), "names_shards": (False,), "down_s": (4, 25)}
    truth = drawn(seed, part=("nothing",), period=("fault",), **choices)
    findings = Cluster(truth, directory).findings(max_unavailable_s=15, progress_within_s=3)
    found = [each.text for each in findings if each.level is not Level.NOTE]
    assert all("was not tested" in text for text in found), truth


def a_shop_with_stock_must_sell(seed, directory):
    choices = {"shop": ("well stocked",), "rate": (3,), "names_shards": (False,)}
    truth = drawn(
        seed, part=("writes", "key"), period=("after the load",), symptom=("error",), **choices
    )
    assert worst(Cluster(truth, directory).findings()) is Level.FAILURE, truth


def test_a_key_that_is_refused_leaves_a_run_undecided_without_a_model(tmp_path):
    cluster = Cluster(Truth(part="key", period="between faults", symptom="refusal"), tmp_path)
    cluster._workload = gong.Workload(gong.Request("get"), invariants=[lambda _: None])
    assert worst(cluster.findings()) is Level.SUSPECT


# Each claim has the rules without which it must fail: a function, a piece of it, and its replacement.
RULES = {
    an_outage_exceeds_a_clearly_shorter_limit_only: [
        (Service, "_sets", ", *self._parts.shard_places)", ",)"),
        (Service, "_sets", "in self._periods_of(shard).items()", "in ()"),
    ],
    timeouts_that_outlast_an_outage_do_not_hide_it: [
        (OutageSearch, "_first_unexplained", "len(down) > self._down_max or ", ""),
    ],
    a_dead_follower_is_no_outage: [
        (
            OutageSearch,
            "periods",
            "found = [*self._parts_of(wider, gap, unserved)]",
            "found = [Found(gap, 0, 0)]",
        ),
        (suspects._Search, "periods", "active and not is_of_node", "active"),
    ],
    errors_by_chance_make_no_suspect: [
        (suspects._Search, "suspects", "> _CHANCE_MAX", "> inf"),
    ],
    a_former_primary_may_refuse_writes: [
        (suspects._Search, "_may_have_secondaries", "return len", "return False # len"),
        (Retries, "suspects", "all(self._served_before_faults.values())", "True"),
    ],
    a_primary_may_have_had_all_early_requests: [
        (suspects._Search, "_may_have_secondaries", "len(serving) < 2", "False"),
        (Retries, "_has_no_primary", "len(self._served_before_faults) > 1", "True"),
        (Retries, "_has_no_primary", '"served") > 1', '"served") > 0'),
    ],
    a_read_only_node_is_compared_with_the_others_after_healing: [
        (Retries, "_has_no_primary", '"served") > 1', '"served") > 3'),
    ],
    a_part_that_stops_permanently_fails_a_run: [
        (limits, "_findings", "in history.suspects", "in ()"),
        (suspects, "suspects_in", "(None, *_PARTS)", "(None,)"),
        (Retries, "suspects", "(failed, _FAILED_MAX)", "(failed, 0)"),
    ],
    a_part_that_the_last_restart_breaks_fails_a_run: [
        (Retries, "suspects", "(served, _SERVED_MAX)", "(served, 0)"),
    ],
    a_node_that_stays_read_only_leaves_a_run_undecided: [
        (Retries, "suspects", "if self._nodes[node].attempts", "if False"),
        (Retries, "_must_succeed", "not (node or ", "not ("),
    ],
    a_part_that_only_a_later_fault_repairs_leaves_a_run_undecided: [
        (suspects._Search, "periods", "(whole, *long)", "(whole,)"),
        (recovery, "_is_decided", "not suspect.is_final", "False"),
    ],
    a_part_that_recovers_after_healing_passes: [
        (Retries, "_insist", " and waited_s >= patience_s", ""),
        (recovery, "_is_decided", "is None or not", "is None or True or not"),
    ],
    a_key_that_is_down_during_a_fault_leaves_a_limit_undecided: [
        (suspects._Search, "periods", "unserved, under_faults_s", "unserved, inf"),
    ],
    conflicts_are_no_successful_writes: [
        (Parts, "writes", "accesses[place] = Access.WRITE", "pass"),
    ],
    conflicts_are_no_successful_reads: [
        (Responses, "accesses", "Access.NONE", "Access.READ"),
    ],
    each_shard_must_recover_and_make_progress: [
        (limits, "_aftermaths", "history.by_shard.items()", "()"),
        (Service, "stalls", "self._parts.writes.items()", "[(None, self._parts.writes[None])]"),
    ],
    a_predicted_refusal_fails_no_run: [
        (recovery, "_is_refused", "predictions is None", "True"),
        (Predictions, "refuses", "return self", "return False and self"),
        (Responses, "_refusals", "if self._is_predicted and", "if False and"),
    ],
    a_shop_with_stock_must_sell: [
        (Predictions, "_refusal", "else None\n", "else ''\n"),
        (ReplicaRecovery, "_write_of", "else self._has_model", "else False"),
    ],
}


@pytest.mark.parametrize("claim", RULES)
def test_the_verdict_agrees_with_the_truth(claim, tmp_path):
    for seed in SEEDS:
        claim(seed, tmp_path)


@pytest.mark.parametrize(
    ("claim", "rule"), [(claim, rule) for claim, rules in RULES.items() for rule in rules]
)
def test_a_claim_fails_without_each_of_its_rules(claim, rule, tmp_path, monkeypatch):
    owner, name, old, new = rule
    original = vars(owner)[name]
    function = original.func if isinstance(original, cached_property) else original
    source, defined = textwrap.dedent(inspect.getsource(function)), {}
    assert old in source
    exec(source.replace(old, new), function.__globals__, defined)
    if isinstance(original, cached_property):
        defined[name].__set_name__(owner, name)
        monkeypatch.setattr(owner, name, defined[name])
    else:  # other modules may have imported the function
        monkeypatch.setattr(function, "__code__", defined[name].__code__)
    with pytest.raises(AssertionError, match="Truth"):
        test_the_verdict_agrees_with_the_truth(claim, tmp_path)
