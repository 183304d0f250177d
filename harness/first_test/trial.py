"""Write and read a few keys, and work out what a server's replies mean.

A reply counts as an acknowledgement only if its write could be read back afterwards. The reply for a
key that was never written means "absent" for every key, unless the server shows that it is a refusal.
"""

import os
from collections.abc import AsyncIterator, Callable, Iterable, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from math import ceil
from pathlib import Path
from random import SystemRandom
from tempfile import TemporaryDirectory
from typing import Final

import trio

from gong.harness.adapters import Node, StartError, System
from gong.harness.adapters.text_clients import EMPTY_OR_CUT_OFF
from gong.harness.cluster.nodes import open_system
from gong.harness.first_test.changes import learn_absent_keys, try_changes
from gong.harness.first_test.lessons import Lessons
from gong.harness.first_test.patterns import (
    is_refusal,
    matches_any,
    may_be_any_error,
    pattern_of,
    trial_value,
)
from gong.harness.first_test.probe import (
    PAUSE_S,
    Exchange,
    Probe,
    TrialFailed,
    keys_of,
    matching,
    new_key,
    replies_of,
    with_values,
)
from gong.harness.first_test.refusals import provoke_refusals, reads_of_deposed
from gong.harness.first_test.requests import BEGIN_SHARE, CLIENTS, Requests
from gong.harness.first_test.roles import find_roles, may_log_roles, term_in
from gong.harness.workloads.write_once import VALUE_BYTES
from gong.node.runtime.nursery import bare_errors

ELECTION_S: Final = 20.0
"""Servers that were written for teaching often have election timeouts of ten seconds."""
_KEYS_PER_NODE: Final = 3
_ELECTIONS_MAX: Final = 4
"""On a busy machine, a server with a short election timeout changes its leader every few seconds."""
_ONE_PACKET_BYTES: Final = 1000
_QUEUED: Final = 25
"""A request may have to wait for one from each client of a run."""
_NO_REFUSAL: Final = (
    "gong could provoke no refusal of a write. Check that WRITTEN matches none, or the test will "
    "report a refused write as lost."
)
_LATER_WRITES: Final = (
    "--put must also replace a value, and reply only once it has applied the write. If the server "
    "ignores repeated request IDs, use {nonce} for them. Each request has its own connection, so "
    "the server must handle a connection that its client has closed."
)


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
        is_slow = system.start_timeout_s > System.start_timeout_s
        self._patience_s = system.start_timeout_s * BEGIN_SHARE if is_slow else ELECTION_S
        self._directory = directory

    async def learn(self, announce: Callable[[str], object]) -> Lessons:
        """Perform the experiments, and announce those after the first. Raises TrialFailed or StartError."""
        async with self._new_cluster() as probe:
            try:
                await probe.begin(self._patience_s)
                is_told = self._leader is not None or self._requests.leader is not None
                seeks_roles = not is_told and may_log_roles(probe.nodes)
                lessons = await _learn_replies(probe, self._leader)
            finally:
                self.shown = probe.shown
        try:
            if lessons.misses:
                announce("Reading from a deposed leader …")
                await self._learn_refused(lessons)
            await self._learn_limits(lessons, announce)
            if self._requests.delete or self._requests.cas:
                announce("Changing absent keys …")
                async with self._new_cluster() as probe:
                    await learn_absent_keys(
                        probe, (await probe.begin(self._patience_s)).node, lessons
                    )
            if seeks_roles:
                announce("Watching a failover in the logs …")
                await self._learn_roles(lessons)
        except (StartError, TrialFailed) as error:
            lessons.notes.append(f"A second cluster did not serve, unlike the first: {error}")
        lessons.notes += map(_about_miss, lessons.misses[:1])
        return lessons

    @asynccontextmanager
    async def _new_cluster(self) -> AsyncIterator[Probe]:
        with TemporaryDirectory(prefix="gong-init-") as name, bare_errors():
            if os.geteuid() == 0:  # the server may run under another account
                os.chmod(name, 0o711)  # noqa: PTH101, S103 - it can enter, but not list
            async with open_system(
                self._system, directory=Path(name), random=SystemRandom()
            ) as cluster:
                await cluster.start_all()
                yield Probe(cluster, self._requests, self._directory)

    async def _learn_refused(self, lessons: Lessons) -> None:
        async with self._new_cluster() as probe:
            _explain_misses(
                lessons, await reads_of_deposed(probe, await probe.begin(self._patience_s))
            )

    async def _learn_limits(self, lessons: Lessons, announce: Callable[[str], object]) -> None:
        """Try long values, and then many open connections."""
        has_text = not self._requests.has_integer_values
        may_keep = self._requests.api in ("http", "resp")
        if not has_text:
            lessons.value_bytes_max = 0
        if not (has_text or may_keep):
            return
        announce("Trying long values …" if has_text else "Trying many connections …")
        async with self._new_cluster() as probe:
            node = (await probe.begin(self._patience_s)).node
            if has_text:
                await _learn_length(probe, node, lessons)
            if may_keep and await probe.can_keep_connections(node, lessons.written):
                lessons.attributes["keeps_connections"] = True

    async def _learn_roles(self, lessons: Lessons) -> None:
        async with self._new_cluster() as probe:
            first = await probe.begin(self._patience_s)
            write = await probe.put(first.node, new_key())
            served = {"writes": write.served_by, "reads": first.served_by, None: None}
            lessons.roles = await find_roles(
                probe, leader=served[lessons.leader_serves], within_s=self._patience_s
            )


async def _learn_length(probe: Probe, node: Node, lessons: Lessons) -> None:
    """Try long values. A run would do so too, but one that is too long may wedge its cluster."""
    longest = 0
    for size in sorted({*VALUE_BYTES} - {0}):
        # Without a line feed, the first packet of a reply would pass for all of it.
        if size > _ONE_PACKET_BYTES and "replies_end_lines" in lessons.attributes:
            lessons.value_bytes_max = longest
            return
        if not await _stores(probe, node, size, lessons):
            lessons.value_bytes_max = longest
            lessons.notes.append(
                f"A value of {size:,} bytes got another reply than a short one, or did "
                "not come back whole, so the test sends shorter values, with which fewer "
                "writes can be torn. If the server should take it, fix the server or the "
                "patterns, and delete `value_bytes_max`."
            )
            return
        longest = size


async def _stores(probe: Probe, node: Node, size: int, lessons: Lessons) -> bool:
    """Return whether a value of this size is acknowledged as usual, and comes back whole."""
    # A node may apply a write after its reply, and a follower only at the next heartbeat.
    for pause_s in PAUSE_S / 4, PAUSE_S, probe.replication_s:
        write = await probe.put(node, new_key(), "X" * (size - len(trial_value(0))))
        if write.reply is None:
            return False
        if not matches_any(lessons.written, [write.reply]):
            await trio.sleep(PAUSE_S / 4)
            continue
        await trio.sleep(pause_s)
        read = await probe.get(node, write.key, write.value)
        if read.has_value and read.reply:
            if not matches_any(lessons.found, [read.reply]):  # a long value may have its own form
                short = write.value.rstrip("X")
                reply = read.reply.replace(write.value, short)
                lessons.found += f"|{pattern_of([reply], values=[short])}"
            return True
    return False


@dataclass(frozen=True, slots=True, kw_only=True)
class _Served:
    """The requests to a cluster without faults."""

    writes: list[Exchange]
    acknowledged: list[Exchange]
    """The writes that were read back."""
    reads: list[Exchange]
    """The reads after the overwrites."""
    found: list[Exchange]
    """All reads that returned their values."""
    term: str | None


async def _watch_steady_cluster(probe: Probe, leader: str | None) -> _Served:
    """Write and read keys. Begin again if that failed because the cluster elected another leader."""
    for _ in range(_ELECTIONS_MAX):
        created = await _write_new_keys(probe)
        try:
            return await _overwrite_and_read(probe, created, leader)
        except TrialFailed:
            took_writes = [each.node for each in probe.may_be_ok(created)]
            others = [node for node in probe.nodes if node not in took_writes]
            if not probe.may_be_ok([await probe.put(node, new_key()) for node in others]):
                raise
    raise TrialFailed(
        f"The cluster changed its leader {_ELECTIONS_MAX} times without a fault, so gong could not "
        "learn its replies. Raise the server's election timeout, or use a less busy machine."
    )


async def _overwrite_and_read(probe: Probe, created: list[Exchange], leader: str | None) -> _Served:
    # An overwrite may have a reply of its own, such as one with the previous value.
    first_reads = await probe.read_back(probe.nodes, probe.may_be_ok(created))
    stored = keys_of(with_values(first_reads))
    updated = await _overwrite(probe, [each for each in created if each.key in stored])
    reads = await probe.read_back(probe.nodes, probe.may_be_ok(updated))
    found = with_values([*first_reads, *reads])
    values = {each.value for each in found}
    writes = [*created, *updated]
    acknowledged = [each for each in probe.may_be_ok(writes) if each.value in values]
    probe.shown = [*_one_per_node(created), *_one_per_node(reads or first_reads)]
    if not any(each in acknowledged for each in updated):
        probe.require_alive()
        probe.shown = [*_one_per_node(step) for step in (created, first_reads, updated, reads)]
        if acknowledged and not probe.may_be_ok(updated):
            raise TrialFailed(await _about_failed_overwrites(probe, acknowledged))
        raise TrialFailed(_about_later_writes(probe, writes, [*first_reads, *reads]))
    _require_shared_data(acknowledged, found)
    writers = _servers_of(acknowledged)
    term = None
    if leader is not None:
        term = term_in(_only_leader(probe, leader, writers).last_logged(leader, whole_line=True))
    if probe.requests.leader is not None:
        await _require_named_leader(probe, writers)
    return _Served(writes=writes, acknowledged=acknowledged, reads=reads, found=found, term=term)


async def _learn_replies(probe: Probe, leader: str | None) -> Lessons:
    served = await _watch_steady_cluster(probe, leader)
    acknowledged, found = served.acknowledged, served.found
    writers, readers = _servers_of(acknowledged), _servers_of(found)
    absent = [await probe.get(node, new_key()) for node in readers * _KEYS_PER_NODE]
    probe.shown += absent[:1]

    # A leader is the best reader, because it applies a write first.
    writer = next((node for node in readers if node in writers), writers[0])
    reader = writer if writer in readers else readers[0]
    changes = await try_changes(probe, writer=writer, reader=reader)
    lost = [each for each in served.writes if each not in acknowledged]
    refusals = await provoke_refusals(probe, acknowledged, writer=writer)
    refusals.writes += [*lost, *changes.without_effect]
    lessons = Lessons(
        written=probe.requests.written or refusals.pattern_of_success(probe, acknowledged),
        found=pattern_of(replies_of(found), values=[each.value for each in found]),
        attributes=probe.attributes | _timeout_for(probe, [*acknowledged, *found]),
        leader=leader,
        term=served.term,
        refusals=refusals,
    )
    if len(probe.nodes) > 1 and 1 in (len(writers), len(readers)):
        lessons.leader_serves = "writes" if len(writers) == 1 else "reads"
    absent += changes.reads_of_deleted
    _learn_absent(lessons, replies_of(absent), served.reads)
    _learn_misses(lessons, served.reads, absent=absent, lost=lost)
    changes.teach(probe, lessons)
    if not refusals.has_one_from_a_server:
        lessons.notes.append(_NO_REFUSAL)
    return lessons


async def _overwrite(probe: Probe, writes: Iterable[Exchange]) -> list[Exchange]:
    updated: list[Exchange] = []
    for write in writes:
        # A node that hangs would let each write time out.
        if not any(each.node is write.node and each.reply is None for each in updated):
            updated.append(await probe.put(write.node, write.key))
    return updated


async def _about_failed_overwrites(probe: Probe, acknowledged: Sequence[Exchange]) -> str:
    """Write one more new key, which shows whether the request or the server is at fault."""
    node = acknowledged[-1].served_by
    fresh = await probe.put(node, new_key())
    probe.shown.append(fresh)
    if probe.may_be_ok([fresh]):
        return (
            f"{node.name} took writes of new keys, but no write of a key that exists. --put must "
            "also replace a value, as an upsert does."
        )
    return (
        f"{node.name} took writes at first, and then none, not even of a new key. gong had "
        "injected no fault, so the server hangs or has lost its leader by itself.\n"
        f"The log of {node.name}: {probe.cluster.last_words(node.number)}"
    )


def _about_later_writes(probe: Probe, writes: Sequence[Exchange], reads: Sequence[Exchange]) -> str:
    """Say what happened, because the replies do not show why."""
    node = (probe.may_be_ok(writes) or writes)[0].served_by
    return (
        "One write was read back, but later ones were not.\n"
        f"  writes: {len(writes)} sent, {len(probe.may_be_ok(writes))} without an error\n"
        f"  reads:  {len(reads)} sent, {len(replies_of(reads))} answered, "
        f"{len(with_values(reads))} with the value\n"
        f"{_LATER_WRITES}\nThe log of {node.name}: {probe.cluster.last_words(node.number)}"
    )


def _servers_of(exchanges: Iterable[Exchange]) -> list[Node]:
    return list({each.served_by.name: each.served_by for each in exchanges}.values())


async def _write_new_keys(probe: Probe) -> list[Exchange]:
    writes = []
    for node in probe.nodes:
        for _ in range(_KEYS_PER_NODE):
            writes.append(await probe.put(node, new_key()))
            if writes[-1].reply is None:  # a follower may let each write time out
                break
    return writes


def _require_shared_data(acknowledged: Sequence[Exchange], found: Sequence[Exchange]) -> None:
    writers = {each.value: each.served_by.name for each in acknowledged}
    is_shared = any(writers.get(each.value) != each.served_by.name for each in found)
    if len({*writers.values()}) > 1 and not is_shared:
        raise TrialFailed(
            "Each node returned only the writes that it had received itself, so the nodes are "
            "separate clusters. Pass --join with the request that adds a node, or check the list "
            "of peers in --command."
        )


def _only_leader(probe: Probe, pattern: str, writers: Sequence[Node]) -> Node:
    logged = {node.name: node.last_logged(pattern) for node in probe.nodes}
    leaders = [node for node in probe.nodes if "leader" in logged[node.name].lower()]
    if len(leaders) != 1 or leaders[0].name not in (node.name for node in writers):
        matches = ", ".join(f"{text!r} at {name}" for name, text in logged.items())
        raise TrialFailed(
            'The last match of --leader must contain "leader" at exactly one node, which '
            f"acknowledges writes, but the matches were {matches}. Match each role that a node "
            "logs, and let the server flush its output, as `python3 -u` does."
        )
    return leaders[0]


async def _require_named_leader(probe: Probe, writers: Sequence[Node]) -> None:
    def is_one_writer(leaders: Sequence[Node]) -> bool:
        return len(leaders) == 1 and leaders[0].name in (node.name for node in writers)

    leaders, exchanges = await probe.ask_for_leader()
    if not is_one_writer(leaders):  # a node may report its role late
        await trio.sleep(probe.replication_s)
        leaders, exchanges = await probe.ask_for_leader()
    probe.shown += exchanges
    if not is_one_writer(leaders):
        claims = ", ".join(node.name for node in leaders) or "none"
        raise TrialFailed(
            "By the replies to --leader-request, exactly one node must lead, and it must "
            f"acknowledge writes. These lead: {claims}. Pass --leader-path PATH if the leader's "
            "reply has its name, its address or `true` there, and otherwise PATH=VALUE, such as "
            "'raft.leader={id}' or 'role=primary'. For a reply that is not JSON, pass --leader "
            "REGEX."
        )


def _learn_absent(lessons: Lessons, absent: Sequence[str], reads: Sequence[Exchange]) -> None:
    """Keep the replies for an absent key, unless a node shows that they can also be refusals.

    `reads` are those of keys that exist, in the whole cluster.
    """
    refusals = lessons.refusals
    if absent and not any(map(may_be_any_error, absent)):
        pattern = pattern_of(absent, refusals=replies_of([*reads, *refusals.reads]))
        stale, alone = matching(pattern, reads), matching(pattern, refusals.reads)
        missing = {each.served_by.name for each in (*stale, *alone)}
        refusing = {each.served_by.name for each in matching(pattern, refusals.writes)}
        # The loss of a quorum deletes no key, and a crash can cut off a reply. But neither is a
        # reason to overlook the stale reads of a whole cluster.
        is_doubtful = not stale and (alone or EMPTY_OR_CUT_OFF in absent)
        lessons.absent = None if is_doubtful or missing & refusing else pattern
    if lessons.absent is None:
        lessons.notes.append(
            "The reply for an absent key cannot be told apart from an error, so the test cannot "
            "see a stale read that misses a key, and a run may be undecided. Give errors a reply "
            "of their own."
        )


def _learn_misses(
    lessons: Lessons,
    reads: Sequence[Exchange],
    *,
    absent: Sequence[Exchange],
    lost: Sequence[Exchange],
) -> None:
    """Explain the reads that have not returned an existing value. `lost` has the refused writes."""
    misses = [each for each in reads if not each.has_value]
    if stale := matching(lessons.absent, misses):
        lessons.notes.append(
            f"{stale[0].served_by.name} replied `{stale[0].reply}` for a key that had been "
            "written seconds before. That is the reply for an absent key, so the test will report "
            "a stale read. If the node is not in the cluster, check the list of peers, or pass "
            "--join. If it meant to refuse, give refusals a reply of their own."
        )
    if any(each.reply is None for each in misses):
        lessons.notes.append(
            "A node did not reply to a read. Let followers refuse with a reply, because the test "
            "cannot pass with a silent node."
        )
    # The reply for an absent key must never become a mere refusal, or a lost key would go unnoticed.
    known = matching(lessons.absent or _pattern_for(absent), misses)
    # A run itself recognizes the refusals that its writes get too.
    known += [*matching(lessons.found, misses), *matching(_pattern_for(lost), misses)]
    lessons.misses = [each for each in misses if each.reply is not None and each not in known]
    redirects = [each for each in lessons.misses if is_refusal(str(each.reply))]
    _explain_misses(lessons, [*lessons.refusals.writes, *redirects])


def _explain_misses(lessons: Lessons, refusals: Sequence[Exchange]) -> None:
    """Take a read for refused if it has the reply of a request that was certainly refused."""
    lessons.refused += matching(_pattern_for(refusals), lessons.misses)
    lessons.misses = [each for each in lessons.misses if each not in lessons.refused]


def _about_miss(read: Exchange) -> str:
    return (
        f"{read.served_by.name} replied `{read.reply}` for a key that exists. No write was refused "
        "with that reply, so gong cannot tell a refusal from a stale read, and a run is undecided. "
        "If the reply means that the node lacks the key, let ABSENT match it. If it is a refusal, "
        "let `get` raise OSError for it."
    )


def _pattern_for(exchanges: Sequence[Exchange]) -> str | None:
    return pattern_of(replies) if (replies := replies_of(exchanges)) else None


def _one_per_node(exchanges: Iterable[Exchange]) -> list[Exchange]:
    return list({each.node.name: each for each in exchanges}.values())


def _timeout_for(probe: Probe, exchanges: Sequence[Exchange]) -> dict[str, object]:
    needed_s = ceil(_QUEUED * sum(each.seconds for each in exchanges) / len(exchanges))
    if needed_s <= CLIENTS[probe.requests.api].timeout_s:
        return {}
    return {"timeout_s": min(needed_s, System.operation_timeout_s)}
