"""Work out from the answers of an adapter's `leads` which node leads each shard.

A node that is cut off may still claim to lead, so the latest claim for a shard counts. But a leader
that restarts may only remember its role, so it displaces no successor with that claim. An adapter that
returns booleans names no shards. gong then takes the nodes that claim to lead together before the first
fault for the leaders of as many shards, and numbers those `#1`, `#2` and so on.

Invariant: a shard passes from a leader that was killed only to a claim that began afterwards. A node
that has led another shard all along, or that has merely failed to answer once, is no successor.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple

from gong.harness.cluster.interface import Term
from gong.harness.timeline.bands import NUMBERED_SHARD

type Led = Collection[str]
"""The shards that a node claims to lead."""
type Claims = Mapping[str, Term | None]
"""Those shards, each with the node's term if the adapter has given one."""
_UNNAMED: Final = ""


def claims_in(answer: object) -> Claims:
    """Interpret a result of `leads`: a collection of names and terms, a term, or a truth value.

    Raises TypeError for other collections. Both `{0: False}` and the rows `[(False,)]` are true.
    """
    if isinstance(answer, Iterator):  # even an empty one is true
        answer = [*answer]
    if isinstance(answer, Term):
        answer = [answer]
    if isinstance(answer, str | bytes) or not isinstance(answer, Collection):
        return {_UNNAMED: None} if answer else {}
    claims = [_claim_in(each) for each in answer]
    if (isinstance(answer, Mapping) and answer) or not all(is_shard_name(s) for s, _ in claims):
        # The value would make each poll's message a new one.
        raise TypeError(
            f"gong cannot interpret this {type(answer).__name__}; return a boolean, a gong.Term, "
            "or a list of the shards that the node leads, as strings or integers"
        )
    by_shard = {str(shard): term for shard, term in claims}
    return {shard: by_shard[shard] for shard in sorted(by_shard)}


def _claim_in(item: object) -> tuple[object, Term | None]:
    if not isinstance(item, Term):
        return item, None
    return _UNNAMED if item.shard is None else item.shard, item


def led_shards(answer: object) -> tuple[str, ...]:
    """Like `claims_in`, but return only the shards."""
    return tuple(claims_in(answer))


def is_shard_name(value: object) -> bool:
    """Return whether an adapter may name a shard by this value."""
    return isinstance(value, str | int) and not isinstance(value, bool)


class Claim(NamedTuple):
    """An unbroken series of answers in which a node has said that it leads a shard."""

    node: int
    shard: str
    since: int
    """The number of the poll that brought the first of them."""


@dataclass(slots=True, eq=False)
class _Shard:
    claim: Claim
    """The claim of its latest leader."""
    ended: int = 0
    """The poll that found the claim to be over, or 0."""
    has_resigned: bool = False
    """Whether the node has ended the claim itself, and not by going down."""

    def give_to(self, claim: Claim) -> None:
        self.claim, self.ended, self.has_resigned = claim, 0, False


class Leaders:
    """The claims of all nodes, and the leader of each shard that follows from them."""

    def __init__(self, *, may_be_several: bool = True) -> None:
        self._polls = 0
        self._claims: dict[tuple[int, str], Claim] = {}
        """The current claims by their nodes and shards, in the order in which they began."""
        self._silent: set[int] = set()
        """The nodes whose last answer is missing. Their claims stand until other nodes replace them."""
        self._terms: dict[tuple[int, str], Term | None] = {}
        """The term of each node's latest claim for each shard."""
        self._remembered: set[tuple[int, str]] = set()
        """The claims with which nodes went down or fell silent, until they deny them, or lead again."""
        self._shards: list[_Shard] = []
        self._may_count = may_be_several
        self.shards: list[str] = []
        """The names of the shards that have had a leader. A single shard may have the name ""."""
        self.current: dict[str, Claim] = {}
        """The leader of each shard that has one."""
        self.claimants: list[int] = []
        """The nodes whose last answers claim a shard, beginning with those that have one."""

    def stop_counting(self) -> None:
        """Note that faults have begun. From now on, a further claim reveals no further shard."""
        self._may_count = False

    def update(
        self,
        answers: Mapping[int, Led | None],
        *,
        down: Collection[int] = (),
        starting: Collection[int] = (),
        paused: Collection[int] = (),
    ) -> None:
        """Take the answers of one poll, with None for a node that has given none.

        A node that is neither in `answers` nor `down` was not asked. An adapter may deny the lead of a
        node that is `starting` only because it cannot reach that node yet. A node that is `paused` keeps
        its claims, because it is not a new leader when it resumes.
        """
        self._polls += 1
        is_first = not self._unnamed()
        self._remembered.update(key for key in self._claims if key[0] in down)
        self._end_replaced_claims([node for node, led in answers.items() if led is None])
        for node, led in {**answers, **dict.fromkeys(paused), **dict.fromkeys(down, ())}.items():
            if led is not None and node not in down:
                self._note_changed_roles(node, led, is_starting=node in starting)
            self._note_answer(node, led)
        for shard in self._shards:
            if not shard.ended and self._claims.get(shard.claim[:2]) != shard.claim:
                shard.ended, shard.has_resigned = self._polls, shard.claim.node not in down
        # A leader that comes back gets its own shard, before another node could be given that.
        waiting = {claim[:2]: claim for claim in self._waiting()}
        for shard in self._shards:
            if shard.ended and (claim := waiting.pop(shard.claim[:2], None)):
                shard.give_to(claim)
        for claim in waiting.values():
            self._place(claim, is_first=is_first)
        if self._may_count:  # a node may have been a leader only while the cluster was being formed
            for shard in self._unnamed():
                if shard.has_resigned and len(self._unnamed()) > 1:
                    self._shards.remove(shard)
        by_name = self._by_name()
        self.shards = [*by_name]
        self.current = {name: each.claim for name, each in by_name.items() if self._is_led(each)}
        self._remembered.difference_update(claim[:2] for claim in self.current.values())
        rivals = self._rivals() if self.is_complete else self._waiting()
        claims = [*self.current.values(), *reversed(rivals)]
        self.claimants = [*dict.fromkeys(claim.node for claim in claims)]

    def _end_replaced_claims(self, silent: Collection[int]) -> None:
        """End the claims of silent nodes that have been replaced, so that a later claim counts as new.

        Some adapters never return False, but raise an exception for a follower.
        """
        placed = {shard.claim for shard in self._shards}
        for key in [k for k, each in self._claims.items() if k[0] in silent and each not in placed]:
            del self._claims[key]
            self._remembered.add(key)

    def _note_changed_roles(self, node: int, led: Led, *, is_starting: bool) -> None:
        """Forget what a node may have remembered, once it has denied that or has won another term."""
        for shard in led:
            term = led[shard] if isinstance(led, Mapping) else None
            if self._terms.get((node, shard)) != term:
                self._terms[node, shard] = term
                self._remembered.discard((node, shard))
        if not is_starting:
            self._remembered = {key for key in self._remembered if key[0] != node or key[1] in led}

    def _note_answer(self, node: int, led: Led | None) -> None:
        if led is None:
            self._silent.add(node)
            return
        self._silent.discard(node)
        for key in [key for key in self._claims if key[0] == node and key[1] not in led]:
            del self._claims[key]
        for shard in led:
            self._claims.setdefault((node, shard), Claim(node, shard, self._polls))

    def _place(self, claim: Claim, *, is_first: bool) -> None:
        """Give a shard to a claim that has none, if there is one for it."""
        is_new = claim.since == self._polls
        may_displace = is_new and claim[:2] not in self._remembered
        shards = [each for each in self._shards if each.claim.shard == claim.shard]
        if is_new:
            vacant = [each for each in shards if not self._is_led(each)]
        else:
            vacant = [each for each in shards if each.has_resigned]
        if vacant:
            # Without names, the shard that has lost its leader last is the likeliest.
            max(vacant, key=lambda each: (each.ended, each.has_resigned)).give_to(claim)
        elif not shards or (claim.shard == _UNNAMED and self._may_count):
            # One poll is not atomic, so it may show both the old and the new leader of one shard.
            if not shards or is_first or not is_new:
                self._shards.append(_Shard(claim))
        elif may_displace and len(shards) == 1 and shards[0].claim.since < claim.since:
            shards[0].give_to(claim)

    def _unnamed(self) -> list[_Shard]:
        return [each for each in self._shards if each.claim.shard == _UNNAMED]

    def _is_led(self, shard: _Shard) -> bool:
        return not shard.ended and shard.claim.node not in self._silent

    def _waiting(self) -> list[Claim]:
        """Return the claims without a shard, such as that of a leader that has been replaced."""
        placed = {shard.claim for shard in self._shards}
        claims = self._claims.values()
        return [each for each in claims if each not in placed and each.node not in self._silent]

    def _rivals(self) -> list[Claim]:
        """Return those of them that may have come from an election."""
        return [each for each in self._waiting() if each[:2] not in self._remembered]

    def _by_name(self) -> dict[str, _Shard]:
        named = {each.claim.shard: each for each in self._shards}
        if len(unnamed := self._unnamed()) > 1:
            del named[_UNNAMED]
            named |= {f"{NUMBERED_SHARD}{n}": each for n, each in enumerate(unnamed, start=1)}
        return named

    @property
    def is_complete(self) -> bool:
        """Whether every shard has a leader."""
        return 0 < len(self.current) == len(self.shards)

    @property
    def is_contested(self) -> bool:
        """Whether a node claims a shard that it does not have."""
        return bool(self._waiting())

    @property
    def is_numbered(self) -> bool:
        """Whether gong has taken several leaders without names for those of different shards."""
        return len(self._unnamed()) > 1

    @property
    def is_settled(self) -> bool:
        """Whether every shard is known to have exactly one node that claims it."""
        return self.is_complete and not (self.is_contested or self.is_numbered)

    def has_claim(self, node: int) -> bool:
        """Return whether the node claimed a shard when it last answered."""
        return any(each == node for each, _ in self._claims)

    def shards_of(self, nodes: Collection[int]) -> list[str]:
        """Return the shards that these nodes lead, or led until they went down or fell silent."""
        shards = self._by_name().items()
        return [name for name, each in shards if each.claim.node in nodes and not each.has_resigned]

    def succession(self, nodes: Collection[int]) -> Callable[[], bool]:
        """Return a test of whether other nodes have taken over all that these nodes lead now."""
        by_name, now = self._by_name(), self._polls
        lost = [by_name[name] for name in self.shards_of(nodes)]

        def has_happened() -> bool:
            if not lost:  # the successors may have been quicker than the caller
                return any(claim.node not in nodes for claim in self.current.values())
            # Without names, a successor gets no shard while an isolated leader still claims it.
            rivals = Counter(
                c.shard for c in self._rivals() if c.since > now and c.node not in nodes
            )
            return Counter(each.claim.shard for each in lost if each.claim.node in nodes) <= rivals

        return has_happened
