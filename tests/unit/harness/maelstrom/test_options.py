"""The options of `gong maelstrom test`, and the topologies and fault plans that they stand for."""

import sys
from itertools import pairwise
from random import Random

import pytest
from msgspec.structs import replace

from gong.harness.cli import maelstrom
from gong.harness.errors import InputError
from gong.harness.loading.jobs import prepare_replay
from gong.harness.maelstrom.episodes import plan_faults
from gong.harness.maelstrom.protocol.settings import Settings
from gong.harness.maelstrom.protocol.topologies import TOPOLOGIES, topology
from gong.harness.run.stored.directory import RunDirectory
from tests.support.command_line import caller


@pytest.fixture
def parse(capsys, monkeypatch):
    """Returns the settings of a command line, or None if it is refused, and what gong printed."""

    def call(line: str) -> tuple[Settings | None, str]:
        found = []

        def stop(run, **_):
            found.append(run.system.settings)
            raise InputError("the test would start here")

        monkeypatch.setattr(maelstrom, "perform_and_announce", stop)
        done = caller(capsys)("maelstrom", "test", "--bin", sys.executable, *line.split())
        assert done.code == 254
        return next(iter(found), None), done.err.removesuffix("gong: the test would start here\n")

    return call


def test_the_defaults_are_maelstroms(parse):
    assert parse("") == (Settings(command=(sys.executable,), key_count=1), "")


@pytest.mark.parametrize(
    ("line", "nodes", "clients"),
    [
        ("--node-count 3 --concurrency 2n", ("n0", "n1", "n2"), 6),
        ("--nodes n1 --concurrency 10", ("n1",), 10),
        ("--nodes a,b -n c --node d", ("a", "b", "c", "d"), 4),
    ],
)
def test_nodes_and_clients(parse, line, nodes, clients):
    settings, said = parse(line)
    assert (settings.nodes, settings.clients, said) == (nodes, clients, "")


def test_the_faults_may_be_given_as_for_any_run(parse):
    settings, said = parse("--nodes a,b --faults partition --nemesis pause --fault-interval 2")
    assert (settings.nodes, settings.nemesis, said) == (("a", "b"), ("partition", "pause"), "")
    assert settings.nemesis_interval_s == 2


@pytest.mark.parametrize(
    ("line", "note"),
    [
        ("--username root", "--username has no effect, because all nodes run on this machine"),
        ("--logging-json", "pass --json"),
        ("-w echo --topology line", "--topology has no effect on the workload echo"),
        ("--consistency-models serializable", "has no effect on the workload lin-kv"),
        ("--node-count 2 --nodes a", "--node-count overrides it"),
        ("--node-count 1 --nemesis partition", "has no effect on a single node"),
        ("--latency-dist uniform", "has no effect without --latency"),
        ("\N{EN DASH}-nemesis partition", "starts with a dash instead of a hyphen"),
    ],
)
def test_an_option_without_effect_gets_a_note(parse, line, note):
    settings, said = parse(line)
    assert settings is not None
    assert said.startswith("note: ")
    assert note in said


@pytest.mark.medium
@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("--leave-db-running", "--leave-db-running is not supported"),
        ("--bin ./nothing", "--bin: there is no program ./nothing"),
        ("--concurrency 2x", "optionally followed by n"),
        ("--concurrency 0n", "expected 1 to 1000 clients"),
        ("--nodes a,a", "listed more than once"),
        ("--nodes c1", "the name of a client or a service"),
        ("--nodes ../a", "is not a name"),
        ("--availability 2", "expected total or a number from 0 to 1"),
        ("--availability nan", "expected total or a number from 0 to 1"),
        ("--rate inf", "not a finite number"),
        ("--nemesis clock", "there is no fault 'clock'"),
        ("-w txn-list-append --consistency-models serializable,best", "best"),
    ],
)
def test_an_invalid_option_is_refused_by_name(parse, line, error):
    settings, said = parse(line)
    assert (settings, said.count("\n")) == (None, 1)
    assert error in said


def test_register_transactions_assume_that_writes_follow_reads(parse):
    assert parse("-w txn-rw-register")[0].consistency_models == ("strict-serializable+wfr-keys",)
    assert parse("-w txn-list-append")[0].consistency_models == ("strict-serializable",)


def test_maelstroms_other_commands_are_refused_with_advice(capsys):
    done = caller(capsys)("maelstrom", "serve")
    assert (done.code, "open runs/latest/report.html" in done.err) == (254, True)


@pytest.mark.parametrize(
    ("name", "neighbours"),
    [
        ("grid", ["db", "eca", "b", "ae", "bd"]),
        ("line", ["b", "ac", "bd", "ce", "d"]),
        ("tree2", ["bc", "ade", "a", "b", "b"]),
        ("tree3", ["bcd", "ae", "a", "a", "b"]),
        ("total", ["bcde", "acde", "abde", "abce", "abcd"]),
    ],
)
def test_the_topologies_of_five_nodes(name, neighbours):
    assert ["".join(each) for each in topology(name, "abcde").values()] == neighbours


@pytest.mark.parametrize("name", TOPOLOGIES)
def test_every_topology_is_symmetric_and_connected(name):
    for count in range(1, 27):
        links = topology(name, [f"n{number}" for number in range(count)])
        reached = ["n0"]
        for node in reached:
            assert all(node in links[other] for other in links[node])
            reached += [other for other in links[node] if other not in reached]
        assert len(reached) == count


@pytest.mark.parametrize("time_limit_s", [1, 10, 60])
@pytest.mark.parametrize("nemesis", [("partition",), ("pause", "lose", "slow")])
def test_every_fault_is_planned_within_the_time_limit(nemesis, time_limit_s):
    settings = Settings(command=(), nemesis=nemesis, time_limit_s=time_limit_s)
    for seed in range(50):
        plan = plan_faults(settings, Random(seed))
        assert {fault.kind.partition("-")[0] for fault in plan} == set(nemesis)
        assert all(first.end_s < second.start_s for first, second in pairwise(plan))
        assert plan[-1].end_s <= time_limit_s + 0.001


def test_the_first_partition_disconnects_nodes_and_every_shape_gets_a_turn():
    settings = Settings(command=(), nemesis=("partition",), time_limit_s=100)
    for seed in range(50):
        kinds = [fault.kind for fault in plan_faults(settings, Random(seed))]
        assert kinds[0] != "partition-ring"
        assert len(set(kinds[:3])) == 3


@pytest.mark.parametrize(
    ("start", "error"),
    [
        ("import sys", "does not start with a #! line"),
        ("\ufeff#!/bin/sh", "does not start with a #! line"),
        ("#!/absent/python", "the interpreter '/absent/python', which was not found"),
        ("#!/usr/bin/env absent-ruby", "the interpreter 'absent-ruby', which was not found"),
        ("#!/bin/sh\r", "carriage return"),
        ("#! /bin/sh -e", ""),
        ("#!/usr/bin/env -S sh -e", ""),
    ],
)
def test_a_script_that_cannot_be_executed_is_refused_with_the_cause(parse, tmp_path, start, error):
    script = tmp_path / "node"
    script.write_bytes(f"{start}\n".encode())
    script.chmod(0o755)
    settings, said = parse(f"--bin {script}")
    assert (settings is None, error in said) == (bool(error), True)


@pytest.mark.parametrize(
    "line",
    [
        "-w txn-rw-register --node-count 20 --key-count 3 --max-txn-length 2 --latency 7",
        "-w lin-kv --nodes a,B --nemesis partition --nemesis pause --rate 0 --log-stderr",
        "-w broadcast --topology line --availability 0.5 --nemesis all,kill --fail-fast",
    ],
)
def test_a_stored_test_is_an_ordinary_run_that_can_be_replayed(capsys, monkeypatch, tmp_path, line):
    runs = []

    def stop(run, **_):
        runs.append(run)
        raise InputError("the test would start here")

    monkeypatch.setattr(maelstrom, "perform_and_announce", stop)
    caller(capsys)("maelstrom", "test", "--bin", sys.executable, "--out", tmp_path, *line.split())
    (first,) = runs
    stored = RunDirectory.create(first.options)
    stored.write_plan(first.plan)
    again = prepare_replay(stored.path, {})
    assert again.options == first.options
    assert [fault.start_s for fault in again.plan] == [fault.start_s for fault in first.plan]
    assert replace(again.system.settings, nemesis=()) == replace(first.system.settings, nemesis=())
