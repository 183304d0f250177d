"""Choose the options under which a run with a heavy load is first tried again.

In virtual time, a run costs CPU time for each request, and most failures need few of them. Shrinking,
the check of a fix and a stored failure all repeat the full load, so a lower rate makes each cheaper.
"""

from math import ceil, inf
from typing import Final

from gong.harness.planning.options import PartialOptions
from gong.harness.run.stored.changes import Changes
from gong.harness.shrink.removals import Parts

_RATE: Final = 50.0
"""At this rate, the requests of a Go server cost about as much as its start and its timers."""
_HEAVY: Final = 1000
"""Fewer requests take only a few CPU seconds."""
_GAIN: Final = 4
"""The try is wasted if the failure needs the load, so it must have this many times fewer requests."""
_SLACK, _SLACK_S = 1.5, 3.0
"""With fewer requests, a client may see the failure this much later."""


def lighter_load(parts: Parts) -> PartialOptions | None:
    """Return the options that replace those of the run, or None if they would save little."""
    if parts.changes != Changes():  # a replay with other options would lose them
        return None
    seen_s = inf if parts.failed_at_s is None else max(parts.failed_at_s, 0)
    load_s = min(parts.load_s, seen_s * _SLACK + _SLACK_S)
    needed = sum(each.end_s <= seen_s for each in parts.requests)
    if needed < max(_HEAVY, _GAIN * _RATE * load_s):
        return None
    if load_s < parts.load_s:
        return PartialOptions(rate=_RATE, time_limit_s=float(ceil(load_s)))
    return PartialOptions(rate=_RATE)
