"""Repeat the writes that were left unserved, with the same key and at the same node.

A write to one key proves nothing about another, which may belong to a shard that has stayed read-only.
Reads need no retries, because the final reads ask each node for each key.
"""

from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from typing import Final

import trio

from gong.harness.run.observations import Probed, Unserved
from gong.harness.run.phases.answers import Answer
from gong.harness.run.phases.recovery import OVERTIME, pause_after
from gong.harness.workloads import Request
from gong.harness.workloads.load import TXN

OVERWRITES: Final = frozenset({"put", "write"})
_FAILED_MAX: Final = 100
_NEW_MAX: Final = 8
_SERVED_MAX: Final = 16
"""How many of the latest keys are retried: those whose last write failed, those that have never been
written, and those that a fault may have broken since their last write."""


@dataclass(slots=True)
class Write:
    """The latest write of one kind to a key, or the latest to a node."""

    kind: str
    request: Request
    answer: Answer
    is_due: bool
    """Whether a working system would serve a repetition, unless a user's model refuses it."""
    has_worked: bool = False
    attempts: int = 0
    before_faults: int = 0
    """The number of failures since the last success, and how many of them preceded the first fault."""
    error: str = ""


type Send = Callable[[Request, str], Awaitable[Write]]
"""Sends a request to a node, or with "" to any."""


class Retries:
    """Follows the writes of a load, and repeats the suspect ones after healing."""

    def __init__(self, probed: Probed, *, errors_min: int, finds_all: bool) -> None:
        """One write that keeps failing is enough, unless a known failure may excuse it."""
        self._probed, self._errors_min, self._finds_all = probed, errors_min, finds_all
        self._keys: dict[tuple[str, str], Write] = {}
        """The latest comes last."""
        self._nodes: dict[str, Write] = {}
        self._served_before_faults: dict[str, bool] = {}
        """For each node that got a write before the first fault, whether it has served one."""

    def follow(self, write: Write, node: str | None, *, has_faults: bool) -> None:
        """Count the response to a write of the load or of the probes."""
        for key in _written_keys(write.request):
            name = Probed.of_key(write.kind, key)
            self._keys[name] = _following(self._keys.pop(name, None), write, has_faults=has_faults)
        if node is None or write.answer == "refused":
            return
        self._nodes[node] = _following(self._nodes.get(node), write, has_faults=has_faults)
        if not has_faults:
            self._served_before_faults[node] = self._nodes[node].has_worked

    @property
    def has_failing_key(self) -> bool:
        """Whether the last writes of some key have failed, although a working system serves them."""
        writes = self._keys.values()
        return any(w.is_due and w.answer == "error" and w.attempts > 1 for w in writes)

    def suspects(self, nodes: Sequence[str]) -> Iterator[tuple[Write, str]]:
        """Yield the writes to repeat, each with its node or with "" if any node may serve it."""
        open_ = [write for name, write in self._keys.items() if name not in self._probed.served]
        open_.reverse()
        failed = (each for each in open_ if each.attempts and each.has_worked)
        # Some clients raise an error for a cas on an absent key.
        present = {key for (_, key), write in self._keys.items() if write.has_worked}
        new = (each for each in open_ if not each.has_worked and _may_work(each, present))
        served = (each for each in open_ if not each.attempts and each.request.f in OVERWRITES)
        for writes, limit in ((failed, _FAILED_MAX), (new, _NEW_MAX), (served, _SERVED_MAX)):
            yield from ((each, "") for each in islice(writes, limit))
        # If some nodes refuse writes from the start, a former primary is right to refuse them too.
        if all(self._served_before_faults.values()):
            for node in filter(self._served_before_faults.__contains__, nodes):
                if self._nodes[node].attempts:
                    yield self._nodes[node], node

    async def retry(
        self,
        suspects: Sequence[tuple[Write, str]],
        nodes: Sequence[str],
        send: Send,
        patience_s: float,
    ) -> list[Unserved]:
        """Repeat one write after another until it is served, and return those that keep failing."""
        began, found = trio.current_time(), list[Unserved]()
        for write, node in sorted(suspects, key=lambda each: not self._must_succeed(*each)):
            if trio.current_time() - began > patience_s * OVERTIME:
                break  # the check of the history names those that are left
            if node and not await self._has_no_primary(write, nodes, send):
                continue
            if unserved := await self._insist(write, node, send, began, patience_s):
                found.append(unserved)
                if not self._finds_all:
                    break
        return found

    async def _has_no_primary(self, write: Write, nodes: Sequence[str], send: Send) -> bool:
        """Return whether several nodes serve writes. A drill may have begun with only one of them."""
        if len(self._served_before_faults) > 1:
            return True
        answers = [(await send(write.request, node)).answer for node in nodes]
        return answers.count("served") > 1

    def _must_succeed(self, write: Write, node: str) -> bool:
        """A node may have become a secondary, and a key that has never worked may be invalid."""
        has_failed_early = write.before_faults >= self._errors_min
        return write.is_due and write.has_worked and not (node or has_failed_early)

    async def _insist(
        self, write: Write, node: str, send: Send, began: float, patience_s: float
    ) -> Unserved | None:
        errors = 0
        while (latest := await send(write.request, node)).answer == "error":
            errors += 1
            waited_s = trio.current_time() - began
            if errors >= self._errors_min and waited_s >= patience_s:
                return Unserved(
                    "broken" if self._must_succeed(write, node) else "suspect",
                    write.request.f,
                    node,
                    write.attempts + errors,
                    latest.error,
                    waited_s,
                    write.kind,
                    keys=() if node else tuple(_written_keys(write.request)),
                    requests=(write.request,),
                )
            await trio.sleep(pause_after(waited_s))
        if node and latest.answer == "served":
            self._probed.served.add(Probed.of_node(node))
        return None


def _may_work(write: Write, present: Collection[str]) -> bool:
    return write.request.f != "cas" or Probed.of_key(write.kind, write.request.key)[1] in present


def _following(earlier: Write | None, write: Write, *, has_faults: bool) -> Write:
    """Return a write with the counts that follow from the previous one of its key or its node."""
    if write.answer == "served":
        return replace(write, has_worked=True)
    earlier = earlier or write
    return replace(
        write,
        has_worked=earlier.has_worked,
        attempts=earlier.attempts + 1,
        before_faults=earlier.before_faults + (not has_faults),
    )


def _written_keys(request: Request) -> list[object]:
    if request.f == TXN:
        return [key for f, key, _ in request.value if f not in ("r", "rp")]
    return [] if request.key is None else [request.key]
