"""Keep the evidence of lost data, which the next write to a busy key would destroy."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from math import inf
from random import Random
from string import ascii_uppercase
from typing import Final

from gong.harness.workloads.load import Answered, Around, Context, Load, NotYet, Request, Step
from gong.harness.workloads.per_client import READS
from gong.history import Ok

WRITE_ONCE_WORKLOADS: Final = ("kv", "register", "cas-register")
WRITE_ONCE_KEYS: Final = 300
"""More keys would make the final reads slow, because each node is asked for all of them."""
_WRITES: Final = ("put", "write")
_VALUE_BYTES: Final = (0, 0, 0, 100, 100, 1000, 5000, 16_000)
"""Most values are short, and some span several sectors or blocks."""
_SHARE: Final = 0.7
"""At most this share of the requests is diverted."""
_NEWEST: Final = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteOnce(Around):
    """Diverts some writes of a load to new keys, and after a recovery some reads to those keys."""

    keys: range
    """The numbers of the keys."""
    interval_s: float
    """The least time between two of these writes, which makes the keys last for the whole run."""
    value_bytes_max: int
    recoveries: Callable[[], int]
    """Returns the number of recoveries so far."""
    used: int = 0
    due: float = -inf
    recovered: int = 0
    written: tuple[str, ...] = ()
    unread: tuple[str, ...] = ()

    def next(self, context: Context) -> Step:
        """Return the load's next request, possibly with another key."""
        step = self.load.next(context)
        if step is None or isinstance(step, NotYet):
            return step and self.waiting(step)
        request, after = step[0], replace(self, load=step[1])
        if context.random.random() > _SHARE:
            return request, after
        if request.f in READS and self.unread:
            return replace(request, key=self.unread[0]), replace(after, unread=self.unread[1:])
        if request.f in _WRITES and self.used < len(self.keys) and context.time >= self.due:
            after = replace(after, used=self.used + 1, due=context.time + self.interval_s)
            return self._diverted(request, context.random), after
        return request, after

    def _diverted(self, write: Request, random: Random) -> Request:
        size = min(random.choice(_VALUE_BYTES), self.value_bytes_max)
        padding = "".join(random.choices(ascii_uppercase, k=size - len(write.value)))
        return replace(write, key=f"k{self.keys[self.used]}", value=write.value + padding)

    def update(self, answered: Answered, context: Context) -> Load:
        """Remember a write, repeat a failed read, and start reading again after a recovery."""
        request, written, unread = answered.request, self.written, self.unread
        if int(request.key[1:]) in self.keys:
            is_ok = isinstance(answered.response, Ok)
            if request.f in _WRITES and is_ok:
                written += (request.key,)
            elif request.f in READS and not is_ok:
                unread = (request.key, *unread)
        if (recovered := self.recoveries()) != self.recovered:
            # The next crash may come before all are read, so sample old and new keys early.
            older = written[:-_NEWEST]
            unread = (*written[-_NEWEST:], *context.random.sample(older, len(older)))
        load = self.load.update(answered, context)
        return replace(self, load=load, recovered=recovered, written=written, unread=unread)
