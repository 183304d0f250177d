"""Find the words with which a server logs that it has gained and lost the lead.

The log shows a new leader before its first commit, which a trial write cannot. Words such as "leader"
only nominate phrases. A phrase counts if the nodes log it at the right moments of a failover.
"""

import re
from collections.abc import Sequence
from itertools import product, starmap
from typing import Final, NamedTuple

import trio

from gong.harness.adapters import Node
from gong.harness.cluster.log_excerpt import plain_text
from gong.harness.first_test.patterns import escaped
from gong.harness.first_test.probe import Probe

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


async def find_roles(probe: Probe, *, leader: Node | None, within_s: float) -> Roles | None:
    """Watch a failover in a cluster that has served a write, and that is unusable afterwards.

    `leader` is the only node that serves writes or reads, if there is one. gong sends no request
    meanwhile, so the new leader's phrase does not depend on a client's write.
    """
    cluster, nodes = probe.cluster, probe.cluster.places
    first = [_logged(node) for node in nodes]
    own = [[each for each in _phrases(_GAIN, log) if len(_in(each, first)) == 1] for log in first]
    old = leader.number - 1 if leader else own.index(max(own, key=len))
    if not own[old]:
        return None

    cluster.pause(nodes[old].number)
    gains, second, failover_s = list[str](), first, 0.0
    while not gains and failover_s < within_s:  # it may take much longer than the first election
        await trio.sleep(probe.failover_s)
        failover_s += probe.failover_s
        second = [_logged(node) for node in nodes]
        # The others may win in turns, for example because each leader waits for the paused node.
        gains = [each for each in own[old] if len(_in(each, second)) > 1]
    if not gains:
        return None
    gains.sort(key=lambda gain: len(_in(gain, second)))
    lines = {gain: nodes[old].last_logged(escaped(gain), whole_line=True) for gain in gains}

    cluster.resume(nodes[old].number)
    await trio.sleep(failover_s / 2)
    third = [_logged(node) for node in nodes]
    losses = _phrases(_LOSS, third[old].removeprefix(second[old]))
    # A leader may mention its followers, so the phrases must show one leader before and after.
    pairs = [
        roles
        for roles in starmap(Roles, product(gains, losses))
        if _claimants(roles, first) == [old] and len(_claimants(roles, third)) == 1
    ]
    pairs += [Roles(gain, None) for gain in gains]

    # A node that is alone becomes a candidate. Neither it nor the old leader may claim to have won.
    alone = next((n for n, log in enumerate(third) if pairs[0].gain not in log), old)
    probe.kill(nodes[alone].others)
    await trio.sleep(failover_s)
    since = "".join(_logged(nodes[n]).removeprefix(second[n]) for n in (old, alone))
    found = (r._replace(term=term_in(lines[r.gain])) for r in pairs if r.gain not in since)
    return next(found, None)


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
