"""Shrinking a run with a heavy load, with fake runs."""

from dataclasses import replace
from itertools import count
from types import SimpleNamespace

import pytest

from gong.findings import Finding
from gong.harness.cli import shrink as cli
from gong.harness.diagnosis.recurrence import Recurrence
from gong.harness.run.result import RunResult
from gong.harness.run.stored.changes import Changes, Sent
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.topology import REPLICAS
from gong.harness.shrink import exact
from gong.harness.shrink.lighter import lighter_load
from gong.harness.shrink.removals import Parts
from gong.harness.shrink.replays import Replay
from gong.harness.shrink.search import Attempt
from gong.harness.workers.budget import Budget
from tests.support.command_line import caller

FAILED = RunResult(outcome="failed", findings=[Finding(level="failure", kind="server exited")])


def loaded(rate, load_s, failed_at_s=None):
    requests = [Sent(0, n, n / rate, "wrote") for n in range(rate * load_s)]
    return Parts(
        changes=Changes(), faults=(), requests=requests, load_s=load_s, failed_at_s=failed_at_s
    )


@pytest.mark.parametrize(
    ("rate", "load_s", "failed_at_s", "options"),
    [
        (500, 4, None, {"rate": 50}),
        (500, 4, 4.5, {"rate": 50}),
        (500, 12, 3, {"rate": 50, "time_limit_s": 8}),
        (500, 4, 1, None),
        (500, 1, None, None),
        (100, 20, None, None),
    ],
    ids=["not dated", "final reads", "seen early", "a cut suffices", "short", "slow"],
)
def test_only_a_load_that_is_much_heavier_is_lowered(rate, load_s, failed_at_s, options):
    assert lighter_load(loaded(rate, load_s, failed_at_s)) == options


def test_a_run_with_changes_keeps_its_rate():
    assert lighter_load(replace(loaded(500, 4), changes=Changes(load_s=4))) is None


@pytest.mark.parametrize("needs_load", [False, True])
async def test_candidates_come_from_the_lighter_run_if_that_fails(
    tmp_path, monkeypatch, needs_load
):
    heavy, numbers, calls = tmp_path / "heavy", count(), []
    directory = tmp_path / "shrink"
    directory.mkdir()

    async def replay(run, changes, out, options):
        assert run == heavy or run.exists()
        calls.append((run.name, options))
        (path := out / str(next(numbers))).mkdir()
        result = RunResult(outcome="passed") if options and needs_load else FAILED
        return Replay(RunResult.of(result.as_json() | {"run": str(path)}), path)

    monkeypatch.setattr(exact, "replay", replay)
    monkeypatch.setattr(exact, "read_parts", lambda *_: loaded(50, 4))
    monkeypatch.setattr(exact.ExactShrinking, "_stored_parts", lambda _: loaded(500, 4))
    shrinking = exact.ExactShrinking(
        run=heavy,
        failure=Attempt.of(FAILED),
        standing=(),
        topology=REPLICAS,
        directory=directory,
        jobs=1,
        budget=Budget(),
        show_progress=lambda _: None,
    )
    search = await shrinking._begin(1)
    for _ in range(2):
        await search.perform(Changes(load_s=1))
        search.on_accepted()
    later = [("heavy", None)] * 3 if needs_load else [("0", None)] * 2
    assert calls == [("heavy", {"rate": 50}), *later]


@pytest.mark.parametrize(("cost", "reserve"), [(0.004, 0.1), (0.1, 0.3), (0.2, 0.4), (0.3, 0)])
def test_a_costly_run_leaves_enough_to_measure_its_recurrence_once(cost, reserve):
    assert exact.ExactShrinking._reserve(SimpleNamespace(_cost=cost)) == pytest.approx(reserve)


@pytest.mark.medium
def test_the_cost_of_the_full_load_is_kept_even_if_no_run_counts(tmp_path, monkeypatch, capsys):
    run, measured = RunDirectory(tmp_path), Recurrence(run_cpu_s=6.0)
    run.virtual_inputs.parent.mkdir()
    run.virtual_inputs.touch()
    run.write_result(FAILED)
    found = {"shrunk": str(tmp_path), "stopped_by": "budget", "reproduced": True}
    monkeypatch.setattr(cli, "shrink", lambda *_, **__: found)
    monkeypatch.setattr(cli, "measure_recurrence", lambda *_, **__: measured)
    assert caller(capsys)("shrink", tmp_path, "--json").code == 1
    assert run.read_result().recurrence == measured
