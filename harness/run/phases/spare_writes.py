"""Write to keys that no load uses, to make a system show the writes that it has kept.

A new leader of Raft, for example, commits the entries of earlier terms only with one of its own. Writing
a missing key again would destroy the evidence. The history does not have these writes, so they are only
sent where no read can return them.
"""

import time
from collections.abc import Sequence
from dataclasses import replace
from itertools import count
from typing import Final

from gong.checker import GuaranteeModel
from gong.checker.model import defines
from gong.checker.models.built_in import is_built_in
from gong.harness.cluster.clients import Client, closing_all
from gong.harness.workloads import Request, Workload
from gong.harness.workloads.custom import model_of
from gong.harness.workloads.load import TXN
from gong.history import Ok, Recorder, Response

_FIRST_KEY: Final = 999_000
"""No load counts so far, and `RunKeys` still has room for it."""
_WRITES: Final = frozenset({"put", "write", "w", "append", "add"})
"""The operations, and the steps of transactions, that work on a key which does not exist yet."""


class SpareWrites:
    """Follows a load, and later sends a write like its last one."""

    def __init__(self, workload: Workload) -> None:
        model = model_of(workload)
        # An invariant, or a model of the user's, may look at all data, or know only certain keys.
        self._may_write = model is not None and is_built_in(model) and not workload.invariants
        self._has_separate_keys = not (
            model is None or isinstance(model, GuaranteeModel) or defines(model, "partition")
        )
        self._last: Request | None = None
        self._numbers = count(_FIRST_KEY)

    def follow(self, request: Request, response: Response) -> None:
        """Remember the request if it is a write that has worked."""
        if not (self._may_write and isinstance(response, Ok)):
            return
        if request.f == TXN:
            self._may_write = all(f != "rp" for f, _, _ in request.value)
            if writes := [step for step in request.value if step[0] in _WRITES]:
                self._last = replace(request, value=writes[:1])
        elif request.f in _WRITES and request.key is not None and self._has_separate_keys:
            self._last = request

    async def send(self, clients: Sequence[Client]) -> None:
        """Write a new key on each node of these clients. A node or an adapter may refuse that."""
        if not self._may_write or self._last is None:
            return
        scratch = Recorder(None, time.monotonic_ns, keep_events=True)
        async with closing_all(copies := [each.with_recorder(scratch) for each in clients]):
            for client in copies:
                await client.perform(_with_key(self._last, next(self._numbers)))


def _with_key(write: Request, number: int) -> Request:
    def like(key: object) -> object:
        return number if isinstance(key, int) else f"k{number}"

    if write.f == TXN:
        return replace(write, value=[[f, like(key), value] for f, key, value in write.value])
    return replace(write, key=like(write.key))
