"""Draw from the seed the options that a run with `--vary` was not given.

No single configuration suits all bugs. A bug in an election needs few requests, because each one
repairs the logs. A bug in a store needs many, so that it rolls its log and compacts. A run therefore
draws a *focus* first, which decides its faults, its rate and its length. It then also pays for
proxies or for gong's file system only if its own faults need them.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from random import Random
from typing import Any, Final

from gong.harness.cluster.network.opening import Kind as NetworkKind
from gong.harness.faults.fault import Kind, Need, Placement, Role
from gong.harness.faults.selection import SWARM, requested
from gong.harness.faults.strategies.planning import log_uniform
from gong.harness.run.fault_selection import available_kinds, registry_for
from gong.harness.run.options import OPTIONS, RunOptions, validate
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.streams import stream
from gong.harness.workloads.write_once import count_for


@dataclass(frozen=True, slots=True, kw_only=True)
class _Focus:
    """A group of faults, and the load that suits them."""

    weight: float
    has: Callable[[Kind], bool]
    """Whether a kind of fault belongs to the group."""
    kinds_max: int
    rate: tuple[float, float]
    length_s: tuple[float, float]
    clients_per_node: tuple[int, ...] = (2, 4)
    """A burst of requests needs a free client for each."""
    keys: tuple[int, ...] = (2, 4, 10)


_ELECTIONS: Final = _Focus(
    weight=2,
    has=lambda kind: Placement.AT_ROLE_CHANGES in kind.placement,
    kinds_max=1,
    rate=(1, 6),
    length_s=(25, 45),
    clients_per_node=(12, 24),
    keys=(1, 2, 3),
)
_STORAGE: Final = _Focus(
    weight=1,
    has=lambda kind: Need.DISK in kind.needs,
    kinds_max=2,
    rate=(30, 100),
    length_s=(10, 25),
)
_OTHERS: Final = _Focus(
    weight=1,
    has=lambda kind: not (_ELECTIONS.has(kind) or _STORAGE.has(kind)),
    kinds_max=4,
    rate=(10, 40),
    length_s=(15, 30),
)
_PROGRESS: Final = _Focus(
    weight=1,
    has=lambda kind: kind.role is Role.NODE and kind.is_confined and _OTHERS.has(kind),
    kinds_max=2,
    rate=(40, 80),
    length_s=(25, 30),
)
"""It lets a node fall far behind, and leaves the time to confirm a stall."""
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
    random, advice = stream(seed, "variation"), system.recommended
    given = system.varied({**given, "seed": seed}, random)
    if "drawn_faults" in given:  # the system has drawn everything itself
        return given
    if "nemesis" not in given and not ("nemesis" in advice and _follows(given, system, random)):
        given["nemesis"] = system.varied_faults
    options = system.configure(given)
    focus, kinds = _draw_faults(options, system, given.get("network"), random)
    drawn: dict[str, Any] = {
        "rate": _between(focus.rate, random),
        "time_limit_s": float(round(_between(focus.length_s, random))),
        "clients": options.replicas * random.choice(focus.clients_per_node),
        "keys": random.choice(focus.keys),
    }
    # A recommendation may be a limit of the system. Its length suits only the faults next to it.
    for name in advice.keys() - ({"time_limit_s"} if "nemesis" in given else set()):
        drawn.pop(name, None)
    chosen = {**drawn, **given, "drawn_faults": tuple(kinds)}
    if "keys" in drawn and "keys" not in given:  # the write-once keys come on top of these
        length_s, rate = (chosen.get(n, getattr(options, n)) for n in ("time_limit_s", "rate"))
        chosen.setdefault("write_once_keys", count_for(length_s, rate))
    return chosen


def _follows(given: Mapping[str, Any], system: SystemFactory, random: Random) -> bool:
    """Decide whether to use the recommended faults. A mix says what the system survives."""
    return system.configure(given).mixes_faults or random.random() < _RECOMMENDED_SHARE


def _draw_faults(
    options: RunOptions,
    system: SystemFactory,
    network: NetworkKind | None,
    random: Random,
) -> tuple[_Focus, list[str]]:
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
        if kinds or (named and all(map(_ELECTIONS.has, named))):
            return _ELECTIONS, [kind.name for kind in kinds]
        return (_STORAGE if any(map(_STORAGE.has, named)) else _OTHERS), []
    exclusions = [name for name in options.nemesis if name.startswith("-")]
    pool = [registry[name] for name in requested([SWARM, *exclusions], registry)]
    pool = [kind for kind in pool if kind not in named]
    foci = [_ELECTIONS, _STORAGE, _OTHERS]
    if options.progress_within_s and options.replicas > 2:
        foci.append(_PROGRESS)
    (first,) = random.choices(foci, [each.weight for each in foci])
    for focus in dict.fromkeys([first, *foci]):
        # Finding out whether this machine has a file system or clocks for gong takes time.
        if kinds := available_kinds([*filter(focus.has, pool)], options, system, network):
            return focus, _some(kinds, focus.kinds_max, random)
    return _OTHERS, []


def _some(kinds: Sequence[Kind], most: int, random: Random) -> list[str]:
    """Draw a few kinds. Those that get several turns in a round of `all` are drawn more often."""

    def rank(kind: Kind) -> float:
        return random.expovariate(5 if Placement.EVERY_ROUND in kind.placement else 1)

    return [kind.name for kind in sorted(kinds, key=rank)[: random.randint((most + 1) // 2, most)]]


def _between(bounds: tuple[float, float], random: Random) -> float:
    """Return a number with two significant digits that is uniform on a logarithmic scale."""
    return float(f"{log_uniform(bounds, random):.2g}")
