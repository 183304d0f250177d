"""Find the words with which a server logs that it has gained and lost the lead.

The log shows a new leader before its first commit, which a trial write cannot. Words such as "leader"
only nominate phrases. A phrase counts if the nodes log it at the right moments of a failover.
"""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

import trio

from gong.harness.adapters import Node
from gong.harness.cluster.log_excerpt import plain_text
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.first_test.patterns import escaped

_GAIN: Final = r"leader|leads|primary|master|elected|won\b"
_LOSS: Final = r"follow|step\w* ?down|backup|secondary|demot|no longer|lost lead"
"""The earlier words are preferred, because a server may have several reasons to step down."""
_SHAPES: Final = ((2, 0), (1, 0), (2, 1), (1, 1), (0, 1), (0, 0))
"""The numbers of words before and after the nominating one. A short phrase may match by chance."""
_BEFORE_TERM: Final = re.compile(r"(?i)(?:term|epoch|\bview)\W{1,3}(?=\d)")


class Roles(NamedTuple):
    """What a node logs when it begins to lead, and when it ceases to."""

    gain: str
    loss: str | None
    """It is None if a node logs only its wins."""
    term: str | None = None
    """See `term_in`."""

    @property
    def pattern(self) -> str:
        """A regular expression for both phrases."""
        return "|".join(escaped(each) for each in (self.gain, self.loss) if each)


def term_in(line: str) -> str | None:
    """Return a pattern for the number in a winner's line that looks like its term, if there is one."""
    found = _BEFORE_TERM.search(line)
    return rf"{escaped(found[0])}(\d+)" if found else None


def may_log_roles(nodes: Sequence[Node]) -> bool:
    """Return whether `find_roles` has a chance."""
    return len(nodes) >= 3 and any(re.search(f"(?i){_GAIN}", _logged(node)) for node in nodes)


async def find_roles(
    cluster: SystemCluster, *, leader: Node | None, failover_s: float
) -> Roles | None:
    """Watch a failover in a cluster that has served a write, and that is unusable afterwards.

    `leader` is the only node that serves writes or reads, if there is one. gong sends no request
    meanwhile, so the new leader's phrase does not depend on a client's write.
    """
    nodes = cluster.places
    first = [_logged(node) for node in nodes]
    own = [[each for each in _phrases(_GAIN, log) if len(_in(each, first)) == 1] for log in first]
    old = leader.number - 1 if leader else own.index(max(own, key=len))
    if not own[old]:
        return None

    cluster.pause(nodes[old].number)
    await trio.sleep(failover_s)
    second = [_logged(node) for node in nodes]
    successors = {
        gain: new[0]
        for gain in own[old]
        if len(new := [index for index in _in(gain, second) if index != old]) == 1
    }
    if not successors:
        return None

    cluster.resume(nodes[old].number)
    await trio.sleep(failover_s / 2)
    third = [_logged(node) for node in nodes]
    losses = _phrases(_LOSS, third[old][len(second[old]) :])
    pairs = [
        Roles(gain, loss)
        for gain, new in successors.items()
        for loss in losses
        # A leader may mention its followers.
        if loss not in first[old].partition(gain)[2] and loss not in third[new].partition(gain)[2]
        if _claimants(Roles(gain, loss), third) == [new]
    ]
    # Without a phrase for the loss, the deposed leader must at least have stopped logging its own.
    pairs += [Roles(gain, None) for gain in successors if _is_over(gain, second[old], third[old])]
    if not pairs:
        return None

    # A node that is alone becomes a candidate, but must not log the phrase of a winner.
    alone = next(node for node in nodes if node.number - 1 not in (old, successors[pairs[0].gain]))
    won = {
        gain: nodes[new].last_logged(escaped(gain), whole_line=True)
        for gain, new in successors.items()
    }
    for node in alone.others:
        if cluster.is_up(node.number):
            cluster.kill(node.number)
    await trio.sleep(failover_s)
    last = _logged(alone)
    found = (each._replace(term=term_in(won[each.gain])) for each in pairs if each.gain not in last)
    return next(found, None)


def _is_over(phrase: str, paused: str, resumed: str) -> bool:
    """Return whether a node has not logged the phrase since it resumed."""
    return phrase not in resumed[len(paused) :]


def _logged(node: Node) -> str:
    """Return the complete lines of a log. Each word with a digit becomes 0, so that few differ."""
    lines = node.log.read_bytes().split(b"\n")[:-1]
    return re.sub(r"\b\w*\d\w*", "0", "".join(f"{plain_text(line)}\n" for line in lines))


def _phrases(words: str, log: str) -> list[str]:
    """Return the phrases without digits around each of these words, the likeliest first."""
    lines = [*dict.fromkeys(log.split("\n"))]
    phrases: dict[str, None] = {}
    for word in words.split("|"):
        for line in filter(re.compile(word, re.IGNORECASE).search, lines):
            for before, after in _SHAPES:
                shape = (
                    rf"(?i)(?:[^\s0]+ ){{{before}}}[^\s0]*(?:{word})\w*(?:,? [^\s0]+){{{after}}}"
                )
                phrases |= dict.fromkeys(re.findall(shape, line))
    return [*phrases]


def _in(phrase: str, logs: Sequence[str]) -> list[int]:
    return [index for index, log in enumerate(logs) if phrase in log]


def _claimants(roles: Roles, logs: Sequence[str]) -> list[int]:
    return [n for n, log in enumerate(logs) if re.findall(roles.pattern, log)[-1:] == [roles.gain]]
