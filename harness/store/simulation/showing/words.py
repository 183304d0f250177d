"""Describe a scenario, its faults and its failure in English."""

from typing import Final

from gong.harness.simulation.programs.rates import Rates
from gong.harness.store.simulation.judging.outcome import Failure
from gong.harness.store.simulation.showing.failure_onset import Moment
from gong.harness.store.simulation.worlds.world import ALL_SHARDS, Fault, Kind, World

_SENTENCES: Final = {
    Kind.DEPLOY: "an operator restarts one member at a time with the next release{spared}",
    Kind.CANARY: "an operator upgrades only {target}",
    Kind.DEPLOY_TOGETHER: (
        "an operator stops the members {amount} apart, and starts the next release{spared}"
    ),
    Kind.REVERT: "replica {target} returns to its previous release until {until}",
    Kind.STOP: "replica {target} stops cleanly, and restarts at {until}",
    Kind.CRASH_AT_RESULT: "replica {target} crashes after its next result, and restarts at {until}",
    Kind.DEAFEN: "replica {target} receives nothing until {until}",
    Kind.SUSPECT: "the leader declares replica {target} absent",
    Kind.CRASH: "replica {target} crashes, and restarts at {until}",
    Kind.CRASH_AT_FAILPOINT: (
        "from now on, replica {target} crashes when it reaches {where}, and restarts {length} later"
    ),
    Kind.PAUSE: "replica {target} is paused until {until}",
    Kind.SLOW: "replica {target} takes {amount} longer for each event until {until}",
    Kind.CUT: "the link from replica {target} to replica {other} is cut until {until}",
    Kind.CUT_BOTH: "both links between replicas {target} and {other} are cut until {until}",
    Kind.ISOLATE: "replica {target} is isolated from all other hosts until {until}",
    Kind.RING: "each replica can reach only its neighbours until {until}",
    Kind.CLOCK_RATE: (
        "the clock of replica {target} runs at {percent} of normal speed until {until}"
    ),
    Kind.CLOCK_STEP: "the wall clock of replica {target} jumps by {amount}",
    Kind.CLOCK_STROBE: (
        "the wall clock of replica {target} jumps back and forth by {amount} until {until}"
    ),
    Kind.FAIL_FSYNC: "the next fsync of replica {target} fails",
    Kind.FAIL_READ: "the disk of replica {target} cannot be read at its next start",
    Kind.LOSE_DISK: "replica {target} loses its disk, and restarts with an empty one at {until}",
    Kind.FLIP_BIT: "a bit on the disk of replica {target} flips",
    Kind.TRANSFER: "the leader is asked to transfer leadership to replica {target}",
    Kind.ADD_REPLICA: "an operator starts adding a spare replica",
    Kind.REMOVE_REPLICA: "an operator starts removing the member at position {target}",
    Kind.CRASH_LEADER: "the leader of {shard} crashes, and restarts at {until}",
    Kind.HIDE_LEADER: (
        "until {until}, the leader of {shard} reaches other shards but not its followers"
    ),
    Kind.LOSE_DECISIONS: (
        "the leader of {shard} makes decisions, tells other shards, and fails before "
        "replicating them"
    ),
    Kind.CASCADE: (
        "several replicas work on the same instance, and each learns only part of what was decided"
    ),
    Kind.FILL_DISK: "the disk of replica {target} is full until {until}",
    Kind.MISTYPE_PROTOCOL: (
        "until {until}, the configuration of replica {target} names a different protocol"
    ),
    Kind.MISTYPE_DATA_DIR: (
        "all replicas have the wrong data_dir; from {until}, it is corrected one replica at a time"
    ),
    Kind.MISTYPE_ADDRESS: (
        "until {until}, the configuration of replica {target} has a wrong address for replica "
        "{other}"
    ),
    Kind.USE_UP_FILES: (
        "replica {target} has no file descriptors left for connections until {until}"
    ),
    Kind.FORGET_CONNECTIONS: (
        "a firewall silently drops all traffic on the existing connections of replica {target}"
    ),
    Kind.EMPTY_JOURNAL: (
        "an operator empties the journal of replica {target}, which restarts at {until}"
    ),
    Kind.RESTORE_COPY: (
        "an operator copies the data directory of replica {target}, and restores the copy at "
        "{until}"
    ),
    Kind.EDIT_MEMBERS: (
        "an operator adds the spare replicas to every configuration file and restarts all replicas"
    ),
    Kind.LATE_MEMBER: (
        "replica {target} starts for the first time, replica {other} is wiped, and all others "
        "are without power until {until}"
    ),
    Kind.OTHER_LEASES: (
        "until {until}, replica {target} is configured with longer leases; it is asked to lead, "
        "and is cut off when it does"
    ),
    Kind.CUT_SHARDS: "the links from {shard} to other shards are cut until {until}",
    Kind.CLIENT_CRASH: "client {target} crashes, and a new client replaces it at {until}",
    Kind.CUT_LEADERS: (
        "every {amount} until {until}, the current leader is cut off from the other replicas"
    ),
    Kind.STRAND_LEADER: (
        "the leader is asked to transfer leadership to replica {target} or another follower, and "
        "receives nothing from the other replicas until {until}"
    ),
    Kind.TURN_BACK: (
        "the leader is asked to transfer leadership to replica {target} or another follower, and "
        "receives nothing; when the new leader has chosen a value, it is cut off until {until}, "
        "and other replicas lose their disks"
    ),
    Kind.SUSPEND_LEADER: (
        "the leader is paused until {until}, and messages from other replicas to it are lost"
    ),
    Kind.USURP_LEADER: (
        "two replicas, counting from {target}, are asked to lead; {amount} after the first takes "
        "over, it is cut off until {until}, the second is reconnected, and all others restart"
    ),
}

_RATES: Final = {
    "loss": "{} of messages are lost",
    "duplicate": "{} are duplicated",
    "late": "{} arrive late, by up to {late_max}",
    "kind_loss": "a further {} of {kind} messages are lost",
    "kind_late": "a further {} of {kind} messages arrive late",
    "sync_stall": "{} of fsyncs take a hundred times as long",
    "tear": "{} of unsynced writes are torn in a crash",
    "survive": "{} of unsynced writes survive a crash",
}


def time_text(ns: int) -> str:
    """Format a time in a suitable unit, such as `1.235 s` or `20 ms`."""
    if abs(ns) >= 1_000_000_000:
        return f"{ns / 1e9:.3f} s"
    for size, unit in ((1_000_000, "ms"), (1_000, "µs")):
        if abs(ns) >= size:
            return f"{ns / size:.4g} {unit}"
    return f"{ns} ns"


def share_text(parts: int) -> str:
    """Format parts per million as a percentage."""
    return f"{parts / 10_000:.3g} %"


def fault_text(fault: Fault) -> str:
    """Describe a scheduled fault."""
    return _SENTENCES[fault.kind].format(
        target=fault.target,
        spared=f", except on replica {fault.target}" if fault.target else "",
        other=fault.other,
        until=time_text(fault.until),
        length=time_text(fault.until - fault.at),
        amount=time_text(fault.amount),
        percent=share_text(fault.amount),
        where=fault.where,
        shard="each shard" if fault.shard == ALL_SHARDS else f"shard {fault.shard}",
    )


def rates_text(rates: Rates) -> str:
    """Describe the background fault rates."""
    found = [
        words.format(
            share_text(getattr(rates, name)), late_max=time_text(rates.late_max), kind=rates.kind
        )
        for name, words in _RATES.items()
        if getattr(rates, name)
    ]
    return (
        "; ".join(found) if found else "no messages are lost or duplicated, and disks are reliable"
    )


def size_text(world: World) -> str:
    """List the numbers of replicas, clients, operations and keys."""
    counted = (
        (world.shards * world.replicas, "replica"),
        *([(world.shards, "shard")] if world.shards > 1 else []),
        *([(world.spares, "spare replica")] if world.spares else []),
        (world.clients, "client"),
        (world.operations, "operation"),
        (world.keys, "key"),
    )
    return ", ".join(f"{count} {noun}{'' if count == 1 else 's'}" for count, noun in counted)


def world_text(world: World) -> list[str]:
    """Describe a scenario: one line for its size, one for its rates, and one for each fault."""
    lines = [
        f"{size_text(world)}; faults for {time_text(world.horizon)}",
        (
            f"messages take {time_text(world.rates.delay_min)} plus "
            f"{time_text(world.rates.delay_mean)} on average; {rates_text(world.rates)}"
        ),
    ]
    width = max((len(time_text(fault.at)) for fault in world.faults), default=0)
    lines += [f"at {time_text(fault.at):>{width}}  {fault_text(fault)}" for fault in world.faults]
    return lines if world.faults else [*lines, "no scheduled faults"]


def failure_text(failure: Failure) -> str:
    """Name the kind of failure, the violated rule and the time."""
    return f"{failure.kind.value}: {failure.rule}, at {time_text(failure.at)}"


def moment_text(moment: Moment) -> str:
    """Describe when the failure became likely."""
    before, after = moment.before, moment.after
    if moment.is_the_beginning:
        first = moment.shares[0]
        return (
            f"the failure was likely from the start: {first.failed} of {first.futures} reruns "
            "with different random choices also fail"
        )
    return (
        f"the failure became likely between {time_text(before.at)} and {time_text(after.at)}: of "
        f"{before.futures} reruns with different random choices, {before.failed} fail if they "
        f"diverge at the first time, and {after.failed} at the second"
    )
