"""The default invariants accept correct protocols with snapshots and membership changes."""

from collections import Counter
from types import SimpleNamespace

import pytest

from gong.harness.store.simulation.judging.executions import Executions
from gong.harness.store.simulation.judging.watching import CountingStore, Violation
from gong.harness.store.simulation.simulators import find_simulator
from gong.harness.store.simulation.worlds.world import Size
from gong.node.state_machine.kv import KeyValueStore
from gong.node.types import Command
from gong.node.wire.kv import Append, encode_operation
from gong.node.wire.messages import Executed

pytestmark = pytest.mark.slow


def failures(name, floor="core", seeds=8):
    simulator, size = (
        find_simulator(floor),
        Size(protocol=f"tests.support.node.renamed_protocols:{name}"),
    )
    outcomes = (simulator.run(simulator.draw_world(seed, size)) for seed in range(seeds))
    return [outcome.failure.rule for outcome in outcomes if outcome.failure is not None]


@pytest.mark.parametrize("name", ["MULTIPAXOS", "EPAXOS", "SPAXOS"])
def test_a_correct_protocol_passes_although_it_restores_snapshots(name, monkeypatch):
    followed = Counter()
    on_restored = Executions.on_restored

    def note(self, replica, slot):
        on_restored(self, replica, slot)
        followed[self._progress[replica.number] is not None] += 1

    monkeypatch.setattr(Executions, "on_restored", note)
    assert failures(name) == []
    assert followed[True] > 10 * followed[False]


@pytest.mark.parametrize(("name", "floor"), [("MDL", "core"), ("MULTIPAXOS", "runtime")])
def test_so_do_ordered_sessions_and_whole_replicas(name, floor):
    assert failures(name, floor, seeds=2) == []


def test_a_snapshot_that_loses_the_keys_is_found(monkeypatch):
    monkeypatch.setattr(KeyValueStore, "capture", lambda _: {})
    assert "restored state" in failures("MULTIPAXOS")


@pytest.mark.parametrize(("number", "rule"), [(1, "exactly once"), (3, "equal changes")])
def test_executions_are_still_checked_after_a_restore(number, rule):
    """Replica 2 restores the state after write 1, and then repeats that write or skips write 2."""
    watcher = Executions([1, 2])
    first, second = (SimpleNamespace(number=number, store=CountingStore()) for number in (1, 2))

    def execute(replica, number):
        body = encode_operation(Append("k", str(number)))
        answer = Executed(7, number, replica.store.execute(body))
        watcher.on_executed(replica, number, [Command(7, number, 0, body)], [answer])

    watcher.on_started(first)
    watcher.on_started(second)
    execute(first, 1)
    watcher.on_captured(first, 1, b"")
    execute(first, 2)
    second.store.apply(Append("k", "1"))
    watcher.on_restored(second, 1)
    with pytest.raises(Violation) as raised:
        execute(second, number)
    assert raised.value.rule == rule
