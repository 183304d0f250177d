"""A scenario (`World`): the cluster size, rates and scheduled faults generated from a seed.

A scenario is plain data, so it can be printed, stored and shrunk. A shrunk scenario has fewer
faults, lower rates, or fewer operations or replicas, and everything else happens as before. Times
are in virtual nanoseconds, and probabilities are in parts per million.

The n-th random number for a link or a disk depends only on the seed, its name and n. That is why one
fault can be removed without disturbing the rest.

Only a minority of the disks is ever damaged, because no protocol survives a majority that forgets
its promises. A client's connection never duplicates a message, because the client could then see one
request both rejected and accepted.
"""

from enum import Enum, Flag
from typing import Final

from msgspec import Struct, field, json, structs

from gong.harness.simulation.programs.rates import MS, SECOND, Rates

TICK: Final = 10 * MS
"""The replicas' tick. It is short enough that one second has room for several elections."""

Host = int
"""Replicas are numbered 1 … n, with n at most 100, and clients 101, 102, and so on."""

_RENAMED_MESSAGES: Final = {
    "Heard": "HeartbeatReply",
    "Report": "RecoverReply",
    "WhichStamps": "StampsRequest",
    "Stamped": "StampsReply",
}
"""The names of messages in the scenarios that earlier versions have stored."""

FIRST_CLIENT: Final = 101


class Kind(Enum):
    """The kinds of scheduled fault. Background faults are described by `Rates`."""

    CRASH = "crash"
    """`target` loses its volatile state, and restarts at `until`."""
    CRASH_AT_FAILPOINT = "crash-at-failpoint"
    """Like CRASH, but when `target` first reaches the failpoint `where` after `at`. With simulated
    replicas, it must also have an unsynced write of at least `amount` bytes. It restarts `until -
    at` later.
    """
    PAUSE = "pause"
    """`target` is paused until `until`. Messages that arrive in the meantime wait."""
    SLOW = "slow"
    """`target` takes `amount` ns for each event until `until`."""
    CUT = "cut"
    """The link from `target` to `other` is cut until `until`."""
    CUT_BOTH = "cut-both"
    """Both links between `target` and `other` are cut until `until`."""
    ISOLATE = "isolate"
    """`target` is cut off from all replicas and clients until `until`."""
    RING = "ring"
    """Links are cut so that each replica sees a majority, but no two see the same one."""
    CLOCK_RATE = "clock-rate"
    """The clock of `target` runs at `amount` millionths of normal speed until `until`."""
    CLOCK_STEP = "clock-step"
    """The wall clock of `target` jumps by `amount` ns."""
    CLOCK_STROBE = "clock-strobe"
    """The wall clock of `target` jumps back and forth by `amount` ns until `until`."""
    FAIL_FSYNC = "fail-fsync"
    """The next fsync of `target` fails, and the writes that it should have persisted are lost."""
    FAIL_READ = "fail-read"
    """A read from the disk of `target` fails once, at its next restart."""
    FLIP_BIT = "flip-bit"
    """One bit that `target` has stored durably flips."""
    LOSE_DISK = "lose-disk"
    """`target` crashes and loses its disk. It restarts at `until`, aware of the loss."""
    CLIENT_CRASH = "client-crash"
    """The client `target` crashes, and a new client replaces it at `until`."""
    CUT_LEADERS = "cut-leaders"
    """Every `amount` ns until `until`, the current leader is cut off from the other replicas but
    not from clients. At the end, all links are healed at once.
    """
    TRANSFER = "transfer"
    """The leader is asked to transfer leadership to `target`. This is an operator's action."""
    STRAND_LEADER = "strand-leader"
    """The leader is asked to transfer leadership to `target` (or to the next replica, if `target`
    is the leader). From the same instant until `until`, it receives nothing from other replicas.
    Clients still reach it.
    """
    SUSPEND_LEADER = "suspend-leader"
    """The leader is paused until `until`, as when a virtual machine is migrated. Messages from
    other replicas are lost in the meantime, and clients' requests wait.
    """
    USURP_LEADER = "usurp-leader"
    """Two replicas are asked to lead. The rival's messages are blocked, so its election fails.
    `amount` ns after the other replica takes over, that replica is cut off until `until`, its
    followers briefly lose power, and the rival is reconnected.
    """
    TURN_BACK = "turn-back"
    """Like STRAND_LEADER, but when the new leader has chosen a value, it is cut off until `until`
    and the others return to the old leader. With simulated cores, as many of them as is allowed
    lose their disks, restart at once and reach the old leader.
    """
    ADD_REPLICA = "add-replica"
    """An operator starts adding a spare replica, and retries at the leader until it is a member."""
    REMOVE_REPLICA = "remove-replica"
    """An operator removes the member at index `target`, modulo the number of members."""
    CRASH_LEADER = "crash-leader"
    """The leader loses its volatile state, and restarts at `until`."""
    HIDE_LEADER = "hide-leader"
    """For `until - at`, the leader's links within its shard are cut: outgoing (`amount` 0), both
    ways (1) or incoming (2). Other shards and clients still reach it. The fault starts when the
    leader has `other` announced operations that wait for other shards, or at once if `other` is 0.
    """
    CUT_SHARDS = "cut-shards"
    """The links from shard `shard` to other shards are cut until `until`, in both directions if
    `amount` is not 0. Links within the shard are unaffected.
    """
    LOSE_DECISIONS = "lose-decisions"
    """For `until - at`, the leader's messages to other shards are held back, so that operations
    pile up. They are then released, and the leader's messages to its followers are dropped until it
    is replaced. `amount` is a `Manner` that adds variations.
    """
    CASCADE = "cascade"
    """One instance is recovered several times, and each recovery learns only part of what was
    decided. `amount` selects the variant (`gong.harness.store.simulation.cores.cascades`). The fault ends
    after at most `until - at`.
    """
    EMPTY_JOURNAL = "empty-journal"
    """An operator empties the journal of `target` but leaves its snapshots. It restarts at `until`.
    """
    RESTORE_COPY = "restore-copy"
    """An operator stops `target`, copies its directory, restarts it, and restores the copy at
    `until`. If `amount` is not 0, the copy is made while the replica runs, like a machine snapshot
    (simulated replicas only).
    """
    EDIT_MEMBERS = "edit-members"
    """An operator writes the spare replicas into every configuration file, and restarts all
    replicas one at a time in random order. The spares were not running before, and are never added
    to the cluster.
    """
    LATE_MEMBER = "late-member"
    """`target` starts for the first time. At the same instant, `other`, which was already running,
    is wiped, and all remaining replicas lose power until `until`.
    """
    OTHER_LEASES = "other-leases"
    """Until `until`, `target` is configured with leases four times as long: with more ticks, or
    with longer ticks if `amount` is not 0. It is asked to lead, and is cut off from the other
    replicas when it does.
    """
    MISTYPE_PROTOCOL = "mistype-protocol"
    """Until `until`, the configuration of `target` names a different protocol."""
    MISTYPE_ADDRESS = "mistype-address"
    """Until `until`, the configuration of `target` gives a third replica's address for `other`. If
    `amount` is not 0, the two addresses are swapped, as in an outdated file.
    """
    MISTYPE_DATA_DIR = "mistype-data-dir"
    """All replicas are restarted with another `data_dir`, found a second cluster there, and write to it. From `until`
    on they are restarted with the right one, one at a time, in an order that the seed decides."""
    FILL_DISK = "fill-disk"
    """The disk of `target` is full until `until`. Only journals have reserved space: `amount`
    bytes, or unlimited space if `amount` is 0.
    """
    USE_UP_FILES = "use-up-files"
    """Until `until`, `target` has no file descriptors for new connections in either direction."""
    FORGET_CONNECTIONS = "forget-connections"
    """A firewall in front of `target` restarts and forgets the existing connections. Their traffic
    is silently dropped, but new connections work.
    """
    DEPLOY = "deploy"
    """An operator restarts one member at a time with the next release, and waits until it is ready.
    If `amount` is not 0, the members crash instead of stopping cleanly. Both kinds of deployment leave
    out an isolated member, and `target` unless that is 0.
    """
    DEPLOY_TOGETHER = "deploy-together"
    """An operator stops the members cleanly, `amount` ns apart, and starts the next release."""
    CANARY = "canary"
    """An operator restarts only `target` with the next release. After the faults of such a scenario,
    another canary fails, and the operator rolls it back.
    """
    REVERT = "revert"
    """`target` runs its previous release under the old number until `until`."""
    STOP = "stop"
    """`target` stops cleanly, and restarts at `until`."""
    CRASH_AT_RESULT = "crash-at-result"
    """Like CRASH, but when `target` next returns a result to its caller."""
    DEAFEN = "deafen"
    """All links to `target` are cut until `until`."""
    SUSPECT = "suspect"
    """The leader declares `target` absent, as if an earlier proposal to do so had been delayed."""


CHANGES: Final = (Kind.ADD_REPLICA, Kind.REMOVE_REPLICA)
"""The membership changes."""

OF_SHARDS: Final = (Kind.CRASH_LEADER, Kind.HIDE_LEADER, Kind.CUT_SHARDS, Kind.LOSE_DECISIONS)
"""The faults that apply only to sharded clusters."""

OF_PROCESSES: Final = (
    Kind.FILL_DISK,
    Kind.USE_UP_FILES,
    Kind.FORGET_CONNECTIONS,
    Kind.MISTYPE_ADDRESS,
)
"""The faults for simulated replicas only. Simulated cores have no connections, and their storage
cannot wait for free space.
"""

OF_RELEASES: Final = (
    Kind.DEPLOY,
    Kind.DEPLOY_TOGETHER,
    Kind.CANARY,
    Kind.REVERT,
    Kind.STOP,
    Kind.CRASH_AT_RESULT,
    Kind.DEAFEN,
    Kind.SUSPECT,
)
"""The faults that occur only in scenarios with releases."""

MISTAKES: Final = (
    Kind.EMPTY_JOURNAL,
    Kind.RESTORE_COPY,
    Kind.EDIT_MEMBERS,
    Kind.LATE_MEMBER,
    Kind.OTHER_LEASES,
    Kind.MISTYPE_PROTOCOL,
    Kind.MISTYPE_DATA_DIR,
)
"""The operator's mistakes, which `mistakes.py` draws."""

ALL_SHARDS: Final = -1


class Manner(Flag):
    """Variations of `Kind.LOSE_DECISIONS`, which can be combined."""

    LATE = 1
    """The leader's later messages to other shards arrive only when its successor may decide."""
    UNANSWERED = 2
    """The next leader's requests about predecessors go unanswered for a while."""
    AGAIN = 4
    """The next leader suffers the same fault."""
    CRASH = 8
    """The leader crashes after it has confirmed an operation, and so does one of its clients."""
    HOLES = 16
    """The followers miss every other proposal until the leader crashes, which leaves gaps."""


class Fault(Struct, frozen=True, kw_only=True):
    """A scheduled fault. `number` names its random stream, and shrinking preserves it."""

    number: int
    kind: Kind
    at: int
    target: int
    until: int = 0
    other: int = 0
    amount: int = 0
    where: str = ""
    shard: int = 0
    """For a leader fault, the affected shard. `ALL_SHARDS` hits every leader at the same instant.
    """

    @property
    def trace_text(self) -> str:
        """The text of the event with which the fault begins in a trace."""
        return f"{self.kind.value} {self.target} {self.other}"


class World(Struct, frozen=True, kw_only=True):
    """A scenario: the complete description of a run."""

    seed: int
    protocol: str = "multipaxos"
    replicas: int
    """The number of replicas per shard. They are numbered from 1 across all shards."""
    shards: int = 1
    """The number of shards. Each has its own log, and key k belongs to shard k modulo this number.
    """
    shared_machines: bool = False
    """Whether each machine runs one replica of every shard in one process (simulated replicas
    only). Cuts apply to machines, so such scenarios have no cuts between shards.
    """
    coordination: str = ""
    """How shards agree on an order: "fast" or "durable". It is empty for other protocols."""
    coordination_ticks: int = 50
    """The timeout after which an operation that waits for its predecessor fails."""
    zigzags: int = 0
    """The percentage of bursts that alternate between two shards."""
    window: int = 1
    """The maximum number of operations that a client has in flight, if the protocol orders them."""
    spares: int = 0
    """The number of replicas that run from the start but are not members until they are added."""
    is_founded: bool = False
    """Whether replicas without a journal ask their peers for their identity, as in production.
    Otherwise the simulator tells the initial members, and simulated cores that have lost their
    disks.
    """
    clients: int
    operations: int
    """The total for all clients."""
    keys: int
    padding: int = 0
    """Extra characters in written values. Only long writes can be torn."""
    think_mean: int
    """The mean time between two operations of one client."""
    client_timeout: int = field(default=2 * SECOND, name="patience")
    """The time after which a client abandons an operation."""
    rest: str = "frozen"
    """What happens in the liveness phase to replicas outside the quorum: they are "frozen", "deaf"
    (they send but receive nothing) or "mute" (they receive but send nothing).
    """
    horizon: int
    """The time at which faults end and the liveness phase begins."""
    election_ticks: int = 10
    """The election timeout, in 10 ms ticks. If it is short, a slow disk or one lost message can
    depose a leader.
    """
    heartbeat_ticks: int = 0
    """The heartbeat interval. 0 means three heartbeats per election timeout."""
    has_small_limits: bool = False
    """Whether to use one command per slot, few slots in flight, two entries per message and few
    sessions, so that a short run reaches conditions that would otherwise need a long one.
    """
    reads_through_log: bool = False
    """Whether a get takes a slot in the log. Otherwise it is a query of the leader's state."""
    restless: int = 0
    """The number of clients that start each operation at a random replica, as through a load
    balancer. With simulated replicas, each such operation has its own session.
    """
    readers: int = 0
    """The number of clients (the last ones) that only read, at four times the rate. Where other
    clients have sessions, these use queries instead, unless reads go through the log.
    """
    remote: int = 0
    """The number of clients (the first ones) that reach only one replica of each shard in the
    liveness phase. This applies to simulated replicas only.
    """
    value_max: int = 0
    """The length beyond which the store rejects an append, or 0 for its usual limit."""
    sessions_max: int = 0
    """A limit that makes sessions expire while they are used, or 0 for none. This and the next
    three fields apply to simulated replicas only.
    """
    misdirected: int = 0
    """The number of clients (the first ones) that take shard 0 for the whole cluster."""
    discovers: bool = False
    """Whether clients without ordered sessions learn the protocol and the shards from a replica."""
    large_reads: int = 0
    """How many times one client finally reads a large value at once, under small buffer limits."""
    lease_ticks: int = 0
    """The duration of read leases, or 0 for none. With leases, clock drift stays within the bound
    that they tolerate.
    """
    snapshot_slots: int = 0
    """The number of slots after which a replica takes a snapshot and truncates its log. 0 is never.
    """
    chunk_bytes: int = 1024
    """The size of the snapshot chunk in one message."""
    chunk_time: int = 0
    """How long a chunk occupies its link, on which later messages wait. It lasts into the liveness
    phase, in which the replicas must then catch up. This applies to simulated cores only.
    """
    slots_kept: int = 0
    """The number of slots that stay in the log although a snapshot covers them."""
    has_releases: bool = False
    """Whether whole members of a replicated object run, with deployments (simulated replicas only)."""
    rates: Rates
    faults: tuple[Fault, ...] = ()
    mutant: str = ""
    reseed_at: int = 0
    """The time from which all random draws change if `reseed` is not 0, to explore another future.
    """
    reseed: int = 0
    """Selects the alternative future."""

    def to_json(self) -> bytes:
        """Encode the scenario for a file or a worker."""
        return json.encode(self)

    @staticmethod
    def from_json(data: bytes) -> World:
        """Decode the result of `to_json`."""
        world = json.decode(data, type=World)
        kind = _RENAMED_MESSAGES.get(world.rates.kind, world.rates.kind)
        return structs.replace(world, rates=structs.replace(world.rates, kind=kind))


class Size(Struct, frozen=True, kw_only=True):
    """The parameters that the caller fixes. The rest is generated from the seed."""

    protocol: str = "multipaxos"
    replicas: int | None = None
    shards: int | None = None
    coordination: str | None = None
    operations: int | None = None
    loses_decisions: bool = True
    """Whether half of the mdl scenarios focus on `Kind.LOSE_DECISIONS`, which only `core` injects.
    """
    mutant: str = ""
