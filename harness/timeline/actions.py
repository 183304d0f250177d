"""Work out whether an annotation without a fault ID begins a fault or ends one.

A nemesis's result is an observation, so it counts first: Jepsen's partitioner and its killer both
have an action named `start`. Otherwise the first or the last word of the name decides, and the other
words are the subject, as in `stop-partition` and `quorum-pause`. Whatever is left has no meaning,
and is shown as a single event.
"""

from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from gong.harness.formatting.text import name_text
from gong.harness.timeline.declared import CRASHES, PAUSES, family_of, words_of

_OPENING: Final = {
    **dict.fromkeys(CRASHES, "crash"),
    **dict.fromkeys(PAUSES, "pause"),
    **dict.fromkeys(("block", "cut", "isolate", "partition"), "partition"),
    **dict.fromkeys(("bump", "skew", "strobe"), "clock"),
    **dict.fromkeys(("break", "clog", "corrupt", "delay", "drop", "duplicate", "fill"), ""),
    **dict.fromkeys(("flaky", "lose", "reorder", "slow"), ""),
}
"""The effect that each opening word has, if it has one that some closing word undoes."""
_CLOSING: Final = {
    **dict.fromkeys(("restart", "start", "recover", "join"), "crash"),
    **dict.fromkeys(("resume", "continue", "cont", "thaw", "unpause"), "pause"),
    **dict.fromkeys(("heal", "restore", "reset", "repair", "reconnect", "unblock", "fast"), ""),
    **dict.fromkeys(("stop", "end"), ""),
}
"""The effect that each closing word undoes. The others end the faults that their subject names."""
_BEGUN: Final = {":isolated": "partition", ":killed": "crash", ":paused": "pause"}
_UNDONE: Final = {
    ":network-healed": "partition",
    **dict.fromkeys((":started", ":restarted", ":already-running"), "crash"),
    ":resumed": "pause",
}
"""The keywords in the results of Jepsen's own nemeses."""
_NOT_DONE: Final = (":no-", ":not-", ":timeout", ":failed", ":error", ":skipped")
"""The beginnings of results which say that the action may have done nothing."""
_KINDS: Final = {"crash": "kill", "pause": "pause", "partition": "partition"}
UNNAMED: Final = "fault"
"""The subject of a plain `start` and a plain `stop`."""


class Opening(NamedTuple):
    """A fault begins."""

    kind: str
    effect: str
    subject: str
    """The name by which a closing word refers to it."""


class Closing(NamedTuple):
    """The faults with this effect end, and so do those whose subject contains this one."""

    effect: str = ""
    subject: str | None = None

    def ends(self, fault: Opening) -> bool:
        """Return whether this ends a fault that is in place on its target."""
        has_effect = bool(self.effect) and self.effect == fault.effect
        return has_effect or (self.subject is not None and self.subject in fault.subject)


def is_fault(name: str) -> bool:
    """Return whether a name begins with a word that opens or closes a fault."""
    verb = words_of(name)[0]
    return verb in _OPENING or verb in _CLOSING


def opening_of(name: str) -> Opening:
    """Describe an action that is known to begin a fault."""
    return Opening(name, _OPENING.get(words_of(name)[0], ""), name)


def meanings_of(name: str, result: object) -> Iterator[Opening | Closing]:
    """Yield what an action may mean. The first meaning that fits the faults in place applies.

    `result` is the value of the action's completion, or None if it has no separate one.
    """
    verb, subject = _verb_and_subject(name, has_result=result is not None)
    keywords = [*_keywords(result)]
    begun = next((_BEGUN[word] for word in keywords if word in _BEGUN), "")
    undone = next((_UNDONE[word] for word in keywords if word in _UNDONE), "")
    named = subject or (UNNAMED if verb in ("start", "stop", "end") else "")
    if begun and undone:
        return  # the action has restarted what it killed
    if isinstance(result, str) and result.startswith(_NOT_DONE):
        yield from [Closing()] if verb in _CLOSING and verb != "start" else []
        return
    if begun:
        kind = (subject or _KINDS[begun]) if verb == "start" else name
        yield Opening(kind, begun, named if verb == "start" else name)
    elif undone:
        yield Closing(undone, named if verb in ("stop", "end") else None)
    elif verb in _OPENING:
        yield Opening(name, _OPENING[verb], name)
    elif verb == "start":
        if family_of(name) == "other":
            yield Closing("crash")
        yield opening_of(named)
    elif verb in _CLOSING:
        if (verb, subject) == ("reset", ""):
            yield Closing("clock")
        yield Closing(_CLOSING[verb], None if _CLOSING[verb] else named)


def _verb_and_subject(name: str, *, has_result: bool) -> tuple[str, str]:
    """`partition-stop` ends a fault, so a closing word counts before an opening one."""
    words = words_of(name)
    last, before = words[-1], "-".join(words[:-1])
    # gong's own runs note events such as `failed-to-start`.
    if last in _CLOSING and (last != "start" or has_result):
        return last, before
    if is_fault(name):
        return words[0], "-".join(words[1:])
    return (last, before) if last in _OPENING else ("", "")


def _keywords(result: object) -> Iterator[str]:
    """Yield the keyword of a result, or that of each node's part of it."""
    for part in by_node(result).values() or [result]:
        match part:
            case str(word) | [str(word), *_]:
                yield word
            case {**flags}:
                yield from (str(word) for word, is_set in flags.items() if is_set is True)
            case _:
                pass


def by_node(result: object) -> Mapping[str, object]:
    """Return the parts of a result that has one for each node, and otherwise nothing.

    The keys of other maps are keywords. Early versions of Jepsen named nodes by keywords too.
    """
    if not isinstance(result, Mapping):
        return {}
    names = [str(name) for name in result]
    if all(not name.startswith(":") or name[-1].isdigit() for name in names):
        return {
            name_text(n.removeprefix(":")): result[k] for n, k in zip(names, result, strict=True)
        }
    return {}


def victims_in(result: object) -> list[str]:
    """Return the nodes that have a part in a result, or that a partition has left without a majority."""
    match result:
        case [":isolated", grudge]:
            dropped = {n: each for n, each in by_node(grudge).items() if isinstance(each, list)}
            others = (str(node).removeprefix(":") for each in dropped.values() for node in each)
            size = len({*dropped, *others})
            return sorted(node for node, each in dropped.items() if 2 * len(each) >= size)
        case _:
            return [*by_node(result)]
