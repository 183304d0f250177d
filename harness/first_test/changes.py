"""Work out what the replies to a delete and to a compare-and-set mean, by reading their keys afterwards."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from gong.harness.adapters import Node
from gong.harness.first_test.lessons import Lessons
from gong.harness.first_test.patterns import (
    is_refusal,
    matches_any,
    may_be_any_error,
    pattern_of,
    trial_value,
)
from gong.harness.first_test.probe import (
    Exchange,
    Probe,
    TrialFailed,
    keys_of,
    matching,
    new_key,
    replies_of,
    with_values,
)

_SAMPLES: Final = 4
"""So many replies show which of their words are identifiers."""
_OTHER: Final = trial_value(0)
"""No key has this value."""


@dataclass(slots=True)
class Changes:
    """The deletes and compare-and-sets of existing keys, by their effects."""

    deleted: list[Exchange] = field(default_factory=list)
    reads_of_deleted: list[Exchange] = field(default_factory=list)
    """A key that was deleted may have another reply than one that never existed."""
    swapped: list[Exchange] = field(default_factory=list)
    mismatched: list[Exchange] = field(default_factory=list)
    without_effect: list[Exchange] = field(default_factory=list)
    """Those that should have had one."""

    def teach(self, probe: Probe, lessons: Lessons) -> None:
        """Add the patterns. Raises TrialFailed."""
        refusals = lessons.refusals
        if self.deleted:
            lessons.deleted = refusals.pattern_of_success(probe, self.deleted)
        if not self.swapped:
            return
        refusals.pattern_of_success(probe, self.swapped)
        others = [each for each in refusals.writes if not probe.is_declared(each)]
        lessons.swapped = pattern_of(
            replies_of(self.swapped), refusals=replies_of([*self.mismatched, *others])
        )
        lessons.mismatch = _pattern_of_result(self.mismatched, lessons)
        is_success = bool(matching(lessons.swapped, self.mismatched))
        if is_success or lessons.mismatch is None:
            probe.shown += self.mismatched[-1:]
            raise TrialFailed(
                "The last request above had a wrong old value, but its reply cannot be told apart "
                f"from {'a success' if is_success else 'an error'}. Check the request, give that "
                "case a reply of its own, or leave out --cas."
            )


async def try_changes(probe: Probe, *, writer: Node, reader: Node) -> Changes:
    """Send the requests to each node. Raises TrialFailed if one never works."""
    changes, nodes = Changes(), [*[writer] * _SAMPLES, *writer.others]

    async def new_values() -> list[tuple[Node, str, str]]:
        writes = [await probe.put(writer, new_key()) for _ in nodes]
        await probe.read_back([reader], writes)
        return [(node, each.key, each.value) for node, each in zip(nodes, writes, strict=True)]

    if probe.requests.delete:
        deletes = [await probe.delete(*each) for each in await new_values()]
        reads = await probe.read_back(
            [reader], probe.may_be_ok(deletes), lambda r: not with_values(r)
        )
        changes.reads_of_deleted = [e for e in reads if e.reply is not None and not e.has_value]
        gone = keys_of(changes.reads_of_deleted)
        changes.deleted = _successes(probe, "--delete", deletes, gone)
        changes.without_effect += [each for each in deletes if each.key not in gone]
    if probe.requests.cas:
        stored = await new_values()
        changes.mismatched = [await probe.cas(writer, key, _OTHER) for _, key, _ in stored]
        swaps = [await probe.cas(*each) for each in stored]
        reads = await probe.read_back([reader], probe.may_be_ok(swaps))
        replaced = keys_of(with_values(reads))
        changes.swapped = _successes(probe, "--cas", swaps, replaced)
        changes.without_effect += [each for each in swaps if each.key not in replaced]
    return changes


def _successes(probe: Probe, flag: str, sent: Sequence[Exchange], keys: set[str]) -> list[Exchange]:
    successes = [each for each in probe.may_be_ok(sent) if each.key in keys]
    probe.shown.append((successes or sent)[0])
    if not successes:
        raise TrialFailed(
            f"No {flag} of an existing key was acknowledged and took effect. Check the request."
        )
    return successes


def _pattern_of_result(exchanges: Sequence[Exchange], lessons: Lessons) -> str | None:
    """Return a pattern for requests that have rightly changed nothing, unless an error looks alike."""
    replies, refusals = replies_of(exchanges), replies_of(lessons.refusals.writes)
    if not replies or any(may_be_any_error(each) or is_refusal(each) for each in replies):
        return None
    pattern = pattern_of(replies, refusals=refusals)
    return None if matches_any(pattern, refusals) else pattern


async def learn_absent_keys(probe: Probe, node: Node, lessons: Lessons) -> None:
    """Add the replies for absent keys. `node` serves, but may not survive these requests."""

    async def has_survived(flag: str, sent: Sequence[Exchange]) -> bool:
        if replies_of(sent) and probe.may_be_ok([await probe.put(node, new_key())]):
            return True
        lessons.notes.append(
            f"{node.name} stopped replying after a {flag} of an absent key. The test sends such "
            "requests too."
        )
        return False

    if probe.requests.cas:
        sent = await _sample(probe, node, old=_OTHER)
        if not await has_survived("--cas", sent):
            return
        if not matching(lessons.swapped, sent):
            lessons.mismatch = _extended(lessons.mismatch, sent, lessons)
    if probe.requests.delete:
        sent = await _sample(probe, node, old=None)
        if not await has_survived("--delete", sent):
            return
        lessons.deleted = _extended(lessons.deleted, sent, lessons)
    if probe.requests.cas and not probe.requests.has_integer_values:
        # To some servers, an empty value means that there is no condition.
        sent = await _sample(probe, node, old="")
        created = matching(lessons.swapped, sent)
        again = [await probe.cas(node, each.key, "") for each in created]
        lessons.cas_creates_keys = len(matching(lessons.mismatch, again)) == _SAMPLES


async def _sample(probe: Probe, node: Node, *, old: str | None) -> list[Exchange]:
    """Send a few deletes of new keys, or with `old` compare-and-sets."""
    sent: list[Exchange] = []
    while len(sent) < _SAMPLES and len(replies_of(sent)) == len(sent):
        key = new_key()
        sent.append(await (probe.delete(node, key) if old is None else probe.cas(node, key, old)))
    return sent


def _extended(pattern: str | None, sent: Sequence[Exchange], lessons: Lessons) -> str | None:
    known = matching(pattern, sent)
    new = _pattern_of_result([each for each in sent if each not in known], lessons)
    return "|".join(filter(None, (pattern, new))) or None
