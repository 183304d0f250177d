"""Cut a history off at a rank. If what remains is not linearizable, neither is the whole history."""

from collections.abc import Iterable

from msgspec.structs import replace

lazy from gong.checker.limits import watched
lazy from gong.history import Operation, Outcome


def as_of(called: Iterable[Operation], end: float) -> list[Operation]:
    """Number the operations that were called by `end` anew. Those still in flight get an unknown outcome."""
    return [
        replace(o, index=number)
        if o.return_ is None or o.return_ <= end
        else replace(o, index=number, outcome=Outcome.UNKNOWN, return_=None, output=None)
        for number, o in enumerate(watched(called))
    ]
