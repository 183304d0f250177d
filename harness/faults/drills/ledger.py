"""The requests of a drill: write at the moment that matters, and read before the damage is repaired.

The load's clients send them, and the history records them, so the workload's usual checks give the
verdict. With a key-value workload, a write goes to a new key, so that it hides the loss of no other.
With any other workload, it is the next write that the load generates.
"""

from collections.abc import Sequence
from itertools import cycle
from random import Random
from typing import Any, Final

import trio

from gong.harness.errors import UserCodeError
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.drills.hold import Hold
from gong.harness.workloads import LoadError, Request, play
from gong.harness.workloads.load import Answered
from gong.harness.workloads.steering import is_served
from gong.harness.workloads.write_once import value_of, writes_of
from gong.history import Fail, Ok, Response
from gong.node.runtime.nursery import bare_errors

_DELETE_SHARE: Final = 0.1
"""A faulty compaction may bring a deleted key back."""
_LATEST_MAX: Final = 12
"""A crash loses the latest writes, but a compaction may damage any."""
_CAS_BYTES_MAX: Final = 200
"""No load expects a longer value, and a client may put it into a URL."""
_RETRY_S: Final = 0.05
"""The first pause after a request that failed. Each further pause is twice as long."""


class Ledger:
    """Sends requests through the clients of a chosen node. The keys are shared by all trials."""

    def __init__(self, cluster: ClusterControl) -> None:
        self._cluster, self._steering = cluster, cluster.steering
        self.keys = cluster.steering.keys
        self.timeout_s = cluster.system.operation_timeout_s
        self.patience_s = 3 * self.timeout_s
        """The time for a failover. One request may hang at the old leader, and one in the election."""
        self._earlier_keys = len(self.keys.own)
        self.acknowledged: list[Request] = []
        """The writes that have been served in this trial."""
        self._written: dict[Any, None] = {}
        self.hold = Hold(cluster)

    @property
    def new_keys(self) -> list[Any]:
        """The keys that this trial has been the first to write."""
        return self.keys.own[self._earlier_keys :]

    @property
    def written(self) -> list[Any]:
        """The drill's keys that this trial has written, and the latest of the load's."""
        own = {*self.keys.own}
        others = [key for key in self._written if key not in own]
        return [*(key for key in self._written if key in own), *others[-_LATEST_MAX:]]

    async def send(
        self, node: int, request: Request | None = None, *, is_read: bool = False
    ) -> Answered | None:
        """Send this request, or else the load's next read or write. Return None if that was impossible.

        A load of the user's own decides by itself which kind of request comes next.
        """
        clients = self._cluster.clients_of(node)
        with trio.move_on_after(self.patience_s):
            return await self._steering.order(clients, request, is_read=is_read)
        return None

    async def write(self, node: int, random: Random, *, size: int = 0) -> bool:
        """Write a new key with a value of up to `size` bytes, and return whether that was served."""
        if not self.keys.unused:
            return await self.overwrite(node, random, size=size)
        key, number = self.keys.unused.pop(), next(self.keys.numbers)
        self.keys.own.append(key)
        operations, size = self._steering.workload.operations, min(size, self.keys.value_bytes_max)
        if self.keys.has_integers:
            requests = [Request(operations[1], key, number)]
        elif "cas" in operations and number % 4 >= 2:  # if it is applied twice, its result changes
            requests = [Request("cas", key, (None, value_of(number, size)))]
        else:
            requests = writes_of(key, number, size, operations)
        for request in requests:
            if not await self._write(node, request):
                return False
        return True

    async def overwrite(
        self, node: int, random: Random, *, size: int = 0, among: Sequence[Any] = ()
    ) -> bool:
        """Replace or delete an earlier value, which gives a compaction something to discard."""
        # Every second key keeps its first value, so that the system always has old data.
        if self.keys.has_integers or not (replaceable := (among or self.keys.own)[::2]):
            return await self.write_from_load(node)
        key, operations = random.choice(replaceable), self._steering.workload.operations
        if "delete" in operations and random.random() < _DELETE_SHARE:
            return await self._write(node, Request("delete", key))
        value = value_of(next(self.keys.numbers), min(size, self.keys.value_bytes_max))
        return await self._write(node, Request(operations[1], key, value))

    async def delete(self, node: int, key: object) -> bool:
        """Delete one of the drill's keys. If the workload has no deletes, give it a new value."""
        if "delete" in self._steering.workload.operations:
            return await self._write(node, Request("delete", key))
        return await self.extend(node, key)

    async def extend(self, node: int, key: object) -> bool:
        """Append to one of the drill's keys, which shows a write that is applied twice, or else set it."""
        operations, number = self._steering.workload.operations, next(self.keys.numbers)
        value = number if self.keys.has_integers else value_of(number, 0)
        f = "append" if "append" in operations else operations[1]
        return await self._write(node, Request(f, key, value))

    async def write_from_load(self, node: int) -> bool:
        """Send the load's next write, and return whether it was served."""
        return await self._write(node, None)

    async def _write(self, node: int, request: Request | None) -> bool:
        if request is not None:  # it may take effect even if this task is cancelled
            self._note_written(request)
        answered = await self.send(node, request)
        if answered and request is None:
            self._note_written(answered.request)
        if answered is None or not is_served(answered.response):
            return False
        self.acknowledged.append(answered.request)
        return True

    def _note_written(self, request: Request) -> None:
        self.keys.note_written(request)
        self._written |= dict.fromkeys(request.keys)

    async def find_server(
        self, majority: Sequence[int], random: Random, *, is_read: bool
    ) -> int | None:
        """Return a node of these that serves. All other nodes must be down or cut off.

        If none serves in the usual time, they are held for as long as the check of progress needs.
        """
        server = await self.try_nodes(majority, random, is_read=is_read)
        return server or await self.hold_majority(majority, random)

    async def hold_majority(self, majority: Sequence[int], random: Random) -> int | None:
        """Do the second part of `find_server`."""
        return await self.hold.until_served(majority, lambda node: self.write(node, random))

    async def try_nodes(self, nodes: Sequence[int], random: Random, *, is_read: bool) -> int | None:
        """Try the nodes in turn, although they may be right not to serve. Return the first that does."""
        pause_s = _RETRY_S
        with trio.move_on_after(self.patience_s):
            for node in cycle(nodes):
                if not self._steering.is_playing:
                    break
                if await (self.read_from_load(node) if is_read else self.write(node, random)):
                    return node
                await trio.sleep(pause_s)
                pause_s = min(2 * pause_s, self.timeout_s / 10)
        return None

    async def read_from_load(self, node: int) -> bool:
        """Send the load's next read, and return whether it was served."""
        answered = await self.send(node, is_read=True)
        return answered is not None and is_served(answered.response)

    async def read_latest(self, node: int) -> None:
        """Send one read, if possible of the key whose write was acknowledged last."""
        if self.acknowledged and (key := self.acknowledged[-1].key) in self.keys.own:
            await self._read_key(node, key)
        else:
            await self.read_from_load(node)

    async def _read_key(self, node: int, key: object) -> None:
        answered = await self.send(node, Request(self._steering.workload.operations[0], key))
        if answered and is_served(answered.response):
            self.keys.read_back.add(key)

    async def read_uncertain(self, node: int, random: Random) -> None:
        """Read some of the keys whose writes in this trial may or may not have taken effect."""
        new, certain = self.new_keys, [each.key for each in self.acknowledged]
        keys = [key for key in new if key not in certain] or new
        await self.read_keys(node, random.sample(keys, min(len(keys), _LATEST_MAX)), random)

    async def read_keys(self, node: int, keys: Sequence[Any], random: Random) -> None:
        """Read these keys, and those of the drill all at once. Without any, read earlier writes."""
        own = {*self.keys.own}
        async with trio.open_nursery() as reading:
            for key in keys:
                if key in own:
                    reading.start_soon(self._read_key, node, key)
            if not keys:
                await self.read(node, self.sample(random, _LATEST_MAX), random)
            elif others := [key for key in keys if key not in own]:
                await self.read(node, others, random)

    async def observe_by_cas(self, node: int, random: Random) -> None:
        """Send a read, a `cas` of the value that it has found, and another read, for a few keys.

        A server may consult a state for `cas` that its reads do not show. The new value differs from
        the old one, because some stores report a change to the same value as a mismatch.
        """
        operations, own = self._steering.workload.operations, {*self.keys.own}
        if "cas" not in operations or not (own or self.keys.unused):
            return  # a workload that gives a drill no keys may not accept its values

        async def observe(key: object) -> None:
            read = await self.send(node, Request(operations[0], key))
            if read is None or not isinstance(read.response, Ok):
                return
            old, number = read.response.value, next(self.keys.numbers)
            if old is not None and len(str(old)) <= _CAS_BYTES_MAX:
                new = number if self.keys.has_integers else value_of(number, 0)
                await self._write(node, Request("cas", key, (old, new)))
                await self._read_key(node, key)

        # The other keys keep their values, which the next nodes have yet to show.
        written = self.written
        groups = [key for key in written if key in own], [key for key in written if key not in own]
        async with trio.open_nursery() as observing:
            for keys in filter(None, groups):
                observing.start_soon(observe, random.choice(keys))

    def sample(self, random: Random, count: int) -> list[Any]:
        """Return about `count` keys: the latest that were written, the oldest, and some between."""
        keys = list(self.keys.written)
        if len(keys) <= count:
            return keys[::-1]
        latest = min(_LATEST_MAX, max(1, count // 2))
        between = random.sample(keys[1:-latest], max(0, count - latest - 1))
        return [*reversed(keys[-latest:]), keys[0], *between]

    async def read(self, node: int, keys: Sequence[Any], random: Random) -> None:
        """Read these keys, or else send as many reads of the load. Give up if the node does not serve."""
        workload = self._steering.workload
        # An invariant may assume that the final reads come last.
        if not workload.invariants and await self._send_final_reads(node, keys, random):
            return
        for _ in range(max(len(keys), len(self._cluster.clients_of(node)))):
            if not await self.read_from_load(node):
                break

    async def _send_final_reads(self, node: int, keys: Sequence[Any], random: Random) -> bool:
        """Return False if the workload has no final reads that are also ordinary reads of its load."""
        steering, has_sent = self._steering, False

        async def perform(request: Request) -> Response:
            nonlocal has_sent
            answered = None
            if steering.is_ordinary_read(request):
                has_sent, answered = True, await self.send(node, request)
            if answered is None:
                reading.cancel()
            elif is_served(answered.response):
                reading.relative_deadline = self.timeout_s
                self.keys.read_back.update(request.keys)
                return Ok(process=0, f=request.f, value=answered.response.value)
            return Fail(process=0, f=request.f)

        with trio.move_on_after(self.timeout_s) as reading, bare_errors(LoadError, UserCodeError):
            await play(steering.workload.final(keys), [perform], random=random)
        return has_sent
