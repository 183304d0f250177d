"""A protocol of one's own, without a leader: run, watched and judged without a change anywhere else."""

import json

import pytest
from click.testing import CliRunner

from gong.harness.exit_codes import ExitCode
from gong.harness.store.cli.mutants import command as mutants
from gong.harness.store.simulation.judging.executions import Executions
from gong.harness.store.simulation.judging.outcome import Outcome
from gong.harness.store.simulation.judging.watching import Watched
from gong.harness.store.simulation.simulators import find_simulator
from gong.harness.store.simulation.worlds.world import Size
from gong.node.types import ReplicaId

pytestmark = pytest.mark.slow

NAME = "tests.support.node.toy_protocol:TOY"


def run(seed: int, *, floor: str = "core") -> Outcome:
    there = find_simulator(floor)
    return there.run(there.draw_world(seed, Size(protocol=NAME)))


@pytest.mark.parametrize(("floor", "seeds"), [("core", range(12)), ("runtime", range(2))])
def test_toy_protocol_scenarios_pass(floor: str, seeds: range) -> None:
    outcomes = [run(seed, floor=floor) for seed in seeds]
    assert [outcome.failure for outcome in outcomes] == [None for _ in seeds]
    assert sum(outcome.crashes for outcome in outcomes) > len(seeds) // 2
    assert sum(outcome.completed for outcome in outcomes) > 10 * len(seeds)


def test_replicas_execute_in_different_orders(monkeypatch: pytest.MonkeyPatch) -> None:
    orders: dict[ReplicaId, list[object]] = {}
    on_executed = Executions.on_executed

    def note(self: Executions, replica: Watched, slot: int, *rest: object) -> None:
        orders.setdefault(replica.number, []).append(rest[0])
        on_executed(self, replica, slot, *rest)  # type: ignore[arg-type]

    monkeypatch.setattr(Executions, "on_executed", note)
    assert run(7).failure is None
    shortest = min(map(len, orders.values()))
    assert len({str(order[:shortest]) for order in orders.values()}) > 1


def test_orders_that_differ_where_it_matters_are_found() -> None:
    result = CliRunner().invoke(
        mutants,
        ["--protocol", NAME, "--budget", "50", "--jobs", "1", "--json"],
        standalone_mode=False,
    )
    (bug,) = json.loads(result.stdout)["mutants"]
    assert (bug["protocol"], bug["name"], bug["found"]) == (NAME, "nothing-conflicts", True)
    assert bug["rule"] == "equal changes"
    assert bug["repeat"].endswith(f"--protocol {NAME} --mutant nothing-conflicts")
    assert result.return_value is ExitCode.VALID
