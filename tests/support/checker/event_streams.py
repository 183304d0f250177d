"""Convert operations to the stream of events that a recorder would have seen."""

import random
from collections.abc import Sequence
from typing import Any

from msgspec import structs

from gong.history import MISMATCH, Event, Fail, Info, Invocation, Ok, Operation, Outcome


def events_of(rng: random.Random, part: Sequence[Operation]) -> list[Event]:
    """A history as it happened. Half of what was lost says so, the other half is silent."""
    timed: list[tuple[float, Event]] = []
    for o in part:
        who: dict[str, Any] = {"process": o.index, "f": o.f}
        if o.session is not None:
            who |= {"session": o.session, "seq": o.index}
        timed.append((o.call, Invocation(**who, value=o.value)))
        if o.return_ is None and o.session is not None:
            continue  # a session that was told so does nothing more
        if o.return_ is None:
            if rng.random() < 0.5:
                timed.append((o.call + rng.random() * 20, Info(**who)))
        elif o.f == "cas" and o.output is False:
            timed.append((o.return_, Fail(**who, error=MISMATCH)))
        else:
            timed.append((o.return_, Ok(**who, value=o.output)))
    timed.sort(key=lambda entry: entry[0])
    return [structs.replace(event, time=time) for time, (_, event) in enumerate(timed)]


def spoilt(rng: random.Random, part: Sequence[Operation]) -> list[Operation]:
    """One answer taken from another operation of the same name."""
    one = rng.choice([o for o in part if o.outcome is Outcome.OK])
    others = [o for o in part if o.f == one.f and o.outcome is Outcome.OK]
    changed = structs.replace(one, output=rng.choice(others).output)
    return [changed if o is one else o for o in part]
