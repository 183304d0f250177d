"""A replicated log that several programs share, without a separate server.

    async with open_log({1: "a:7000", 2: "b:7000", 3: "c:7000"}, me=1, directory="log") as log:
        entry = await log.propose(b"value")   # chosen, and durable on a majority
        async for entry in log.chosen():      # the same entries in the same order, everywhere
            ...

Any process that can reach a majority may propose. A chosen entry survives crashes and restarts of
any of the processes. A disk failure ends the block with a `StorageError`, because a replica that
cannot persist its votes must not send any. When it is restarted on the same directory, the replica
continues where it stopped.

An empty directory does not show whether the process is new or has lost its disk, so the process
first asks all the others. The block already runs during that time, and calls on the log wait.
"""

from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from random import Random
from typing import Any, Final
from zlib import crc32

import trio

from gong.node.bridge import Blocking, Owned, Proxy, blocking_form, bridged
from gong.node.config import ClusterConfig, ReplicaConfig
from gong.node.core.interface import Propose, Read
from gong.node.core.spaxos.proposer import AHEAD
from gong.node.embedded.arguments import check_name, check_trust, member_addresses
from gong.node.embedded.core import LogCore, ProposeOnce, Settle
from gong.node.embedded.entries import Entries, LogEntry, LogMachine, body_of, entry_at
from gong.node.errors import NodeError
from gong.node.runtime.bootstrap.founding import find_identity
from gong.node.runtime.network.loopback import confine_replicas
from gong.node.runtime.nursery import bare_errors
from gong.node.runtime.persistence.disk import OsDisk
from gong.node.runtime.replica import Replica, open_replica
from gong.node.settings import Snapshots, Timing
from gong.node.types import ClientId, Command, Query, ReplicaId, RequestNumber

PROPOSALS_MAX: Final = 4096
"""The number of proposals that one process may have in flight. `propose` waits for room."""

NAME_BYTES_MAX: Final = 256
"""The maximum length of a request name."""

VALUES_MAX: Final = 1024
"""The maximum number of values in one proposal."""

VALUE_BYTES_MAX: Final = 1024 * 1024
"""The maximum total size of the values of one proposal."""


class Conflict(NodeError):
    """A proposal with `once=True` lost its index to another value, and will never be chosen."""

    def __init__(self, index: int, winner: LogEntry | None) -> None:
        name = "a no-op" if winner is None else f"{winner.request!r}"
        super().__init__(f"the proposal lost: {name} was chosen at index {index}")
        self.index: Final = index
        self.winner: Final = winner
        """The entry that was chosen at `index`, or None for a no-op."""


class NotKept(NodeError):
    """The entry was chosen so long ago that its values have been discarded."""

    def __init__(self, index: int, emptied_upto: int) -> None:
        super().__init__(
            f"entry {index} is no longer kept: entries up to {emptied_upto} have been discarded"
        )
        self.emptied_upto: Final = emptied_upto
        """Entries after this index can still be read."""


class LogClosed(NodeError):
    """The log was used after its `open_log` block ended, or the block ended during a call."""


@dataclass(slots=True, eq=False)
class Proposal(Owned):
    """A handle for a started proposal. `wait` may be called at any time, and more than once."""

    request: str
    _log: ReplicatedLog
    settled: trio.Event = field(default_factory=trio.Event)
    """Set when the outcome is known, or when the log is closed without an outcome."""
    _entry: LogEntry | None = None
    """The chosen entry: this proposal's, or the winner's if the proposal lost."""
    _lost_at: int | None = None

    async def wait(self) -> LogEntry:
        """Wait until the proposal is chosen, and return its entry.

        Raises:
            Conflict: The proposal was made with `once=True`, and another value won.
            NotKept: The request was chosen so long ago that its values have been discarded.
            LogClosed: The log was closed before the outcome was known.
        """
        await self.settled.wait()
        if self._lost_at is not None:
            raise Conflict(self._lost_at, self._entry)
        if self._entry is None:
            raise LogClosed("the log is closed")
        if not self._entry.values:
            raise NotKept(self._entry.index, self._log.entries.emptied_upto)
        return self._entry

    def settle(self, entry: LogEntry | None, *, lost_at: int | None = None) -> None:
        """Store the outcome here, because the log eventually discards its entries."""
        self._entry, self._lost_at = entry, lost_at
        self.settled.set()


class ReplicatedLog:
    """One replica of a replicated log. Use `open_log` to create it."""

    def __init__(self, random: Random) -> None:
        self.core: LogCore | None = None
        """None until this replica's identity has been determined."""
        self.why_not_begun: Callable[[], str] = lambda: ""
        """Returns what this replica waits for at its first start, or an empty string."""
        self.entries = Entries()
        """The entries that this replica knows."""
        self._lost: dict[int, str] = {}
        """Lost requests by index. They are settled when the winning entry has been executed."""
        self._early: list[Any] = []
        self._post: Callable[[Any], None] = self._early.append
        self._random = random
        self._client: Final = ClientId(random.getrandbits(62))
        self._numbers: Final = count(1)
        self._in_flight: dict[str, Proposal] = {}
        self._moved = trio.Event()
        self.is_closed = False
        self._reads: dict[int, int | None] = {}
        """For each query, the last executed index when it was answered; None while it is
        pending.
        """

    def _make_machine(self) -> LogMachine:
        return LogMachine(
            on_moved=self._on_learned, on_settled=self._on_settled, on_read=self._on_read
        )

    def _make_core(self, **named: Any) -> LogCore:  # noqa: ANN401 - what cores are made of
        return LogCore(on_lost=self._on_lost, on_chosen=lambda *_: self._on_learned(), **named)

    def begin(self, replica: Replica, core: LogCore) -> None:
        """Attach the running replica, and pass it the calls that were made before it started."""
        self.core, self.entries = core, core.machine.entries
        self._post = replica.inbox.post
        self.why_not_begun = lambda: ""
        for event in self._early:
            self._post(event)
        self._early.clear()
        self._on_moved()

    # ── Proposing ────────────────────────────────────────────────────────────────────────────

    async def propose(self, *values: bytes, request: str = "", once: bool = False) -> LogEntry:
        """Propose `values` as one entry, and return the entry once a majority has chosen it.

        `request` is an idempotency key. A retry with the same name, for example after a crash or a
        timeout, returns the existing entry, even if its values differ. With `once=True`, the values
        are proposed only at the next free index.

        Raises:
            Conflict: `once` is true, and another value won that index.
            NotKept: The request was chosen so long ago that its values have been discarded.
        """
        while len(self._in_flight) >= PROPOSALS_MAX and request not in self._in_flight:
            await self.wait_moved()
        return await self.start(*values, request=request, once=once).wait()

    def start(self, *values: bytes, request: str = "", once: bool = False) -> Proposal:
        """Start a proposal as `propose` does, but return a handle instead of waiting.

        If a proposal with the same name is in flight, that proposal is returned.

        Raises:
            RuntimeError: Too many proposals are in flight.
        """
        _check(values, request)
        if self.is_closed:
            raise LogClosed("the log is closed")
        request = request or f"{self._random.getrandbits(96):024x}"
        if request in self._in_flight:
            return self._in_flight[request]
        proposal = Proposal(request, self)
        if request in self.entries.by_request:
            proposal.settle(self._named(request))
            return proposal
        if len(self._in_flight) >= PROPOSALS_MAX:
            raise RuntimeError(
                f"{PROPOSALS_MAX} proposals are already in flight; wait for some of them, or use"
                " propose()"
            )
        self._in_flight[request] = proposal
        number = RequestNumber(next(self._numbers))
        command = Command(self._client, number, RequestNumber(0), body_of(request, values))
        self._post(ProposeOnce(command) if once else Propose(command))
        return proposal

    # ── Reading ──────────────────────────────────────────────────────────────────────────────

    @property
    def index(self) -> int:
        """The index up to which this replica knows every chosen entry."""
        return 0 if self.core is None else self.core.machine.executed_upto

    async def latest(self) -> int:
        """Return an index that covers every entry chosen before this call.

        This needs a majority. On return, this replica knows all entries up to that index.
        """
        number = next(self._numbers)
        self._reads[number] = None
        try:
            self._post(Read(Query(self._client, RequestNumber(number), b"")))
            while (upto := self._reads[number]) is None:
                await self.wait_moved()
            return upto
        finally:
            del self._reads[number]

    async def read(self, index: int) -> LogEntry | None:
        """Wait until this replica knows the entry at `index`, and return it, or None for a no-op.

        Raises:
            NotKept: The entry was chosen so long ago that it has been discarded.
        """
        if not _is_positive_int(index):
            raise ValueError(f"expected an index of 1 or more, found {index!r}")
        await trio.lowlevel.checkpoint()  # let other tasks run even if the entry is known
        while self.index < index:
            await self.wait_moved()
        if index <= self.entries.emptied_upto:
            raise NotKept(index, self.entries.emptied_upto)
        return self.entries.by_index.get(index)

    async def find(self, request: str) -> LogEntry:
        """Wait for the entry with this request name, proposed by any process, and return it.

        Raises:
            NotKept: The entry was chosen so long ago that its values have been discarded.
        """
        if not isinstance(request, str):
            raise TypeError(f"the request name must be a str, found {request!r:.80}")
        while (index := self.entries.by_request.get(request)) is None:
            await self.wait_moved()
        entry = await self.read(index)
        assert entry is not None, index
        return entry

    async def settle(self, index: int) -> LogEntry | None:
        """Decide `index` permanently and return its entry, or None for a no-op.

        A no-op is chosen at this index, and at each undecided earlier one, if no value has been
        proposed there.

        Raises:
            ValueError: The index is too far ahead. Settle earlier indexes first.
        """
        if index > self.index + AHEAD:
            raise ValueError(
                f"index {index} is more than {AHEAD} ahead of this replica, which is at index"
                f" {self.index}; settle the earlier indexes first"
            )
        for each in range(self.index + 1, index + 1):
            self._post(Settle(each))
        return await self.read(index)

    def chosen(self, after: int = 0, *, in_order: bool = True) -> AsyncIterator[LogEntry]:
        """Iterate over all entries after the index `after`, waiting for new ones indefinitely.

        With `in_order=False`, each request is yielded once, as soon as it is known to be chosen. It
        may later turn out to have been chosen at an earlier index as well.

        The iterator raises NotKept if entries are discarded before it reaches them.
        """
        return _Reader(self, after) if in_order else _UnorderedReader(self, after)

    def early(self) -> list[LogEntry]:
        """Return the entries that are known to be chosen after an index that is still unknown."""
        if self.core is None:
            return []
        found = []
        for index, place in self.core.log.slots.items():
            if index > self.index and place.chosen is not None:
                entry = entry_at(index, place.chosen.commands)
                if entry is not None and entry.request not in self.entries.by_request:
                    found.append(entry)
        return found

    # ── Callbacks from the replica ────────────────────────────────────────────────────

    async def wait_moved(self) -> None:
        """Wait until this replica learns something new. Raises LogClosed."""
        if self.is_closed:
            raise LogClosed("the log is closed")
        await self._moved.wait()

    def close(self) -> None:
        """Close the log and wake all tasks that are waiting on it."""
        self.is_closed = True
        for proposal in self._in_flight.values():
            proposal.settle(None)
        self._in_flight.clear()
        self._on_moved()

    def _named(self, request: str) -> LogEntry:
        return self.entries.by_index[self.entries.by_request[request]]

    def _on_learned(self) -> None:
        if self.core is not None:  # before `begin`, another thread loads the data
            self._on_moved()

    def _on_settled(self, request: str) -> None:
        if self.core is None:
            return
        proposal = self._in_flight.pop(request, None)
        if proposal is not None:
            proposal.settle(self._named(request))

    def _on_lost(self, request: str, index: int) -> None:
        self._lost[index] = request

    def _on_moved(self) -> None:
        for index in [each for each in self._lost if each <= self.index]:
            # The proposal may be settled already, by a snapshot or by the same request from another
            # process.
            proposal = self._in_flight.pop(self._lost.pop(index), None)
            if proposal is not None:
                proposal.settle(self.entries.by_index.get(index), lost_at=index)
        self._moved.set()
        self._moved = trio.Event()

    def _on_read(self, number: int, upto: int) -> None:
        if number in self._reads:
            self._reads[number] = upto
            self._on_moved()


class _BlockingProposal(Proxy):
    request: str
    wait = blocking_form(Proposal.wait)


class BlockingLog(Blocking):
    """A `ReplicatedLog` whose methods block, created by `with open_log(...)`."""

    index: int
    propose = blocking_form(ReplicatedLog.propose)
    latest = blocking_form(ReplicatedLog.latest)
    read = blocking_form(ReplicatedLog.read)
    find = blocking_form(ReplicatedLog.find)
    settle = blocking_form(ReplicatedLog.settle)
    start: Callable[..., _BlockingProposal]
    chosen: Callable[..., Iterator[LogEntry]]


class _Reader(AsyncIterator[LogEntry]):
    """Yields entries in order. It buffers nothing, so it does not need to be closed."""

    def __init__(self, log: ReplicatedLog, after: int) -> None:
        self._log = log
        self._upto = after

    async def __anext__(self) -> LogEntry:
        while True:
            entry = await self._log.read(self._upto + 1)
            self._upto += 1
            if entry is not None:
                return entry


class _UnorderedReader(AsyncIterator[LogEntry]):
    """Yields entries as soon as they are known, and each request only once."""

    def __init__(self, log: ReplicatedLog, after: int) -> None:
        self._log = log
        self._upto = after
        self._early: dict[str, None] = {}
        """Names that were read before their index was reached."""

    async def __anext__(self) -> LogEntry:
        while True:
            while self._upto < self._log.index:
                entry = await self._log.read(self._upto + 1)
                self._upto += 1
                if entry is not None and entry.request not in self._early:
                    return entry
                if entry is not None:
                    del self._early[entry.request]
            for entry in self._log.early():
                if entry.request not in self._early:
                    self._early[entry.request] = None
                    return entry
            await self._log.wait_moved()


def _is_positive_int(index: object) -> bool:
    """Check the type at run time, because callers may not use a type checker."""
    return isinstance(index, int) and index > 0


def _check(values: tuple[bytes, ...], request: str) -> None:
    """Reject invalid proposals before they enter the log, which every replica has to decode."""
    if not values or not all(isinstance(value, bytes) for value in values):
        raise TypeError(
            f"a proposal needs at least one value, and values must be bytes; found {values!r:.80}"
        )
    if not isinstance(request, str):
        raise TypeError(f"the request name must be a str, found {request!r:.80}")
    if len(request.encode()) > NAME_BYTES_MAX:
        raise ValueError(f"the request name is too long: the limit is {NAME_BYTES_MAX} bytes")
    if len(values) > VALUES_MAX or sum(map(len, values)) > VALUE_BYTES_MAX:
        raise ValueError(
            f"a proposal may have at most {VALUES_MAX} values and {VALUE_BYTES_MAX} bytes in"
            f" total; found {len(values)} values and {sum(map(len, values))} bytes"
        )


_REMEDY: Final = (
    "A log has no TLS. If you trust every program on the network, pass trusted_network=True"
)


@bridged("log", BlockingLog, closed=LogClosed, cut_short=LogClosed)
@asynccontextmanager
async def open_log(
    members: Mapping[int, str],
    *,
    me: int,
    directory: str | Path,
    name: str = "log",
    timing: Timing = Timing(),  # noqa: B008 - it is frozen
    trusted_network: bool = False,
) -> AsyncIterator[ReplicatedLog]:
    """Run one replica of a replicated log during an `async with` or a plain `with` block.

    `members` maps each replica's id to its address as HOST:PORT, and must be the same in all
    processes. `me` is the id of this replica. Its durable state is stored under `directory`, which
    should be on a disk of its own. Processes whose log has a different `name` are refused.

    A log has no TLS, so an address beyond loopback needs `trusted_network=True`. Every program that
    reaches the port can then read and change the log.

    A replica without a journal first asks all the others whether the log already exists. The block
    runs during that time, and calls on the log wait.

    Raises:
        ConfigError: An argument is invalid, or an address cannot be bound. It is also raised
            out of the block if this replica lost its directory and the others went on without it.
        StorageError: The disk failed or cannot be trusted, at the start or during the block.
        Diverged: This replica's state differs from the others', at the start or during the block.
    """
    config = _config(members, me, directory, name, timing, trusted_network=trusted_network)
    async with _running(await confine_replicas(config, [me], _REMEDY), me) as log:
        yield log


@asynccontextmanager
async def _running(config: ClusterConfig, me: int) -> AsyncIterator[ReplicatedLog]:
    random = Random()  # system-seeded, so that incarnations of a replica differ
    log = ReplicatedLog(random)
    asking, told_to_stop = trio.CancelScope(), trio.Event()

    async def run(task_status: trio.TaskStatus[None]) -> None:
        is_open = trio.Event()

        def begins() -> None:
            if not is_open.is_set():
                is_open.set()
                task_status.started()

        def asks(reason: Callable[[], str]) -> None:
            log.why_not_begun = reason
            begins()

        with asking:
            identity = await find_identity(
                config, ReplicaId(me), OsDisk(), random, serves_clients=False, on_asking=asks
            )
        if asking.cancelled_caught:
            return
        async with open_replica(
            config,
            ReplicaId(me),
            random=random,
            core=log._make_core,  # noqa: SLF001 - not for the application
            machine=log._make_machine(),  # noqa: SLF001
            identity=identity,
            serves_clients=False,
        ) as replica:
            assert isinstance(replica.core, LogCore)
            log.begin(replica, replica.core)
            begins()
            await told_to_stop.wait()

    with bare_errors(NodeError):
        async with trio.open_nursery() as running:
            await running.start(run)
            try:
                yield log
            finally:
                log.close()
                asking.cancel()
                told_to_stop.set()


def _config(
    members: Any,  # noqa: ANN401 - it is looked at
    me: int,
    directory: str | Path,
    name: str,
    timing: Timing,
    *,
    trusted_network: bool,
) -> ClusterConfig:
    """Validate the arguments of `open_log` and build a configuration. Raises ConfigError."""
    addresses = member_addresses(members, me)
    check_name(name)
    check_trust(trusted_network)
    # The member ids are part of the cluster name, so journals and messages from a log with
    # different members are refused.
    group = ",".join(map(str, sorted(addresses)))
    return ClusterConfig(
        cluster=f"{name} of {group if len(group) < 24 else f'{crc32(group.encode()):08x}'}",
        data_dir=Path(directory).absolute(),
        replicas=tuple(
            ReplicaConfig(id=ReplicaId(number), peer_address=address, client_address=address)
            for number, address in addresses.items()
        ),
        protocol="gong.node.embedded.core:PROTOCOL",
        timing=timing,
        snapshots=Snapshots(),
        trusted_network=trusted_network,
    )
