"""Whole replicas and clients in simulated worlds: what repeats, what is played, what is noticed."""

import os
import subprocess
import sys
from pathlib import Path
from textwrap import dedent

import pytest
from msgspec import structs

from gong.harness.simulation.programs import simulation
from gong.harness.simulation.programs.draws import MILLION
from gong.harness.simulation.programs.rates import MS, SECOND, US, Rates, healthy
from gong.harness.simulation.programs.trace import Trace
from gong.harness.store.simulation.campaigns.pool import open_executor
from gong.harness.store.simulation.campaigns.seeds import run_seeds
from gong.harness.store.simulation.judging.outcome import FailureKind
from gong.harness.store.simulation.judging.watching import Event
from gong.harness.store.simulation.replicas import draw_world, run
from gong.harness.store.simulation.replicas.decode_traffic import describe
from gong.harness.store.simulation.replicas.simulated_clients import SimulatedClients
from gong.harness.store.simulation.showing.story import story_of
from gong.harness.store.simulation.simulators import find_simulator
from gong.harness.store.simulation.worlds.world import Fault, Kind, Size, World
from gong.node.core.interface import Tick
from gong.node.core.multipaxos import MultiPaxos
from gong.node.types import ClientId, ReplicaId, RequestNumber, Role
from gong.node.wire.framing import frame
from gong.node.wire.messages import (
    CLIENT_CODEC,
    FRAME_BYTES_MAX,
    PeerHello,
    Request,
)
from gong.node.wire.preface import Speaker, preface
from tests.support.node.codecs import PEER_CODEC

CALM = Rates(delay_min=100 * US, delay_mean=300 * US, sync_mean=1 * MS)


def world(*faults: Fault, seed: int = 1, mutant: str = "", replicas: int = 3) -> World:
    return World(
        seed=seed,
        replicas=replicas,
        clients=3,
        operations=75,
        keys=2,
        think_mean=60 * MS,
        horizon=2 * SECOND,
        rates=CALM,
        faults=faults,
        mutant=mutant,
    )


def fault(kind: Kind, *, at: int = 800 * MS, target: int = 1, **named: object) -> Fault:
    return Fault(number=1, kind=kind, at=at, target=target, until=at + 300 * MS, **named)  # type: ignore[arg-type]


@pytest.mark.slow
def test_every_request_is_answered_in_a_scenario_without_faults() -> None:
    outcome = run(world())
    assert outcome.failure is None
    assert outcome.operations == outcome.completed == 78
    assert not {kind.value for kind in Kind} & set(outcome.effects)
    assert outcome.crashes == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("struck", "effect"),
    [
        (fault(Kind.CRASH), "crash"),
        (fault(Kind.CRASH_AT_FAILPOINT, where="before-save"), "crash-at-failpoint"),
        (fault(Kind.CRASH_AT_FAILPOINT, where="after-send"), "crash-at-failpoint"),
        (fault(Kind.PAUSE), "pause"),
        (fault(Kind.SLOW, amount=5 * MS), "slow"),
        (fault(Kind.CUT, other=2), "cut"),
        (fault(Kind.CUT_BOTH, other=2), "cut-both"),
        (fault(Kind.ISOLATE), "isolate"),
        (fault(Kind.RING), "ring"),
        (fault(Kind.CUT_LEADERS, amount=30 * MS), "cut-leaders"),
        (fault(Kind.STRAND_LEADER), "strand-leader"),
        (fault(Kind.SUSPEND_LEADER), "suspend-leader"),
        (fault(Kind.USURP_LEADER, amount=5 * MS), "usurp-leader"),
        (fault(Kind.TURN_BACK, amount=5 * MS), "turn-back"),
        (fault(Kind.CLOCK_RATE, amount=2 * MILLION), "clock-rate"),
        (fault(Kind.FAIL_FSYNC), "fail-fsync"),
        (fault(Kind.CLIENT_CRASH, target=101), "client-crash"),
    ],
    ids=lambda value: value if isinstance(value, str) else value.where or value.kind.name.lower(),
)
def test_every_kind_of_fault_takes_effect_and_is_survived(struck: Fault, effect: str) -> None:
    outcome = run(world(struck))
    assert outcome.failure is None
    assert outcome.effects[effect] > 0
    assert outcome.operations >= 30


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_clients_are_served_again_two_seconds_after_their_leader_was_killed(seed: int) -> None:
    """With the timing of a real cluster, and on its clocks: a busy machine changes nothing."""
    trace = Trace(is_kept=True)
    crash = structs.replace(fault(Kind.CRASH_LEADER), until=60 * SECOND)
    played = structs.replace(world(crash, seed=seed), election_ticks=30, horizon=4 * SECOND)
    outcome = run(played, trace=trace)
    assert (outcome.failure, outcome.crashes) == (None, 1)
    # What had been answered before may still be on its way.
    again = min(e.at for e in trace.events if e.kind == "done" and e.at > crash.at + 10 * MS)
    assert again < crash.at + 2 * SECOND


@pytest.mark.slow
@pytest.mark.parametrize(("mutant", "rule"), [("", None), ("local-reads", "fresh reads")])
def test_an_answer_from_a_state_older_than_the_query_is_seen(mutant: str, rule: str | None) -> None:
    """What the client port is asked, and what the state machine reads, meet in one invariant."""
    stranded = fault(Kind.STRAND_LEADER)
    asked = structs.replace(world(stranded, mutant=mutant), readers=1, restless=2)
    failure = run(asked).failure
    assert (failure and failure.rule) == rule


@pytest.mark.slow
@pytest.mark.parametrize("kind", [Kind.CLOCK_STEP, Kind.CLOCK_STROBE])
def test_a_wall_clock_fault_takes_effect_when_the_clock_is_read(kind: Kind) -> None:
    # Replica 2 is frozen in the liveness phase, so that it logs no election then.
    wrong = fault(kind, amount=SECOND, target=2)
    calm = run(world(wrong))
    assert calm.failure is None
    assert kind.value not in calm.effects  # it had nothing to log
    crash = Fault(number=2, kind=Kind.CRASH, at=870 * MS, target=2, until=890 * MS)
    outcome = run(world(wrong, crash))
    assert outcome.failure is None
    assert outcome.effects[kind.value] > 0


@pytest.mark.slow
def test_a_replica_starts_on_the_second_try_after_a_transient_read_error() -> None:
    crash = fault(Kind.CRASH)
    outcome = run(world(structs.replace(fault(Kind.FAIL_READ, at=700 * MS), number=2), crash))
    assert outcome.failure is None
    assert outcome.effects["fail-read"] == outcome.effects["stopped-by-disk"] == 1


@pytest.mark.slow
def test_a_damaged_replica_refuses_to_start_and_the_cluster_continues() -> None:
    flip = structs.replace(fault(Kind.FLIP_BIT, at=1000 * MS), number=2)
    outcome = run(world(flip, fault(Kind.CRASH, at=1100 * MS)))
    assert outcome.failure is None
    assert outcome.effects["flip-bit"] == outcome.effects["stopped-by-disk"] == 1
    assert not outcome.unavailable


@pytest.mark.slow
def test_a_scenario_has_the_same_outcome_when_run_first_or_last_in_a_process() -> None:
    worlds = [draw_world(seed, Size(operations=30)) for seed in (4, 5, 6)]
    first = [run(each) for each in worlds]
    assert [run(each) for each in reversed(worlds)] == first[::-1]


@pytest.mark.slow
def test_a_worker_process_simulates_the_same_run_as_this_process() -> None:
    size = Size(replicas=5)
    with open_executor(2, floor="runtime") as executor:
        batches = [executor.submit(run_seeds, "runtime", size, n, n + 2) for n in (3, 5)]
        there = [each.trace_hash for batch in batches for each in batch.result()]
    assert there == [run(draw_world(seed, size)).trace_hash for seed in range(3, 7)]


@pytest.mark.slow
def test_a_scenario_has_the_same_outcome_in_a_process_with_another_hash_seed() -> None:
    script = """
        from gong.harness.store.simulation.replicas import draw_world, run
        from gong.harness.store.simulation.worlds.world import Size
        for seed in (7, 4):
            print(run(draw_world(seed, Size(operations=30))).trace_hash)
    """
    here = [run(draw_world(seed, Size(operations=30))).trace_hash for seed in (7, 4)]
    for hash_seed in ("1", "2"):
        there = subprocess.run(
            [sys.executable, "-c", dedent(script)],
            env={**os.environ, "PYTHONHASHSEED": hash_seed},
            cwd=Path(__file__).parents[2],
            check=True,
            capture_output=True,
            text=True,
        ).stdout.split()
        assert there == here


@pytest.mark.slow
def test_the_trace_records_the_events_of_the_run() -> None:
    trace = Trace(is_kept=True)
    outcome = run(world(fault(Kind.CRASH)), trace=trace)
    assert outcome.trace_hash == trace.digest()
    kinds = {event.kind for event in trace.events if event.host == "replica 1"}
    assert {"start", "serve", "send", "deliver", "note", "crash", "restart"} <= kinds


def test_a_stream_chunk_is_described_by_its_messages() -> None:
    hello = PeerHello("test", ReplicaId(1), ReplicaId(2), 5)
    request = Request(ClientId(1), RequestNumber(2), RequestNumber(1), b"x")
    frames = [
        frame(codec.encode(message), FRAME_BYTES_MAX)
        for codec, message in ((PEER_CODEC, hello), (CLIENT_CODEC, request))
    ]
    assert describe(PEER_CODEC, b"".join(frames)).split("\n") == [repr(hello), repr(request)]
    first = preface(Speaker.PEER) + frames[0]
    assert describe(PEER_CODEC, first) == repr(hello)
    for piece in (b"", frames[0][:-1], b"GET / HTTP/1.1"):
        assert describe(PEER_CODEC, piece) == repr(piece)


@pytest.mark.slow
def test_the_last_phase_is_healthy(monkeypatch: pytest.MonkeyPatch) -> None:
    """It was not: with slow disks and short elections a cluster was called stuck (seed 512)."""
    seen = []
    read_finally = SimulatedClients.read_finally

    async def note(self: SimulatedClients) -> None:
        seen.append(self._simulation.rates)
        await read_finally(self)

    monkeypatch.setattr(SimulatedClients, "read_finally", note)
    slow = structs.replace(CALM, loss=1, duplicate=1, late=1, sync_stall=1, sync_mean=30 * MS)
    run(structs.replace(world(), rates=slow, operations=3))
    assert seen == [healthy(slow)]
    assert healthy(slow).sync_mean < slow.sync_mean


@pytest.mark.slow
def test_a_diagram_names_the_messages() -> None:
    story = story_of(world(), "runtime", "")
    said = [story.words(event) for event in story.events if event.kind == "send"]
    for message in ("Introduction", "Heartbeat", "Accept ", "Accepted", "Request", "Executed"):
        assert any(message in words for words in said), message
    assert not [words for words in said if words.endswith(" bytes")]
    assert {"Heartbeat", "Request"} <= {story.type_of(event) for event in story.events}


@pytest.mark.slow
def test_reseeding_changes_only_later_events() -> None:
    past, future = Trace(is_kept=True), Trace(is_kept=True)
    run(world(), trace=past)
    run(structs.replace(world(), reseed=5, reseed_at=SECOND), trace=future)

    def before(trace: Trace) -> list[object]:
        return [event for event in trace.events if event.at < SECOND]

    assert before(past) == before(future)
    assert past.digest() != future.digest()


@pytest.mark.slow
def test_generated_scenarios_pass() -> None:
    for seed in range(12):
        outcome = run(draw_world(seed, Size()))
        assert outcome.failure is None, f"seed {seed}: {outcome.failure}"


@pytest.mark.slow
def test_an_injected_bug_is_detected() -> None:
    for mutant in ("no-fsync", "dedup-by-number-only", "half-is-enough"):
        outcomes = (run(draw_world(seed, Size(mutant=mutant))) for seed in range(10))
        assert any(outcome.failure is not None for outcome in outcomes), mutant


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mutant", "rule", "first_seed"),
    [
        ("no-fsync", "promises", 0),
        ("sync-then-write", "votes", 17),
        ("name-not-durable", "promises", 0),
        ("promise-not-durable", "promises", 0),
        ("half-is-enough", "chosen by a quorum", 0),
        ("dedup-by-number-only", "exactly once", 0),
        ("count-duplicate-votes", "chosen by a quorum", 0),
    ],
)
def test_internal_invariants_detect_a_bug_before_any_client_sees_it(
    mutant: str, rule: str, first_seed: int
) -> None:
    """Other rules may see it first in another world; no client does."""
    seeds = range(first_seed, first_seed + 30)
    outcomes = (run(draw_world(seed, Size(mutant=mutant))) for seed in seeds)
    failures = (outcome.failure for outcome in outcomes if outcome.failure is not None)
    for failure in failures:
        assert failure.kind is FailureKind.INVARIANT
        if failure.rule == rule:
            return
    raise AssertionError(f"no world in which {rule!r} sees it first")


class _Loops(MultiPaxos):
    """A core that never comes back from a tick, once it leads."""

    def step(self, event: Event, /) -> None:
        super().step(event)
        while isinstance(event, Tick) and self.role is Role.LEADER:
            pass


@pytest.mark.slow
def test_code_that_loops_for_ever_is_a_failure_that_repeats(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(simulation, "STUCK_S", 1.0)
    first, again = run(world(), core=_Loops), run(world(), core=_Loops)
    assert first.failure is not None
    assert (first.failure.kind, first.failure.rule) == (FailureKind.LIVENESS, "hangs")
    assert "Driver.run" in first.failure.what
    assert (first.failure, first.trace_hash) == (again.failure, again.trace_hash)


@pytest.mark.slow
def test_a_crash_at_a_failpoint_may_wait_for_a_write_that_can_be_torn() -> None:
    crash = fault(Kind.CRASH_AT_FAILPOINT, where="before-sync")
    assert run(world(crash)).crashes == 1
    assert run(world(structs.replace(crash, amount=10**9))).crashes == 0


def test_a_client_bug_of_another_simulation_level_cannot_be_injected() -> None:
    with pytest.raises(ValueError, match="runs the real clients"):
        run(world(mutant="silence-is-failure"))


def test_the_simulation_level_is_found_by_name() -> None:
    floor = find_simulator("runtime")
    assert floor.run is run
    assert floor.draw_world is draw_world


@pytest.mark.slow
def test_nothing_on_the_real_file_system_is_touched() -> None:
    """A run crashes, opens journals again and judges: Python would report every real file of it."""
    script = """
        import sys
        from gong.harness.store.simulation.replicas import draw_world, run
        from gong.harness.store.simulation.worlds.world import Size

        FILES = ("open", "os.", "shutil.", "tempfile.", "glob.", "pathlib.", "sqlite3.")
        touched = []

        def note(event, arguments):
            # The checker, afterwards, asks /proc how much memory it takes.
            if event.startswith(FILES) and not str(arguments[0]).startswith("/proc/"):
                touched.append((event, arguments[:1]))

        run(draw_world(1, Size(operations=10)))  # whatever is imported late is imported now
        sys.addaudithook(note)
        outcome = run(draw_world(8, Size(operations=40)))
        assert outcome.crashes and outcome.completed, outcome
        assert not touched, touched
        open("/dev/null").close()
        assert touched, "the hook hears nothing"
    """
    subprocess.run(
        [sys.executable, "-c", dedent(script)], cwd=Path(__file__).parents[2], check=True
    )


@pytest.mark.slow
def test_a_replica_that_dies_right_after_it_has_sent_its_vote_has_cast_it() -> None:
    """The simulator would take note of the vote behind the failpoint, and so never."""
    outcome = run(draw_world(140, Size()))
    assert outcome.failure is None
    assert outcome.effects["crash-at-failpoint"] > 0
