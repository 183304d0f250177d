"""What a round owes to a server or an embedded store, in the order of the first turns.

The order and the storms' share follow the finds of each item for its CPU time, which
`benchmarks.harness.finds_by_item` measures.
"""

from collections.abc import Iterator
from itertools import chain
from typing import Final

from gong.harness.faults.coverage.handover import Focus
from gong.harness.faults.coverage.housekeeping import CRASHES
from gong.harness.faults.drills.work import BULK_WRITES
from gong.harness.faults.fault import Need
from gong.harness.formatting.plurals import count_of
from gong.harness.planning.essentials import essential_kinds
from gong.harness.planning.groups import hits_disks, importance, is_ordinary
from gong.harness.planning.memory import Assignment
from gong.harness.planning.recipes.drills import expects_snapshots, faults_at_points, with_keys
from gong.harness.search.rounds.obligation import Measure, Obligation, Shape
from gong.harness.search.rounds.possibilities import Possibilities, in_turns, operations_of

_REQUESTS: Final = 2000
_FEW_REQUESTS: Final = 200
"""A workload needs only these if a richer one has all of its operations."""
_BULK_SERVED: Final = BULK_WRITES * 9 // 10
"""A healthy server may refuse a few of the writes."""
_STORM_SHARE: Final = 0.25
"""The first storm finds the most bugs of any item, but further ones find fewer than the scenarios."""
_MAIN_KINDS: Final = 10
"""The first run of a search injects two kinds of fault, and one further run has time for eight."""


def of_servers(test: Possibilities) -> Iterator[Obligation]:
    """Begin with two cheap runs, which also show what the system costs."""
    if kinds := essential_kinds(test.usual):
        sizes = test.full_sizes
        yield from test.owe("kills and partitions", 1, Measure.ESSENTIALS, kinds=kinds, sizes=sizes)
    else:
        yield from test.owe("kills and partitions")
    yield from test.owe("racing writes")
    yield from test.owe("storm", kinds=["storm"], cpu_share=_STORM_SHARE, carries_workloads=True)
    # What is particular to this system alternates with the faults of its leader.
    of_leader = _of_replication(test) if test.usual.has_leader else ()
    yield from in_turns(of_leader, _particular(test))
    if test.usual.has_leader:
        yield from (*_kills_of_voters(test), *_at_crash_points(test))
    yield from test.owe(
        "crashes while catching up",
        measure=Measure.POINTS,
        kinds=["catching-up-crashes"],
        focus=Focus(),
        workloads=with_keys(test.usual),
    )
    yield from test.owe("progress", 4)
    # On a single node, a recovery is all that a kill can test, and the storage drills do that better.
    if test.usual_size > 1:
        yield from _kills_during_stalls(test)
    yield from in_turns(_of_storage(test), _of_races(test), _of_failovers(test))


def _particular(test: Possibilities) -> Iterator[Obligation]:
    """Yield what follows from the declarations of the adapter and the test."""
    usual = test.usual
    # The bugs of isolation are races.
    races = _of_races(test) if usual.has_transactions else ()
    # A single node relies on its storage alone, and without a known leader there is little else to aim at.
    is_storage_first = test.sizes[0] == 1 or not usual.has_leader
    yield from in_turns(
        races,
        _of_workloads(test, test.workloads[1:]),
        _at_crash_points(test) if is_storage_first else (),
        _kills_after_maintenance(test),
        _rolling_upgrade(test),
    )
    yield from _of_recommended_faults(test)


def _of_replication(test: Possibilities) -> Iterator[Obligation]:
    yield from test.owe_each_kind("elections", 3)
    # A server may take snapshots by itself, so it gets one run even if its test declares nothing.
    amount, measure = (10, Measure.FAULTS) if expects_snapshots(test.usual) else (1, Measure.RUNS)
    yield from test.owe(
        "catching up", amount, measure, kinds=["catching-up"], workloads=with_keys(test.usual)
    )
    # This finds less than the crash points, but it is cheap, and gives a short search its breadth.
    yield from _one_of_each(test, "the main kinds of fault", _ordinary_kinds(test)[:_MAIN_KINDS])


def _kills_of_voters(test: Possibilities) -> list[Obligation]:
    if not test.usual.allows("kill-voters"):
        return []
    name, kinds, sizes = "kills of voters", ["kill-voters"], test.full_sizes
    return test.owe("one of each fault", 2, Measure.FAULTS, name=name, kinds=kinds, sizes=sizes)


def _of_failovers(test: Possibilities) -> Iterator[Obligation]:
    if not test.usual.has_leader:
        yield from _of_replication(test)
    # The largest minority of three nodes is the leader alone, so five test more. The drill has four styles.
    yield from test.owe(
        "thin quorums",
        8,
        Measure.FAULTS,
        kinds=["thin-quorums"],
        best_size=5,
        carries_workloads=True,
    )
    yield from _one_of_each(test, "the other kinds of fault", _ordinary_kinds(test)[_MAIN_KINDS:])
    yield from _kills_of_voters(test)
    yield from test.owe("named faults", max(3, len(test.usual.named)), carries_workloads=True)
    for size in sorted(test.sizes, key=lambda size: size != test.usual_size):
        recipe = test.plain_recipe(size)
        name = f"{recipe}{_on(size, test)}"
        yield from test.owe(recipe, name=name, sizes=[size], carries_workloads=True)
    yield from test.owe("staggered outages")
    yield from _of_largest_size(test)
    if test.sizes[-1] > 3:
        name, kinds = "thin quorums on 3 nodes", ["thin-quorums"]
        yield from test.owe("thin quorums", name=name, kinds=kinds, sizes=[3])
    yield from _of_workloads(test, test.workloads[:1])
    if settings := [*dict.fromkeys(chain.from_iterable(test.usual.draft.settings))]:
        recipe, name = test.plain_recipe(test.usual_size), "the declared settings"
        yield from test.owe(recipe, 1, Measure.SETTINGS, name=name, settings=settings)


def _of_largest_size(test: Possibilities) -> Iterator[Obligation]:
    """Some partitions need more nodes than the usual run has."""
    size, usual = test.sizes[-1], _ordinary_kinds(test)
    if kinds := [kind for kind in test.with_size(size).in_mix(is_ordinary) if kind not in usual]:
        name = f"the further kinds of fault{_on(size, test)}"
        yield from test.owe(
            "one of each fault", 1, Measure.KINDS, name=name, kinds=kinds, sizes=[size]
        )


def _ordinary_kinds(test: Possibilities) -> list[str]:
    return sorted(test.usual.in_mix(is_ordinary), key=importance)


def _one_of_each(test: Possibilities, name: str, kinds: list[str]) -> list[Obligation]:
    if not kinds:
        return []
    sizes = test.full_sizes
    return test.owe("one of each fault", 1, Measure.KINDS, name=name, kinds=kinds, sizes=sizes)


def _of_workloads(test: Possibilities, workloads: list[str]) -> Iterator[Obligation]:
    for workload in workloads:
        others = [each for each in test.workloads if each != workload]
        is_included = any(operations_of(workload) < operations_of(each) for each in others)
        # If the test allows no heavy load, many requests would take too many runs.
        ways = [(each, _FEW_REQUESTS) for each in ("racing writes", "mixed faults", *test.recipes)]
        if not is_included:
            ways.insert(0, ("contention", _REQUESTS))
        name = f"the workload {workload}" if others else "the workload"
        for recipe, amount in ways:
            if owed := test.owe(
                recipe, amount, Measure.WORKLOAD, name=name, workloads=[workload], maintenance=()
            ):
                yield from owed
                break


def _of_races(test: Possibilities) -> Iterator[Obligation]:
    yield from test.owe("contention", _REQUESTS, Measure.REQUESTS)
    yield from test.owe("lock races", _REQUESTS, Measure.REQUESTS)
    for method in test.usual.maintenance:
        yield from test.owe(
            "stalls in maintenance", name=f"stalls in {method}", maintenance=[method]
        )
    if methods := test.usual.maintenance:
        name = "lock races in maintenance"
        yield from test.owe("lock races", name=name, maintenance=methods)
    if test.usual.has_transactions:
        yield from test.owe("slow clients", _REQUESTS, Measure.REQUESTS)
        yield from test.owe("paused clients", 2)


def _kills_during_stalls(test: Possibilities) -> list[Obligation]:
    return test.owe("kills during stalls", 20, Measure.FAULTS, kinds=["kill-all", "kill"])


def _kills_after_maintenance(test: Possibilities) -> Iterator[Obligation]:
    for method in test.usual.maintenance:
        yield from test.owe(
            "kills after maintenance",
            10,
            Measure.FAULTS,
            name=f"kills after {method}",
            kinds=["kill-after-maintenance"],
            maintenance=[method],
        )


def _rolling_upgrade(test: Possibilities) -> list[Obligation]:
    """Each run begins with the old version, so one run must have all upgrades and their kills."""
    name, size = "rolling upgrade", test.usual_size
    if not (upgrade := test.faults_of(name)):
        return []
    # One kind of kill suffices. A partition or a power cut has no effect on some systems.
    faults = test.recipes[name].pick(upgrade, test.usual)
    kills = [each for each in faults if Need.KILL in test.usual.registry[each].needs]
    return test.owe(name, kinds=[*upgrade, *kills[:1]], faults_min=size, sizes=[size])


def _at_crash_points(test: Possibilities) -> list[Obligation]:
    """A trial tests one node, and is cheapest without the others."""
    name, kinds = "faults at crash points", ["sole-witness"]
    return test.owe("sole witness", 12, Measure.FAULTS, name=name, kinds=kinds, best_size=1)


def _of_storage(test: Possibilities) -> Iterator[Obligation]:
    methods = test.usual.maintenance
    yield from test.owe("crashes in maintenance", maintenance=methods)
    yield from _at_crash_points(test)
    kinds = sorted(test.usual.in_mix(hits_disks), key=importance)
    yield from _one_of_each(test, "the kinds of disk fault", kinds)
    for method in methods:
        name, focus = f"crashes and disk errors in {method}", Focus(method=method)
        yield from test.owe("sole witness", 5, Measure.POINTS, name=name, focus=focus, best_size=1)
    has_snapshots = test.faults_of("catching up") and expects_snapshots(test.usual)
    if has_snapshots and test.usual.allows("crash-points"):
        # With all declared settings, a node that restarts is often sent a snapshot, and crashes again.
        # gong cannot see whether that happened, so the name does not claim it.
        settings = [next(iter(values)) for values in test.usual.draft.settings]
        name, kinds, sizes = "crashes under load", ["crash-points"], test.full_sizes
        yield from test.owe("disk faults", name=name, kinds=kinds, settings=settings, sizes=sizes)
    yield from test.owe("housekeeping", kinds=["housekeeping"], best_size=1)
    yield from test.owe(
        "bulk data", kinds=["kill-after-bulk"], effects_min=_BULK_SERVED, best_size=1, is_long=True
    )
    for size in test.sizes if {*CRASHES} & {*faults_at_points(test.usual)} else ():
        name = f"a crash after each file operation{_on(size, test)}"
        yield from test.owe(
            "sole witness", 1, Measure.POINTS, name=name, focus=Focus(), sizes=[size]
        )
    yield from _kills_during_stalls(test)


def _of_recommended_faults(test: Possibilities) -> Iterator[Obligation]:
    """An adapter may recommend some faults that are meant for one run."""
    draft = test.usual.draft
    is_replaced = "faults" in draft.chosen and "faults" not in draft.given
    if is_replaced and "faults" in draft.recommended:
        yield Obligation(
            name="the recommended faults",
            measure=Measure.RUNS,
            amount=2,
            assignment=Assignment(has_recommended_faults=True),
            shapes=tuple(Shape(test.usual_size, workload) for workload in test.workloads),
        )


def _on(size: int, test: Possibilities) -> str:
    return f" on {count_of(size, 'node')}" if len(test.sizes) > 1 else ""
