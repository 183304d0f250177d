"""Write and read a few keys, and work out what a server's replies mean.

A reply counts as an acknowledgement only if its write could be read back afterwards. The reply for a
key that was never written means "absent" for every key, unless the server shows that it is a refusal.
"""

import re
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from math import ceil
from pathlib import Path
from random import SystemRandom
from tempfile import TemporaryDirectory
from typing import Final

import trio

from gong.harness.adapters import Node, StartError, System
from gong.harness.adapters.text_clients import EMPTY_OR_CUT_OFF
from gong.harness.cluster.nodes import open_system
from gong.harness.first_test.patterns import matches_any, pattern_of, trial_value
from gong.harness.first_test.probe import PAUSE_S, Exchange, Probe, TrialFailed, new_key, replies_of
from gong.harness.first_test.requests import CLIENTS, Requests
from gong.harness.first_test.roles import Roles, find_roles, may_log_roles, term_in
from gong.harness.workloads.write_once import VALUE_BYTES
from gong.node.runtime.nursery import bare_errors

ELECTION_S: Final = 20.0
"""Servers that were written for teaching often have election timeouts of ten seconds."""
_REPLICATION_S: Final = 4.0
_CANDIDACY_S: Final = 2.0
"""After this time without a leader, most followers have started an election."""
_KEYS_PER_NODE: Final = 3
_ONE_PACKET_BYTES: Final = 1000
_QUEUED: Final = 25
"""A request may have to wait for one from each client of a run."""
_GENERIC_ERROR: Final = re.compile(r"5\d\d$|5\d\d .*Internal Server Error|50[234]", re.DOTALL)
_APPLIED_LATE: Final = (
    "Even that write was missing in the first read after its reply. A linearizable server "
    "acknowledges a write only once reads find it, so let yours wait until it has applied the "
    "write."
)
_IGNORED: Final = (
    "--put must also replace a value. If the server ignores repeated request IDs, use {nonce} "
    "for them."
)
_STOPPED: Final = (
    "No node replied to the last reads, so the cluster has hung or is overloaded. Each request has "
    "its own connection, so check that the server handles a connection that its client has closed."
)


@dataclass(slots=True, kw_only=True)
class Lessons:
    """What the test needs to know about the server. The first three fields are patterns."""

    written: str
    found: str
    absent: str | None = None
    has_sole_writer: bool
    attributes: dict[str, object]
    """The attributes of the client that differ from their defaults."""
    value_bytes_max: int | None = None
    """The length of the longest value that worked, if a longer one did not."""
    leader: str | None = None
    """The user's pattern for the roles in the log."""
    term: str | None = None
    """A pattern for what may be the term in a line that matches `leader`."""
    roles: Roles | None = None
    """The phrases for them that gong has found."""
    notes: list[str] = field(default_factory=list)


class Trial:
    """The experiments on a server. Each may leave its cluster unusable, and so gets a new one."""

    def __init__(
        self, system: System, requests: Requests, *, leader: str | None, directory: Path
    ) -> None:
        """`directory` is that of the test."""
        self.shown: list[Exchange] = []
        """The exchanges that explain the result or the failure."""
        self._system = system
        self._requests = requests
        self._leader = leader
        self._directory = directory

    async def learn(self, announce: Callable[[str], object]) -> Lessons:
        """Perform the experiments, and announce those after the first. Raises TrialFailed or StartError."""
        async with self._new_cluster() as probe:
            try:
                await probe.begin(ELECTION_S)
                seeks_roles = self._leader is None and may_log_roles(probe.nodes)
                lessons = await _learn_replies(probe, self._leader)
            finally:
                self.shown = probe.shown
        try:
            if self._requests.has_integer_values:
                lessons.value_bytes_max = 0
            else:
                announce("Trying long values …")
                await self._learn_length(lessons)
            if seeks_roles:
                announce("Watching a failover in the logs …")
                await self._learn_roles(lessons)
        except (StartError, TrialFailed) as error:
            lessons.notes.append(f"A second cluster did not serve, unlike the first: {error}")
        return lessons

    @asynccontextmanager
    async def _new_cluster(self) -> AsyncIterator[Probe]:
        with TemporaryDirectory(prefix="gong-init-") as name, bare_errors():
            async with open_system(
                self._system, directory=Path(name), random=SystemRandom()
            ) as cluster:
                await cluster.start_all()
                yield Probe(cluster, self._requests, self._directory)

    async def _learn_length(self, lessons: Lessons) -> None:
        """Try long values. A run would do so too, but one that is too long may wedge its cluster."""
        async with self._new_cluster() as probe:
            node = (await probe.begin(ELECTION_S)).node
            longest = 0
            for size in sorted({*VALUE_BYTES} - {0}):
                # Without a line feed, the first packet of a reply would pass for all of it.
                if size > _ONE_PACKET_BYTES and "replies_end_lines" in lessons.attributes:
                    lessons.value_bytes_max = longest
                    return
                if not await _stores(probe, node, size, lessons):
                    lessons.value_bytes_max = longest
                    lessons.notes.append(
                        f"A value of {size:,} bytes did not come back whole, or got other replies "
                        "than short ones, so the test sends shorter values, with which fewer "
                        "writes can be torn. If the server should take it, fix the server or the "
                        "patterns, and delete `value_bytes_max`."
                    )
                    return
                longest = size

    async def _learn_roles(self, lessons: Lessons) -> None:
        async with self._new_cluster() as probe:
            first = await probe.begin(ELECTION_S)
            write = await probe.put(first.node, new_key())
            lessons.roles = await find_roles(
                probe.cluster,
                writer=write.served_by if lessons.has_sole_writer else None,
                failover_s=min(2 * probe.election_s + _CANDIDACY_S, ELECTION_S),
            )


async def _stores(probe: Probe, node: Node, size: int, lessons: Lessons) -> bool:
    """Return whether a value of this size gets the usual replies, and comes back whole."""
    # A node may apply a write after its reply, and a follower only at the next heartbeat.
    for pause_s in PAUSE_S / 4, PAUSE_S, _REPLICATION_S:
        write = await probe.put(node, new_key(), "X" * (size - len(trial_value(0))))
        if write.reply is None:
            return False
        if not matches_any(lessons.written, [write.reply]):
            await trio.sleep(PAUSE_S / 4)
            continue
        await trio.sleep(pause_s)
        read = await probe.get(node, write.key, write.value)
        if read.has_value and matches_any(lessons.found, replies_of([read])):
            return True
    return False


async def _learn_replies(probe: Probe, leader: str | None) -> Lessons:
    # An overwrite may have a reply of its own, such as one with the previous value.
    created = await _write_new_keys(probe)
    first_reads = await _read_back(probe, created)
    stored = {read.key for read in first_reads if read.has_value}
    updated = [await probe.put(each.node, each.key) for each in created if each.key in stored]
    reads = await _read_back(probe, updated)
    found = [each for each in (*first_reads, *reads) if each.has_value]
    values = {each.value for each in found}
    writes = [*created, *updated]
    acknowledged = [each for each in writes if each.value in values and probe.may_be_ok(each)]
    probe.shown = [*_one_per_node(created), *_one_per_node(reads or first_reads)]
    if not any(each in acknowledged for each in updated):
        advice = _APPLIED_LATE if probe.was_late else _IGNORED
        if not any(map(probe.may_be_ok, writes)):
            advice = "None was acknowledged, so the cluster may have lost its leader, or hung."
        elif not replies_of(reads or first_reads):
            advice = _STOPPED
        raise TrialFailed(f"One write was read back, but later ones were not. {advice}")
    _require_shared_data(acknowledged, found)
    readers = {each.node.name: each.node for each in found}
    absent = [await probe.get(node, new_key()) for node in [*readers.values()] * _KEYS_PER_NODE]
    probe.shown += absent[:1]
    lost = [each for each in writes if each not in acknowledged]
    writers = {each.served_by.name for each in acknowledged}
    lessons = Lessons(
        written=pattern_of(replies_of(acknowledged), refusals=replies_of(lost)),
        found=pattern_of(replies_of(found), values=[each.value for each in found]),
        has_sole_writer=len(writers) == 1 < len(probe.nodes),
        attributes=probe.attributes | _timeout_for(probe, [*acknowledged, *found]),
        leader=leader,
    )
    _add_notes(lessons, lost, reads)
    if leader is not None:
        winner = _only_leader(probe.nodes, leader, writers)
        lessons.term = term_in(winner.last_logged(leader, whole_line=True))
    await _learn_absent(probe, lessons, absent=replies_of(absent), reads=reads, lost=lost)
    if probe.requests.api == "command":
        await _try_without_servers(probe, lessons, found[-1])
    return lessons


async def _write_new_keys(probe: Probe) -> list[Exchange]:
    writes = []
    for node in probe.nodes:
        for _ in range(_KEYS_PER_NODE):
            writes.append(await probe.put(node, new_key()))
            if writes[-1].reply is None:  # a follower may let each write time out
                break
    return writes


async def _read_back(probe: Probe, writes: Sequence[Exchange]) -> list[Exchange]:
    """Read each write from each node, and once more after a while if some are missing."""
    reads: list[Exchange] = []
    for pause_s in PAUSE_S, _REPLICATION_S:
        await trio.sleep(pause_s)
        reads = []
        for node in probe.nodes:
            for write in filter(probe.may_be_ok, writes):
                reads.append(await probe.get(node, write.key, write.value))
                if reads[-1].reply is None:
                    break
        if all(each.has_value for each in reads):
            break
    return reads


def _require_shared_data(acknowledged: Sequence[Exchange], found: Sequence[Exchange]) -> None:
    writers = {each.value: each.served_by.name for each in acknowledged}
    is_shared = any(writers.get(each.value) != each.served_by.name for each in found)
    if len({*writers.values()}) > 1 and not is_shared:
        raise TrialFailed(
            "Each node returned only the writes that it had received itself, so the nodes are "
            "separate clusters. Pass --join with the request that adds a node, or check the list "
            "of peers in --command."
        )


def _only_leader(nodes: Sequence[Node], pattern: str, writers: set[str]) -> Node:
    logged = {node.name: node.last_logged(pattern) for node in nodes}
    leaders = [name for name, text in logged.items() if "leader" in text.lower()]
    if len(leaders) != 1 or leaders[0] not in writers:
        matches = ", ".join(f"{text!r} at {name}" for name, text in logged.items())
        raise TrialFailed(
            'The last match of --leader must contain "leader" at exactly one node, which '
            f"acknowledges writes, but the matches were {matches}. Match each role that a node "
            "logs, and let the server flush its output, as `python3 -u` does."
        )
    return next(node for node in nodes if node.name in leaders)


async def _learn_absent(
    probe: Probe,
    lessons: Lessons,
    *,
    absent: Sequence[str],
    reads: Sequence[Exchange],
    lost: Sequence[Exchange],
) -> None:
    """Keep the replies for a new key, unless a node shows that they can also be refusals.

    `reads` are those of keys that exist, and `lost` has the writes that had no effect.
    """
    misses: list[Exchange] = []
    if absent and not any(map(_GENERIC_ERROR.match, absent)):
        wide = pattern_of(absent)
        misses = _matching(wide, reads)
        # A crash can cause the empty reply too, but that is no reason to overlook stale reads.
        if misses or EMPTY_OR_CUT_OFF not in absent:
            found = next(each for each in reversed(reads) if each.has_value)
            lone_misses, lone_writes = await _read_without_quorum(probe, found, wide)
            misses += lone_misses
            pattern = pattern_of(absent, refusals=replies_of(misses))
            missing = {each.served_by.name for each in _matching(pattern, misses)}
            refusing = {each.served_by.name for each in _matching(pattern, [*lost, *lone_writes])}
            # The loss of a quorum deletes no key, so a reply that only it causes may be a refusal.
            is_only_alone = bool(missing) and not _matching(pattern, reads)
            lessons.absent = None if missing & refusing or is_only_alone else pattern
    if lessons.absent is None:
        lessons.notes.append(
            "The reply for an absent key cannot be told apart from an error, so the test leaves "
            "such reads unknown, and cannot see a stale read that misses a key. Give errors a "
            "reply of their own."
        )
    elif stale := _matching(lessons.absent, misses):
        lessons.notes.append(
            f"{stale[0].served_by.name} replied `{stale[0].reply}` for a key that had been "
            "written seconds before. That is the reply for an absent key, so the test will report "
            "a stale read. If the node is not in the cluster, check the list of peers, or pass "
            "--join. If it meant to refuse, give refusals a reply of their own."
        )
    elif doubtful := _unexplained(reads, lessons.found, refused=lost):
        lessons.notes.append(
            f"{doubtful[0].served_by.name} replied `{doubtful[0].reply}` for a key that exists. "
            "No write was refused with that reply, so gong cannot tell a refusal from a stale "
            "read, and a run is undecided. If the reply means that the node lacks the key, let "
            "ABSENT match it. If it is a refusal, let `get` raise OSError for it."
        )


def _unexplained(
    reads: Sequence[Exchange], found: str, *, refused: Sequence[Exchange]
) -> list[Exchange]:
    """Return the reads whose reply has no value, and is not that of a refused write either."""
    known = f"{found}|{pattern_of(replies_of(refused))}" if replies_of(refused) else found
    return [each for each in reads if each.reply is not None and not _matching(known, [each])]


async def _read_without_quorum(
    probe: Probe, found: Exchange, absent: str
) -> tuple[list[Exchange], list[Exchange]]:
    """Repeat a read at its node alone, and then at another alone, to see how reads fail.

    At least one of the two is a follower, which may get another reply once it is a candidate.
    Return the reads that match `absent`, and a write after each.
    """
    cluster = probe.cluster
    nodes = [found.served_by, *found.served_by.others]
    nodes = [node for node in nodes if cluster.is_up(node.number)]
    for node in nodes[2:]:
        cluster.kill(node.number)
    # A restart could really lose the key, and then the test would overlook such losses.
    for node in nodes[1:2]:
        cluster.pause(node.number)
    misses, writes = [], []
    for node in nodes[:2]:
        cluster.resume(node.number)
        for pause_s in 0, _CANDIDACY_S:
            await trio.sleep(pause_s)
            read = await probe.get(node, found.key, found.value)
            if _matching(absent, [read]):
                misses.append(read)
                writes.append(await probe.put(node, new_key()))
        cluster.kill(node.number)
    return misses, writes


async def _try_without_servers(probe: Probe, lessons: Lessons, found: Exchange) -> None:
    """A program reports a dead server with a reply, which must not look like a result."""
    for node in probe.nodes:
        if probe.cluster.is_up(node.number):
            probe.cluster.kill(node.number)
    write = await probe.put(found.node, found.key)
    read = await probe.get(found.node, found.key)
    if _matching(lessons.written, [write]):
        probe.shown.append(write)
        raise TrialFailed(
            "With all nodes down, the last --put got the reply of a success. Let the program exit "
            "with another status, or print something else."
        )
    if lessons.absent is not None and _matching(lessons.absent, [read]):
        lessons.absent = None
        lessons.notes.append(
            "With all nodes down, --get gave the reply for an absent key. The test therefore "
            "leaves such reads unknown, and cannot see a stale read that misses a key. Let the "
            "program print something else after an error."
        )


def _matching(pattern: str, exchanges: Iterable[Exchange]) -> list[Exchange]:
    return [each for each in exchanges if matches_any(pattern, replies_of([each]))]


def _one_per_node(exchanges: Iterable[Exchange]) -> list[Exchange]:
    return list({each.node.name: each for each in exchanges}.values())


def _timeout_for(probe: Probe, exchanges: Sequence[Exchange]) -> dict[str, object]:
    needed_s = ceil(_QUEUED * sum(each.seconds for each in exchanges) / len(exchanges))
    if needed_s <= CLIENTS[probe.requests.api].timeout_s:
        return {}
    return {"timeout_s": min(needed_s, System.operation_timeout_s)}


def _add_notes(lessons: Lessons, lost: Sequence[Exchange], reads: Sequence[Exchange]) -> None:
    if _matching(lessons.written, lost):
        lessons.has_sole_writer = False
        lessons.notes.append(
            "A write got the reply of a success, but no node returned its value. If that reply can "
            "also be a refusal, give the server another one, or the test will report lost writes."
        )
    if any(each.reply is None for each in reads):
        lessons.notes.append(
            "A node did not reply to a read. Let followers refuse with a reply, because the test "
            "cannot pass with a silent node."
        )
