"""A bug in the code that explains a violation loses the explanation, but never the violation."""

import json
from functools import partial
from random import Random

import pytest

import gong
from gong.checker import Invalid, NotLinearizable
from gong.checker.formal import check
from gong.checker.linearizability.streaming import StreamingChecker
from gong.history import Operation, Outcome
from tests.support.checker import kafka_histories, mvcc_histories, versioned_histories
from tests.support.checker.event_streams import events_of
from tests.support.checker.generators import KINDS, SPECIAL, histories
from tests.support.checker.model_samples import SAMPLES, saved
from tests.support.command_line import caller

pytestmark = pytest.mark.slow

WORDING = [
    "counterexamples._timeline",
    "explain.wording.compose.words_for",
    "transactions.wording._timeline_step",
]


@pytest.mark.parametrize("model", SAMPLES)
def test_the_command_fails_for_each_model(model, tmp_path, break_step, capsys):
    saved(path := tmp_path / "history.jsonl", SAMPLES[model](1, None))
    for step in WORDING:
        break_step(f"gong.checker.{step}")
    done = caller(capsys)("check", str(path), "--model", model, "--json", "--html", f"{path}.html")
    assert (done.code, "this is a bug in gong" in done.err) == (1, True)
    assert "has prevented the explanation" in json.dumps(json.loads(done.out)["counterexample"])
    assert not gong.check(gong.load(path), model, known_failure=["violation", "lost write"])


def of_kind(name, **options):
    model = (KINDS | SPECIAL)[name].model
    return [partial(check, each, model, **options) for each in histories(name, 120)]


def of_one_client(consistency):
    writes = [("write", 1, None), ("write", 2, None)]
    reads = ([("read", None, one), ("read", None, other)] for one in (1, 2) for other in (1, 2, 3))
    return [
        partial(check, in_turn(*writes, *r), "register", consistency=consistency) for r in reads
    ]


def in_turn(*calls):
    return [
        Operation(
            index=at, process=0, f=f, value=value, output=output, outcome=Outcome.OK,
            call=2 * at, return_=2 * at + 1, call_time=2 * at, return_time=2 * at + 1,
        )
        for at, (f, value, output) in enumerate(calls)
    ]  # fmt: skip


def of_kafka():
    actions = (kafka_histories.random_actions(Random(seed)) for seed in range(60))
    return [partial(check, kafka_histories.as_history(each), "kafka-log") for each in actions]


def of_mvcc():
    checks = []
    for random in map(Random, range(120)):
        store = mvcc_histories.Store(random, keys="abc")
        history = mvcc_histories.history_of(store, operations=12, clients=3, unknown=0.2)
        checks.append(partial(check, mvcc_histories.with_wrong_result(history, random), "mvcc-kv"))
    return checks


def of_versions():
    model, checks = gong.checker.find_model("versioned-kv"), []
    for seed in range(100):
        history = versioned_histories.versioned_history(model, seed=seed, operations=8, clients=2)
        wrong = versioned_histories.with_wrong_result(history, Random(seed))
        checks.append(partial(check, wrong, model))
    return checks


ENGINES = "linearizability.specialized"
STEPS = {
    "guarantees.kafka.wording.show": of_kafka,
    "guarantees.kafka.delivery.merged": of_kafka,
    "mvcc.findings._describe": of_mvcc,
    "mvcc.replay.show": of_mvcc,
    "linearizability.versioned.anomalies.show": of_versions,
    "linearizability.versioned.anomalies.counterexample_of": of_versions,
    "linearizability.search.causes._gather": partial(of_kind, "register", engine="reference"),
    f"{ENGINES}.registers.chain_evidence.refuted": partial(of_kind, "register"),
    f"{ENGINES}.collections.stack_evidence._closure": partial(of_kind, "stack"),
    f"{ENGINES}.toggles._finding": partial(of_kind, "set"),
    "sequential.dead_ends.refuted": partial(of_one_client, "sequential"),
    "sequential.dead_ends.diagnose": partial(of_one_client, "sequential"),
    "causal.decide.Explainer": partial(of_one_client, "causal"),
    "linearizability.facts.objects.explain_stuck": partial(of_kind, "register", effect_within_s=1),
}


def verdict_of(checking):
    try:
        verdict = checking()
    except gong.checker.OperationError:
        return "refused"
    return "violated" if isinstance(verdict, NotLinearizable | Invalid) else verdict.kind


@pytest.mark.parametrize("step", STEPS)
def test_random_histories_keep_their_verdicts(step, break_step, capsys):
    checks = STEPS[step]()
    expected = [*map(verdict_of, checks)]
    break_step(f"gong.checker.{step}")
    assert [*map(verdict_of, checks)] == expected
    assert "this is a bug in gong" in capsys.readouterr().err


def test_a_stream_raises_its_alarm(break_step):
    break_step("gong.checker.linearizability.streaming.recent.RecentOperations.diagnose")
    checker = StreamingChecker(KINDS["register"].model)
    for event in events_of(Random(0), in_turn(("write", 1, None), ("read", None, None))):
        checker.feed(event)
    assert [alarm.operation for alarm in checker.finish().alarms] == [1]


def test_a_bug_before_the_first_anomaly_gives_no_pass(tmp_path, break_step):
    history = saved(tmp_path / "history.jsonl", SAMPLES["bank"](1, None))
    break_step("gong.checker.guarantees.bank._compare_totals")
    with pytest.raises(TypeError):
        gong.check(history, "bank")


def test_a_bug_in_the_figures_keeps_the_explanation(tmp_path, break_step):
    history = saved(tmp_path / "history.jsonl", SAMPLES["bank"](1, None))
    break_step("gong.checker.guarantees.tally.Tally.summarize")
    assert "sum to 0 instead of 1" in gong.check(history, "bank").counterexample.explanation
