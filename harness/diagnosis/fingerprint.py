"""Say whether two failures may be the same bug, and describe a failure in a few words.

This is a heuristic, so gong prints the fingerprints that it has compared. Two failures differ only if
a part differs that is known for both. Always compare with the original failure: a chain of comparisons
could lead from one bug to another through a failure of which little is known.
"""

from typing import Literal, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from gong.conclusion import MISSED_WRITE

type Place = Literal[
    "", "follower", "restarted follower", "deposed leader", "new leader", "settled leader"
]


class Signature(Struct, frozen=True, kw_only=True):
    """What distinguishes failures with the same anomaly and subject. An empty part is unknown."""

    shape: str = ""
    """How the failure differs from the usual form of its anomaly. Only this is known even if empty."""
    suspects: tuple[str, ...] = ()
    """What has hit the request, with the likeliest cause first. One match suffices."""
    reappears: bool = False
    """Whether a later operation has found the write that a stale read missed, so that it was not lost."""
    place: Place = ""
    """The role of the node that has served a stale read."""
    message: str = ""
    """What the server has said when it crashed, without the parts that vary."""
    needs: tuple[str, ...] | None = None
    """The families of faults without which `gong shrink` could not reproduce the failure."""


class Fingerprint(NamedTuple):
    """What gong knows about the kind of one failure."""

    anomaly: str
    subject: str = ""
    signature: Signature = Signature()

    def matches(self, other: Fingerprint) -> bool:
        """Return whether one bug may explain both failures."""
        own, others = self.signature, other.signature
        anomalies = {self.anomaly, other.anomaly}
        known = zip(self.parts(), other.parts(), strict=True)
        return (
            (len(anomalies) == 1 or anomalies <= MISSED_WRITE)
            and own.shape == others.shape
            and all(not first or not second or first & second for first, second in known)
        )

    def parts(self) -> list[set[object]]:
        """Return the possible values of each part that may be unknown."""
        signature = self.signature
        # A follower that serves stale reads also does so after a restart.
        place = signature.place.removeprefix("restarted ")
        single = ({each} - {""} for each in (self.subject, self.fate, place, signature.message))
        needs = {signature.needs} - {None}
        return [{*each} for each in (*single, signature.suspects, needs)]

    @property
    def fate(self) -> str:
        """What has become of a missed write, if the history shows that."""
        if self.anomaly == "lost write":
            return "lost"
        return "found" if self.signature.reappears else ""

    def completed_by(self, other: Fingerprint) -> Fingerprint:
        """Add what only a matching fingerprint knows."""
        own, others = self.signature, other.signature
        signature = replace(
            own,
            suspects=own.suspects or others.suspects,
            reappears=own.reappears or others.reappears,
            place=own.place or others.place,
            message=own.message or others.message,
        )
        anomaly = other.anomaly if other.fate and not self.fate else self.anomaly
        return Fingerprint(anomaly, self.subject or other.subject, signature)

    def is_kept_by(self, smaller: Fingerprint) -> bool:
        """Return whether a shrunk run shows this failure.

        A lost write must still be proved lost, or another bug's stale read could take its place. The
        read that shows a write not to be lost, however, is only one of the requests to remove.
        """
        is_as_bad = self.fate != "lost" or smaller.fate == "lost"
        return is_as_bad and self.matches(smaller.shaped_like(self))

    def shaped_like(self, original: Fingerprint) -> Fingerprint:
        """Return the fingerprint of a shrunk run. Its few requests cannot show the shape."""
        return self._replace(signature=replace(self.signature, shape=original.signature.shape))

    @property
    def cause(self) -> str:
        """The words that follow the anomaly and the subject, except for the needs."""
        signature = self.signature
        if signature.place:
            return f"at a {signature.place}"
        if signature.message:
            return signature.message
        return signature.shape or (f"after {signature.suspects[0]}" if signature.suspects else "")

    def __str__(self) -> str:
        text = ": ".join(filter(None, (self.anomaly, self.subject)))
        if cause := self.cause:
            is_apart = self.subject or self.signature.shape or self.signature.message
            text += f" ({cause})" if is_apart else f" {cause}"
        if (needs := self.signature.needs) is not None:
            text += f"; needs {' and '.join(needs) or 'no fault'}"
        return text
