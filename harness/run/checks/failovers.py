"""Check that the faults on leaders have hit each shard, and that other nodes have taken over."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Final

from gong.findings import UNLESS_FAILED, Finding, Kind, Level
from gong.harness.faults.interface import Kill
from gong.harness.formatting.text import name_text
from gong.harness.run.checks.findings import EndedRun, hints
from gong.harness.run.rows import Due, Row
from gong.harness.timeline.bands import NUMBERED_SHARD
from gong.harness.timeline.failovers import Failover, never_failed_over
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.shards import in_order

_SHARDS_LISTED: Final = 8
_ISOLATED: Final = "an isolated leader"


def with_elections(kills: Sequence[Kill], figures: Figures) -> Iterator[Kill]:
    """Give each kill the election of its failover, which the history knows best."""
    for kill in kills:
        faults = enumerate(figures.timeline.faults)
        number = next((n for n, each in faults if each.start >= (kill.time or 0)), None)
        seen = {f.shard: f.election_s for f in figures.service.failovers if f.number == number}
        times = [seconds for seconds in seen.values() if seconds is not None]
        latest_s = max(times) if times and len(times) == len(seen) else None
        yield replace(
            kill,
            new_leader_s=latest_s if seen else kill.new_leader_s,
            shards={shard: seen.get(shard, kill.new_leader_s) for shard in kill.shards},
        )


def check_failovers(run: EndedRun) -> Iterator[Finding]:
    """Report each kind of fault once if a failover is missing, although gong has waited for it."""
    stats, failovers = run.observed.faults, run.figures.service.failovers
    # The history of a pytest fixture lists no named faults, so the options decide about the kills.
    kills = [replace(f, is_required=_is_named_kill_without_election(run, f)) for f in failovers]
    never = never_failed_over(kills)
    if not run.options.vary:  # a search heals other faults early, but each kill awaits an election
        never = [*never_failed_over(failovers), *never]
    for name in stats.faults:
        missing = [f for f in (*never, *failovers) if f.fault == name and f.outcome == "missing"]
        # A run that was cut short had no chance.
        if not missing or stats.effects.get(name) == 0 or run.observed.problem is not None:
            continue
        others = {each.shard_name for each in missing} - {missing[0].shard_name}
        text = f"{missing[0]}" + (f"; likewise {_listed(others)}" if others else "")
        text += ". Look for an election in the other nodes' logs"
        text += ". If it needs more time, raise --progress-within"
        if not (run.options.extends_load or run.options.vary):
            text += ", and leave out --time-limit"
        if run.options.is_maelstrom_test:  # gong only guesses the leader
            level = Level.NOTE
        elif any(each.first_write_s is None for each in missing):
            level = Level.SUSPECT
        else:  # the system has served, so the adapter's `leads` may only have missed the election
            level = Level.INCONCLUSIVE if missing[0] in never else Level.NOTE
        yield Finding(level, text, UNLESS_FAILED, kind=Kind.NO_FAILOVER, subject=name)


def _is_named_kill_without_election(run: EndedRun, failover: Failover) -> bool:
    fault = run.timeline.faults[failover.number]
    is_kill = fault.is_crash and fault.value.get("leader") is True
    return is_kill and not failover.has_election and failover.fault in run.options.named_faults


def check_isolated_leaders(run: EndedRun) -> Iterator[Row]:
    """The clients must not use only other nodes, from which a partition cuts the leader off."""
    faults = [each for each in run.timeline.faults if each.cut and each.value.get("leader")]
    losses = [each.leader_loss for each in faults if each.leader_loss]
    if not losses or run.options.vary or run.observed.faults.replica_sets.shards:
        return
    nodes = [node for node, each in run.figures.by_node.items() if node or each.counts.ok]
    if nodes and all(nodes) and not any(loss.includes(n) for loss in losses for n in nodes):
        text = (
            f"no request reached the leader that {faults[0].name} had isolated, so a split brain "
            "could not show; if the clients use routers, declare those with `replicated_shards`"
        )
        is_named = any(each.name in run.options.named_faults for each in faults)
        yield Row.missed(Due.FAULT, _ISOLATED, text, is_required=is_named)
    else:
        yield Row.done(Due.FAULT, _ISOLATED)


def check_shards(run: EndedRun) -> Iterator[Finding]:
    """Say which shards the faults on leaders have missed, and if the figures are not for each shard."""
    if len(shards := {each.shard for each in run.timeline.leaders}) < 2:
        return
    of_keys = run.figures.by_shard.keys()
    is_numbered = any(shard.startswith(NUMBERED_SHARD) for shard in shards)
    for name, turns in run.observed.faults.turns.items():
        missed = shards - turns.keys()
        # In a search, other runs hit the other shards.
        if missed and name in run.options.named_faults and not run.options.vary:
            place = "some of the leaders" if is_numbered else _listed(missed)
            is_owed = run.options.extends_load and not is_numbered
            is_owed &= name in run.observed.faults.on_leaders
            yield Finding(
                Level.INCONCLUSIVE if is_owed else Level.NOTE,
                f"{name} never hit {place}; {run.more_time}",
                UNLESS_FAILED,
                kind=Kind.FAULT_GAP,
                subject=name,
                untested=f"{name} on {place}",
            )
    if is_numbered:  # the leaders may not be those of shards; see `check_leaders`
        return
    if not of_keys:
        yield Finding(
            Level.NOTE,
            f"The system has {len(shards):,} shards with their own leaders, but the outages are "
            "those of the whole system, and each failover is only that of the leader. For each "
            "shard's writes, the adapter needs `shard_of`, and the load needs keys in several "
            "shards.",
        )
    elif of_keys.isdisjoint(shards):
        text = (
            f"the keys are in {_listed(of_keys)}, but the adapter's `leads` names "
            f"{_listed(shards)}; use the same names, so that each recovery has its leader"
        )
        yield from hints([text], UNLESS_FAILED)


def _listed(shards: Collection[str]) -> str:
    names = [name_text(shard) for shard in in_order(shards)]
    more = f" and {len(names) - _SHARDS_LISTED:,} more" if len(names) > _SHARDS_LISTED else ""
    return f"{'shard' if len(names) == 1 else 'shards'} {', '.join(names[:_SHARDS_LISTED])}{more}"
