"""Keep some messages between Maelstrom nodes, and deliver them when they can do the most harm.

A node checks a message against its current role. A stale vote or acknowledgement is therefore ignored
unless its receiver is a candidate or a leader again, and a stale request matters only after an
election or two.
"""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from random import Random
from typing import Final

from gong.harness.cluster.network.traffic import Traffic

_KEPT_MAX: Final = 500
_RETURN_SHARE: Final = 0.7
"""The share of the kept messages that wait for their receiver to return to its role."""
_DELIVERED_SHARE: Final = 0.7
"""The share of those that each return delivers. The others wait for a later one."""


@dataclass(slots=True, eq=False)
class _Kept:
    target: int
    role: str | None
    """The type that the receiver had last sent, or None if the message waits for elections."""
    elections: int
    deliver: Callable[[], None]


class LateMessages:
    """The messages that one fault keeps."""

    def __init__(self, traffic: Traffic, share: float, random: Random) -> None:
        self.cuts: Collection[tuple[int, int]] = ()
        """The links whose messages must not arrive, even if they are on their way."""
        self._traffic, self._share, self._random = traffic, share, random
        self._kept: list[_Kept] = []

    @contextmanager
    def keeping(self) -> Iterator[None]:
        """Keep messages during the block. Those that are left at its end are lost."""
        self._traffic.taps.append(self._note_sent)
        self._traffic.interceptors.append(self._intercept)
        try:
            yield
        finally:
            self._traffic.taps.remove(self._note_sent)
            self._traffic.interceptors.remove(self._intercept)

    def _intercept(self, source: int, target: int, deliver: Callable[[], None]) -> bool:
        random, is_cut = self._random, (source, target) in self.cuts
        is_kept = self._share > 0 if is_cut else random.random() < self._share
        if is_kept := is_kept and len(self._kept) < _KEPT_MAX:
            role = self._traffic.last_types.get(target) if random.random() < _RETURN_SHARE else None
            self._kept.append(_Kept(target, role, random.randint(2, 3), deliver))
        return is_kept or is_cut

    def _note_sent(self, source: int, _: int, kind: str) -> None:
        if not self._traffic.is_new(source, kind):
            return
        for kept in list(self._kept):
            if kept.role is None:
                if kind == self._traffic.leader_type:
                    kept.elections -= 1
                is_due = not kept.elections
            else:
                has_returned = (kept.target, kept.role) == (source, kind)
                is_due = has_returned and self._random.random() < _DELIVERED_SHARE
            if is_due:
                self._kept.remove(kept)
                kept.deliver()
