"""The fate of messages: they can be lost, delayed, duplicated, reordered or blocked by a cut.

Each directed link has its own random stream, and each message has its own range of draws in it, so
the fate of one message does not affect any other.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final

from gong.harness.simulation.programs.draws import Draws, Stream
from gong.harness.simulation.programs.rates import Rates, healthy
from gong.harness.store.simulation.worlds.world import FIRST_CLIENT, Fault, Host, Kind

_DRAWS_PER_MESSAGE: Final = 8


class Links:
    """All links of a run."""

    def __init__(self, draws: Draws, rates: Rates, effects: Counter[str]) -> None:
        self._draws = draws
        self._rates = rates
        self._effects = effects
        self._links: dict[tuple[Host, Host], tuple[Stream, list[int]]] = {}
        self._cuts: dict[int, tuple[str, dict[tuple[Host, Host], None]]] = {}
        self._salt = 0
        self._is_healed = False

    def cut(self, number: int, name: str, links: list[tuple[Host, Host]]) -> None:
        """Cut these links until `mend(number)`. `name` is the kind of fault."""
        self._cuts.setdefault(number, (name, {}))[1].update(dict.fromkeys(links))

    def mend(self, number: int) -> None:
        """Heal all cuts with this number."""
        self._cuts.pop(number, None)

    def heal(self) -> None:
        """Heal all cuts, and stop losing messages."""
        self._cuts.clear()
        self._is_healed = True
        self._rates = healthy(self._rates)

    def rekey(self, salt: int) -> None:
        """Change all later draws of every link."""
        self._salt = salt
        for stream, _ in self._links.values():
            stream.rekey(salt)

    def is_cut(self, sender: Host, to: Host) -> str | None:
        """The kind of fault that stops messages on this link now, if any."""
        for name, links in self._cuts.values():
            if (sender, to) in links:
                return name
        return None

    def delays(self, sender: Host, to: Host, kind: str = "") -> list[int]:
        """Return the delay of each copy of a message sent now. The list is empty if it is lost."""
        stream = self._stream(sender, to)
        cut = self.is_cut(sender, to)
        if cut is not None:
            if not self._is_healed:
                self._effects[cut] += 1
            return []
        rates = self._rates
        loss, late = rates.loss, rates.late
        if kind == rates.kind:
            loss += rates.kind_loss
            late += rates.kind_late
        if loss and stream.chance(loss):
            self._effects["loss"] += 1
            return []
        arrivals = [self._delay(stream, late)]
        # Clients use connections, which never duplicate a message. If one copy were refused and
        # another accepted, a client that trusted the refusal would record a wrong outcome.
        is_stream = max(sender, to) >= FIRST_CLIENT
        if rates.duplicate and stream.chance(rates.duplicate) and not is_stream:
            self._effects["duplicate"] += 1
            arrivals.append(self._delay(stream, late))
        return arrivals

    def _delay(self, stream: Stream, late: int) -> int:
        rates = self._rates
        if late and stream.chance(late):
            self._effects["late"] += 1
            return stream.below(rates.late_max)
        return rates.delay_min + stream.exponential(rates.delay_mean)

    def _stream(self, sender: Host, to: Host) -> Stream:
        """Return the random stream, positioned for the next message on a link."""
        link = self._links.get((sender, to))
        if link is None:
            link = self._links[sender, to] = (self._draws.stream("link", sender, to), [0])
            if self._salt:
                link[0].rekey(self._salt)
        stream, sent = link
        stream.count = sent[0] * _DRAWS_PER_MESSAGE
        sent[0] += 1
        return stream


def links_of(
    fault: Fault, members: Sequence[Host], clients: Iterable[Host]
) -> list[tuple[Host, Host]]:
    """Return the (sender, receiver) pairs that a fault cuts."""
    target = fault.target
    match fault.kind:
        case Kind.CUT:
            return [(target, fault.other)]
        case Kind.CUT_BOTH:
            return [(target, fault.other), (fault.other, target)]
        case Kind.ISOLATE:
            others = [*members, *clients]
            return [link for o in others for link in ((o, target), (target, o)) if o != target]
        case Kind.RING:
            return ring(members)
        case _:
            raise AssertionError(fault.kind)


def links_between(fault: Fault, shards: Sequence[Sequence[Host]]) -> list[tuple[Host, Host]]:
    """Return the links that a cut between shards blocks."""
    others = [
        host for number, shard in enumerate(shards) if number != fault.shard for host in shard
    ]
    out = [(host, other) for host in shards[fault.shard] for other in others]
    return out + [(other, host) for host, other in out] if fault.amount else out


def ring(members: Sequence[Host]) -> list[tuple[Host, Host]]:
    """Return the links to cut so that each member hears a different majority.

    The members form a ring, and each hears only its nearest neighbours. With three members, both
    neighbours would be the whole cluster, so each hears only one.
    """
    count = len(members)
    reach = (count // 2 + 1) // 2 if count > 3 else 0
    links: list[tuple[Host, Host]] = []
    for place, sender in enumerate(members):
        for other_place, to in enumerate(members):
            apart = min((place - other_place) % count, (other_place - place) % count)
            is_next = (other_place - place) % count == 1
            if sender != to and (apart > reach if reach else not is_next):
                links.append((sender, to))
    return links
