"""Generate a scenario with deployments, and with faults that are aimed at them."""

from collections.abc import Iterator
from functools import partial
from typing import Final

from msgspec import structs

from gong.harness.simulation.programs.draws import MILLION, Draws, Stream
from gong.harness.simulation.programs.rates import MS, US, Rates
from gong.harness.store.simulation.worlds.world import Fault, Kind, Size, World

_PERIOD: Final = 1500 * MS
"""The time for one deployment. A member that fails at its start is absent before the deployment."""

_NEARBY: Final = (
    Kind.CRASH,
    Kind.STOP,
    Kind.REVERT,
    Kind.ISOLATE,
    Kind.DEAFEN,
    Kind.SUSPECT,
    Kind.CRASH_AT_RESULT,
)
"""The faults that occur at random around a deployment."""

_CANARY_EVERY: Final = 4
"""One seed in this many has a canary and disk faults, which is every other seed with releases."""

MAJORITY_WITHOUT_ONE: Final = 3
"""The smallest cluster that survives the loss of a disk."""

_CANARY_SLOTS: Final = 8
"""The slots between snapshots, so that outdated members truncate during a short canary."""


def draw_deployments(seed: int, size: Size) -> World:
    """Generate the scenario of a seed."""
    draw = Draws(seed).stream("deployments")
    replicas = draw.weighted(((3, 86), (5, 4), (2, 5), (1, 5)))
    replicas = size.replicas or replicas
    periods = draw.weighted(((1, 90), (2, 9), (3, 1)))
    snapshot_slots = draw.choice((0, 0, 30))
    faults = [
        fault
        for period in range(periods)
        for fault in _period(Draws(seed).stream("period", period), replicas, period * _PERIOD)
    ]
    if seed % _CANARY_EVERY == _CANARY_EVERY - 1:
        faults += _canary(Draws(seed).stream("canary"), replicas)
        snapshot_slots = _CANARY_SLOTS
    numbered = [structs.replace(fault, number=number) for number, fault in enumerate(faults)]
    return World(
        seed=seed,
        protocol=size.protocol,
        has_releases=True,
        replicas=replicas,
        clients=1,
        operations=size.operations or 1000,
        keys=1,
        think_mean=15 * MS,
        horizon=periods * _PERIOD + 1000 * MS,
        snapshot_slots=snapshot_slots,
        # A long delay separates the moments at which the members execute a call.
        rates=Rates(delay_min=draw.choice((100 * US, 5 * MS)), delay_mean=2 * MS, sync_mean=MS),
        faults=tuple(sorted(numbered, key=lambda fault: fault.at)),
        mutant=size.mutant,
    )


def _period(draw: Stream, replicas: int, start: int) -> Iterator[Fault]:
    at = start + 1000 * MS
    victim = draw.between(1, replicas)
    fault = partial(Fault, number=0, target=victim, until=at + draw.between(300 * MS, _PERIOD))
    if draw.chance(MILLION // 3):
        spared = draw.choice((0, victim))
        yield fault(kind=Kind.DEPLOY, at=at, target=spared, amount=draw.below(2))
        if spared:  # it misses the results of its last calls, and the beginning of the release
            yield fault(kind=Kind.DEAFEN, at=at - draw.below(80 * MS), until=at + 900 * MS)
    else:
        gap = draw.choice((0, 10 * MS, 50 * MS))
        plot = draw.choice(("none", "dead", "returns", "dies last", "dies last"))
        spared = victim if plot == "dies last" else 0
        yield fault(kind=Kind.DEPLOY_TOGETHER, at=at, target=spared, amount=gap)
        if plot == "dead":
            yield fault(kind=draw.choice((Kind.CRASH, Kind.ISOLATE)), at=at - 600 * MS)
        elif plot == "dies last":
            yield fault(kind=Kind.TRANSFER, at=at - 200 * MS)
            yield fault(kind=Kind.CRASH, at=at + (replicas - 1) * gap + 20 * MS)
            yield fault(kind=Kind.SUSPECT, at=at + draw.between(300 * MS, 600 * MS))
        elif plot == "returns":
            yield from _return(draw, fault(kind=Kind.ISOLATE, at=at - 600 * MS), replicas, at)
    for _ in range(draw.choice((0, 0, 1, 3))):
        begin = at + draw.between(-300 * MS, 600 * MS)
        end = begin + draw.between(10 * MS, 600 * MS)
        yield fault(
            kind=draw.choice(_NEARBY), at=begin, until=end, target=draw.between(1, replicas)
        )


def _canary(draw: Stream, replicas: int) -> Iterator[Fault]:
    """A canary precedes the first deployment, and disks fill up or are lost around that."""
    at = 1000 * MS
    canary = draw.between(1, replicas)
    members = range(1, replicas + 1)

    def nearby(kind: Kind, target: int) -> Fault:
        begin = at + draw.between(-300 * MS, 400 * MS)
        end = begin + draw.between(50 * MS, 900 * MS)
        return Fault(number=0, kind=kind, at=begin, until=end, target=target)

    yield Fault(number=0, kind=Kind.CANARY, at=draw.between(300 * MS, at), target=canary)
    yield nearby(draw.choice((Kind.CRASH, Kind.STOP, Kind.ISOLATE)), canary)
    if replicas >= MAJORITY_WITHOUT_ONE and draw.below(2):
        yield nearby(Kind.LOSE_DISK, draw.choice((canary, draw.choice(members))))
    full = nearby(Kind.FILL_DISK, 0)
    for member in draw.choice(((), (draw.choice(members),), members)):
        yield structs.replace(full, target=member)


def _return(draw: Stream, absence: Fault, replicas: int, at: int) -> Iterator[Fault]:
    """The log ends with an unexecuted call, and an absent member returns to reveal it, and crashes."""
    returns_at = at + draw.between(100 * MS, 400 * MS)
    leader = absence.target % replicas + 1
    follower = leader % replicas + 1
    like = partial(structs.replace, absence)
    yield like(until=returns_at)
    yield like(kind=Kind.TRANSFER, at=at - 200 * MS, target=leader)
    yield like(kind=Kind.STOP, at=at - 50 * MS, target=follower, until=returns_at + 700 * MS)
    yield like(kind=Kind.CRASH_AT_RESULT, at=returns_at, until=at + 2 * _PERIOD)
