"""Describe what happened to the write-once keys of a failed run.

A counterexample may span many crashes, and it does not show that the length of a value mattered.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from math import comb, inf
from typing import Final, NamedTuple

from gong.harness.cluster.interface import System
from gong.harness.timeline.access import Accesses
from gong.harness.timeline.timeline import Timeline
from gong.history import History, Operation, Outcome

_SHORT_BYTES_MAX: Final = 100
"""A server that fails for an unknown reason is not suspected of a limit below this length."""
_UNPADDED_BYTES_MAX: Final = 16
"""Values without padding differ in length too, but no server is suspected of refusing them."""
_ODDS_MIN: Final = 100
"""A loss that has nothing to do with lengths hits just the longest values less than once in this many."""


class _Readback(NamedTuple):
    """The only write of a key, and a read that began after it had succeeded."""

    write: Operation
    read: Operation

    @property
    def is_wrong(self) -> bool:
        return bool(self.read.output != self.write.value)


def first_loss(timeline: Timeline) -> list[str]:
    """Return a note about the first wrong read of a write-once key, if a crash came before it."""
    wrong = (each.read for each in _losses([*_readbacks(timeline.history)]))
    read = min(wrong, key=_end, default=None)
    if read is None:
        return []
    crashes = [f for f in timeline.faults if f.crash_points and f.start < _end(read)]
    return [
        f"The first write-once key to lose its value was {read.key}. The loss appeared after "
        f"{crash}."
        for crash in crashes[-1:]
    ]


def long_value_hints(
    history: History, *, has_server_failed: bool, value_bytes_max: int = System.value_bytes_max
) -> list[str]:
    """Return a note if the length of the values may explain why a run failed."""
    readbacks = list(_readbacks(history))
    hint = _cut_off_value(readbacks) or _lost_long_values(readbacks)
    if hint is None and has_server_failed:
        longest = max(map(_length, history.operations), default=0)
        if longest > _SHORT_BYTES_MAX:
            hint = f"The run wrote values of up to {longest:,} bytes."
    advice = (
        "set the adapter's `value_bytes_max`"
        if value_bytes_max == System.value_bytes_max
        else f"lower the adapter's `value_bytes_max`, which is {value_bytes_max:,}"
    )
    return [] if hint is None else [f"{hint} If the system limits the length of a value, {advice}."]


def _cut_off_value(readbacks: Sequence[_Readback]) -> str | None:
    for write, read in readbacks:
        if isinstance(write.value, str) and isinstance(read.output, str):
            kept = read.output.rstrip("\0 ")  # a field of fixed width may be padded
            if kept and kept != write.value.rstrip("\0 ") and write.value.startswith(kept):
                return (
                    f"A read of {read.key} returned a cut-off copy of its value: the first "
                    f"{len(kept):,} of the {len(write.value):,} bytes that were written."
                )
    return None


def _lost_long_values(readbacks: Sequence[_Readback]) -> str | None:
    """Compare the lost values with those that were written before the loss and survived."""
    wrong = _losses(readbacks)
    lost = {write.key: write for write, _ in wrong}
    noticed = min((read.call_time for _, read in wrong), default=-inf)
    kept = [write for write, _ in readbacks if write.key not in lost and _end(write) < noticed]
    if not kept:
        return None
    limit, oldest = max(map(_length, kept)), min(lost.values(), key=_end)
    if _length(oldest) <= _UNPADDED_BYTES_MAX:
        return None
    if (shortest := min(map(_length, lost.values()))) > limit:
        if comb(len(lost) + len({write.key for write in kept}), len(lost)) < _ODDS_MIN:
            return None
        return (
            f"Only long values were lost from the write-once keys: each had at least "
            f"{shortest:,} bytes, and those that survived had at most {limit:,}."
        )
    if _length(oldest) > limit:  # a recovery may stop at the first record that it cannot read
        return (
            f"The oldest value that was lost, that of {oldest.key}, had {_length(oldest):,} bytes. "
            f"The write-once values that survived had at most {limit:,}."
        )
    return None


def _losses(readbacks: Sequence[_Readback]) -> list[_Readback]:
    """Return the wrong reads, except those that were only stale: their node had the value later."""
    right = (each.read for each in readbacks if not each.is_wrong)
    found = {(read.key, read.node): read.call_time for read in right}
    return [
        each
        for each in readbacks
        if each.is_wrong and found.get((each.read.key, each.read.node), -inf) < _end(each.read)
    ]


def _readbacks(history: History) -> Iterator[_Readback]:
    writes: dict[object, list[Operation]] = defaultdict(list)
    reads, accesses = [], Accesses()
    for operation in history.operations:
        if not accesses.is_read(operation.f):
            writes[operation.key].append(operation)
        elif operation.outcome is Outcome.OK:
            reads.append(operation)
    for read in reads:
        match writes[read.key]:
            case [write] if write.f in {"put", "write", "append"} and write.outcome is Outcome.OK:
                if _end(write) < read.call_time:
                    yield _Readback(write, read)
            case _:
                pass


def _length(write: Operation) -> int:
    return len(write.value) if isinstance(write.value, str) else 0


def _end(operation: Operation) -> float:
    return inf if operation.return_time is None else operation.return_time
