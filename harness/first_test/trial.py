"""Write and read a few keys on a running cluster, and work out what its replies mean.

A reply counts as an acknowledgement only if its write could be read back afterwards.
"""

import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from http.client import HTTPException
from itertools import count
from math import ceil
from typing import Final

import trio

from gong.harness.adapters import Node, System
from gong.harness.adapters.connection import connect
from gong.harness.adapters.text_clients import EMPTY_OR_CUT_OFF, TextClient, UnexpectedReply
from gong.harness.cluster.calling import ask
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.first_test.patterns import matches_any, pattern_of, trial_value
from gong.harness.first_test.requests import CLIENTS, Requests, filled

ELECTION_S: Final = 20.0
"""Servers that were written for teaching often have election timeouts of ten seconds."""
_REPLICATION_S: Final = 4.0
_CANDIDACY_S: Final = 2.0
"""After this time without a leader, most followers have started an election."""
_PAUSE_S: Final = 0.4
_KEYS_PER_NODE: Final = 3
_QUEUED: Final = 25
"""A request may have to wait for one from each client of a run."""
_ERRORS: Final = {"http": r"[^2]", "resp": r"-", "lines": r"(?i)\W*(err|fail|timeout)"}
"""The start of a reply that is no acknowledgement, even if the write has taken effect."""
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


class TrialFailed(Exception):
    """The replies allow no test. The message says what to change."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Exchange:
    """One request, and its reply or its error."""

    node: Node
    served_by: Node
    request: str
    key: str
    value: str
    """The value that was written, or that a read should find."""
    reply: str | None
    error: str
    seconds: float

    @property
    def has_value(self) -> bool:
        """Whether the reply contains `value`."""
        return self.value in (self.reply or "")


@dataclass(slots=True, kw_only=True)
class Lessons:
    """What the test needs to know about the server. The first three fields are patterns."""

    written: str
    found: str
    absent: str | None
    has_sole_writer: bool
    attributes: dict[str, object]
    """The attributes of the client that differ from their defaults."""
    notes: list[str] = field(default_factory=list)


class Trial:
    """The requests to one cluster, which is unusable afterwards."""

    def __init__(self, cluster: SystemCluster, requests: Requests) -> None:
        self.shown: list[Exchange] = []
        """The exchanges that explain the result or the failure."""
        self._cluster = cluster
        self._nodes = cluster.client_places
        self._requests = requests
        self._numbers = count(1)
        self._attributes: dict[str, object] = {}
        if requests.headers:
            self._attributes["headers"] = requests.headers

    async def learn(self) -> Lessons:
        """Send the requests. Raises TrialFailed."""
        if self._requests.api == "lines":
            await ask(self._find_framing)
        was_late = await self._wait_first_write()
        # An overwrite may have a reply of its own, such as one with the previous value.
        created = await self._write_new_keys()
        first_reads = await self._read_back(created)
        stored = {read.key for read in first_reads if read.has_value}
        updated = [await self._put(each.node, each.key) for each in created if each.key in stored]
        reads = await self._read_back(updated)
        found = [each for each in (*first_reads, *reads) if each.has_value]
        values = {each.value for each in found}
        writes = [*created, *updated]
        acknowledged = [each for each in writes if each.value in values and self._may_be_ok(each)]
        self.shown = [*_one_per_node(created), *_one_per_node(reads or first_reads)]
        if not any(each in acknowledged for each in updated):
            advice = _APPLIED_LATE if was_late else _IGNORED
            if not any(map(self._may_be_ok, writes)):
                advice = "None was acknowledged, so the cluster may have lost its leader, or hung."
            raise TrialFailed(f"One write was read back, but later ones were not. {advice}")
        readers = {each.node.name: each.node for each in found}
        asked = [*readers.values()] * _KEYS_PER_NODE
        absent = [await self._get(node, self._new_key()) for node in asked]
        self.shown += absent[:1]
        lost = [each for each in writes if each not in acknowledged]
        unserved = [each for each in reads if each.node.name not in readers]
        writers = {each.served_by.name for each in acknowledged}
        lessons = Lessons(
            written=pattern_of(_replies(acknowledged), refusals=_replies(lost)),
            found=pattern_of(_replies(found), values=[each.value for each in found]),
            absent=None,
            has_sole_writer=len(writers) == 1 < len(self._nodes),
            attributes=self._attributes | _timeout_for([*acknowledged, *found]),
        )
        refusals = [each for each in unserved if each.node.name not in writers]
        lessons.absent = await self._absent_pattern(absent, refusals, found[-1])
        _add_notes(lessons, lost, reads)
        return lessons

    def _find_framing(self) -> None:
        """See whether a server of lines greets its clients, and whether it ends its replies."""
        # The defaults stay after an error, which the requests that follow will show.
        with suppress(OSError), connect(self._nodes[0].address(), _PAUSE_S) as connection:

            def receive(wait_s: float) -> bytes:
                received = b""
                connection.settimeout(wait_s)
                with suppress(TimeoutError):
                    for _ in range(100):
                        received += connection.recv(4096)
                        connection.settimeout(_PAUSE_S)
                return received

            if lines := receive(_PAUSE_S).count(b"\n"):
                self._attributes["greeting_lines"] = lines
            request = filled(self._requests.get, self._new_key(), "")
            connection.sendall(f"{request}\n".encode())
            reply = receive(System.operation_timeout_s)
            if reply and b"\n" not in reply:
                self._attributes["replies_end_lines"] = False

    async def _wait_first_write(self) -> bool:
        """Write until a read finds a value, and return whether an earlier read had missed it."""
        deadline = trio.current_time() + ELECTION_S
        writes: list[Exchange] = []
        while trio.current_time() < deadline:
            latest = [await self._put(node, self._new_key()) for node in self._nodes]
            await trio.sleep(_PAUSE_S)
            # A server may acknowledge a write some time before it applies it.
            writes = [*filter(self._may_be_ok, writes[-8 * len(latest) :]), *latest]
            reads = [await self._get(each.node, each.key, each.value) for each in writes]
            self.shown = [*latest, *reads[-len(latest) :]]
            if any(each.has_value for each in reads):
                return not any(each.has_value for each in reads[-len(latest) :])
            self._cluster.check_alive()
            if self._cluster.unexpected_ends:
                raise TrialFailed(self._cluster.unexpected_ends[0])
        node = next((each.node for each in writes if each.reply is None), self._nodes[0])
        raise TrialFailed(
            f"No write could be read back within {ELECTION_S:.0f} s. {self._advice(writes)}\n"
            f"The log of {node.name}: {self._cluster.last_words(node.number)}"
        )

    def _advice(self, writes: Sequence[Exchange]) -> str:
        if not _replies(writes):
            return (
                f"No node replied to a write. Check --api, which is {self._requests.api}, that "
                "{port} or {address} is the port for clients, and the list of peers in --command."
            )
        silent = [each.node.name for each in writes if each.reply is None]
        if len(silent) == 1:
            return (
                f"{silent[0]} did not reply to a write. If it leads, it cannot commit: check the "
                "list of peers in --command, and then the server's replication."
            )
        return (
            "If no node leads, check the IDs and the list of peers in --command. Otherwise, "
            "change --put or --get. For a server of integers, use {key.int} or {value.int}."
        )

    async def _write_new_keys(self) -> list[Exchange]:
        writes = []
        for node in self._nodes:
            for _ in range(_KEYS_PER_NODE):
                writes.append(await self._put(node, self._new_key()))
                if writes[-1].reply is None:  # a follower may let each write time out
                    break
        return writes

    async def _read_back(self, writes: Sequence[Exchange]) -> list[Exchange]:
        """Read each write from each node, and once more after a while if some are missing."""
        reads: list[Exchange] = []
        for pause_s in _PAUSE_S, _REPLICATION_S:
            await trio.sleep(pause_s)
            reads = []
            for node in self._nodes:
                for write in filter(self._may_be_ok, writes):
                    reads.append(await self._get(node, write.key, write.value))
                    if reads[-1].reply is None:
                        break
            if all(each.has_value for each in reads):
                break
        return reads

    async def _absent_pattern(
        self, absent: Sequence[Exchange], refusals: Sequence[Exchange], found: Exchange
    ) -> str | None:
        """Return the pattern for an absent key, or None if an error may look the same."""
        replies = _replies(absent)
        if not replies or EMPTY_OR_CUT_OFF in replies or any(map(_GENERIC_ERROR.match, replies)):
            return None
        errors = _replies([*refusals, *await self._read_without_quorum(found)])
        pattern = pattern_of(replies, refusals=errors)
        return None if matches_any(pattern, errors) else pattern

    async def _read_without_quorum(self, found: Exchange) -> list[Exchange]:
        """Repeat a read at its node alone, and then at another alone, to see how reads fail.

        At least one of the two is a follower, which may get another reply once it is a candidate.
        """
        cluster = self._cluster
        nodes = [found.served_by, *found.served_by.others]
        nodes = [node for node in nodes if cluster.is_up(node.number)]
        for node in nodes[2:]:
            cluster.kill(node.number)
        # A restart could really lose the key, and then the test would overlook such losses.
        for node in nodes[1:2]:
            cluster.pause(node.number)
        reads = []
        for node in nodes[:2]:
            cluster.resume(node.number)
            reads.append(await self._get(node, found.key, found.value))
            await trio.sleep(_CANDIDACY_S)
            reads.append(await self._get(node, found.key, found.value))
            cluster.kill(node.number)
        return reads

    def _may_be_ok(self, write: Exchange) -> bool:
        return write.reply is not None and not re.match(_ERRORS[self._requests.api], write.reply)

    def _new_key(self) -> str:
        return f"k{next(self._numbers)}"

    async def _put(self, node: Node, key: str) -> Exchange:
        value = trial_value(next(self._numbers))
        if self._requests.has_integer_values:
            value = value.replace("v", "1")
        return await self._send(node, self._requests.put, key, value)

    async def _get(self, node: Node, key: str, value: str = "") -> Exchange:
        return await self._send(node, self._requests.get, key, value)

    async def _send(self, node: Node, template: str, key: str, value: str) -> Exchange:
        client = CLIENTS[self._requests.api](node)
        vars(client).update(self._attributes, timeout_s=System.operation_timeout_s)
        request = filled(template, key, value)
        began = trio.current_time()
        reply, problem = None, "no reply in time"
        with trio.move_on_after(System.operation_timeout_s):
            try:
                reply = await ask(client.send, request)
            except (OSError, ValueError, HTTPException, UnexpectedReply) as error:
                problem = f"{type(error).__name__}: {error}"
        return Exchange(
            node=node,
            served_by=client.served_by,
            request=request,
            key=key,
            value=value,
            reply=reply,
            error=problem if reply is None else "",
            seconds=trio.current_time() - began,
        )


def _replies(exchanges: Iterable[Exchange]) -> list[str]:
    return [each.reply for each in exchanges if each.reply is not None]


def _one_per_node(exchanges: Iterable[Exchange]) -> list[Exchange]:
    return list({each.node.name: each for each in exchanges}.values())


def _timeout_for(exchanges: Sequence[Exchange]) -> dict[str, object]:
    needed_s = ceil(_QUEUED * sum(each.seconds for each in exchanges) / len(exchanges))
    if needed_s <= TextClient.timeout_s:
        return {}
    return {"timeout_s": min(needed_s, System.operation_timeout_s)}


def _add_notes(lessons: Lessons, lost: Sequence[Exchange], reads: Sequence[Exchange]) -> None:
    if matches_any(lessons.written, _replies(lost)):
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
    if lessons.absent is None:
        lessons.notes.append(
            "The reply for an absent key cannot be told apart from an error, so the test leaves "
            "such reads unknown. It finds more if the server has a reply of its own for them."
        )
    elif matches_any(lessons.absent, _replies(reads)):
        lessons.notes.append(
            "A node still lacked a key seconds after another had it. Check the list of peers: if "
            "the nodes do not form one cluster, the test will fail for that reason."
        )
