"""Operators' mistakes in simulated worlds: they are survived, and each rule about them is missed where it is gone."""

from typing import Final

import pytest
from msgspec import structs

from gong.harness.simulation.programs.rates import MS, SECOND, US, Rates
from gong.harness.store.simulation.simulators import find_simulator
from gong.harness.store.simulation.worlds.world import MISTAKES, Fault, Kind, Size, World

pytestmark = pytest.mark.slow

CALM: Final = Rates(delay_min=100 * US, delay_mean=300 * US, sync_mean=1 * MS)


def world(kind: Kind, protocol: str = "multipaxos") -> World:
    at = 700 * MS
    mistake = Fault(number=1, kind=kind, at=at, target=2, other=3, until=at + 500 * MS)
    return World(
        seed=1,
        protocol=protocol,
        replicas=3,
        spares=2 if kind is Kind.EDIT_MEMBERS else 0,
        clients=3,
        operations=60,
        keys=2,
        think_mean=60 * MS,
        horizon=2 * SECOND,
        election_ticks=20,
        heartbeat_ticks=3,
        lease_ticks=20 if kind is Kind.OTHER_LEASES else 0,
        rates=CALM,
        is_founded=True,
        faults=(mistake,),
    )


@pytest.mark.parametrize("floor", ["core", "runtime"])
@pytest.mark.parametrize("kind", MISTAKES, ids=lambda kind: kind.value)
def test_a_mistake_is_survived(floor: str, kind: Kind) -> None:
    outcome = find_simulator(floor).run(world(kind))
    assert (outcome.failure, outcome.undecided) == (None, "")
    assert outcome.effects[kind.value] > 0
    if kind is Kind.RESTORE_COPY:
        assert outcome.effects["old-copy-noticed"] > 0
    if kind is Kind.EDIT_MEMBERS:
        assert outcome.effects["turned-away"] > 1


@pytest.mark.parametrize("floor", ["core", "runtime"])
@pytest.mark.parametrize("protocol", ["epaxos", "spaxos"])
def test_a_stale_data_directory_is_detected_in_a_leaderless_protocol(
    floor: str, protocol: str
) -> None:
    # With this seed it votes between copy and mistake.
    copied = structs.replace(world(Kind.RESTORE_COPY, protocol), seed=2)
    outcome = find_simulator(floor).run(copied)
    assert outcome.failure is None
    assert outcome.effects["old-copy-noticed"] > 0


@pytest.mark.parametrize("floor", ["core", "runtime"])
@pytest.mark.parametrize("protocol", ["multipaxos", "epaxos", "spaxos"])
def test_a_mistyped_protocol_keeps_a_cluster_from_beginning_until_it_is_corrected(
    floor: str, protocol: str
) -> None:
    mistaken = world(Kind.MISTYPE_PROTOCOL, protocol)
    mistaken = structs.replace(mistaken, faults=(structs.replace(mistaken.faults[0], at=0),))
    simulator = find_simulator(floor)
    outcome = simulator.run(mistaken)
    assert outcome.failure is None
    assert outcome.marks["a journal in which nothing stands yet is begun again"] > 0
    failure = simulator.run(structs.replace(mistaken, mutant="protocols-not-compared")).failure
    assert failure is not None
    assert "belongs to replica 2 of cluster" in failure.what


@pytest.mark.parametrize("floor", ["core", "runtime"])
@pytest.mark.parametrize("protocol", ["multipaxos", "epaxos", "spaxos"])
def test_a_second_cluster_does_harm_only_if_cluster_ids_are_not_compared(
    floor: str, protocol: str
) -> None:
    mistaken = structs.replace(world(Kind.MISTYPE_DATA_DIR, protocol), snapshot_slots=5)
    simulator = find_simulator(floor)
    outcome = simulator.run(mistaken)
    assert outcome.failure is None
    if floor == "core":
        assert outcome.effects["other-cluster-refused"] > 0
    else:
        assert outcome.marks["a replica of another cluster is refused"] > 0
    planted = structs.replace(mistaken, mutant="cluster-ids-not-compared")
    assert simulator.run(planted).failure is not None


def test_a_data_dir_may_be_corrected_before_the_second_cluster_is_founded() -> None:
    """In this run a peer also loses power while a link waits for its cluster id."""
    simulator = find_simulator("runtime")
    assert simulator.run(simulator.draw_world(830012, Size(protocol="spaxos"))).failure is None


@pytest.mark.parametrize("amount", [0, 1])
def test_a_replica_rejects_a_link_meant_for_another_replica(amount: int) -> None:
    mistaken = world(Kind.MISTYPE_ADDRESS)
    fault = structs.replace(mistaken.faults[0], amount=amount)
    mistaken = structs.replace(mistaken, faults=(fault,), is_founded=False)
    outcome = find_simulator("runtime").run(mistaken)
    assert outcome.failure is None
    assert outcome.effects["mistype-address"] > 0
    planted = structs.replace(mistaken, mutant="takes-misdirected-links")
    failure = find_simulator("runtime").run(planted).failure
    assert failure is not None
    assert failure.rule == "links"


@pytest.mark.parametrize("target", [1, 2, 3])
@pytest.mark.parametrize("protocol", ["multipaxos", "epaxos", "spaxos"])
def test_a_copy_of_a_running_replica_is_detected_regardless_of_the_proposer(
    protocol: str, target: int
) -> None:
    """Whoever proposes tells nobody else of its own votes."""
    copied = world(Kind.RESTORE_COPY, protocol)
    fault = structs.replace(copied.faults[0], target=target, amount=1)
    outcome = find_simulator("runtime").run(structs.replace(copied, faults=(fault,)))
    assert outcome.failure is None
    assert outcome.effects["old-copy-noticed"] > 0


def test_a_replica_detects_a_stale_data_directory_from_its_own_records() -> None:
    # With this seed it is stopped, and its machine goes on.
    planted = structs.replace(world(Kind.RESTORE_COPY), seed=2, mutant="forgets-itself")
    failure = find_simulator("runtime").run(planted).failure
    assert failure is not None
    assert failure.rule == "old copies"


@pytest.mark.parametrize("seed", [900292, 900326])
def test_a_disk_failure_during_startup_is_not_blamed_on_the_replica(seed: int) -> None:
    """A bit flips when it has read its journal; and one that was wiped is started again after a failed read."""
    simulator = find_simulator("runtime")
    assert simulator.run(simulator.draw_world(seed, Size(protocol="spaxos"))).failure is None


def test_a_scenario_in_which_a_replica_votes_from_a_stale_directory_passes() -> None:
    simulator = find_simulator("core")
    assert simulator.run(simulator.draw_world(910057, Size(protocol="spaxos"))).failure is None


@pytest.mark.parametrize("seed", [801589, 801700])
def test_a_new_replica_does_not_mistake_a_peers_lost_disk_for_its_own(seed: int) -> None:
    """Some have begun, and one of them has lost its disk: it does not know the directories of the others."""
    simulator = find_simulator("core")
    assert simulator.run(simulator.draw_world(seed, Size())).failure is None


def test_an_old_copy_that_several_notice_is_replaced_once() -> None:
    copied = structs.replace(world(Kind.RESTORE_COPY, "spaxos"), replicas=4, seed=2)
    assert find_simulator("core").run(copied).failure is None


@pytest.mark.parametrize(
    ("mutant", "rule"), [("", None), ("full-is-broken", "refuses a good disk")]
)
def test_a_full_disk_does_not_stop_a_replica(mutant: str, rule: str | None) -> None:
    full = structs.replace(world(Kind.FILL_DISK), is_founded=False, snapshot_slots=3, mutant=mutant)
    outcome = find_simulator("runtime").run(full)
    assert (outcome.failure and outcome.failure.rule) == rule
    assert outcome.effects["fill-disk"] > 0


@pytest.mark.parametrize("protocol", ["multipaxos", "epaxos"])
def test_a_journal_without_any_space_waits_for_it(protocol: str) -> None:
    """Where the replica crashes meanwhile, it has kept what it has told others."""
    full = world(Kind.FILL_DISK, protocol)
    crash = Fault(number=2, kind=Kind.CRASH, at=1100 * MS, target=2, until=1300 * MS)
    faults = (structs.replace(full.faults[0], amount=1), crash)
    full = structs.replace(full, is_founded=False, faults=faults)
    assert find_simulator("runtime").run(full).failure is None
    planted = structs.replace(full, mutant="full-is-written")
    failure = find_simulator("runtime").run(planted).failure
    assert failure is not None
    assert failure.rule in ("votes", "refuses a good disk")


def test_a_replica_that_finds_no_room_for_its_first_journal_is_started_again() -> None:
    late = world(Kind.LATE_MEMBER)
    full = Fault(number=2, kind=Kind.FILL_DISK, at=0, target=2, until=1500 * MS, amount=1)
    outcome = find_simulator("runtime").run(structs.replace(late, faults=(*late.faults, full)))
    assert outcome.failure is None
    assert outcome.effects["stopped-by-disk"] > 0


@pytest.mark.parametrize(
    ("mutant", "rule"), [("", None), ("out-of-files-is-the-end", "OSError in the code")]
)
def test_a_process_without_files_for_connections_tries_again(mutant: str, rule: str | None) -> None:
    used_up = world(Kind.USE_UP_FILES)
    crash = Fault(number=2, kind=Kind.CRASH, at=800 * MS, target=2, until=900 * MS)
    faults = (*used_up.faults, crash)
    used_up = structs.replace(used_up, is_founded=False, faults=faults, mutant=mutant)
    outcome = find_simulator("runtime").run(used_up)
    assert (outcome.failure and outcome.failure.rule) == rule
    assert outcome.effects["use-up-files"] > 0


@pytest.mark.parametrize(("mutant", "rule"), [("", None), ("never-dials-anew", "stuck")])
def test_a_link_that_leads_nowhere_is_opened_anew(mutant: str, rule: str | None) -> None:
    forgotten = world(Kind.FORGET_CONNECTIONS)
    # Of two only both are a majority.
    forgotten = structs.replace(forgotten, replicas=2, is_founded=False, mutant=mutant)
    outcome = find_simulator("runtime").run(forgotten)
    assert (outcome.failure and outcome.failure.rule) == rule
    assert outcome.effects["forget-connections"] > 0
    if not mutant:
        assert outcome.marks["a link on which nobody is heard is replaced"] > 0


@pytest.mark.parametrize("protocol", ["multipaxos", "mdl", "epaxos"])
def test_a_client_that_reaches_only_one_replica_is_served(protocol: str) -> None:
    """With a leader, mostly by way of a follower."""
    calm = structs.replace(
        world(Kind.LOSE_DISK, protocol), faults=(), is_founded=False, remote=3, operations=6
    )
    outcome = find_simulator("runtime").run(calm)
    assert outcome.failure is None
    if protocol != "epaxos":
        assert outcome.marks[
            "a client who does not reach the leader is served by way of a follower"
        ]


def test_a_client_that_reaches_only_one_machine_is_served_by_all_shards() -> None:
    """The simulator had kept another machine for each shard, and cut both off for the others."""
    calm = structs.replace(world(Kind.LOSE_DISK, "mdl"), faults=(), is_founded=False, operations=6)
    shared = structs.replace(calm, shards=2, shared_machines=True, coordination="fast", remote=3)
    assert find_simulator("runtime").run(shared).failure is None


def test_a_replica_added_to_the_config_before_bootstrap_is_a_member() -> None:
    """Seed 201000 of 22af5d6: all five had begun together, and the simulator knew of three."""
    mistaken = world(Kind.EDIT_MEMBERS)
    crash = Fault(number=2, kind=Kind.CRASH, at=1 * MS, target=1, until=900 * MS)
    early = structs.replace(mistaken, faults=(crash, *mistaken.faults))
    assert find_simulator("runtime").run(early).failure is None


@pytest.mark.parametrize("seed", [210020, 210032])
def test_a_client_that_reaches_one_of_many_replicas_is_served(seed: int) -> None:
    """Of 1211a42. In 210020 that one was no member, which was the simulator's mistake.

    In 210032 the client had forgotten that nobody answers for the leader when it had tried all others.
    """
    outcome = find_simulator("runtime").run(find_simulator("runtime").draw_world(seed, Size()))
    assert outcome.failure is None


@pytest.mark.parametrize(
    ("floor", "mutant", "seed"),
    [
        ("core", "blind-to-directory-ids", 105),
        ("core", "file-makes-members", 123),
        ("core", "file-over-journal", 123),
        ("core", "old-copy-unnoticed", 73),
        ("core", "settings-not-compared", 334),
        ("core", "protocols-not-compared", 28),
        ("runtime", "file-makes-members", 144),
        ("runtime", "old-copy-unnoticed", 42),
        ("runtime", "sends-everybody-away", 8),
        ("runtime", "takes-misdirected-links", 5),
        ("runtime", "out-of-files-is-the-end", 2),
        ("runtime", "never-dials-anew", 3),
    ],
)
def test_removing_a_rule_makes_its_seed_fail(floor: str, mutant: str, seed: int) -> None:
    simulator = find_simulator(floor)
    planted = simulator.draw_world(
        seed, Size(mutant=mutant, operations=40 if floor == "runtime" else None)
    )
    assert simulator.run(planted).failure is not None
    assert simulator.run(structs.replace(planted, mutant="")).failure is None
