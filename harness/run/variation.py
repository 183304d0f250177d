"""Draw from the seed the options that a run with `--vary` was not given.

The first draw is the `Focus`, on which most others depend.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from random import Random
from typing import Any, Final

from gong.harness.cluster.network.opening import Kind as NetworkKind
from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.faults.selection import SWARM, requested
from gong.harness.faults.strategies.planning import is_basic, log_uniform
from gong.harness.faults.traits import separates_nodes
from gong.harness.run.choices import (
    DRAWN,
    FAULT,
    FOCUS,
    Choices,
    Declared,
    has_idle_links,
    tries_of,
)
from gong.harness.run.fault_selection import available_kinds, registry_for
from gong.harness.run.focus import (
    BASICS,
    CONTENTION,
    ELECTIONS,
    IDLE_MAINTENANCE,
    LIGHT_CONTENTION,
    LONG_OUTAGE,
    MAINTENANCE,
    OTHERS,
    PROGRESS,
    STALLED_KILLS,
    STARVATION,
    STORAGE,
    TRANSACTIONS,
    Focus,
)
from gong.harness.run.options import OPTIONS, RunOptions, validate
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.streams import stream
from gong.harness.workloads.write_once import count_for

_BASICS_AFTER_RUNS: Final = 3
_SETTING_SHARES: Final = (0.0, 0.5, 0.5)
"""The share of the settings that a run changes. Any of them may also hide a bug."""
_STALLS_SHARE: Final = 0.75
"""The share of the runs under contention that stall threads. The others have no fault."""
_LIGHT_SHARE: Final = 0.25
"""The share of the runs under contention that have a light load, if there is any maintenance."""
_RECOMMENDED_SHARE: Final = 0.25
"""The share of runs that inject the faults which the adapter recommends, if it does."""


def varied(given: Mapping[str, Any], system: SystemFactory) -> dict[str, Any]:
    """Return `given` with the options that the seed decides. Raises InputError.

    The options of a stored run are returned as they are, because they are complete.
    """
    if not given.get("vary") or "drawn_faults" in given:
        return dict(given)
    validate({"seed": given.get("seed")})
    seed = OPTIONS["seed"].default() if given.get("seed") is None else given["seed"]
    random = stream(seed, "variation")
    choices = Choices(stream(seed, "choices"), given.get("already_tried", ()))
    seeded = {**given, "seed": seed}
    chosen = system.draw_run(seeded, random, choices) or _draw_run(seeded, system, random, choices)
    return chosen | {"choices": tuple(choices.made.items())}


def _draw_run(
    given: dict[str, Any], system: SystemFactory, random: Random, choices: Choices
) -> dict[str, Any]:
    advice, declared, has_size = system.recommended, system.declared(), "replicas" in given
    given = system.varied(given, random)
    if "nemesis" not in given and not ("nemesis" in advice and _follows(given, system, random)):
        given["nemesis"] = system.varied_faults
    fixed = given.get("settings", advice.get("settings", ()))
    # A guarantee or a number of keys was chosen with one workload in mind.
    has_workload = given.keys() & {"workload", "consistency", "keys"}
    if workloads := declared.workloads if declared and not has_workload else ():
        given["workload"] = choices.pick("workload", workloads)
    if declared:
        given |= _draw_settings(declared, fixed, choices.random.choice(_SETTING_SHARES), choices)
    options = system.configure(given)
    if "replicas" in given and not has_size:
        # A named fault or a limit on outages may presume that other nodes take over.
        needs_peers = options.named_faults or options.max_unavailable_s or "network" in given
        sizes = [n for n in system.cluster_sizes if n > 1 or not needs_peers] or [1]
        given["replicas"] = options.replicas if options.replicas in sizes else min(sizes)
        choices.note("nodes", sizes, given["replicas"])
        options = replace(options, replicas=given["replicas"])
    pool = pool_of(options, system, given.get("network"), choices)
    is_free = leaves_room(options, given if "nemesis" in given else {**advice, **given})
    rare = _draw_rare(options, declared, pool, choices) if declared and is_free else None
    focus, kinds = rare or _draw_faults(options, system, given.get("network"), random, choices)
    choices.note(FOCUS, [focus.name], focus.name)
    if workloads and focus.has_main_workload:
        given["workload"] = max((given["workload"], *workloads), key=workloads.count)
        choices.note("workload", workloads, given["workload"])
        options = replace(options, workload=given["workload"])
    if declared and focus.has_all_settings:
        given |= _draw_settings(declared, fixed, 1.0, choices)
    chosen = _with_load(given, focus, options, advice, random) | {"drawn_faults": tuple(kinds)}
    if rare and not kinds:
        chosen["nemesis"] = ()
    has_keys = "keys" in {*given, *advice} and not _has_transactions(options)
    if declared and not (system.test.own_workload or has_keys):
        chosen["writes_per_key"] = choices.random.choice(focus.writes_per_key)
    # Maintenance that began on a failing disk may rightly crash the server after that fault.
    registry = registry_for(options, system.test.own_faults, system.topology)
    may_crash = any(registry[name].excuses_crashes for name in (*kinds, *options.named_faults))
    if declared and not (may_crash or options.max_unavailable_s):
        chosen |= _draw_maintenance(declared.maintenance, focus, choices)
    return chosen


def _draw_maintenance(names: Sequence[str], focus: Focus, choices: Choices) -> dict[str, Any]:
    if focus.name == IDLE_MAINTENANCE.name:
        return {"maintenance": (choices.pick("kill after", names),)}
    groups = [[name] for name in names]
    drawn = {"maintenance": tuple(choices.some("maintenance", groups, focus.maintenance_share))}
    interval_s = focus.maintenance_interval_s
    return {**drawn, "maintenance_interval_s": interval_s} if interval_s else drawn


def _draw_settings(
    declared: Declared, fixed: Sequence[str], share: float, choices: Choices
) -> dict[str, Any]:
    names = {each.partition("=")[0] for each in fixed}
    groups = [
        [f"{name}={value}" for value in values]
        for name, values in declared.settings.items()
        if name not in names
    ]
    settings = choices.some("setting", groups, share)
    return {"settings": (*settings, *fixed)} if settings else {}


def _with_load(
    given: Mapping[str, Any],
    focus: Focus,
    options: RunOptions,
    advice: Mapping[str, Any],
    random: Random,
) -> dict[str, Any]:
    if _has_transactions(options) and focus.adapts_to_transactions:
        focus = replace(focus, rate=(80, 120), length_s=(8, 12), keys=(2, 4))
    drawn: dict[str, Any] = {
        "rate": between(focus.rate, random),
        "time_limit_s": float(round(between(focus.length_s, random))),
        "clients": options.replicas * random.choice(focus.clients_per_node),
        "keys": random.choice(focus.keys),
    }
    # A recommendation may be a limit of the system. Its length suits only the faults next to it.
    for name in advice.keys() - ({"time_limit_s"} if "nemesis" in given else set()):
        drawn.pop(name, None)
    chosen = {**drawn, **given}
    if "keys" in drawn and "keys" not in given:  # the write-once keys come on top of these
        length_s, rate = (chosen.get(n, getattr(options, n)) for n in ("time_limit_s", "rate"))
        chosen.setdefault("write_once_keys", count_for(length_s, rate))
    return chosen


def _has_transactions(options: RunOptions) -> bool:
    return options.workload.startswith("txn-")


def leaves_room(options: RunOptions, given: Mapping[str, Any]) -> bool:
    """Return whether the test leaves room for a run with other faults and another length."""
    is_bound = options.named_faults or options.nemesis_interval_s or options.max_unavailable_s
    return not (is_bound or "time_limit_s" in given)


def pool_of(
    options: RunOptions,
    system: SystemFactory,
    network: NetworkKind | None,
    choices: Choices,
    mix: str = SWARM,
) -> list[Kind]:
    """Return the kinds that a mix may draw, including those that only a rare focus has."""
    if not options.mixes_faults:
        return []
    registry = registry_for(options, system.test.own_faults, system.topology)
    exclusions = [name for name in options.nemesis if name.startswith("-")]
    usual = requested([mix, *exclusions], registry)
    kinds = [
        kind
        for name, kind in registry.items()
        if name in usual
        or (
            {Need.VIRTUAL_TIME, Need.MAINTENANCE} & {*kind.needs}
            and not {f"-{name}", f"-{kind.variant_of}"} & {*exclusions}
        )
    ]
    kinds = available_kinds(kinds, options, system, network)
    choices.note(FAULT, [kind.name for kind in kinds if kind.name in usual])
    return _useful(kinds, choices)


def _useful(kinds: list[Kind], choices: Choices) -> list[Kind]:
    """Leave out the partitions between nodes if the search has learned that they never talk."""
    others = [kind for kind in kinds if not separates_nodes(kind)]
    return others if others and has_idle_links(choices.already_tried) else kinds


def _draw_rare(
    options: RunOptions, declared: Declared, pool: Sequence[Kind], choices: Choices
) -> tuple[Focus, list[str]] | None:
    """Return a focus and its kinds if the run has none of the usual ones."""
    runs, faults = (tries_of(each, choices.already_tried) for each in (FOCUS, FAULT))
    if runs.total() >= _BASICS_AFTER_RUNS and not runs[BASICS.name]:
        met = {need for kind in pool if faults[kind.name] for need in kind.needs}
        owed = {k.needs[0]: k.name for k in reversed(pool) if is_basic(k) and k.needs[0] not in met}
        if owed:
            return BASICS, [*owed.values()]
    contention = TRANSACTIONS if _has_transactions(options) else CONTENTION
    foci = [contention] * (options.rate is None) + [STARVATION]
    foci += [LONG_OUTAGE] * (options.replicas > 1)  # otherwise no node would notice it
    # With a kill of one node, the other replicas would usually hide what it has stored.
    role = Role.CLUSTER if options.replicas > 1 else Role.NODE
    plain = [k.name for k in pool if k.in_all and k.role is role and {*k.needs} == {Need.KILL}]
    if plain:
        kills = STALLED_KILLS, IDLE_MAINTENANCE
        foci += [replace(each, weight=each.weight * (1 - contention.weight)) for each in kills]
    if (focus := rare_focus(foci, pool, choices)) is None:
        return None
    if focus is contention:
        if (drawn := choices.random.random()) >= _STALLS_SHARE:
            return focus, []
        if drawn < _LIGHT_SHARE and declared.maintenance and any(map(focus.has, pool)):
            focus = LIGHT_CONTENTION
    kinds = [kind.name for kind in pool if focus.has(kind)][: focus.kinds_max]
    return focus, kinds + plain[:1] * (focus.name == STALLED_KILLS.name)


def rare_focus(foci: Sequence[Focus], pool: Sequence[Kind], choices: Choices) -> Focus | None:
    """Draw one of the foci, whose weights are their shares of all runs, or none."""
    foci = [each for each in foci if each.name == CONTENTION.name or any(map(each.has, pool))]
    choices.note(FOCUS, [each.name for each in foci])
    runs = (tries := tries_of(FOCUS, choices.already_tried)).total()
    if overdue := [each for each in foci if each.weight * runs >= tries[each.name] + 1]:
        return choices.random.choice(overdue)
    shares = [each.weight * (runs >= each.after_runs) for each in foci]
    return choices.random.choices([*foci, None], [*shares, 1 - sum(shares)])[0]


def _follows(given: Mapping[str, Any], system: SystemFactory, random: Random) -> bool:
    """Decide whether to use the recommended faults. A mix says what the system survives."""
    return system.configure(given).mixes_faults or random.random() < _RECOMMENDED_SHARE


def _draw_faults(
    options: RunOptions,
    system: SystemFactory,
    network: NetworkKind | None,
    random: Random,
    choices: Choices,
) -> tuple[Focus, list[str]]:
    """Return the focus of the run, and the kinds that it injects in addition to the named ones."""
    registry = registry_for(options, system.test.own_faults, system.topology)
    named = [registry[name] for name in requested(options.named_faults, registry)]
    if not options.mixes_faults:
        aimed = [
            kind
            for kind in registry.values()
            if Placement.AT_ROLE_CHANGES in kind.placement and kind not in named
            # A system that survives `kill` need not survive the kill of a majority.
            if kind.variant_of in options.named_faults and Need.KILL not in kind.needs
        ]
        kinds = available_kinds(aimed, options, system, network)
        if kinds or (named and all(map(ELECTIONS.has, named))):
            return ELECTIONS, [kind.name for kind in kinds]
        return (STORAGE if any(map(STORAGE.has, named)) else OTHERS), []
    exclusions = [name for name in options.nemesis if name.startswith("-")]
    pool = [registry[name] for name in requested([SWARM, *exclusions], registry)]
    pool = [kind for kind in pool if kind not in named]
    foci = [ELECTIONS, STORAGE, OTHERS]
    if options.progress_within_s and options.replicas > 2:
        foci.append(PROGRESS)
    if (declared := system.declared()) and declared.maintenance and not options.max_unavailable_s:
        foci.append(MAINTENANCE)
    pool = _useful(available_kinds(pool, options, system, network), choices)
    if not (usable := [each for each in foci if any(map(each.has, pool))]):
        return OTHERS, []
    weights = {each.name: each.weight for each in usable}
    weights[usable[0].name] += sum(each.weight for each in foci if each not in usable)
    if ELECTIONS in usable and STORAGE in usable and all(k.role is not Role.LEADER for k in pool):
        # gong cannot tell which node leads, and the system may have no elections at all.
        weights |= {ELECTIONS.name: STORAGE.weight, STORAGE.name: ELECTIONS.weight}
    (focus,) = random.choices(usable, [*choices.in_rotation(FOCUS, weights).values()])
    return focus, _some([*filter(focus.has, pool)], focus.kinds_max, random, choices)


def _some(kinds: Sequence[Kind], most: int, random: Random, choices: Choices) -> list[str]:
    """Draw a few kinds. Those that get several turns in a round of `all` are drawn more often."""
    turns = {kind.name: 5 if Placement.EVERY_ROUND in kind.placement else 1 for kind in kinds}
    weights = choices.in_rotation(DRAWN, turns)
    ranked = sorted(weights, key=lambda name: random.expovariate(weights[name]))
    if tries := tries_of(DRAWN, choices.already_tried):  # a short search must not miss them
        ranked.sort(key=lambda name: turns[name] == 1 or name in tries)
    drawn = ranked[: random.randint((most + 1) // 2, most)]
    choices.note(DRAWN, drawn, *drawn)
    return drawn


def between(bounds: tuple[float, float], random: Random) -> float:
    """Return a number with two significant digits that is uniform on a logarithmic scale."""
    return float(f"{log_uniform(bounds, random):.2g}")
