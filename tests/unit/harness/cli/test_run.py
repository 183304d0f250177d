"""`gong run` at its edges: arguments, and what becomes of a run's directory by its verdict."""

import json
from pathlib import Path
from typing import Any

import pytest

from gong.harness.cli import ExitCode, InputError
from gong.harness.planning.options import RunOptions
from tests.support.harness.fake_run import FakeRun, run
from tests.support.harness.prepared import observed_with


@pytest.mark.medium
@pytest.mark.parametrize(
    ("nodes", "faults", "interval"),
    [
        ("--replicas", "--nemesis", "--nemesis-interval"),
        ("--nodes", "--faults", "--fault-interval"),
    ],
)
def test_the_options_of_the_contract_reach_the_run(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, nodes: str, faults: str, interval: str
) -> None:
    fake = FakeRun()
    arguments = (
        f"--system gong --protocol multipaxos {nodes} 3 --shards 1 --clients 12 --keys 4 "
        f"--workload kv --rate 150 --time-limit 2.5 {faults} kill-leader,kill-all "
        f"{interval} 1.5 --seed 9 --out {tmp_path}"
    )
    run(monkeypatch, fake, *arguments.split())
    assert fake.options == RunOptions(
        disk_model="ext4",
        nodes=3,
        clients=12,
        keys=4,
        rate=150.0,
        time_limit_s=2.5,
        faults=("kill-leader", "kill-all"),
        fault_interval_s=1.5,
        seed=9,
        out=tmp_path,
        appends_and_deletes=True,
        lists_keys=True,
    )


@pytest.mark.medium
def test_a_valid_run_exits_0_and_drops_the_journals(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    result, code = run(
        monkeypatch, FakeRun(), "--out", tmp_path, "--nemesis", "kill-leader", "--json"
    )
    assert code is ExitCode.VALID
    assert result.stdout.count("\n") == 1
    printed: dict[str, Any] = json.loads(result.stdout)
    assert printed["verdict"] == "linearizable"
    latest = tmp_path / "latest"
    assert json.loads((latest / "result.json").read_text()) == printed
    assert (latest / "report.html").exists()
    assert not (latest / "data").exists()


def test_a_violation_exits_1_and_keeps_the_evidence(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    result, code = run(monkeypatch, FakeRun(read_finally="v1"), "--out", tmp_path)
    assert code is ExitCode.NOT_VALID
    assert result.stdout.startswith("NOT LINEARIZABLE\n")
    assert (tmp_path / "latest" / "data").exists()
    assert (tmp_path / "latest" / "report.html").exists()


@pytest.mark.medium
def test_an_inconclusive_run_exits_2(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    fake = FakeRun(observed=observed_with(load_s=1.0))
    result, code = run(monkeypatch, fake, "--out", tmp_path, "--nemesis", "kill-leader")
    assert code is ExitCode.UNDECIDED
    assert result.stdout.startswith("UNDECIDED: too quiet: kill-leader was never injected")


def test_a_stuck_cluster_exits_1(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    fake = FakeRun(observed=observed_with(stuck="nobody answers", load_s=1.0))
    result, code = run(monkeypatch, fake, "--out", tmp_path, "--json")
    assert code is ExitCode.NOT_VALID
    assert json.loads(result.stdout)["reason"] == "stuck: nobody answers"


@pytest.mark.parametrize("text", ["kill-leader,nothing", "KILL-ALL"])
def test_a_nemesis_that_does_not_exist_is_named_with_those_that_do(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, text: str
) -> None:
    with pytest.raises(
        InputError, match=r"--faults: '.*' is not one of kill-leader, kill, kill-all"
    ):
        run(monkeypatch, FakeRun(), "--nemesis", text, "--out", tmp_path)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["--coordination", "durable"], "--coordination: durable is for --protocol mdl"),
        (
            ["--shards", "20", "--replicas", "4"],
            "--shards: 20 shards with 4 replicas each need 80 replicas; the maximum is 60",
        ),
    ],
)
def test_an_invalid_layout_is_rejected_before_anything_starts(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, arguments: list[str], said: str
) -> None:
    with pytest.raises(InputError, match=said):
        run(monkeypatch, FakeRun(), *arguments, "--out", tmp_path)
    assert list(tmp_path.iterdir()) == []


def test_shards_and_sessions_are_options_and_the_guarantee_is_named(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    fake = FakeRun()
    arguments = ("--protocol", "mdl", "--shards", 3, "--coordination", "durable", "--out", tmp_path)
    result, code = run(monkeypatch, fake, *arguments)
    assert code is ExitCode.VALID
    assert fake.options is not None
    assert (fake.options.protocol, fake.options.shards) == ("mdl", 3)
    assert fake.options.coordination == "durable"
    assert result.stdout.startswith("MULTI-DISPATCH LINEARIZABLE\n")
    assert json.loads((tmp_path / "latest" / "result.json").read_text())["consistency"] == "mdl"


@pytest.mark.medium
def test_spaces_and_empty_names_between_commas_are_forgiven(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    fake = FakeRun()
    run(monkeypatch, fake, "--nemesis", " kill-leader, ,", "--out", tmp_path)
    assert fake.options is not None
    assert fake.options.faults == ("kill-leader",)


def test_a_seed_is_generated_and_stored_if_none_is_given(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    fake = FakeRun()
    run(monkeypatch, fake, "--out", tmp_path)
    assert fake.options is not None
    kept = json.loads((tmp_path / "latest" / "run.json").read_text())
    assert kept["options"]["seed"] == fake.options.seed


def test_namespaces_that_the_machine_does_not_allow_are_refused_before_the_run(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr("gong.harness.planning.faults.why_not", lambda: "set the sysctl")
    with pytest.raises(InputError, match="--network namespaces: set the sysctl"):
        run(monkeypatch, FakeRun(), "--network", "namespaces", "--out", tmp_path)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.medium
@pytest.mark.parametrize(
    ("arguments", "interval_s"),
    [
        ("", 8.0),
        ("--time-limit 1", 1.0),
        ("--nemesis kill,pause", 5.5),
        ("--time-limit 1 --nemesis-interval 8", 8.0),
    ],
)
def test_a_recommended_interval_is_shortened_until_every_fault_fits(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, arguments: str, interval_s: float
) -> None:
    fake = FakeRun()
    monkeypatch.setattr("gong.harness.adapters.redis_sentinel.System.missing", lambda _: "")
    run(monkeypatch, fake, "--system", "redis-sentinel", *arguments.split(), "--out", tmp_path)
    assert fake.options is not None
    assert fake.options.fault_interval_s == interval_s


@pytest.mark.medium
def test_repeated_lists_add_up(monkeypatch, tmp_path):
    fake = FakeRun(read_finally="v1")
    lists = "--nemesis kill-leader --nemesis pause --consistency sequential"
    result, code = run(
        monkeypatch, fake, "--out", tmp_path, *lists.split(), "--consistency=linearizable"
    )
    assert fake.options.faults == ("kill-leader", "pause")
    assert code is ExitCode.NOT_VALID
    assert result.stdout.startswith("NOT SEQUENTIAL")
    assert "Also checked: linearizable is violated." in result.stdout
