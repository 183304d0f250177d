"""The table of recipes for servers and embedded stores. Each comment names the bugs that its row is for."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.faults.selection import is_left_out
from gong.harness.planning.draft import draw_mix, draw_settings, draw_size, draw_workload, fit_size
from gong.harness.planning.episodes import schedules
from gong.harness.planning.episodes.plans import FAILOVER_S, LONG
from gong.harness.planning.essentials import essential_kinds
from gong.harness.planning.groups import (
    hits_disks,
    hits_elections,
    is_basic,
    is_crash,
    is_ordinary,
    stops_a_node,
)
from gong.harness.planning.memory import DRAWN, in_rotation
from gong.harness.planning.named_faults import added, needs_own_run, only_required
from gong.harness.planning.options import PartialOptions
from gong.harness.planning.recipe import TIMING, Recipe, Repertoire, any_that, only
from gong.harness.planning.recipes import drills
from gong.harness.planning.recipes.profile import Profile
from gong.harness.planning.situation import Situation

_UNTRIED_MAX: Final = 8
_FREQUENT_TURNS: Final = 5
"""How much more often a kind is drawn if it gets several turns in each round of `all`."""
_OF_THE_LEADER: Final = ("kill-leader", "partition-leader")
_SLOW_RESTART_S: Final = 120.0
"""The time limit of a run that ends with its last fault allows this much for each."""

_USUAL: Final = Profile(rate=(10, 40), length_s=(15, 30), fits_transactions=True)
_FEW_REQUESTS: Final = Profile(rate=(1, 6), length_s=(25, 45), clients=(12, 24), keys=(1, 2, 3))
_MANY_REQUESTS: Final = Profile(rate=(30, 100), length_s=(10, 25))
_HEAVY: Final = Profile(
    rate=(300, 600),
    length_s=2,
    clients=(4, 8),
    keys=(2, 3, 3, 5),
    writes_per_key=(2, 2, 2, 4, 1000),
)
_plain: Final = partial(Profile, maintenance=0)
_light: Final = partial(_plain, clients=(4,), keys=(2, 3), fits_transactions=True)
_with_housekeeping: Final = partial(Profile, has_all_settings=True)
_for_stalls: Final = partial(
    Profile, clients=(4, 8, 8), keys=(3, 5, 8), writes_per_key=(None, None, 4), read_all_share=0.6
)
"""A race often leaves only a stale entry in a cache, which the next write of its key repairs. Short
transactions seldom read that entry in time, and together with a key that proves it stale."""


def _a_few(most: int, names: Sequence[str], situation: Situation) -> list[str]:
    """Draw between half of `most` and `most` kinds, preferably those whose turn has come."""
    if not names:
        return []
    choices, tries = situation.choices, situation.choices.memory.tries(DRAWN)
    frequent = [n for n in names if Placement.EVERY_ROUND in situation.registry[n].placement]
    weights = in_rotation({n: _FREQUENT_TURNS if n in frequent else 1 for n in names}, tries)
    # Sorting by exponential variates is a weighted draw without replacement.
    ranked = sorted(weights, key=lambda name: choices.random.expovariate(weights[name]))
    ranked.sort(key=lambda name: not choices.memory.is_left_over(DRAWN, name))
    if tries:  # a short search must not miss the frequent kinds
        ranked.sort(key=lambda name: name in frequent and name not in tries, reverse=True)
    ranked.sort(key=lambda name: name not in situation.assignment.faults)
    drawn = ranked[: choices.random.randint((most + 1) // 2, most)]
    choices.note(DRAWN, drawn, *drawn)
    return drawn


def _without_recipe(situation: Situation) -> Sequence[Kind]:
    """Return the named faults, except for the drills that have recipes of their own."""
    if not situation.named or (not situation.spreads_named and len(situation.named) > 1):
        return situation.named
    others = [r for r in _OF_ALL_SERVERS if r.named is not _without_recipe and r.suits(situation)]
    taken = [kind for each in others for kind in each.named(situation) if needs_own_run(kind)]
    return [kind for kind in situation.named if kind not in taken]


def _named_and_aimed(faults: Sequence[str], situation: Situation) -> Sequence[str]:
    """If the test has only named faults, add their variants that follow the changes of leader."""
    named = [kind.name for kind in situation.required]
    variants = [
        kind
        for kind in situation.registry.values()
        if hits_elections(kind) and kind.variant_of in named and kind not in situation.named
        # A system that survives `kill` need not survive the kill of a majority.
        if Need.KILL not in kind.needs
    ]
    return only_required(faults, situation) or [k.name for k in situation.available(variants)]


def _load_for_named(faults: Sequence[str], situation: Situation) -> PartialOptions:
    if (faults and situation.names_all_faults) or all(map(hits_elections, situation.required)):
        return _FEW_REQUESTS(faults, situation)
    profile = _MANY_REQUESTS if any(map(hits_disks, situation.required)) else _USUAL
    return profile(faults, situation)


def _kill_and_partition(situation: Situation) -> list[str] | None:
    """Return a kill and a partition, which hit the leader if they can."""
    names = [name for name in _OF_THE_LEADER if situation.allows(name)]
    names += situation.in_mix(is_basic)
    if situation.options.nodes == 1 and situation.allows("power-cut"):
        names.append("power-cut")  # no other node has the writes that it has not synced
    by_need: dict[object, str] = {}
    for name in names:
        by_need.setdefault(situation.registry[name].needs[-1], name)
    return list(by_need.values()) or None


def _first_load(faults: Sequence[str], situation: Situation) -> PartialOptions:
    """A run with the essentials lasts until it has had each, however slowly the system recovers."""
    has_failovers = situation.options.nodes > 1
    drawn = _light(rate=(20, 30), length_s=10 if has_failovers else 6)(faults, situation)
    return _in_trials(drawn, 1, faults) if essential_kinds(situation) else drawn


def _in_trials(drawn: PartialOptions, trials: int, faults: Sequence[str]) -> PartialOptions:
    """Let a run end when it has injected each fault so often."""
    if "time_limit_s" in drawn:
        drawn = drawn | {"time_limit_s": trials * len(faults) * _SLOW_RESTART_S}
    return drawn | {"trials": trials}


def _untried(names: Sequence[str], situation: Situation) -> Sequence[str]:
    """Pick the first of the kinds that the search still owes."""
    owed = [name for name in situation.assignment.faults if name in names]
    return (owed or names)[:_UNTRIED_MAX]


def _load_for_untried(faults: Sequence[str], situation: Situation) -> PartialOptions:
    length_s = FAILOVER_S + LONG[1] * FAILOVER_S * max(2, len(faults))
    return _light(rate=(10, 20), length_s=length_s)(faults, situation)


def _ordinary_or_none(situation: Situation) -> list[str] | None:
    """Also take the runs of a test that has no faults."""
    has_faults = situation.mix or situation.names_all_faults
    return (situation.in_mix(is_ordinary) or None) if has_faults else []


def _outages_and_election(situation: Situation) -> list[str] | None:
    """Return the outages, and one kind that causes an election. A star also picks the winner."""
    outages = [k for k in situation.mix if Placement.ON_FOLLOWER in k.placement]
    elections = [kind for kind in situation.mix if kind.role is Role.LEADER]
    if situation.in_mix(lambda kind: kind.role is Role.SPLIT):
        kinds, nemesis = situation.registry.values(), situation.options.faults
        stars = [kind for kind in kinds if Placement.AFTER_CATCHING_UP in kind.placement]
        elections[:0] = situation.available([k for k in stars if not is_left_out(k, nemesis)])
    return [kind.name for kind in (*outages, elections[0])] if outages and elections else None


def _stalls_if_allowed(situation: Situation) -> Sequence[str] | None:
    """Stalls make the requests overlap within the server, but a race may show without them."""
    return None if situation.names_all_faults else only("stall-threads")(situation) or []


def _contention(stalls: Sequence[str], situation: Situation) -> PartialOptions:
    """Draw a heavy load, which has no stalls in a third of the runs."""
    profile = replace(_HEAVY, length_s=4) if situation.has_transactions else _HEAVY
    return profile(stalls if situation.choices.random.random() < 2 / 3 else (), situation)


def _kill_of_all_nodes(situation: Situation) -> str:
    """After a kill of one node, the other replicas would usually hide what it has stored."""
    return "kill-all" if situation.options.nodes > 1 else "kill"


def _has_several_calls(situation: Situation) -> bool:
    """An embedded store has no driver, and only its transactions consist of several calls."""
    declared = situation.draft.declared
    return situation.has_transactions or not (declared and declared.is_embedded)


def _with_crashes_and_an_outage(faults: Sequence[str], situation: Situation) -> list[str]:
    names = [*faults, *filter(situation.allows, ["crash-points"])]
    if outages := situation.in_mix(lambda k: k.is_confined and k.role in {Role.NODE, Role.LEADER}):
        names.append(situation.choices.random.choice(outages))
    return names


def _with_failovers(faults: Sequence[str], situation: Situation) -> Sequence[str]:
    """Add a kill and a partition, or those that the test names. A kill restarts the new version."""
    named = [
        kind.name
        for kind in situation.named
        if is_basic(kind) or is_crash(kind) or kind.name in _OF_THE_LEADER
    ]
    return [*faults, *(_kill_and_partition(situation) or named)]


def _load_for_upgrade(faults: Sequence[str], situation: Situation) -> PartialOptions:
    """Give each node one trial with all of the faults. The run ends with the last trial."""
    trials = situation.options.nodes
    fault_count = trials * len(faults)
    usual_s = FAILOVER_S + fault_count * LONG[1] * FAILOVER_S
    profile = Profile(
        rate=(10, 20),
        length_s=usual_s,
        is_length_fixed=True,
        maintenance_interval_s=usual_s / fault_count,
    )
    return _in_trials(profile(faults, situation), trials, faults)


def _around(name: str, *, fault: str, **fields: Any) -> Recipe:  # noqa: ANN401
    """Return the recipe for one kind of fault, which the test may allow or else name."""

    def named(run: Situation) -> list[Kind]:
        return drills.named(fault)(run) if run.spreads_named and not run.allows(fault) else []

    def faults(run: Situation) -> list[str] | None:
        return [fault] if run.allows(fault) or named(run) else None

    return Recipe(name, faults=faults, named=named, **fields)


_swarm: Final = partial(Recipe, conflicts=(), named=added)
"""Such a run injects a few kinds densely. A fault that the user has added to `all` joins them."""

# fmt: off
_OF_ALL_SERVERS: Final[Sequence[Recipe]] = (
    # Bugs that the user suspects. A run has time for about three faults and their failovers.
    Recipe("named faults",
           faults=lambda run: [] if _without_recipe(run) else None, pick=_named_and_aimed,
           load=_load_for_named, conflicts=(), named=_without_recipe, named_max=3),
    # A stale read or a missing sync. This short run also shows what the system costs.
    Recipe("kills and partitions",
           faults=lambda run: essential_kinds(run) or _kill_and_partition(run), pick=_untried,
           load=_first_load, schedule=schedules.alternating, conflicts=()),
    # A bug that one kind of fault reveals at once.
    Recipe("one of each fault",
           faults=any_that(lambda kind: not hits_elections(kind)), pick=_untried,
           load=_load_for_untried, schedule=schedules.in_their_order,
           requires=lambda run: run.choices.memory.is_search, conflicts=()),
    # Bugs that need several faults at once, and that no other row is for.
    Recipe("storm",
           faults=drills.of_storms, load=drills.storms, named=drills.named("storm"),
           length_min_s=10),
    # A forgotten vote. Few requests are sent, because each repairs the logs.
    _swarm("elections",
           faults=any_that(hits_elections), pick=partial(_a_few, 1), load=_FEW_REQUESTS),
    # A node that never catches up. It falls far behind, and there is time to confirm a stall.
    _swarm("progress",
           faults=any_that(lambda k: is_ordinary(k) and k.role is Role.NODE and k.is_confined),
           pick=partial(_a_few, 2), load=Profile(rate=(40, 80), length_s=(25, 30)),
           requires=lambda run: bool(run.options.progress_within_s) and run.options.nodes > 2),
    # Bugs in replication that need several elections among nodes with different logs.
    Recipe("thin quorums",
           faults=drills.of_quorums, load=drills.thin_quorums, named=drills.named("thin-quorums")),
    # A snapshot that lacks something, has too much, or is installed wrongly.
    Recipe("catching up",
           faults=drills.of_snapshots, load=drills.catching_up, named=drills.named("catching-up"),
           length_min_s=20, omitted=drills.without_snapshots),
    # A snapshot that is installed in several steps, between which a node cannot recover.
    Recipe("crashes while catching up",
           faults=drills.of_snapshot_crashes, load=drills.snapshot_crashes,
           named=drills.named("catching-up-crashes"), length_min_s=20),
    # Bugs in recovery and in the handling of disk errors, which other replicas would hide.
    Recipe("sole witness",
           faults=partial(drills.of_storage, "sole-witness"), load=drills.sole_witness,
           named=drills.named("sole-witness")),
    # Bugs that ordinary kills, pauses and network faults reveal together.
    _swarm("mixed faults",
           faults=_ordinary_or_none, pick=partial(_a_few, 4), load=_USUAL),
    # Bugs in recovery. The load makes a store roll its log.
    _swarm("disk faults",
           faults=any_that(hits_disks), pick=partial(_a_few, 2), load=_MANY_REQUESTS),
    # A node that has just caught up, and must then lead a node that is still behind.
    Recipe("staggered outages",
           faults=_outages_and_election, schedule=schedules.staggered,
           load=_with_housekeeping(rate=(40, 80), length_s=(20, 25), is_length_fixed=True),
           requires=lambda run: run.options.nodes >= 5, length_min_s=10),
    # Bugs in the snapshots, compactions and checkpoints that only much data or a timer causes.
    Recipe("housekeeping",
           faults=partial(drills.of_storage, "housekeeping"), load=drills.housekeeping,
           named=drills.named("housekeeping"), requires=lambda run: run.options.virtual_time),
)
_OF_ADAPTERS: Final = (
    # A race that shows at once. Many clients write the same new keys for a second.
    Recipe("racing writes",
           faults=_stalls_if_allowed, conflicts=(*TIMING, "rate"),
           load=_plain(rate=200, length_s=1, clients=(8,), keys=(2, 3), writes_per_key=(2,))),
    # A race that stores a wrong state. The next write repairs it, so only a crash reveals it.
    Recipe("kills during stalls",
           faults=lambda run: only("stall-threads", _kill_of_all_nodes(run))(run),
           load=_plain(rate=(80, 150), length_s=(12, 16)), schedule=schedules.first_before_each),
    # Maintenance that leaves a state from which a server cannot recover until the next write.
    Recipe("kills after maintenance",
           faults=only("kill-after-maintenance"),
           load=_with_housekeeping(rate=(10, 30), length_s=(12, 16), fits_transactions=True,
                                   maintenance=1),
           requires=lambda run: run.allows(_kill_of_all_nodes(run))),
    # Maintenance that stores a part of what is in memory, or replaces a file in several steps.
    Recipe("crashes in maintenance",
           faults=only("crash-points"), requires=lambda run: bool(run.maintenance),
           load=_plain(rate=(20, 40), length_s=12, fits_transactions=True,
                       maintenance=1, maintenance_interval_s=0.25)),
    # Maintenance that races with requests. Some of it finishes only under a light load.
    Recipe("stalls in maintenance",
           faults=only("stall-threads"), requires=lambda run: bool(run.maintenance),
           load=_with_housekeeping(rate=(30, 50), length_s=10, clients=(4,), keys=(2, 3, 5),
                                   maintenance=1, maintenance_interval_s=0.1)),
    # A race between two locks. Requests cost CPU time and stalls do not, so the rate is moderate.
    _around("lock races",
           fault="stall-locks", load=_for_stalls(rate=(80, 160), length_s=10)),
    # Races between requests, and anomalies of isolation. Many clients use few keys at once.
    Recipe("contention",
           faults=_stalls_if_allowed, load=_contention, conflicts=(*TIMING, "rate")),
    # Code that presumes that a thread runs in time, such as one that renews a lease.
    _around("starvation",
           fault="starve-thread", load=replace(_USUAL, rate=(20, 60), length_s=(10, 20))),
    # State that other nodes let expire while one is down, such as the log that it needs.
    _around("long outage",
           fault="kill-for-minutes", load=replace(_USUAL, rate=(20, 60), length_s=8),
           requires=lambda run: run.options.nodes > 1),
    # Versions that disagree, and a format to which a cluster switches only after its last upgrade.
    _around("rolling upgrade",
           fault="upgrade", pick=_with_failovers, load=_load_for_upgrade,
           schedule=schedules.alternating, length_min_s=30),
    # A compaction that loses data or brings old values back, even without a fault.
    Recipe("bulk data",
           faults=only("kill-after-bulk"), load=drills.bulk_data,
           requires=lambda run: run.options.workload in drills.with_keys(run), length_min_s=15),
    # Races in a driver or its cache, and between the statements of different transactions.
    _around("slow clients",
           fault="stall-clients", load=_for_stalls(rate=(80, 160), length_s=6),
           requires=_has_several_calls),
    # A transaction or a session that stays open during maintenance, a crash or a failover.
    Recipe("paused clients",
           faults=only("pause-client"), pick=_with_crashes_and_an_outage,
           load=Profile(rate=(20, 40), length_s=(25, 30), clients=(4, 8), keys=(4, 10),
                        maintenance=1, maintenance_interval_s=1.0, is_length_fixed=True),
           schedule=schedules.within_background, requires=_has_several_calls, length_min_s=10),
    # What a server does by the calendar, such as starting a new log. Transactions need more load.
    Recipe("midnight",
           faults=any_that(lambda kind: is_crash(kind) or stops_a_node(kind) or is_basic(kind)),
           load=Profile(rate=(5, 15), length_s=55, is_length_fixed=True),
           options=schedules.AT_MIDNIGHT, length_min_s=schedules.MIDNIGHT_MIN_S,
           requires=lambda run: run.options.virtual_time and not run.has_transactions),
)
# fmt: on

FOR_DATABASES: Final = Repertoire(
    steps=(draw_size, draw_mix, draw_workload, draw_settings, fit_size),
    table=(*_OF_ALL_SERVERS, *_OF_ADAPTERS),
)
FOR_PROTOCOLS: Final = replace(
    FOR_DATABASES, steps=(draw_size, draw_mix, fit_size), table=_OF_ALL_SERVERS
)
"""For systems that bring their own load and declare nothing: gong's store and Maelstrom nodes."""
