"""An ordinary class checks real servers by the positions that they return."""

import json
import time
from dataclasses import replace
from runpy import run_path

import pytest

import gong
from gong.harness import cli
from gong.harness.adapters import etcd
from tests.support.needed import is_missing
from tests.support.paths import ROOT

pytestmark = pytest.mark.process

EXAMPLE = ROOT / "examples/seats.py"


def main(arguments):
    with pytest.raises(SystemExit) as end:
        cli.main(arguments)
    return end.value.code


def delayed(method):
    def call(*arguments):
        time.sleep(0.02)
        return method(*arguments)

    return call


@pytest.mark.parametrize(("name", "outcome"), [("test", "passed"), ("redis", "failed")])
def test_kills_lose_bookings_in_redis_but_not_in_etcd(tmp_path, capsys, name, outcome):
    example = run_path(str(EXAMPLE))
    test = example[name]
    if missing := test.system().missing():
        is_missing(missing)
    # A kill waits for ten requests in flight. On a busy machine, Redis answers each before the
    # next client's thread runs, and the wait would use up the time of the other kills.
    example["RedisSeats"].run = delayed(example["RedisSeats"].run)
    test = replace(test, clients=20, time_limit_s=12, fault_interval_s=2)
    finished = gong.run(test, out=tmp_path)
    assert finished.outcome == outcome, finished
    assert finished.result["faults"][test.faults[0]]
    assert finished.result["assumptions"]["trust_stamps"]

    history, certificate = str(finished.path / "history.jsonl"), str(tmp_path / "certificate.json")
    model = ["--model", f"{EXAMPLE}:Seats"]
    capsys.readouterr()
    main(["check", history, *model, "--json", "--certificate", certificate])
    checked = json.loads(capsys.readouterr().out)
    assert (checked["valid"], checked["engines"]) == (outcome == "passed", {"facts": 1})
    assert main(["verify", history, certificate, *model]) == 0


class Trusted(etcd.System):
    nodes, trust_stamps = 1, True


def test_a_pytest_test_gets_the_stamps_and_the_declaration_of_its_adapter(system, recording):
    if missing := Trusted().missing():
        is_missing(missing)
    client = system(Trusted).client()
    client.put("x", "1")
    client.put("x", "2")
    client.get("x")
    assert [o.stamp for o in recording.operations] == [(0, 2), (0, 3), (0, 3)]
    assert gong.check(recording, recording.model).assumptions.trust_stamps
