"""For every model and format, a conversion either keeps the verdict or is refused."""

import csv
import json
from random import Random

import pytest

import gong
from gong.checker import find_model
from gong.checker.formal import check
from gong.checker.models.by_name import BUILT_IN_NAMES
from gong.harness.cli import main
from gong.history.formats.saving import save
from tests.support.checker.model_samples import SAMPLES, saved

TARGETS = ("out.jsonl", "out.operations.jsonl", "out.cbor", "out.edn")


def converts(source, target):
    with pytest.raises(SystemExit) as left:
        main(["convert", str(source), str(target)])
    assert left.value.code in (0, 254)
    return left.value.code == 0


def verdict_of(path, name):
    return check(gong.load(path), find_model(name), shrink=False).kind


def as_csv(source, target):
    records = [json.loads(line) for line in source.read_text().splitlines()]
    with target.open("w", newline="") as file:
        writer = csv.DictWriter(file, list(dict.fromkeys(name for r in records for name in r)))
        writer.writeheader()
        for r in records:
            writer.writerow(
                {n: json.dumps(v) if isinstance(v, list | dict) else v for n, v in r.items()}
            )
    return target


def random_records(name, random):
    records = []
    for value in range(7, 7 + random.randint(1, 2)):
        write, read = SAMPLES[name](value, random.choice((value, value, None)))
        ending = random.choice(({}, {}, {"outcome": "fail"}, {"return": None}, {"return": 99}))
        has_result = ending in ({}, {"return": 99})
        records += [write | ending | ({} if has_result else {"output": None}), read]
        if random.random() < 0.5:
            read["final"] = True
            records.append(SAMPLES[name](value, value)[1])
    has_keys = not name.startswith("txn") and random.random() < 0.5
    return [record | {"key": "k"} for record in records] if has_keys else records


@pytest.mark.slow
@pytest.mark.parametrize("name", BUILT_IN_NAMES)
def test_converting_keeps_the_verdict(name, tmp_path, monkeypatch):
    monkeypatch.setattr("os.fsync", lambda _: None)
    source, verdicts = tmp_path / "in.jsonl", set()
    for seed in range(12):
        saved(source, random_records(name, Random(seed)))
        verdicts.add(expected := verdict_of(source, name))
        assert verdict_of(as_csv(source, tmp_path / "in.csv"), name) == expected, seed
        for target in TARGETS:
            if converts(source, tmp_path / target):
                assert verdict_of(tmp_path / target, name) == expected, (seed, target)
            else:
                assert target == "out.edn"
    assert len(verdicts) > 1


@pytest.mark.parametrize("target", TARGETS)
def test_a_rewind_before_the_final_poll_is_kept(target, tmp_path):
    source = tmp_path / "in.jsonl"
    records = [
        {"f": "send", "value": [["send", "k", 7]], "output": [["send", "k", [0, 7]]]},
        {"process": 0, "f": "assign", "value": ["k"], "seek-to-beginning?": True},
        {"process": 0, "f": "poll", "value": [["poll"]], "output": [["poll", {}]]},
    ]
    saved(source, records)
    assert converts(source, tmp_path / target)
    assert verdict_of(tmp_path / target, "kafka-log") == "invalid"


@pytest.mark.parametrize("target", TARGETS)
@pytest.mark.parametrize("key", [{}, {"key": "k"}])
def test_a_put_that_replaced_nothing_keeps_its_null_result(target, key, tmp_path):
    source = tmp_path / "in.jsonl"
    saved(source, [{"f": "put", "value": 7, "output": None} | key, {"f": "get", "output": 7} | key])
    assert converts(source, tmp_path / target)
    assert verdict_of(tmp_path / target, "swap-register") == "linearizable"
    assert verdict_of(tmp_path / target, "kv") == "linearizable"


def test_saving_keeps_final_marks_and_null_results(tmp_path):
    source, target = tmp_path / "in.jsonl", tmp_path / "out.jsonl"
    add, read = SAMPLES["eventual-set"](7, 7)
    save(target, saved(source, [add, read | {"output": [], "final": True}, read]))
    assert verdict_of(target, "eventual-set") == "invalid"
    save(target, saved(source, SAMPLES["kv"](7, 7)))
    assert verdict_of(target, "swap-register") == "linearizable"


@pytest.mark.parametrize("name", ["versioned-kv", "offset-log", "kafka-log"])
def test_a_table_can_have_text_with_versions(name, tmp_path):
    saved(tmp_path / "in.jsonl", SAMPLES[name]("red", "red"))
    assert check(gong.load(as_csv(tmp_path / "in.jsonl", tmp_path / "in.csv")), find_model(name))


@pytest.mark.parametrize(
    "text",
    [
        "{:type :ok :process 0 :f :txn :value [[:append 1 7]]}\n",
        (
            '{"history":1,"model":"swap-register"}\n'
            '{"process":0,"f":"put","value":3,"output":"x","call":1,"return":2}\n'
        ),
        '{"history":1,"initial":3}\n{"process":0,"f":"read","output":3,"call":1,"return":2}\n',
    ],
)
def test_a_conversion_that_invents_real_time_or_drops_a_state_is_refused(text, tmp_path, capsys):
    (tmp_path / "in").write_text(text)
    assert not converts(tmp_path / "in", tmp_path / "out.edn")
    assert "--lossy" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("ending", "is_kept"),
    [
        (":type :fail, :value [[:poll]]", True),
        (":type :fail, :value [[:poll {1 [[0 7]]}]]", False),
        (":type :ok, :value [[:poll {}]], :rebalance-log [{:keys [1]}]", False),
    ],
)
def test_what_only_a_kafka_completion_has_is_not_dropped_in_silence(ending, is_kept, tmp_path):
    head = "{:process 0, :f :txn,"
    (tmp_path / "in.edn").write_text(
        f"{head} :type :invoke, :value [[:poll]]}}\n{head} {ending}}}\n"
    )
    assert converts(tmp_path / "in.edn", tmp_path / "out.jsonl") == is_kept
