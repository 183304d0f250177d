"""Three options have a second name, which stored files keep, and which users may write."""

import json
from datetime import date

import pytest

import gong
from gong.harness.adapters import sqlite
from gong.harness.cli.run_options import given_by
from gong.harness.loading.jobs import prepare
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.supervised.inputs import inputs_of
from gong.harness.search.scenario import Scenario
from gong.harness.search.stored import Origin, read_failures, store_failure

GIVEN = {"nodes": 3, "faults": ("kill",), "fault_interval_s": 2.0}
STORED = {"replicas": 3, "nemesis": ["kill"], "nemesis_interval_s": 2.0}


def is_stored_in(options):
    return STORED.items() <= options.items() and options.keys().isdisjoint(GIVEN)


def test_both_flags_set_one_option():
    usual = given_by(["--nodes=3", "--faults=kill", "--fault-interval=2"])
    assert usual == given_by(["--replicas=3", "--nemesis=kill", "--nemesis-interval=2"])
    assert usual.keys() == GIVEN.keys()


@pytest.mark.medium
@pytest.mark.parametrize(
    "advice",
    [
        {"faults": ("pause",), "fault_interval_s": 3},
        {"nemesis": ("pause",), "nemesis_interval_s": 3},
    ],
)
def test_an_adapter_may_recommend_either(advice):
    class Adapter(sqlite.System):
        recommended = advice

    options = prepare({}, test=gong.Test(Adapter)).options
    assert (options.faults, options.fault_interval_s) == (("pause",), 3)


@pytest.mark.medium
def test_the_files_of_a_run_keep_their_keys(tmp_path):
    run = prepare({**GIVEN, "out": tmp_path})
    directory = RunDirectory.create(run.options)
    assert is_stored_in(json.loads((directory.path / "run.json").read_text())["options"])
    assert is_stored_in(json.loads(inputs_of(run, date(2027, 1, 1)))["options"])
    assert directory.read_options() == run.options


def test_a_stored_failure_keeps_its_keys(tmp_path):
    options = {**GIVEN, "settings": (), "virtual_time": True}
    origin = Origin(test="store", faults=None, settings={}, has_isolation=False)
    scenario = Scenario(anomaly="stuck", options=options, steps=())
    (run := tmp_path / "run").mkdir()
    (run / "result.json").write_text('{"outcome": "failed"}')
    path = store_failure(tmp_path, scenario, origin, run)
    assert is_stored_in(json.loads(path.read_text())["options"])
    assert read_failures(tmp_path)[path].options == GIVEN | {"faults": ["kill"]}
